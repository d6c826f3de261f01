# A plot (SVG) from the report of the part redis: `jq -r -L bench -f bench/beside_plot.jq redis.json`. A bar for each load: Dunlin's
# throughput divided by that of Kvrocks. It has a background of its own, so it is readable whichever scheme the page around it has.
include "text";

def right: "text-anchor=\"end\"";

.title as $title
| (.beside_kvrocks | .loads + [{work: "geometric mean", ratio: .mean}]) as $rows
| {width: 720, left: 150, bars: 340, top: 78, row: 22, ratio: 535, dunlin: 620, kvrocks: 704} as $at
| ($at.bars / ([$rows[].ratio, 1.25] | max)) as $scale
| ($at.left + $scale | round) as $even
| ($at.top + ($rows | length) * $at.row) as $bottom
| "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"\($at.width)\" height=\"\($bottom + 12)\" viewBox=\"0 0 \($at.width) \($bottom + 12)\" font-family=\"sans-serif\" font-size=\"12\">",
  "<style>",
  "  svg { fill: #1f2328 } .back { fill: #fff } .faint { fill: #59636e } .bar { fill: #5b9bd5 } .mean { fill: #e39a3b } line { stroke: #1f2328 }",
  "  @media (prefers-color-scheme: dark) {",
  "    svg { fill: #f0f6fc } .back { fill: #0d1117 } .faint { fill: #9198a1 } .bar { fill: #3a78b5 } .mean { fill: #b87a24 } line { stroke: #f0f6fc }",
  "  }",
  "</style>",
  "<rect class=\"back\" width=\"100%\" height=\"100%\"/>",
  ("Dunlin's throughput divided by that of Kvrocks (longer is better)" | text(16; 24; "font-size=\"14\" font-weight=\"bold\"")),
  ("Three copies each; \($title)" | text(16; 42; "class=\"faint\"")),
  ("Kvrocks = 1" | text($even; $at.top - 10; "text-anchor=\"middle\"")),
  ([["ratio", $at.ratio], ["Dunlin / s", $at.dunlin], ["Kvrocks / s", $at.kvrocks]][] as [$heading, $x]
   | $heading | text($x; $at.top - 10; "class=\"faint\" \(right)")),
  ($rows | to_entries[] | ($at.top + .key * $at.row) as $y | .value
   | (if .dunlin then ["bar", right] else ["mean", "\(right) font-weight=\"bold\""] end) as [$class, $style]
   | (.work | text($at.left - 8; $y + 13; $style)),
     "<rect class=\"\($class)\" x=\"\($at.left)\" y=\"\($y)\" width=\"\(.ratio * $scale | round)\" height=\"17\"/>",
     (.ratio | two_places | text($at.ratio; $y + 13; $style)),
     (select(.dunlin) | ([.dunlin, $at.dunlin], [.kvrocks, $at.kvrocks]) as [$rate, $x]
      | $rate | number | text($x; $y + 13; "class=\"faint\" \(right)"))),
  "<line x1=\"\($even)\" x2=\"\($even)\" y1=\"\($at.top - 5)\" y2=\"\($bottom)\" stroke-dasharray=\"4 3\"/>",
  "</svg>"
