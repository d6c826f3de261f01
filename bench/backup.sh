# The part "backup" of scripts/bench, after bench/lib.sh. Prints two tables of Markdown.
# shellcheck shell=bash disable=SC2154

# timed_step NAME ARGUMENT...: a row for that command of kv.
timed_step() {
  local before rate TIMEFORMAT='%R %U %S'
  before=$(used_ms)
  { time "$kv" "${@:2}" >&3 2>&3; } 3>&2 2>"$bench_folder/time"
  rate=$(awk -v keys="$keys" '{ printf "%d", keys / $1 }' "$bench_folder/time")
  awk -v name="$1" -v rate="$(with_commas "$rate")" -v nodes=$(($(used_ms) - before)) \
    '{ printf "| %s | %.1f s | %s | %.1f s | %.1f s |\n", name, $1, rate, $2 + $3, nodes / 1000 }' "$bench_folder/time"
}

# Errors are counted in the result. The warm-up gives a restore the time to notice the load.
load_window() { "$load" bench mixed --records 1000 --callers 8 --warmup 500ms --seconds "${window_ms}ms" --timeout 2s --keep -o json || true; }

stored_keys() { "$kv" status -o json | jq '.nodes[0].keys'; }

# Prints how many keys the cluster gains per second over one window.
storing_rate() {
  local before began
  before=$(stored_keys) began=$EPOCHREALTIME
  sleep "${window_ms}e-3"
  jq -n "($(stored_keys) - $before) / ($EPOCHREALTIME - $began)"
}

# sample_beside START ARGUMENT...: prints a JSON object about the load before and during that command of kv, from when it has printed START.
sample_beside() {
  local pid loader alone stored idle_rate=0 loaded_rate log=$bench_folder/log during=$bench_folder/during
  alone=$(load_window)
  sleep 1.5 # The cluster no longer counts as busy then.
  stored=$(stored_keys)
  : >"$log"
  "$kv" "${@:2}" >>"$log" 2>&1 &
  pid=$!
  while [[ $(<"$log") != *$1* ]] && kill -0 "$pid" 2>/dev/null; do sleep 0.05; done
  if [[ $2 == restore ]]; then
    while (($(stored_keys) < stored + 5000)) && kill -0 "$pid" 2>/dev/null; do sleep 0.1; done
    idle_rate=$(storing_rate)
  fi
  load_window >"$during" &
  loader=$!
  sleep 0.5
  loaded_rate=$(storing_rate)
  wait "$loader"
  kill "$pid" 2>/dev/null || die "kv $2 ended before the load was measured; use more --keys. It printed: $(<"$log")"
  wait "$pid" || true
  converge
  jq -c --argjson alone "$alone" "{alone: \$alone, during: ., idle_rate: $idle_rate, loaded_rate: $loaded_rate}" "$during"
}

# sample_row NAME: a row for the samples on standard input.
sample_row() {
  jq -sr -L "$KV_ROOT/bench" --arg name "$1" '
    include "text";
    def median(f): map(f) | sort | .[length / 2 | floor];
    def ratio(f): median((.during | f) / (.alone | f)) | two_places;
    def slowest(f): map(f.latency_us.max) | max / 1000 | round;
    "| \($name) | \(ratio(.ops_per_second)) | \(ratio(.latency_us.p50)) | \(ratio(.latency_us.p99)) | " +
    "\(slowest(.during)) ms (\(slowest(.alone)) ms) | \(map(.during.errors) | add) | " +
    "\(if .[0].idle_rate > 0 then median(.loaded_rate / .idle_rate) | two_places else "" end) |"'
}

converge() {
  local code=9
  while ((code == 9)); do "$kv" converged --wait --timeout 60s >&2 && return || code=$?; done
  return "$code"
}

backup_scenario() {
  local backups=$bench_folder/backups found round window_ms=$((keys / 400 < 3000 ? keys / 400 : 3000)) samples=$((rounds < 7 ? rounds : 7))
  local -x KV_TIMEOUT=30s
  cluster up >&2
  watch_cluster 3
  "$kv" bucket create redis0 --policy redis >&2
  head -c $((keys * 75)) /dev/urandom | base64 -w 100 | awk '{ printf "key-%08d\t%s\n", NR, $0 }' |
    "$kv" --bucket redis0 import - --format tsv --retry-for 5m >&2
  converge

  printf '| step | time | keys per second | CPU time of `kv` | CPU time of all nodes |\n|---|---|---|---|---|\n'
  timed_step backup backup "$backups"
  timed_step verify backup verify "$backups"
  cluster down >&2
  rm -rf "$bench_folder/cluster-3"
  cluster up >&2
  watch_cluster 3
  timed_step restore restore "$backups" --retry-for 5m
  converge
  printf '\nThe backup of %s keys has %d MiB. Each sample of the load below lasts %d ms.\n\n' \
    "$(with_commas "$keys")" $(($(stat -c %s "$backups"/*) >> 20)) "$window_ms"

  load_window >/dev/null
  printf '| during | throughput ratio | p50 ratio | p99 ratio | slowest request (load alone) | errors | share of its idle speed |\n'
  printf '|---|---|---|---|---|---|---|\n'
  for ((round = 1; round <= samples; round++)); do sample_beside '' backup "$bench_folder/more"; done | sample_row backup
  for ((round = 1; round <= samples; round++)); do
    sample_beside restoring restore "$backups" --only redis0 --into "redis$round"
  done | sample_row restore
  for ((round = 1; round <= samples; round++)); do
    sample_beside restoring restore "$backups" --only redis0 --into "redis$((7 + round))" --full-speed
  done | sample_row 'restore with `--full-speed`'
  found=$(redis-cli -p "$(redis_port_of 3)" DBSIZE)
  [[ $found == "$keys" ]] || die "$found of $keys keys were restored"
  cluster down >&2
}
