# What scripts/bench measures of Dunlin and of the floors under it, and how every figure is noted. Sourced after lib.sh.
# The caller sets `seconds` (of each measurement), `callers`, `load` (the kv that makes the load), `records_file` and `results` (a file).
# shellcheck shell=bash disable=SC2154

# note WORK SYSTEM RATE OPERATIONS CPU_MS P50_US P99_US: one measurement. bench/report.jq makes the medians. Work is put, get or mixed, one
# at a time; put16, get16: 16 operations in each call; put10k, get10k: values of 10 KB; connect: a get on a new connection.
# In bench/beside.sh it is the name of a load, or job. In bench/grpc.sh it may be the letter of a YCSB workload.
note() {
  jq -cn '$ARGS.positional as $a | ($a[2:] | map(fromjson)) as [$rate, $operations, $cpu_ms, $p50, $p99]
    | {work: $a[0], system: $a[1], operations: $operations, ops_per_second: $rate, cpu_us: ($cpu_ms * 1000 / $operations), p50_us: $p50, p99_us: $p99}' \
    --args "$@" >>"$results"
}

# note_figure WHAT NUMBER
note_figure() { jq -cn --arg what "$1" --argjson figure "$2" '{work: "figure", system: $what, figure: $figure}' >>"$results"; }

# note_version TEXT: of a peer, such as "Redis 7.0.15".
note_version() { jq -cn --arg text "$1" '{work: "version", system: $text}' >>"$results"; }

# note_setup SENTENCE: a parameter of the run that its command line does not show.
note_setup() { jq -cn --arg text "$1" '{work: "setup", system: $text}' >>"$results"; }

# note_commands NAME COMMAND...: how long a command takes that a shell script calls again and again.
note_commands() {
  local name=$1 i began
  shift
  "$@" >/dev/null
  began=${EPOCHREALTIME/./}
  for ((i = 0; i < 20; i++)); do "$@" >/dev/null; done
  jq -cn --arg name "$name" --argjson us $((${EPOCHREALTIME/./} - began)) \
    '{work: "command", system: $name, ms: ($us / 20000)}' >>"$results"
}

end_servers() {
  kill "${servers[@]}"
  wait "${servers[@]}" 2>/dev/null || true
}

# Until all replicas hold the same.
await_equal() { "$kv" converged --wait --timeout 60s &>/dev/null || die "after 60 s the replicas still differ"; }

# Work that the servers have put off belongs to the last measurement, and would slow down the next one.
await_deferred_work() { sleep "${deferred_seconds:-0.3}"; }

# await_replicas SYSTEM PORT: the same for any system. The replicas of Redis and Kvrocks have the two ports after their primary's.
await_replicas() {
  local written replica
  if [[ $1 == Dunlin* ]]; then
    await_equal
    return
  fi
  written=$(offset_of "$2" master)
  for replica in $(($2 + 1)) $(($2 + 2)); do
    await 60 has_applied "$replica" "$written" || die "after 60 s a replica of $1 still lags"
  done
}
offset_of() { redis-cli -p "$1" info replication | tr -d '\r' | sed -n "s/^$2_repl_offset://p" | grep .; }
has_applied() { (($(offset_of "$1" slave) >= $2)); }

stop_cluster() { cluster_of "$1" down &>/dev/null || die "the cluster of $1 does not stop"; }

# --- Dunlin -------------------------------------------------------------------------------------------------------

# kv_bench WORKLOAD SECONDS OPTION...: a run of the load generator. Its records stay, for the next.
kv_bench() {
  local workload=$1 lasting=$2
  shift 2
  "$load" bench "$workload" --seconds "$lasting" --warmup 0 --callers "$callers" --keep -o json "$@"
}

