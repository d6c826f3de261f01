// Reads in flight: ask R replicas, join what they hold, answer.
//
// A get reads one key, a scan a stretch of one partition's keys; both are the same join over the
// same messages. The answer is the newest by causality and then by policy, never the most common. A
// replica that does not answer in time is joined by a spare one: at the latest after a fixed time,
// and sooner (a hedge, latency.h) when it has been waited for longer than 95 % of its recent
// answers took. Of several replicas the fastest are asked first; this node if it is one. When none
// is left all that are waited for are asked again, ever less often until the deadline, for what was
// lost may have been the question or the answer.
//
// Two shortcuts serve most gets. At ONE, a replica here that is in sync answers at once. Above it, the
// request names the state of the replica here, and a replica in the same state answers only "same".
//
// Replicas of this region are asked before all others. LOCAL asks no others, unless a session
// needs what its region lacks.
//
// A get with a session (session.h) needs more: the replicas that answer must, together, have
// processed what the session has seen. As long as they have not, all others are asked, then all
// again, until the deadline; the answer is then "stale" (UNAVAILABLE). When all replicas have
// answered and none can ever, that is told at once (FAILED_PRECONDITION).
//
// A read that meets a large value drops what it has, waits for its turn (read_window.h), and begins
// anew.
//
// A scan with ClientScan::from_one_replica uses one answer whose clock covers those of the first
// round. If the answers differ and none does, it starts anti-entropy and begins anew.
//
// A scan that takes a snapshot asks in the same way, for no keys, and goes on in snapshot_reads.h.
// Every request gets exactly one reply. Not thread-safe: one shard owns it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/base/counter.h"
#include "node/coordinator/join_answers.h"
#include "node/coordinator/latency.h"
#include "node/coordinator/read_repair.h"
#include "node/coordinator/read_window.h"
#include "node/coordinator/scans/snapshot_reads.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/ring/quorum.h"

namespace kv {

// Totals since the start of the process (node/base/counter.h).
#define KV_READ_COUNTERS(X) X(asked) X(hedges) X(spares) X(repairs) X(repairs_skipped)
KV_COUNTERS(ReadCounters, KV_READ_COUNTERS);

class Reads {
 public:
  static constexpr std::int64_t kRepairBytesPerS = 4 * 1024 * 1024;

  // `spare_after_ms`: how long to wait for a replica at most before asking one more; at least 1.
  Reads(const PeerStates& peer_states, const Replicas& replicas, std::size_t max_pending,
        std::int64_t spare_after_ms, std::uint64_t first_request,
        std::int64_t repair_bytes_per_s = kRepairBytesPerS, Snapshots::Source snapshots = {},
        MergeStrings merge_strings = nullptr, ReadWindow window = ReadWindow());

  // Allows "same" answers, for the partitions for which `has_transfers` is false. A replica's state
  // does not determine its objects while a full transfer comes in.
  void compare_states_unless(std::function<bool(Partition)> has_transfers) {
    has_transfers_ = std::move(has_transfers);
  }

  void start(Step& step, ClientGet get);
  void start(Step& step, ClientScan scan);

  // A coordinator elsewhere asks this node's replica.
  void on_read_request(Step& step, NodeIndex from, Partition partition,
                       const ReadRequest& request) const;
  void on_scan_request(Step& step, NodeIndex from, Partition partition,
                       const ScanChunkRequest& request);

  // `version`: of the sender's topology.
  void on_read_reply(Step& step, NodeIndex from, Partition partition, ReadReply reply,
                     std::uint64_t version = 1);
  void on_scan_reply(Step& step, NodeIndex from, Partition partition, ScanChunkReply reply);

  void on_peer_down(Step& step, NodeIndex peer);
  // Others answer for these partitions from now on: reads of them begin anew.
  void on_new_ring(Step& step, const std::set<Partition>& changed);
  void expire(Step& step);  // asks spares, answers what is past its deadline
  Instant next_deadline() const;
  std::size_t pending() const { return pending_.size() + snapshots_.pending(); }
  std::size_t held_bytes() const { return window_.held_bytes(); }

  ReadRepair& repairs() { return repairs_; }
  ReadCounters counters() const;

