# bench.json from what was noted: `jq -s -f bench/report.jq --argjson about '{...}'`. Of each measurement the median of its rounds.
def median: map(select(. != null)) | sort | if length == 0 then null else .[(length - 1) / 2 | floor] end;
# To three digits.
def rounded: if . == null then null elif . >= 100 then round elif . >= 10 then (. * 10 | round) / 10 else (. * 100 | round) / 100 end;

# In the order in which they were first measured.
def measured:
  to_entries | group_by(.value | [.work, .system])
  | map({first: .[0].key, runs: map(.value)}) | sort_by(.first)
  | map(.runs as $runs | $runs[0]
      | with_entries(if .value | type == "number" then .key as $key | .value = ($runs | map(.[$key]) | median | rounded) else . end)
      + {rounds: ($runs | length)});

# Of one operation.
def counted:
  map(select(.work == "count"))
  | (map(select(.system == "idle") | {(.what): .}) | add) as $idle
  | map(select(.system != "idle")
      | {work, system, (.what): ((.count - $idle[.what].count) / (.operations - $idle[.what].operations) | rounded)})
  | group_by(.system) | reverse | map(add);

# Of the loads that Dunlin and Kvrocks have both run: the ratio of their rates.
def beside_kvrocks:
  . as $all
  | [.[] | select(.system == "Dunlin") as $own | $all[] | select(.system == "Kvrocks" and .work == $own.work)
     | {work, ratio: ($own.ops_per_second / .ops_per_second), dunlin: $own.ops_per_second, kvrocks: .ops_per_second}]
  | if . == [] then {} else {beside_kvrocks: {loads: ., mean: (map(.ratio | log) | add / length | exp), worst: min_by(.ratio)}} end;

counted as $counted
| (map(select(.work != "count")) | measured + $counted) as $all
| def of($work; $system): first($all[] | select(.work == $work and .system == $system)) // {};
  def ratio($a; $b): if $a == null or $b == null or $b == 0 then null else $a / $b | rounded end;
  def rates($work; $a; $b): ratio(of($work; $a).ops_per_second; of($work; $b).ops_per_second);
  "Dunlin, 3 nodes" as $three
| $about + ($all | beside_kvrocks) + {
    results: $all,
    ratios: [
      {what: "CPU time of a BullMQ job, against Redis with 2 replicas", ratio: ratio(of("job"; "Dunlin").cpu_us; of("job"; "Redis").cpu_us)},
      {what: "CPU time of all nodes for a put with 3 copies, against 1 copy",
       ratio: ratio(of("put"; $three).cpu_us; of("put"; "Dunlin, 1 node").cpu_us)},
      {what: "puts on 3 nodes, against Redis with 2 replicas", ratio: ratio(of("put"; $three).ops_per_second; of("put"; "Redis, 2 replicas").ops_per_second)},
      {what: "SET by Redis clients on 3 nodes, against Redis with 2 replicas",
       ratio: ratio(of("put"; "\($three), Redis clients").ops_per_second; of("put"; "Redis, 2 replicas").ops_per_second)},
      {what: "GET by Redis clients on 3 nodes, against Redis with 2 replicas",
       ratio: ratio(of("get"; "\($three), Redis clients").ops_per_second; of("get"; "Redis, 2 replicas").ops_per_second)},
      {what: "SET, pipelined by 16",
       ratio: ratio(of("put16"; "\($three), Redis clients").ops_per_second; of("put16"; "Redis, 2 replicas").ops_per_second)},
      {what: "GET, pipelined by 16",
       ratio: ratio(of("get16"; "\($three), Redis clients").ops_per_second; of("get16"; "Redis, 2 replicas").ops_per_second)},
      {what: "SET of 10 KB", ratio: ratio(of("put10k"; "\($three), Redis clients").ops_per_second; of("put10k"; "Redis, 2 replicas").ops_per_second)},
      {what: "GET of 10 KB", ratio: ratio(of("get10k"; "\($three), Redis clients").ops_per_second; of("get10k"; "Redis, 2 replicas").ops_per_second)},
      {what: "unary gets on 1 node, against gRPC alone", ratio: rates("get"; "Dunlin, 1 node, unary"; "gRPC alone")},
      {what: "gets at QUORUM, against ONE", ratio: ratio(of("get"; "\($three), QUORUM").ops_per_second; of("get"; $three).ops_per_second)},
      {what: "`kv import` on 3 nodes, against Redis, pipelined by 16",
       ratio: ratio(of("put16"; "\($three), kv import").ops_per_second; of("put16"; "Redis, 2 replicas").ops_per_second)},
      (("gRPC", "Redis clients") as $by | ("TLS", "TLS and password") as $how | ("put", "get", "connect") as $work
       | {what: "\($work)s by \($by) with \($how), against plain", ratio: rates($work; "Dunlin, \($by), \($how)"; "Dunlin, \($by), plain")}),
      {what: "p99 in the first minute of wrong logins, against undisturbed",
       ratio: ratio(of("mixed"; "Dunlin, in their first minute").p99_us; of("mixed"; "Dunlin, undisturbed").p99_us)},
      {what: "p99 during wrong logins, against undisturbed",
       ratio: ratio(of("mixed"; "Dunlin, 1,000 wrong logins a second").p99_us; of("mixed"; "Dunlin, undisturbed").p99_us)},
      (("put", "get") as $work
       | {what: "strict \($work)s, against etcd", ratio: rates($work; "Dunlin, strict"; "etcd, 3 members")},
         {what: "strict \($work)s of one key, against etcd", ratio: rates($work; "Dunlin, strict, one key"; "etcd, 3 members")}),
      {what: "strict gets, against gets at QUORUM", ratio: rates("get"; "Dunlin, strict"; "Dunlin, lww, QUORUM")},
      (("lww", "strict") as $policy
       | {what: "other \($policy) keys while 100 clients wait for a lock, against undisturbed",
          ratio: rates("mixed"; "Dunlin, \($policy), 100 wait for a lock"; "Dunlin, \($policy), undisturbed")})
    ] | map(select(.ratio != null))
  }