# loaded WORK SYSTEM LEVEL [OPTION...]: notes a run of kv bench, with what $servers needed for it, replication included.
loaded() {
  local work=$1 system=$2 level=$3 pipeline=1 before printed rate operations errors p50 p99
  shift 3
  [[ $work != *16 ]] || pipeline=16
  before=$(used_ms)
  printed=$(kv_bench "${work%16}" "$seconds" --level "$level" --pipeline "$pipeline" "$@")
  [[ $system != Dunlin* ]] || await_equal
  await_deferred_work
  read -r rate operations errors p50 p99 < <(
    jq -r '[.ops_per_second, .operations, .errors, .latency_us.p50, .latency_us.p99] | @tsv' <<<"$printed"
  )
  ((errors == 0)) || say "$system, $work: $errors of $operations operations failed"
  note "$work" "$system" "$rate" "$operations" $(($(used_ms) - before)) "$p50" "$p99"
}

# dunlin_round NODES
dunlin_round() {
  local nodes=$1 system="Dunlin, $1 nodes" work
  ((nodes > 1)) || system="Dunlin, 1 node"
  cluster_of "$nodes" up >/dev/null
  KV_ENDPOINTS=$(endpoints_of "$nodes")
  watch_cluster "$nodes"
  kv_bench get 1 >/dev/null # the first one stores the records
  settle
  for work in put get mixed put16 get16; do loaded "$work" "$system" one; done
  if ((nodes > 1)); then
    loaded put "$system, QUORUM" quorum
    loaded get "$system, QUORUM" quorum
    import "$system, kv import"
    if serves_redis; then redis_clients "$system, Redis clients"; fi
    note_commands "kv get" "$kv" --level one get key-00000000
  else
    # The calls that "gRPC alone" answers.
    for work in put get; do loaded "$work" "$system, unary" one --unary --no-request-ids; done
  fi
  stop_cluster "$nodes"
}

# redis_run SYSTEM PORT WORK OPERATIONS ARGUMENT...: what redis-benchmark measures with these arguments.
redis_run() {
  local system=$1 port=$2 work=$3 operations=$4 before printed rate p50 p99
  shift 4
  before=$(used_ms)
  printed=$(redis-benchmark -p "$port" -c "$callers" -d 100 -r 100000 -n "$operations" --csv "$@" 2>"$bench_folder/errors") ||
    die "$system, $work: $(<"$bench_folder/errors")"
  # The last line: test, requests a second, then milliseconds: mean, least, p50, p95, p99, most.
  read -r rate p50 p99 < <(tr -d '"' <<<"$printed" | awk -F, 'END { print $2, $5 * 1000, $7 * 1000 }')
  await_replicas "$system" "$port"
  await_deferred_work
  note "$work" "$system" "$rate" "$operations" $(($(used_ms) - before)) "$p50" "$p99"
}

# redis_primary: prints the Redis port of the node of three that is the primary of database 0.
redis_primary() {
  await 30 takes_writes "$(redis_port_of 3)" || die "Dunlin takes no writes of Redis clients"
  # Releases without primaries reject the question. Any of their nodes will do.
  redis-cli -p "$(redis_port_of 3)" sentinel get-master-addr-by-name bench | grep -xE '[0-9]+' || redis_port_of 3
}
takes_writes() { [[ $(redis-cli -p "$1" set first 1) == OK ]]; }

# random_values fill|get|set KEYS BYTES REQUESTS PORT
random_values() { /usr/bin/python3 "$KV_ROOT/bench/random_values.py" "$@" "$callers"; }

# store_keys SYSTEM PORT KEYS BYTES: stores the keys that redis-benchmark names key:__rand_int__, so that every GET finds its key.
store_keys() {
  say "Storing $3 values of $4 bytes in $1"
  random_values fill "$3" "$4" "$3" "$2" >/dev/null
  await_replicas "$1" "$2"
  await 10 is_quiet || say "$1 is still busy after 10 s"
}

# Compaction has ended: $servers use less than a fifth of a core.
is_quiet() {
  local before
  before=$(used_ms)
  sleep 0.3
  (($(used_ms) - before < 60))
}

