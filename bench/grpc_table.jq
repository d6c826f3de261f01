# The tables of the parts grpc, ycsb and groups: `jq -r -L bench -f bench/grpc_table.jq grpc.json`.
# With `--arg rows summary`, the shorter form for the README.
include "text";

def result($work; $level; $client): .results[] | select(.work == $work and .system == "Dunlin/\($level)/\($client)");
def is_summary: $ARGS.named.rows == "summary";

def ycsb:
  {a: "A: 50 % reads", b: "B: 95 % reads", c: "C: only reads", e: "E: 95 % scans"} as $names
  | [["YCSB workload", "level", "per second", "p50", "p99", "CPU time each"],
     (("a", "b", "c", "e") as $work | ("one", "quorum", "all") as $level | result($work; $level; "stream")
      | [$names[$work], ($level | ascii_upcase), (.ops_per_second | number), (.p50_us | ms), (.p99_us | ms), "\(.cpu_us | number) us"])]
  | if is_summary then map(.[:-1]) else . end;

def beside_redis_port:
  [["operation", "level", "per second", "CPU time each", "on the Redis port", "ratio"],
   ((["put", "node", "put from Node.js, with request id"],
     ["put", "stream", "put by `kv bench`, with request id"],
     ["get", "stream", "get by `kv bench`"],
     ["put", "unary", "unary put, without request id"],
     ["get", "unary", "unary get"]) as [$work, $client, $name]
    | ("one", "quorum") as $level
    | select($level == "one" or (is_summary | not))
    | result($work; $level; "redis").cpu_us as $redis
    | result($work; $level; $client)
    | [$name, ($level | ascii_upcase), (.ops_per_second | number), "\(.cpu_us | number) us", "\($redis | number) us", (.cpu_us / $redis | two_places)])];

def groups:
  [["partitions", "level", "scans per second", "CPU time of a scan", "of a unary get", "ratio"],
   ((64, 1024) as $partitions | ("one", "quorum") as $level
    | result("get"; $level; $partitions).cpu_us as $get
    | result("group"; $level; $partitions)
    | ["\($partitions)", ($level | ascii_upcase), (.ops_per_second | number), "\(.cpu_us | number) us", "\($get | number) us", (.cpu_us / $get | two_places)])];

((ycsb, groups, beside_redis_port) | select(length > 1) | table, ""), (select(is_summary | not) | setup)
