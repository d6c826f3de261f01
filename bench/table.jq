# Tables in Markdown from bench.json, their columns aligned: `jq -r -L bench -f bench/table.jq bench.json`.
# With `--arg part PART --arg rows headline` only the rows for docs/figures.md; with `--arg rows others` the rest, for bench/README.md.
include "text";

def is_headline:
  if $ARGS.named.part == "speed" then
    IN(.work; "put", "get", "put16", "get16")
    and IN(.system; "Dunlin, 3 nodes", "Dunlin, 3 nodes, QUORUM", "Dunlin, 3 nodes, Redis clients",
           "Dunlin, 3 nodes, Redis clients, other node", "Redis, 2 replicas")
  else $ARGS.named.part == "strict" and IN(.system; "Dunlin, strict", "Dunlin, strict, one key", "etcd, 3 members") end;

def rate($work; $system): .results[] | select(.work == $work and .system == $system).ops_per_second;

# One sentence that compares Dunlin with the other system in the headline rows.
def comparison:
  if $ARGS.named.part == "speed" then
    [("put", "get", "put16", "get16") as $work | rate($work; "Redis, 2 replicas") / rate($work; "Dunlin, 3 nodes, Redis clients")]
    | "In these loads, Redis has \(min | two_places) to \(max | two_places) times the throughput of Dunlin's primary."
  else
    [("put", "get") as $work | rate($work; "Dunlin, strict") / rate($work; "etcd, 3 members") | two_places]
    | "Over many keys, strict puts reach \(.[0]) times etcd's throughput, and strict gets \(.[1]) times."
  end;

{put: "put", get: "get", mixed: "half puts, half gets", put16: "puts, 16 in a call", get16: "gets, 16 in a call",
 put10k: "puts of 10 KB", get10k: "gets of 10 KB", connect: "a new connection and a get"} as $names
| [setup] as $setup
| if $ARGS.named.rows == "headline" then .results |= map(select(is_headline)) | .ratios = []
  elif $ARGS.named.rows == "others" then .results |= map(select(is_headline | not)) else . end
| . as $all
| ([["work", "system", "per second", "CPU time each", "p50", "p99"]]
   + [$names | keys_unsorted[] as $work | $all.results[] | select(.work == $work)
      | [$names[$work], .system, (.ops_per_second | number), "\(.cpu_us | number) us", (.p50_us | ms), (.p99_us | ms)]]
   | select(length > 1) | table, ""),
  (select($ARGS.named.rows == "headline") | comparison, ""),
  ([["compared", "ratio"]] + [$all.ratios[] | [.what, (.ratio | tostring)]] | select(length > 1) | table, ""),
  ([["measurement", "result"]]
   + [$all.results[] | if .work == "idle" then ["CPU time of an idle node of three", "\(.percent) % of a core"]
        elif .work == "connection" then ["memory of a node for an idle Redis client", "\(.bytes | number) bytes"]
        elif .work == "library" then ["CPU time that the client library adds to a unary get of the bare generated stub", "\(.percent) %"]
        elif .work == "command" then ["`\(.system)` in a shell loop", "\(.ms) ms"]
        elif .work == "count" then ["one \(.system) on a single node", "\(.instructions | number) instructions, \(.allocations | number) allocations, \(.switches | number) context switches"]
        elif .work == "figure" then [.system, (.figure | number)]
        else empty end]
   | select(length > 1) | table, ""),
  $setup[]