# redis_clients SYSTEM: as many operations as take about $seconds.
redis_clients() {
  local port other
  port=$(redis_primary)
  other=$(redis_port_of 3)
  ((other != port)) || other=$((port + 1))
  store_keys "$1" "$port" 100000 100
  redis_run "$1" "$port" put $((seconds * 12000)) -t set
  redis_run "$1" "$port" get $((seconds * 32000)) -t get
  redis_run "$1, other node" "$other" put $((seconds * 12000)) -t set
  redis_run "$1, other node" "$other" get $((seconds * 32000)) -t get
  redis_run "$1" "$port" put16 $((seconds * 26000)) -t set -P 16
  redis_run "$1" "$port" get16 $((seconds * 90000)) -t get -P 16
  large_values "$1" "$port"
}

# large_values SYSTEM PORT: of 10 KB, under a tenth of the keys.
large_values() {
  redis_run "$1" "$2" put10k $((seconds * 8000)) -t set -d 10000 -r 10000
  redis_run "$1" "$2" get10k $((seconds * 40000)) -t get -d 10000 -r 10000
}

# idle_clients: what 10,000 connections of Redis clients take of a node's memory while nothing is asked.
idle_clients() {
  local clients=10000 before after port
  serves_redis || return 0
  (($(ulimit -n) > clients + 1000)) || {
    say "Idle connections are left out: this process may open $(ulimit -n) files"
    return 0
  }
  cluster_of 3 up >/dev/null
  port=$(redis_port_of 3)
  redis-cli -p "$port" get nothing >/dev/null
  before=$(memory_of_first)
  redis-benchmark -p "$port" -c "$clients" -I &>/dev/null &
  await 60 is_full "$port" || say "Of $clients idle connections some were not made in 60 s"
  after=$(memory_of_first)
  kill $!
  jq -cn --argjson bytes $(((after - before) * 1024 / clients)) '{work: "connection", bytes: $bytes}' >>"$results"
  stop_cluster 3
}
memory_of_first() { awk '/^VmRSS/ { print $2 }' "/proc/$(<"$bench_folder/cluster-3/n1/pid")/status"; }
# There is no room for one more.
is_full() { [[ $(redis-cli -p "$1" ping) == *"max number of clients"* ]]; }

# import SYSTEM: of the records in $records_file.
import() {
  local before began us count
  count=$(wc -l <"$records_file")
  before=$(used_ms)
  began=${EPOCHREALTIME/./}
  "$kv" --level one import "$records_file" --format tsv &>"$bench_folder/import" || die "$(<"$bench_folder/import")"
  us=$((${EPOCHREALTIME/./} - began))
  await_equal
  note put16 "$1" $((count * 1000000 / us)) "$count" $(($(used_ms) - before)) null null
}

# idle: what a node of three uses of a core while nobody asks it anything.
idle() {
  local before
  cluster_of 3 up >/dev/null
  KV_ENDPOINTS=$(endpoints_of 3)
  settle
  watch_cluster 3
  before=$(used_ms)
  sleep 10
  jq -cn --argjson ms $(($(used_ms) - before)) '{work: "idle", percent: ($ms / 3 / 100)}' >>"$results"
  note_figure "MiB of memory of that node" $(($(memory_of_first) / 1024))
  stop_cluster 3
}

# --- Floors -------------------------------------------------------------------------------------------------------

floor_round() {
  local address=127.0.0.1:$((bench_port + 71)) work
  "$tools/floor_grpc" "$address" &
  servers=($!)
  KV_ENDPOINTS=$address
  await 10 "$load" status || die "$tools/floor_grpc does not answer on $address"
  # It keeps no records, so each run would send them again.
  for work in put get put16 get16; do loaded "$work" "gRPC alone" one --records 1 --unary --no-request-ids; done
  "$tools/client_cost" "$address" $((seconds * 3)) |
    jq -c '{work: "library", percent: ((.connect_us / .stub_us - 1) * 100)}' >>"$results"
  end_servers

  "$tools/floor_rocksdb" --benchmark_min_time="$seconds" --benchmark_format=json 2>/dev/null |
    jq -c '.benchmarks[] | {work: {"put/1": "put", "put/16": "put16", "get": "get"}[.name | sub("/process_time.*"; "")], system: "RocksDB alone",
        ops_per_second: .items_per_second, cpu_us: (.cpu_time / .real_time / .items_per_second * 1e6), p50_us: null, p99_us: null}' >>"$results"
}
