# The parts grpc, ycsb and groups of scripts/bench, which measure what the client libraries get. grpc_table.jq renders their results.
# Sourced after lib.sh and measure.sh.
# shellcheck shell=bash disable=SC2154

# install_node_package: installs this checkout's package for node_puts.js. Fails, and says why, if that is not possible.
install_node_package() {
  if ! { command -v node && command -v npm; } >/dev/null; then
    say "Puts from Node.js are left out: they need Node.js 18 or later, and npm."
    return 1
  fi
  npm install --loglevel error --no-audit --no-fund --prefer-offline --install-links --prefix "$bench_folder/node" \
    "$KV_ROOT/client/node" >&2 || {
    say "Puts from Node.js are left out: npm could not install the package."
    return 1
  }
}

# cluster_with_records: starts three empty nodes, and stores $keys records of kv bench.
cluster_with_records() {
  cluster up --fresh >/dev/null
  watch_cluster 3
  kv_bench get 0.2 --records "$keys" >/dev/null
  settle 2>/dev/null
  note_setup "Three nodes held $(with_commas "$keys") records of 100 bytes, and $callers callers sent one operation at a time each."
}

# node_puts LEVEL
node_puts() {
  local printed=$bench_folder/node-puts client input before rate operations p50 p99
  $has_node_package || return 0
  : >"$printed"
  exec {input}> >(NODE_PATH=$bench_folder/node/node_modules \
    node "$KV_ROOT/bench/node_puts.js" "$KV_ENDPOINTS" "$1" "$callers" "$keys" "$seconds" >>"$printed")
  client=$!
  await 60 grep -q ready "$printed" || die "node_puts.js does not begin"
  await_deferred_work
  before=$(used_ms)
  echo >&"$input"
  exec {input}>&-
  wait "$client" || die "node_puts.js has failed"
  await_equal
  await_deferred_work
  read -r rate operations p50 p99 < <(tail -n 1 "$printed")
  note put "Dunlin/$1/node" "$rate" "$operations" $(($(used_ms) - before)) "$p50" "$p99"
}

# compare_protocols LEVEL: redis-benchmark cannot choose a level, so each level has a cluster with that default.
compare_protocols() {
  local level=$1 records=(--records "$keys") unary=(--unary --no-request-ids) port
  bench_settings="[server]
redis_level = \"$level\"" cluster_with_records
  port=$(redis_primary)
  store_keys Dunlin "$port" "$keys" 100
  settle 2>/dev/null
  redis_run "Dunlin/$level/redis" "$port" get $((seconds * 30000)) -r "$keys" -t get
  loaded get "Dunlin/$level/stream" "$level" "${records[@]}"
  [[ $level != one ]] || loaded get "Dunlin/$level/unary" "$level" "${records[@]}" "${unary[@]}"
  # shellcheck disable=SC2034  # read by await_deferred_work
  local deferred_seconds=1
  redis_run "Dunlin/$level/redis" "$port" put $((seconds * 15000)) -r "$keys" SET key:__rand_int__ "$(openssl rand -base64 75 | tr -d '\n')"
  node_puts "$level"
  [[ $level != one ]] || loaded put "Dunlin/$level/unary" "$level" "${records[@]}" "${unary[@]}"
  loaded put "Dunlin/$level/stream" "$level" "${records[@]}"
  stop_cluster 3
}

grpc_round() {
  compare_protocols one
  compare_protocols quorum
}

# Scans of ten keys of a key group beside unary gets. Neither should depend on the number of partitions.
groups_round() {
  local partitions level
  for partitions in 64 1024; do
    bench_cluster_settings="partitions = $partitions" cluster_with_records
    kv_bench group 0.2 --records "$keys" >/dev/null
    settle 2>/dev/null
    for level in one quorum; do
      loaded get "Dunlin/$level/$partitions" "$level" --records "$keys" --unary
      loaded group "Dunlin/$level/$partitions" "$level" --records "$keys"
    done
    stop_cluster 3
  done
}

# One cluster serves all rounds.
ycsb_round() {
  local workload level
  if ((round == 1)); then cluster_with_records; fi
  for workload in c b a e; do
    for level in one quorum all; do loaded "$workload" "Dunlin/$level/stream" "$level" --records "$keys"; done
  done
  if ((round < rounds)); then settle 2>/dev/null; else stop_cluster 3; fi
}
