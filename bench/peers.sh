# What scripts/bench compares Dunlin with: Redis and Kvrocks with two replicas, and etcd with three members. How to get and start them.
# Sourced after lib.sh and measure.sh.
# shellcheck shell=bash disable=SC2154

peer_cache=${XDG_CACHE_HOME:-$HOME/.cache}/dunlin

# h2load sends gRPC calls: etcd's own packages have no load generator whose load could be compared.
peer_programs=(redis-check-rdb redis-benchmark redis-cli etcd etcdctl h2load)
peer_packages=(redis-tools libjemalloc2 liblzf1 etcd-server etcd-client nghttp2-client libnghttp2-14 libev4)

# find_peers: makes the programs callable. Those that are absent are unpacked into a cache and not installed, which needs no root and
# starts no service. Fails, and says why, when it cannot be done.
find_peers() {
  local program cache=$peer_cache/peers libraries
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

# find_kvrocks: the same for Kvrocks, which Debian does not have.
find_kvrocks() {
  local cache=$peer_cache/kvrocks
  command -v kvrocks >/dev/null && return
  if [[ ! -e $cache/complete ]]; then
    command -v micromamba >/dev/null || {
      say "Kvrocks is left out: neither kvrocks nor micromamba, which would fetch it from conda-forge, is installed."
      return 1
    }
    say "Fetching Kvrocks from conda-forge"
    rm -rf "$cache"
    micromamba create --quiet --yes --prefix "$cache" --override-channels --channel conda-forge kvrocks=2.14 >&2 || {
      say "Kvrocks is left out: micromamba could not fetch it."
      return 1
    }
    touch "$cache/complete"
  fi
  PATH=$PATH:$cache/bin
}

# find_bullmq: the same for BullMQ, which node then finds by NODE_PATH.
find_bullmq() {
  local cache=$peer_cache/bullmq
  node -e 'require.resolve("bullmq"), require.resolve("ioredis")' 2>/dev/null && return
  if [[ ! -e $cache/complete ]]; then
    command -v npm >/dev/null || {
      say "BullMQ is left out: it needs Node.js 18 or later, and npm."
      return 1
    }
    say "Fetching BullMQ from npm"
    npm install --loglevel error --no-audit --no-fund --prefix "$cache" bullmq@6 ioredis@6 >&2 || {
      say "BullMQ is left out: npm could not fetch it."
      return 1
    }
    touch "$cache/complete"
  fi
  export NODE_PATH=$cache/node_modules
}

# --- Redis --------------------------------------------------------------------------------------------------------

redis_port=$((bench_port + 51))

# start_redis: the first takes the writes, the others follow it. The server is the program that checks databases under another name.
start_redis() {
  local i port follow=()
  servers=()
  for i in 1 2 3; do
    port=$((redis_port + i - 1))
    mkdir -p "$bench_folder/redis-$i"
    (exec -a redis-server redis-check-rdb --port "$port" --bind 127.0.0.1 --dir "$bench_folder/redis-$i" --save '' \
      --appendonly yes --appendfsync everysec --repl-diskless-sync-delay 0 "${follow[@]}" >"$bench_folder/redis-$i/log") &
    servers+=($!)
    follow=(--replicaof 127.0.0.1 "$redis_port")
  done
  await 30 has_two_replicas "$redis_port" || die "Redis does not start: $(tail -n 3 "$bench_folder"/redis-*/log)"
  note_version "Redis $(redis-cli -p "$redis_port" info server | tr -d '\r' | sed -n 's/^redis_version://p')"
}

# has_two_replicas PORT
has_two_replicas() {
  local replica
  for replica in $(($1 + 1)) $(($1 + 2)); do
    [[ $(redis-cli -p "$replica" info replication) == *master_link_status:up* ]] || return 1
  done
}

redis_peer_round() {
  start_redis
  store_keys Redis "$redis_port" 100000 100
  # About as many as take $seconds.
  redis_run "Redis, 2 replicas" "$redis_port" put16 $((seconds * 150000)) -t set -P 16
  redis_run "Redis, 2 replicas" "$redis_port" get16 $((seconds * 400000)) -t get -P 16
  redis_run "Redis, 2 replicas" "$redis_port" put $((seconds * 35000)) -t set
  redis_run "Redis, 2 replicas" "$redis_port" get $((seconds * 45000)) -t get
  large_values "Redis, 2 replicas" "$redis_port"
  note_commands "redis-cli get" redis-cli -p "$redis_port" get key:000000000001
  end_servers
}

# --- Kvrocks ------------------------------------------------------------------------------------------------------

kvrocks_port=$((bench_port + 55))

# start_kvrocks: a worker thread for each core. Other settings have their defaults, but for what $kvrocks_settings holds.
kvrocks_settings=''
start_kvrocks() {
  local i folder primary=''
  servers=()
  for i in 1 2 3; do
    folder=$bench_folder/kvrocks-$i
    mkdir "$folder"
    printf '%s\n' "bind 127.0.0.1" "port $((kvrocks_port + i - 1))" "dir $folder" "log-dir stdout" "workers $(nproc)" \
      "$primary" "$kvrocks_settings" >"$folder/kvrocks.conf"
    kvrocks -c "$folder/kvrocks.conf" &>"$folder/log" &
    servers+=($!)
    # A replica that finds no primary waits before it tries again.
    await 30 redis-cli -p "$kvrocks_port" ping || break
    primary="slaveof 127.0.0.1 $kvrocks_port"
  done
  await 30 has_two_replicas "$kvrocks_port" || die "Kvrocks does not start: $(tail -n 3 "$bench_folder"/kvrocks-*/log)"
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
  note_version "etcd $(etcd --version | awk 'NR == 1 { print $3 }')"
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
