# Instructions of all three nodes for a put, a get, a SET, an HSET and a job (three_cores.cc), beside those that are recorded.
# Sourced after lib.sh.
# shellcheck shell=bash disable=SC2154

recorded_counts=$KV_ROOT/bench/instructions.tsv

# instructions_of LOAD OPERATIONS: for each. Collection is on only in the thread that calls measured(), and only meanwhile.
instructions_of() {
  local profile=$out/callgrind.$1
  mkdir "$bench_folder/cores-$1"
  valgrind --quiet --tool=callgrind --toggle-collect=measured --callgrind-out-file="$profile" \
    "$tools/three_cores" "$1" "$2" "$bench_folder/cores-$1" &>"$bench_folder/errors" ||
    die "three_cores $1 has failed: $(tail -n 20 "$bench_folder/errors")"
  awk -v operations="$2" '/^totals:/ && $2 > 0 { printf "%.0f", $2 / operations; found = 1 } END { exit !found }' "$profile" ||
    die "callgrind has counted nothing in $profile"
}

# Fails if a count is more than 5 % above the recorded one, or if none is recorded.
instructions() {
  local each count counts=$bench_folder/counts holds=true
  command -v valgrind >/dev/null || die "counting instructions needs valgrind: run scripts/setup bench"
  [[ -x $tools/three_cores ]] || die "there is no $tools/three_cores: build the target three_cores"
  : >"$counts"
  for each in put-one:4096 put-quorum:4096 get-one:2048 get-quorum:2048 set:1024 hset:512 job:128; do
    say "instructions: ${each%:*}"
    count=$(instructions_of "${each%:*}" "${each#*:}") || exit 1
    printf '%s\t%s\n' "${each%:*}" "$count" >>"$counts"
  done
  say "Written: $out/callgrind.*, for callgrind_annotate --inclusive=yes"
  awk -F '\t' '
    BEGIN { printf "%-10s %12s %12s %9s\n", "", "instructions", "recorded", "change" }
    NR == FNR { recorded[$1] = $2; next }
    !($1 in recorded) { printf "%-10s %12d %12s\n", $1, $2, "none"; failed = 1; next }
    {
      change = ($2 / recorded[$1] - 1) * 100
      printf "%-10s %12d %12d %+7.1f %%\n", $1, $2, recorded[$1], change
      if (change > 5) failed = 1
    }
    END { exit failed }' "$recorded_counts" "$counts" || holds=false
  if $record; then
    { grep '^#' "$recorded_counts" && cat "$counts"; } >"$bench_folder/recorded"
    cp "$bench_folder/recorded" "$recorded_counts"
    say "Written: $recorded_counts"
  elif ! $holds; then
    die "a count is more than 5 % above the recorded one, or none is recorded. If that is intended: scripts/bench instructions --record"
  fi
}
