# Redis with two replicas and etcd with three members, for scripts/bench: the programs, from Debian's packages, and a round of each.
# Sourced after lib.sh and measure.sh.
# shellcheck shell=bash disable=SC2154

# h2load sends gRPC calls: etcd's own packages have no load generator whose load could be compared.
peer_programs=(redis-check-rdb redis-benchmark redis-cli etcd etcdctl h2load)
peer_packages=(redis-tools libjemalloc2 liblzf1 etcd-server etcd-client nghttp2-client libnghttp2-14 libev4)

# find_peers: makes the programs callable. Those that are absent are unpacked into a cache and not installed, which needs no root and
# starts no service. Fails, and says why, when it cannot be done.
find_peers() {
  local program cache=${XDG_CACHE_HOME:-$HOME/.cache}/dunlin/peers libraries
  for program in "${peer_programs[@]}"; do command -v "$program" >/dev/null || break; done
  command -v "$program" >/dev/null && return
  if [[ ! -e $cache/complete ]]; then
    say "Fetching Redis and etcd: ${peer_packages[*]}"
    rm -rf "$cache"
    mkdir -p "$cache/packages"
    (cd "$cache/packages" && apt-get -qq -o APT::Sandbox::User=root download "${peer_packages[@]}" >&2) || {
      say "Redis and etcd are left out: apt-get could not fetch them. 'apt-get update', as root, may help."
      return 1
    }
    find "$cache/packages" -name '*.deb' -exec dpkg-deb --extract {} "$cache" \;
    rm -r "$cache/packages"
    touch "$cache/complete"
  fi
  libraries=("$cache"/usr/lib/*-linux-gnu)
  export PATH=$cache/usr/bin:$PATH LD_LIBRARY_PATH=${libraries[0]}
}

# --- Redis --------------------------------------------------------------------------------------------------------

# start_redis: the first takes the writes, the others follow it. The server is the program that checks databases under another name.
start_redis() {
  local i port follow=()
  servers=()
  for i in 1 2 3; do
    port=$((bench_port + 50 + i))
    mkdir -p "$bench_folder/redis-$i"
    (exec -a redis-server redis-check-rdb --port "$port" --bind 127.0.0.1 --dir "$bench_folder/redis-$i" --save '' \
      --appendonly yes --appendfsync everysec --repl-diskless-sync-delay 0 "${follow[@]}" >"$bench_folder/redis-$i/log") &
    servers+=($!)
    follow=(--replicaof 127.0.0.1 "$((bench_port + 51))")
  done
  await 30 redis_follows || die "Redis does not start: $(tail -n 3 "$bench_folder"/redis-*/log)"
}

redis_follows() {
  [[ $(redis-cli -p $((bench_port + 51)) info replication 2>/dev/null) == *slave0:*state=online*slave1:*state=online* ]]
}

redis_round() {
  start_redis
  # About as many as take $seconds.
  redis_run "Redis, 2 replicas" $((bench_port + 51)) put16 set $((seconds * 150000)) -P 16
  redis_run "Redis, 2 replicas" $((bench_port + 51)) get16 get $((seconds * 400000)) -P 16
  redis_run "Redis, 2 replicas" $((bench_port + 51)) put set $((seconds * 35000))
  redis_run "Redis, 2 replicas" $((bench_port + 51)) get get $((seconds * 45000))
  large_values "Redis, 2 replicas" $((bench_port + 51))
  note_commands "redis-cli get" redis-cli -p $((bench_port + 51)) get key:000000000001
  end_servers
}

# --- etcd ---------------------------------------------------------------------------------------------------------

start_etcd() {
  local i all='' client peer
  servers=()
  for i in 1 2 3; do all+=,e$i=http://127.0.0.1:$((bench_port + 65 + i)); done
  for i in 1 2 3; do
    client=http://127.0.0.1:$((bench_port + 60 + i)) peer=http://127.0.0.1:$((bench_port + 65 + i))
    etcd --name "e$i" --data-dir "$bench_folder/etcd-$i" --log-level error --initial-cluster "${all:1}" \
      --listen-client-urls "$client" --advertise-client-urls "$client" \
      --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" >"$bench_folder/etcd-$i.log" 2>&1 &
    servers+=($!)
  done
  await 30 etcdctl --endpoints "127.0.0.1:$((bench_port + 61))" endpoint health ||
    die "etcd does not start: $(tail -n 3 "$bench_folder"/etcd-*.log)"
}

# grpc_message FILE BYTES...: what gRPC puts on the wire for a message of these fields, each of under 128 bytes.
grpc_message() {
  local file=$1 number=0 size=0 field
  shift
  for field in "$@"; do size=$((size + 2 + ${#field})); done
  {
    printf '%b' "\\0\\0\\0\\0\\x$(printf '%x' "$size")"
    for field in "$@"; do
      number=$((number + 1))
      printf '%b%s' "\\x$(printf '%x' $((number * 8 + 2)))\\x$(printf '%x' ${#field})" "$field"
    done
  } >"$file"
}

# etcd_run WORK METHOD FIELD...: the same key each time; which one it is matters little to etcd.
etcd_run() {
  local work=$1 method=$2 before spent printed p50 p99
  shift 2
  grpc_message "$bench_folder/call" "$@"
  rm -f "$bench_folder/calls"
  before=$(used_ms)
  printed=$(h2load --clients $((callers < 4 ? 1 : 4)) --max-concurrent-streams $(((callers + 3) / 4)) --duration "$seconds" --data "$bench_folder/call" \
    --header 'content-type: application/grpc' --header 'te: trailers' --log-file "$bench_folder/calls" \
    "http://127.0.0.1:$((bench_port + 61))/etcdserverpb.KV/$method")
  spent=$(($(used_ms) - before))
  [[ $printed =~ ([0-9]+)\ succeeded,\ 0\ failed ]] || die "etcd refused calls: $printed"
  read -r p50 p99 < <(cut -f3 "$bench_folder/calls" | sort -n | awk '{ t[NR] = $1 } END { print t[int(NR / 2) + 1], t[int(NR * 0.99) + 1] }')
  note "$work" "etcd, 3 members" $((BASH_REMATCH[1] / seconds)) "${BASH_REMATCH[1]}" "$spent" "$p50" "$p99"
}

etcd_put() {
  etcd_run put Put key-00000001 "$(printf 'v%.0s' {1..100})"
  [[ -n $(etcdctl --endpoints "127.0.0.1:$((bench_port + 61))" get key-00000001) ]] || die "etcd answered puts and stored nothing"
}
etcd_get() { etcd_run get Range key-00000001; }

etcd_round() {
  start_etcd
  etcd_put
  etcd_get
  end_servers
}
