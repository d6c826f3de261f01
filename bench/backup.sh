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

# Errors are counted in the result.
load_window() { "$load" bench mixed --records 1000 --callers 8 --warmup 0 --seconds "$window" --timeout 2s --keep -o json || true; }

# beside_clients NAME START ARGUMENT...: a row for the load during that command of kv, from when it has printed START.
beside_clients() {
  local pid i result alone=$bench_folder/alone during=$bench_folder/during log=$bench_folder/log
  for i in 1 2 3 4 5; do load_window; done >"$alone"
  : >"$log"
  "$kv" "${@:3}" >>"$log" 2>&1 &
  pid=$!
  while [[ $(<"$log") != *$2* ]] && kill -0 "$pid" 2>/dev/null; do sleep 0.05; done
  for ((i = 0; i < 15; i++)); do
    result=$(load_window)
    kill -0 "$pid" 2>/dev/null || break
    echo "$result"
  done >"$during"
  if kill "$pid" 2>/dev/null; then wait "$pid" || true; else wait "$pid" || die "$1 failed: $(<"$log")"; fi
  [[ -s $during ]] || die "$1 ended before the load was measured: use more --keys"
  for i in 1 2 3 4 5; do load_window; done >>"$alone"
  jq -nr -L "$KV_ROOT/bench" --arg name "$1" --slurpfile alone "$alone" --slurpfile during "$during" '
    include "text";
    def median(f): map(f) | sort | .[length / 2 | floor];
    def ratio(f): ($during | median(f)) / ($alone | median(f)) | two_places;
    def slowest: map(.latency_us.max) | max / 1000 | round;
    "| \($name) | \(ratio(.ops_per_second)) | \(ratio(.latency_us.p50)) | \(ratio(.latency_us.p99)) | " +
    "\($during | slowest) ms (\($alone | slowest) ms) | \($during | map(.errors) | add) | " +
    "\($alone | map(.ops_per_second | round) | "\(min | number) to \(max | number)") |"'
}

converge() {
  local code=9
  while ((code == 9)); do "$kv" converged --wait --timeout 60s >&2 && return || code=$?; done
  return "$code"
}

backup_scenario() {
  local backups=$bench_folder/backups found window=2s
  ((keys >= 2000000)) || window=100ms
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
  printf '\nThe backup of %s keys has %d MiB. Each sample of the load below lasts %s.\n\n' \
    "$(with_commas "$keys")" $(($(stat -c %s "$backups"/*) >> 20)) "$window"

  load_window >/dev/null
  printf '| during | throughput ratio | p50 ratio | p99 ratio | slowest request (load alone) | errors | requests per second, load alone |\n'
  printf '|---|---|---|---|---|---|---|\n'
  beside_clients backup '' backup "$bench_folder/more"
  beside_clients 'restore with `--in-flight 1`' restoring restore "$backups" --only redis0 --into redis2 --in-flight 1
  beside_clients restore restoring restore "$backups" --only redis0 --into redis1
  found=$(redis-cli -p "$(redis_port_of 3)" DBSIZE)
  [[ $found == "$keys" ]] || die "$found of $keys keys were restored"
  cluster down >&2
}
