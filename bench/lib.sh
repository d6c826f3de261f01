# For scripts/bench and the scripts of this folder, after scripts/lib.sh: clusters of their own, records to store, and what processes
# have used. Everything is in a new folder, $bench_folder, which is removed at exit.
#
# KV_BENCH_PORT: the first of the 100 ports that they may use [28100]. bench_bin: the folder of the kvnode and kv to run [build/bin].
# shellcheck shell=bash

bench_port=${KV_BENCH_PORT:-28100}
[[ $bench_port =~ ^[0-9]+$ && $bench_port -ge 1024 && $bench_port -le 65436 ]] ||
  die_usage "KV_BENCH_PORT is '$bench_port'; expected a port from 1024 to 65436"
bench_bin=${bench_bin:-$KV_ROOT/build/bin}
[[ -x $bench_bin/kvnode && -x $bench_bin/kv ]] || die "no kvnode and kv in $bench_bin: run scripts/build"
kv=$bench_bin/kv
bench_folder=$(mktemp -d)
mkdir "$bench_folder/build"
ln -s "$(realpath "$bench_bin")" "$bench_folder/build/bin"
export KV_BUILD_DIR=$bench_folder/build KV_CLUSTER_NETWORK=plain
# They are for another cluster.
unset KV_TLS_AUTHORITY KV_TLS_CERTIFICATE KV_TLS_KEY KV_USER KV_PASSWORD KV_PASSWORD_FILE

# Nothing that was started here outlives this.
clean_up() {
  local folder pid
  for folder in "$bench_folder"/cluster*/; do "$KV_ROOT/scripts/cluster" down --dir "$folder" &>/dev/null || true; done
  for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
  wait
  rm -rf "$bench_folder"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

# endpoints_of N: where the N nodes of a cluster serve clients.
endpoints_of() {
  local i all=''
  for ((i = 1; i <= $1; i++)); do all+=,127.0.0.1:$((bench_port + 10 * $1 + i)); done
  printf '%s' "${all:1}"
}

# redis_port_of N: where the first node of a cluster of N listens for Redis clients. The others have the next ports.
redis_port_of() { printf '%d' $((bench_port + 10 * $1 + 10)); }

# Whether the nodes that are measured know Redis clients: those of earlier versions refuse the setting.
serves_redis() {
  printf 'cluster = "c"\n[[node]]\nid = "n"\nclient = "h:1"\npeer = "h:2"\nredis = "h:3"\n' >"$bench_folder/redis.toml"
  "$bench_bin/kvnode" --config "$bench_folder/redis.toml" --list-nodes &>/dev/null
}

# write_config N: settings have their defaults, but for the top-level ones in $bench_cluster_settings and the tables in $bench_settings.
bench_cluster_settings=''
bench_settings=''
write_config() {
  local i has_redis=false
  if serves_redis; then has_redis=true; fi
  printf 'cluster = "bench-%d"\n%s\n' "$1" "$bench_cluster_settings"
  for ((i = 1; i <= $1; i++)); do
    printf '[[node]]\nid = "n%d"\nclient = "127.0.0.1:%d"\npeer = "127.0.0.1:%d"\n' \
      "$i" $((bench_port + 10 * $1 + i)) $((bench_port + 10 * $1 + 5 + i))
    if $has_redis; then printf 'redis = "127.0.0.1:%d"\n' $(($(redis_port_of "$1") + i - 1)); fi
  done
  printf '%s\n' "$bench_settings"
}

# await SECONDS COMMAND...: until it succeeds; fails when it does not in time.
await() {
  local deadline=$((SECONDS + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < deadline)) || return 1
    sleep 0.1
  done
}

# await_format N: a new cluster votes on its disk format by itself, and the cost of a write depends on the format.
await_format() { await 30 has_voted_on_format "$1" || die "after 30 s the new cluster has not voted on its disk format"; }
has_voted_on_format() { "$kv" --endpoints "$(endpoints_of "$1")" cluster status -o json | jq -e '.voted_format >= .format'; }

# cluster_of N COMMAND ...: scripts/cluster on the one with N nodes, which each hold every key.
cluster_of() {
  local nodes=$1 command=$2
  shift 2
  if [[ $command == up ]]; then
    write_config "$nodes" >"$bench_folder/$nodes.toml"
    set -- --config "$bench_folder/$nodes.toml" "$@"
  fi
  "$KV_ROOT/scripts/cluster" "$command" "$@" --dir "$bench_folder/cluster-$nodes" || return
  if [[ $command == up ]]; then await_format "$nodes"; fi
}

# The processes whose use is measured.
servers=()
# watch_cluster N: those of that cluster's nodes.
watch_cluster() { mapfile -t servers < <(cat "$bench_folder/cluster-$1"/*/pid); }

# The cluster that most scripts need.
export KV_ENDPOINTS
KV_ENDPOINTS=$(endpoints_of 3)
cluster() { cluster_of 3 "$@"; }

# with_commas NUMBER: prints 1234567 as 1,234,567, whatever the locale is.
with_commas() { sed -E ':again; s/([0-9])([0-9]{3})($|,)/\1,\2\3/; t again' <<<"$1"; }

# used_ms: CPU time that $servers have used so far, all together.
used_ms() {
  local pid
  for pid in "${servers[@]}"; do cat "/proc/$pid/stat"; done |
    awk -v hz="$(getconf CLK_TCK)" '{ sub(/.*\) /, ""); sum += $12 + $13 } END { print int(sum * 1000 / hz) }'
}

# Lines KEY, TAB, VALUE: $1 records with keys of 12 bytes, spread evenly over $2 of them, and values of 100 that do not compress, by the
# seed $3.
records() {
  awk -v n="$1" -v total="$2" -v seed="$3" '
    BEGIN {
      srand(seed)
      digits = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
      for (i = 0; i < n; i++) {
        value = ""
        for (j = 0; j < 100; j++) value = value substr(digits, int(rand() * 62) + 1, 1)
        printf "key-%08d\t%s\n", int(i * total / n), value
      }
    }'
}

# Until nobody is owed anything, the logs are empty and no marker is left: everything is on every disk.
settle() {
  until "$kv" status -o json |
    jq -e 'all(.nodes[]; .dot_log_entries == 0 and .markers == 0 and all(.peers[]; .debt_dots == 0))' >/dev/null; do
    "$kv" converged --wait --timeout 60s >&2 || true
    sleep 0.2
  done
}
