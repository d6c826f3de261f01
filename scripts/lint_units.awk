# Chooses the units that scripts/lint must check so that it sees each of some files. Prints them in the order of the last input.
#
# Inputs: the wanted files; lines "UNIT SOURCE"; lines "UNIT FILE" for all that a unit reads; all units, the largest first.

FILENAME == ARGV[1] { wanted[$1]; next }
FILENAME == ARGV[2] { unit_of[$2] = $1; if ($2 in wanted) chosen[$1]; next }
FILENAME == ARGV[3] { is_scanned[$1]; if ($2 in wanted) reads[$1, $2]; next }
{ units[++count] = $1 }

function has_templates(header,    line, found) {
  while ((getline line < header) > 0) if (line ~ /^ *template *</) found = 1
  close(header)
  return found
}

# Some checks see a template only where it is instantiated, which any unit may do. For another header, the unit of its own source will
# do, or one that is checked anyway, or else the smallest.
function choose_for(header,    own, smallest, i) {
  for (i = 1; i <= count; i++) if (!(units[i] in is_scanned)) chosen[units[i]]  # It may read any header.
  if (has_templates(header)) {
    for (i = 1; i <= count; i++) if ((units[i], header) in reads) chosen[units[i]]
    return
  }
  own = header
  sub(/\.h$/, ".cc", own)
  if (own in unit_of && (unit_of[own], header) in reads) { chosen[unit_of[own]]; return }
  for (i = 1; i <= count; i++) {
    if (!((units[i], header) in reads)) continue
    if (units[i] in chosen) return
    smallest = units[i]
  }
  if (smallest != "") chosen[smallest]
}

END {
  for (file in wanted) if (file ~ /\.h$/) choose_for(file)
  for (i = 1; i <= count; i++) if (units[i] in chosen) print units[i]
}
