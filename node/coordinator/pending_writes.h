// Makes writes at the replica here, and answers each once enough replicas have acknowledged it.
//
// A write is "superseded" if another version beats it by time alone. If that version was acknowledged
// by a majority before this write began, the clocks were wrong about which came later. The write then
// gets a new dot with a time after the other's. Each replica can ask for that once: what it gets after
// it has seen this write does not come before it. At LOCAL all this is about one region.
//
// Not thread-safe: one shard owns it.
#pragma once

#include <set>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/base/hlc.h"
#include "node/coordinator/write_task.h"
#include "node/ring/quorum.h"

namespace kv {

// Returns true if the write must be ordered again when a replica reports that it was superseded.
bool may_be_superseded(const ClientWrite& write);

class PendingWrites {
 public:
  // A write that waits for acknowledgements.
  struct Pending {
    WriteAsker asker;
    Hlc hlc;
    Quorum quorum;
    Instant deadline;
    // A copy of the write, kept if may_be_superseded(), and the replicas that have superseded it.
    std::optional<ClientWrite> again{};
    std::vector<NodeIndex> superseded_at{};
    // What each replica has reported that the write replaced there without having seen it.
    std::vector<std::pair<NodeIndex, Clock>> overwritten{};
    std::optional<std::int64_t> sum{};  // That an addition to a counter with a TTL has made.
  };

  // The arguments outlive it.
  PendingWrites(const PeerStates& peer_states, Replicas& replicas, HlcClock& hlc)
      : peer_states_(peer_states), replicas_(replicas), hlc_(hlc), replies_(peer_states) {}

  // Issues the next dot for the write, whose value it takes, and has it pushed. Not ok: nothing has
  // changed.
  absl::StatusOr<Version> issue(Step& step, ClientWrite& write,
                                const ObservedKey* observed = nullptr);
  // Returns the write's quorum, with the acknowledgement of the replica here.
  Quorum own_quorum(const ClientWrite& write) const;
  // Answers once the quorum suffices, or at the deadline.
  void wait_for(Step& step, Pending pending, Dot dot);
  // Applies the retraction to the conflict journal here, and sends it to the other replicas.
  void retract(Step& step, Partition partition, Retraction retraction);

  // `node` has these dots of the partition: in memory or page cache, or (durable) on its disk. May
  // repeat.
  void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                    bool durable);
  void on_acknowledged(Step& step, NodeIndex node, Partition partition, const Ack& ack);
  // Confirms the writes that `node` is known to have after an anti-entropy exchange. `stated` is the
  // clock that it reported there, or empty. A write that may be superseded needs that clock.
  void on_exchanged(Step& step, NodeIndex node, const Replica& here, const Clock& stated);

  void on_peer_down(NodeIndex peer);
  void on_new_ring(Step& step, const std::set<Partition>& changed);
  void expire(Step& step);  // answers what is past its deadline
  Instant next_deadline() const { return pending_.next_deadline(); }
  std::size_t size() const { return pending_.size(); }

 private:
  // A write that was superseded at `node`. If another write has replaced it here, that one may be
  // ordered again, too. So the outcome stays open until `node` also has the replacing write.
  struct PendingReorder {
    NodeIndex node;
    Partition partition;
    Ack::Lost lost;
    bool durable = false;  // at `node`
    Dot replaced_by{};
    bool is_in_order = false;  // once `node` has that
  };

  // Several may wait for one dot: the attempts of one request.
  using PendingKey = std::pair<Dot, std::uint64_t>;
  using PendingAt = DeadlineMap<PendingKey, Pending>::Iterator;

  PendingAt settle(Step& step, PendingAt it);
  bool is_in_order(Step& step, PendingReorder reorder);
  void settle_reorders(Step& step, NodeIndex node, Partition partition, const Clock& held);
  // Decides whether a replica's copy of the dot counts towards this write's quorum.
  using Counts = absl::FunctionRef<bool(Dot dot, const Pending& pending)>;
  void confirm(Step& step, NodeIndex node, Partition partition, const Clock& dots, bool durable,
               Counts counts);

  const PeerStates& peer_states_;
  Replicas& replicas_;
  HlcClock& hlc_;
  const WriteReplies replies_;
  std::uint64_t next_pending_ = 0;
  DeadlineMap<PendingKey, Pending> pending_;
  std::vector<PendingReorder> reorders_;
};

}  // namespace kv
