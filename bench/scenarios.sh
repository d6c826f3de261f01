# The parts of scripts/bench that print their own Markdown: a function NAME_scenario for each. The parts that compare systems in rounds
# are in parts.sh and beside.sh. Sourced after lib.sh; the caller sets `rounds`, `seconds`, `keys` and `nodes`.
# shellcheck shell=bash disable=SC2154

# run_child COMMAND...: runs it as a job, so that clean_up ends it if this script is interrupted.
run_child() {
  bench_bin=$(realpath "$bench_bin") "$@" &
  wait $!
}

failover_scenario() { run_child "$KV_ROOT/bench/failover" --rounds "$rounds"; }
repair_scenario() { run_child "$KV_ROOT/bench/repair" --keys "$((keys / 10)),$keys"; }
rebuild_scenario() { run_child "$KV_ROOT/bench/rebuild" --keys "$keys"; }
catch-up_scenario() { KV_BIN_DIR=$bench_bin run_child /usr/bin/python3 -B "$KV_ROOT/bench/catch_up.py" "$keys"; }
large_scenario() { KV_BIN_DIR=$bench_bin run_child /usr/bin/python3 -B "$KV_ROOT/bench/large.py" "$keys" "$bench_folder" "$bench_port" "$has_kvrocks"; }
growth_scenario() { run_child "$KV_ROOT/bench/growth" --keys "$keys" --sizes "$nodes" --seconds "$seconds"; }
size_scenario() { run_child "$KV_ROOT/bench/size" --three --rounds "$rounds" --seconds "$seconds" $((keys / 10)) "$keys"; }
at-rest_scenario() { run_child "$KV_ROOT/bench/at_rest" --keys "$keys"; }
set_scenario() { run_child "$KV_ROOT/bench/set" --elements "$keys" --sample $((keys / 10)); }

# cpu_shares PART
cpu_shares() { run_child /usr/bin/python3 -B "$KV_ROOT/bench/cpu_shares.py" "$1" "$bench_folder" "$bench_port" "$seconds" "$rounds"; }
nodes_scenario() { cpu_shares nodes; }
threads_scenario() { cpu_shares threads; }

layout_scenario() {
  local sizes
  IFS=, read -ra sizes <<<"$nodes"
  run_child "$tools/simulate" layout "${sizes[@]}"
}

# A run that misses a target still has complete results. They are published with the missed targets, and the script fails at its end.
regions_scenario() {
  local code=0
  KV_BUILD_DIR=${tools%/bin} KV_CLUSTER_NETWORK=$given_network \
    run_child /usr/bin/python3 -B "$KV_ROOT/bench/regions.py" "$out/regions" "$bench_port" "$seconds" "$keys" || code=$?
  ((code == 3)) || return "$code"
  # shellcheck disable=SC2034  # read by scripts/bench
  exit_code=1
}
