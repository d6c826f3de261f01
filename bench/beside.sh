# The parts of scripts/bench in which Redis clients ask Dunlin and its peers in turn. NAME_begin starts the systems for all
# rounds. Each is asked at its primary. Sourced after lib.sh, measure.sh and peers.sh.
# shellcheck shell=bash disable=SC2154

# By system.
declare -A port_of pids_of

# start_system Dunlin|Kvrocks|Redis
start_system() {
  case $1 in
    Dunlin)
      cluster up --fresh >/dev/null
      KV_ENDPOINTS=$(endpoints_of 3)
      watch_cluster 3
      port_of[$1]=$(redis_primary)
      ;;
    Kvrocks)
      start_kvrocks
      port_of[$1]=$kvrocks_port
      note_version "Kvrocks $(kvrocks --version | awk '{ print $3 }')"
      ;;
    Redis)
      start_redis
      port_of[$1]=$redis_port
      ;;
  esac
  pids_of[$1]=${servers[*]}
}

# turn_of SYSTEM: its servers are measured from now on.
turn_of() { read -ra servers <<<"${pids_of[$1]}"; }

stop_systems() {
  local system
  for system in "${!pids_of[@]}"; do
    turn_of "$system"
    if [[ $system == Dunlin ]]; then stop_cluster 3; else end_servers; fi
  done
  pids_of=()
}

# The systems that are compared in each load.
on_disk=()
start_on_disk() {
  local system
  on_disk=(Dunlin)
  if $has_kvrocks; then on_disk+=(Kvrocks); fi
  for system in "${on_disk[@]}"; do start_system "$system"; done
}

# fill KEYS BYTES: stores them in each system.
fill() {
  local system
  note_setup "Each system began with $(with_commas "$1") values of $(with_commas "$2") bytes."
  for system in "${on_disk[@]}"; do
    turn_of "$system"
    store_keys "$system" "${port_of[$system]}" "$1" "$2"
  done
}

# client_run SYSTEM WORK COMMAND...: the command gets the port as its last argument, and prints rate, operations, p50 and p99.
client_run() {
  local system=$1 work=$2 before printed rate operations p50 p99
  shift 2
  turn_of "$system"
  before=$(used_ms)
  printed=$("$@" "${port_of[$system]}") || die "$system, $work: the client has failed"
  await_replicas "$system" "${port_of[$system]}"
  await_deferred_work
  read -r rate operations p50 p99 <<<"$printed"
  note "$work" "$system" "$rate" "$operations" $(($(used_ms) - before)) "${p50:-null}" "${p99:-null}"
}

# --- Fourteen loads, and a job queue ------------------------------------------------------------------------------

redis_keys=100000
if $quick; then redis_keys=10000; fi
job_queues=()

redis_begin() {
  local system
  start_on_disk
  fill "$redis_keys" 100
  $has_bullmq || return 0
  note_version "BullMQ $(node -p 'require("bullmq/package.json").version')"
  job_queues=(Dunlin)
  if $peers; then
    start_system Redis
    job_queues+=(Redis)
  fi
  # Scripts are loaded, and the list of finished jobs is full.
  for system in "${job_queues[@]}"; do run_jobs 150 "${port_of[$system]}" >/dev/null; done
}

run_jobs() { timeout 300 node "$KV_ROOT/bench/jobs.js" "$@"; }

# in_turn WORK REQUESTS ARGUMENT...: so many requests for each of $seconds. The arguments are for redis-benchmark.
in_turn() {
  local work=$1 requests=$(($2 * seconds)) system
  shift 2
  for system in "${on_disk[@]}"; do
    turn_of "$system"
    redis_run "$system" "${port_of[$system]}" "$work" "$requests" -r "$redis_keys" "$@"
  done
}

redis_round() {
  local any=__rand_int__ value system
  value=$(openssl rand -base64 75 | tr -d '\n')
  in_turn SET 10000 SET "key:$any" "$value"
  in_turn GET 14000 GET "key:$any"
  in_turn "SET, pipeline of 16" 24000 -P 16 SET "key:$any" "$value"
  in_turn "GET, pipeline of 16" 64000 -P 16 GET "key:$any"
  in_turn "SET EX" 8000 SET "session:$any" "$value" EX 600
  in_turn INCR 10000 INCR "counter:$any"
  in_turn LPUSH 10000 LPUSH list "$value"
  in_turn "LRANGE of 100" 3000 LRANGE list 0 99
  in_turn RPOP 9000 RPOP list # fewer than were pushed
  in_turn SADD 10000 SADD set "member:$any"
  in_turn "HSET of 3 fields" 8000 HSET "hash:$any" a "$value" b 1 c 2
  in_turn HGETALL 10000 HGETALL "hash:$any"
  in_turn ZADD 8000 ZADD ranks "$any" "member:$any"
  in_turn XADD 8000 XADD stream '*' field "$value"
  for system in "${job_queues[@]}"; do client_run "$system" job run_jobs $((seconds * 700)); done
}

# --- Data ten times the cache -------------------------------------------------------------------------------------

cache_mib=8
if $quick; then cache_mib=1; fi
cache_keys=$((10 * cache_mib * 1024)) # with values of 1 KiB

cache_begin() {
  local buffer_mib=4
  bench_settings="[storage]
block_cache_bytes = \"${cache_mib}MiB\"
write_buffer_bytes = \"${buffer_mib}MiB\"" kvrocks_settings="rocksdb.block_cache_size $cache_mib
rocksdb.write_buffer_size $buffer_mib
rocksdb.max_write_buffer_number 2" start_on_disk
  fill "$cache_keys" 1024
  note_setup "Each server had a block cache of $cache_mib MiB and write buffers of $buffer_mib MiB."
}

cache_round() {
  local system pid kib
  for system in "${on_disk[@]}"; do client_run "$system" GET random_values get "$cache_keys" 1024 $((seconds * 7000)); done
  for system in "${on_disk[@]}"; do
    client_run "$system" SET random_values set "$cache_keys" 1024 $((seconds * 5000))
    kib=$(for pid in "${servers[@]}"; do cat "/proc/$pid/status"; done | awk '/^RssAnon/ { sum += $2 } END { print sum }')
    note_figure "MiB of memory of a server, without mapped files: $system" $((kib / 3 / 1024))
    await 3 is_quiet || true
  done
}
