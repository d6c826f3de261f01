# Tables in Markdown from the reports of the parts redis and cache: `jq -r -L bench -f bench/beside_table.jq redis.json`.
# With `--arg rows summary` the plot and the headline figures, for README.md.
include "text";

def cells: if . == null then ["", ""] else [(.ops_per_second | number), "\(.cpu_us | number) us"] end;
def mean_and_worst:
  "The geometric mean of Dunlin's throughput is \(.mean | two_places) of Kvrocks'; the lowest ratio is \(.worst.ratio | two_places) (\(.worst.work)).";
def job: "A BullMQ job takes \(.ratio * 10 | round / 10) times the CPU time that it takes with Redis and two replicas.";

. as $all
| def of($work; $system): first($all.results[] | select(.work == $work and .system == $system)) // null;
  if $ARGS.named.rows == "summary" then
    "![Dunlin's throughput divided by that of Kvrocks, for 14 loads](docs/kvrocks.svg)", "", (.beside_kvrocks | mean_and_worst), (.ratios[] | job)
  else
    ([["load", "Dunlin, per second", "CPU time each", "Kvrocks, per second", "CPU time each", "Dunlin / Kvrocks"]]
     + [.results[] | select(.system == "Dunlin" and .work != "job") | .work as $work
        | [$work] + cells + (of($work; "Kvrocks") | cells) + [first($all.beside_kvrocks.loads[]? | select(.work == $work).ratio | two_places) // ""]]
     | table),
    (.beside_kvrocks | select(.loads | length > 2) | "", mean_and_worst),
    ([["BullMQ with", "jobs per second", "CPU time each"]] + [.results[] | select(.work == "job") | [.system] + cells]
     | select(length > 1) | "", table),
    (.ratios[] | "", job),
    ([["measurement", "result"]] + [.results[] | select(.work == "figure") | [.system, (.figure | number)]] | select(length > 1) | "", table),
    "", setup
  end
