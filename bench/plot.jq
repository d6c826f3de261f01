# A plot (SVG) from bench.json: `jq -r -L bench -f bench/plot.jq bench.json`. A group of bars for each kind of work, and in each group a scale of
# its own; operations a second on the left, CPU time of the servers for each on the right.
include "text";

def short: if . >= 1000 then round | thousands else . * 10 | round / 10 | tostring end;
def colour: if startswith("Dunlin") then "#1f77b4" elif endswith("alone") then "#b5b5b5" else "#e39a3b" end;

{width: 250, row: 20, labels: 275, left: 285, right: 625} as $at
| {put: "Put", get: "Get", mixed: "Half puts, half gets", put16: "Puts, 16 in a call", get16: "Gets, 16 in a call",
   put10k: "Puts of 10 KB", get10k: "Gets of 10 KB"} as $names
| . as $all
| [$names | keys_unsorted[] as $work | {work: $names[$work], rows: [$all.results[] | select(.work == $work)]} | select(.rows != [])]
| reduce .[] as $group ({y: 62, out: []};
    ([$group.rows[].ops_per_second] | max) as $most_ops
    | ([$group.rows[].cpu_us] | max) as $most_us
    | .y as $top
    | .out += [$group.work | text(10; $top + 14; "font-weight=\"bold\"")]
    | .out += [$group.rows | to_entries[] | ($top + 24 + .key * $at.row) as $y | .value
        | (.system | text($at.labels; $y + 13; "text-anchor=\"end\"")),
          ([$at.left, .ops_per_second, $most_ops, ""], [$at.right, .cpu_us, $most_us, " us"]) as [$x, $value, $most, $unit]
        | (.system | colour) as $colour
        | ([$at.width * $value / $most, 1] | max | round) as $length
        | "<rect x=\"\($x)\" y=\"\($y)\" width=\"\($length)\" height=\"15\" fill=\"\($colour)\"/>",
          ("\($value | short)\($unit)" | text($x + $length + 5; $y + 13; ""))]
    | .y = $top + 24 + ($group.rows | length) * $at.row + 14)
| "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"950\" height=\"\(.y)\" viewBox=\"0 0 950 \(.y)\" font-family=\"sans-serif\" font-size=\"12\">",
  "<rect width=\"100%\" height=\"100%\" fill=\"white\"/>",
  ("Operations a second (longer is better)" | text($at.left; 24; "font-size=\"14\"")),
  ("CPU time for each (shorter is better)" | text($at.right; 24; "font-size=\"14\"")),
  ($all.title | text($at.left; 44; "fill=\"#666\"")),
  .out[],
  "</svg>"
