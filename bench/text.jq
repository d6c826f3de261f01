# What the tables and the plots share. They need `jq -L bench`.
def spaces($n): [range($n) | " "] | join("");
def thousands: tostring | [while(length > 0; .[:-3]) | .[-3:]] | reverse | join(",");
def number: if . == null then "" elif . >= 1000 then round | thousands else tostring end;
def two_places: . * 100 | round | "\(. / 100 | floor).\(. % 100 + 100 | tostring | .[1:])";
def ms: if . == null then "" else . / 1000 | if . >= 10 then . * 10 | round / 10 else . * 100 | round / 100 end | "\(.) ms" end;

# Rows of cells; the first is the heading.
def table:
  (transpose | map(map(length) | max)) as $widths
  | def row: to_entries | map(.value + spaces($widths[.key] - (.value | length))) | "| " + join(" | ") + " |";
    (.[0] | row), ($widths | map([range(.) | "-"] | join("")) | "| " + join(" | ") + " |"), (.[1:][] | row);

# Sentences on the parameters of a report, and on the versions of the other systems.
def setup:
  (.results[] | select(.work == "setup").system),
  (if .rounds == 1 then "Each result is from a single round." else "Each result is the median of \(.rounds) rounds." end),
  ([.results[] | select(.work == "version").system] | select(. != []) | "The run used \(join(", ")).");

def escaped: gsub("&"; "&amp;") | gsub("<"; "&lt;");
def text($x; $y; $more): "<text x=\"\($x)\" y=\"\($y)\" \($more)>\(. | escaped)</text>";
