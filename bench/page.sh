# How scripts/bench --page puts results into the Markdown pages. Sourced after scripts/lib.sh; bench/page_test tests it.
#
# Each part owns one section of each of its pages: the lines between the part's opening mark and the next closing mark.
# shellcheck shell=bash

readonly closing_mark='<!-- end of scripts/bench -->'
opening_mark() { printf '<!-- scripts/bench %s --page writes what follows -->' "$1"; }

# The parts whose results appear on a page.
# shellcheck disable=SC2034  # read by the scripts that source this file
readonly published_parts=(ycsb groups grpc redis cache large speed strict failover backup repair rebuild catch-up nodes threads growth layout size at-rest set tls logins waiters counts regions)

# pages_of PART: prints the pages that show its results, if any do.
pages_of() {
  case $1 in
    speed) echo docs/figures.md bench/README.md README.md ;;
    strict) echo docs/figures.md bench/README.md ;;
    tls | logins | waiters | counts | repair | catch-up | nodes | threads | layout | set | groups) echo bench/README.md ;;
    ycsb | grpc | redis | cache | large | regions | failover | backup | rebuild | growth | size | at-rest) echo docs/figures.md ;;
  esac
}

# require_section FILE PART: exits unless the file has exactly one section for the part, which is closed before another one opens.
require_section() {
  awk -v opening="$(opening_mark "$2")" -v closing="$closing_mark" '
    inside && /^<!-- scripts\/bench / { exit }
    $0 == opening { inside = 1; found++ }
    $0 == closing { inside = 0 }
    END { exit (inside || found != 1) }' "$1" ||
    die "$1 has no place for the results of $2. It needs one line '$(opening_mark "$2")', followed by a line '$closing_mark'."
}

# Filters the results of the part speed for the README: single puts and gets of three nodes, beside Redis.
readme_rows() {
  awk -F ' *[|] *' '
    NR <= 2 { heading = heading $0 "\n" }
    $2 ~ /^(put|get)$/ && $3 ~ /^(Dunlin, 3 nodes(, QUORUM)?|Redis, 2 replicas)$/ { rows = rows $0 "\n" }
    END { if (rows != "") printf "%s%s", heading, rows }' | tr -s ' ' | sed -E 's/-{4,}/---/g'
}

# A section names its machine only if that differs from the previous section's. These filters add and remove the repetitions.
name_every_machine() {
  awk '/^The machine had / { machine = $0; due = 0 } due && machine != "" { print machine } { print; due = /^Measured by `/ }'
}
drop_repeated_machines() { awk '/^The machine had / { if ($0 == machine) next; machine = $0 } { print }'; }

# write_section FILE PART RESULTS ORIGIN: replaces the part's section by the results, followed by the statement of their origin.
write_section() {
  local results=$3 rewritten
  require_section "$1" "$2"
  if [[ $1 == "$KV_ROOT/README.md" ]]; then results=$(readme_rows <<<"$results"); fi
  [[ -n $results ]] || die "the part $2 gave no results, so $1 is unchanged"
  rewritten=$(name_every_machine <"$1" | text=$results$'\n\n'$4 awk -v opening="$(opening_mark "$2")" -v closing="$closing_mark" '
    $0 == closing { inside = 0 }
    !inside
    $0 == opening { inside = 1; print "\n" ENVIRON["text"] "\n" }' | drop_repeated_machines)
  printf '%s\n' "$rewritten" >"$1"
  say "Written: $1"
}

cpu_model() { awk -F ': ' '/^model name/ { print $2; exit }' /proc/cpuinfo; }
memory_gib() { awk '/^MemTotal/ { printf "%.0f", $2 / 1048576 }' /proc/meminfo; }

# origin PROGRAM COMMAND: prints how, from which commit and on which machine results were measured. The commit is the one that the program
# reports, because the checkout may have changed since the program was built.
origin() {
  local version
  version=$("$1" --version) || die "$1 does not report its version"
  version=${version%%$'\n'*}
  printf 'Measured by `%s` on %s, with Dunlin %s.\n' "$2" "$(date -I)" "${version#* }"
  printf 'The machine had %s cores (%s) and %s GiB of memory.\n' "$(nproc)" "$(cpu_model)" "$(memory_gib)"
}