 private:
  struct Answer {
    NodeIndex node;
    std::vector<Item> items;
    bool more = false;
    Clock clock;
    Hlc floor{};
    std::optional<Hlc> reserved{};  // in preparation of a snapshot
    std::uint64_t version = 1;
    std::size_t withheld_bytes = 0;
    bool is_same = false;  // It stands for a copy of the local answer.
  };
  struct Asked {
    NodeIndex node;
    Instant at;
  };
  enum class Turn : std::uint8_t {
    kNeedsNone,  // as far as is known
    kAwaited,
    kTaken,
    kGivenUp  // The read will begin anew, because no replica has the writes that it needs.
  };
  // What a read asks for. It is kept when the read begins anew.
  struct Query {
    std::uint64_t client = 0;
    Partition partition;
    std::string key;  // The key of a get, or the first key of a scan.
    Level level = Level::kOne;
    Instant deadline;
    std::optional<Clock> session;
    bool is_scan = false;
    std::string end{};
    std::uint32_t max_items = 0;
    std::uint32_t max_bytes = 0;
    std::optional<ClientScan> to_take{};  // The snapshot that this read prepares.
    bool from_one_replica = false;
    bool is_reverse = false;
    // With from_one_replica: the joined clocks of the first answers, which that replica must cover.
    std::optional<Clock> required{};
    std::int64_t catch_up_ms = 0;        // How long the read last waited for such a replica.
    std::optional<Object> read_ahead{};  // The local object, if this step has read it already.
  };
  // One attempt to answer a query.
  struct Pending : Query {
    Quorum quorum;
    // When to ask a spare replica, or repeat unanswered requests. Never after the deadline.
    Instant wake_at;
    std::int64_t patience_ms = 0;         // The time from one wake-up to the next.
    std::vector<NodeIndex> candidates{};  // Replicas not yet asked, best first.
    std::vector<Asked> waiting{};         // Replicas that were asked and have not answered.
    std::vector<Answer> answers{};        // At most one for each node.
    Instant spare_at = kNever;     // While a hedge is planned: when to ask a spare in any case.
    bool has_left_region = false;  // A LOCAL read has asked other regions for its session's writes.
    Turn turn = Turn::kNeedsNone;
    // Set if other replicas may answer "same". The first answer is then the local one.
    std::optional<std::uint64_t> local_state{};
  };
  using Iterator = std::map<std::uint64_t, Pending>::iterator;

  // Answers a get at ONE from the replica here, and returns false if that cannot be done at once.
  bool answer_directly(Step& step, Query& query);
  // Returns the replica's state for "same" answers about the key, or nullopt if it has none to compare.
  std::optional<std::uint64_t> comparable_state(const Replica& replica, std::string_view key) const;
  // Returns the reachable replicas, best first. The local one is included only if it is in sync.
  std::vector<NodeIndex> askable(Partition partition, Level level, Instant now) const;
  // Adjusts the candidates of a read of Redis keys while the replica here shows no whole state.
  void avoid_partial_state(Pending& pending) const;
  // Returns the local replica if this node serves the partition, and otherwise null.
  const Replica* replica_here(Partition partition) const;
  // The replica of this node will serve once it has caught up with another.
  bool may_serve_later(Partition partition) const;
  // Returns true if the level cannot be met even if every awaited replica answers.
  bool lacks_replicas(const Pending& pending) const;
  // Starts an attempt. If the read's turn has come, `turn_bytes` is the size of its values, else 0.
  void begin(Step& step, Query query, std::size_t turn_bytes = 0);
  void begin_anew(Step& step, Iterator it, std::size_t turn_bytes = 0);
  bool takes_turns(const Pending& pending) const;
  bool ask_first(Step& step, Iterator it, std::size_t turn_bytes);
  void await_turn(Step& step, Iterator it, std::size_t bytes);
  void give_up_turn(Step& step, Iterator it);
  // Drops the values that the read holds. It begins anew at `again`, if it can then end in time.
  void retry_at(Iterator it, Instant again);
  void ask_next(Step& step, std::uint64_t request, Pending& pending);
  void ask(Step& step, std::uint64_t request, const Pending& pending, NodeIndex node) const;
  void ask_here(Step& step, Pending& pending);
  void ask_again(Step& step, std::uint64_t request, Pending& pending);
  void take_answer(Step& step, std::uint64_t request, Partition partition, bool is_scan,
                   Answer answer);
  static std::vector<ReplicaObject> objects_of(const Pending& pending);
  static std::vector<NodeIndex> nodes_of(const Pending& pending);
  static bool is_served(const Pending& pending);
  void go_on(Step& step, Iterator it);
  void ask_other_regions(Step& step, std::uint64_t request, Pending& pending);
  Instant far_answers_due(const Pending& pending, Instant now) const;
  void give_up(Step& step, Iterator it);
  // Returns the highest p95 latency among pending replicas, at least 1 ms. 0 disables hedging.
  std::int64_t hedge_after_us(const Pending& pending, Instant now) const;
  bool may_ask_spare(Step& step, std::uint64_t request, Pending& pending);
  void wait_on(Step& step, std::uint64_t request, Pending& pending);
  void set_wake(std::uint64_t request, Pending& pending, Instant at);
  void take_snapshot(Step& step, Iterator it);
  // Fills in the reply of a scan. Returns false if it must wait for a replica to catch up instead.
  bool join_chunks(Pending& pending, WallMs now, ClientReadReply& reply) const;
  // Starts anti-entropy with the replicas that answered, and schedules another attempt.
  void await_catch_up(Step& step, Iterator it);
  void finish(Step& step, Iterator it);
  void fail(Step& step, Iterator it, absl::StatusCode code, std::string why);
  void forget(Iterator it);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  const std::size_t max_pending_;
  const std::int64_t spare_after_ms_;
  std::uint64_t next_request_;
  Latencies latencies_;
  HedgeBudget hedges_;
  ReadRepair repairs_;
  SnapshotReads snapshots_;
  const MergeStrings merge_strings_;
  ReadWindow window_;
  ReadCounters counters_;
  std::function<bool(Partition)> has_transfers_;
  std::map<std::uint64_t, Pending> pending_;
  std::set<std::pair<Instant, std::uint64_t>> wakes_;
};

}  // namespace kv
