# What one put and one get cost a single node in instructions, allocations and context switches: counts that stay the same on a busy
# machine. One request is under way at a time, so that none shares another's work. The same is counted of a node that is asked for a
# moment only, and bench/report.jq takes the difference: what a run begins and ends with, and what a node does by itself, is not in it. Sourced after lib.sh and measure.sh.
# shellcheck shell=bash disable=SC2154

counts_round() {
  idle
  idle_clients
  counts
}

counts() {
  local work waited
  command -v callgrind_control >/dev/null || {
    say "Instructions, allocations and context switches are left out: counting them needs the package valgrind"
    return
  }
  KV_ENDPOINTS=$(endpoints_of 1)
  cluster_of 1 up >/dev/null
  watch_cluster 1
  kv_bench get 0.1 >/dev/null # stores the records
  settle
  for work in idle put get; do
    waited=$(waits)
    one_by_one "$work" 2
    note_count "$work" switches $(($(waits) - waited))
  done
  stop_cluster 1

  start_counting_node
  one_by_one get 1 # what is done once is not counted
  for work in idle put get; do
    callgrind_control --dump "${servers[0]}" &>/dev/null # begins anew
    rm -f "$bench_folder"/calls.*
    one_by_one "$work" 5
    callgrind_control --dump "${servers[0]}" &>/dev/null
    note_count "$work" instructions "$(awk '/^totals:/ { sum += $2 } END { print sum }' "$bench_folder"/calls.*)"
    note_count "$work" allocations "$(allocations "$bench_folder"/calls.*)"
  done
  end_servers
}

# start_counting_node: with the data of that node. It counts its instructions and who calls what.
start_counting_node() {
  # Scrub reads so much each second, however slow the node is.
  bench_settings=$'[replication]\nscrub_bytes_per_s = "1KiB"' write_config 1 >"$bench_folder/counting.toml"
  valgrind --quiet --tool=callgrind --compress-strings=no --callgrind-out-file="$bench_folder/calls" \
    "$bench_bin/kvnode" --config "$bench_folder/counting.toml" --node n1 --data-dir "$bench_folder/cluster-1/n1/data" \
    &>"$bench_folder/counting.log" &
  servers=($!)
  await 180 "$kv" --timeout 5s status || die "the node does not start under valgrind: $(tail -n 3 "$bench_folder/counting.log")"
}

# one_by_one WORK SECONDS: asks the node for one operation after another. $operations says how many were answered.
one_by_one() {
  local work=$1 lasting=$2
  if [[ $work == idle ]]; then
    work=get lasting=0.1
    sleep "$2"
  fi
  operations=$(callers=1 kv_bench "$work" "$lasting" --level one --timeout 30s | jq .operations)
}

note_count() {
  jq -cn --arg of "$1" --arg what "$2" --argjson count "$3" --argjson operations "$operations" \
    '{work: "count", system: $of, what: $what, count: $count, operations: $operations}' >>"$results"
}

# waits: how often the node's threads have waited for something so far.
waits() { cat "/proc/${servers[0]}"/task/*/status | awk '/^voluntary_ctxt_switches/ { sum += $2 } END { print sum }'; }

# allocations FILE...: how often something that does not allocate itself has called something that does.
allocations() {
  awk 'function allocates(name) {
      return name ~ /^(operator new(\[\])?\(.*|(tc_)?(malloc|calloc|realloc|memalign|aligned_alloc|posix_memalign))$/
    }
    /^fn=/ { from_allocator = allocates(substr($0, 4)) }
    /^cfn=/ { counts = !from_allocator && allocates(substr($0, 5)) }
    /^calls=/ && counts { sum += substr($1, 7) }
    END { printf "%.0f\n", sum }' "$@"
}
