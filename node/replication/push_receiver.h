// Applies the writes that other replicas push, and acknowledges them.
//
// Writes of plain keys are applied as they arrive. A group of commands on transactional keys is
// applied only once the replica has its predecessors (docs/design/command-order.md). Until then it
// waits in a bounded buffer, and its sender gets a Receipt instead of an Ack. If the predecessors do
// not arrive soon, the receiver asks for anti-entropy through Outbox::exchanges.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "node/base/flat_map.h"
#include "node/base/hlc.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/replication/options.h"
#include "node/replication/owed_acks.h"
#include "node/replication/waiting_groups.h"

namespace kv {

class PushReceiver {
 public:
  // The references outlive the receiver. `transfers_of` returns a partition's incoming full transfers.
  PushReceiver(const ReplicationOptions& options, const PeerStates& peer_states, Replicas& replicas,
               HlcClock& hlc, std::function<Transfers(Partition)> transfers_of)
      : peer_states_(peer_states),
        replicas_(replicas),
        hlc_(hlc),
        transfers_of_(std::move(transfers_of)),
        waiting_(options.max_waiting_bytes) {}

  // Adapts to a change of the local replicas or of their peers.
  void follow();
  void on_peer_down(NodeIndex node);
  // Forgets everything about a replica that has been discarded.
  void start_over(Partition partition);
  // Drops the partition's waiting groups. That is always safe, because none was acknowledged.
  void drop_waiting(Partition partition);

  // While the disk is low, the caller passes in only commands that remove data. They may be applied
  // without their predecessors, which makes the replica incomplete. Waiting groups are dropped.
  void set_low_disk(bool is_low);

  // Handle a push from `from`, which is one of the replica's peers. An error means that this node
  // could not read its disk; anti-entropy brings the writes again.
  absl::Status on_delta(Step& step, NodeIndex from, Replica& replica, const Delta& delta);
  absl::Status on_group(Step& step, NodeIndex from, Replica& replica, Group&& group);
  // Frees the sender's window of a group that is not applied now, or not all of it.
  void send_receipt(NodeIndex from, Partition partition, const Group& group);

  // Acknowledges dots that have come from the peer by anti-entropy.
  void acknowledge_repaired(NodeIndex from, Partition partition, const Clock& dots);
  // Acknowledges the writes that waited for the disk. `clocks` has the durable dots of each partition.
  void on_durable(Step& step, const FlatMap<Partition, Clock>& clocks);

  // Applies a bounded amount of the waiting groups that have become ready, and asks for the repair of
  // lasting gaps. Returns false if it had nothing to look at. Call it once for each commit.
  bool resume(Step& step);
  // Sends the commit's acknowledgements and receipts.
  void flush(Step& step);
  // Returns when resume() has work again, or kNever.
  Instant next_wake(Instant now) const;

  // True if waiting groups of the partition are ready. A repair would only fetch them again.
  bool is_draining(Partition partition) const;
  std::size_t waiting_bytes() const { return waiting_.bytes(); }

 private:
  enum class Verdict : std::uint8_t { kApply, kWait, kDrop };
  using Source = std::pair<NodeIndex, Partition>;
  using Pauses = std::map<Source, std::vector<Actor>>;

  // Decides about a group that has arrived, or that is the first of its queue.
  Verdict verdict_on(const Replica& replica, NodeIndex from, const Group& group) const;
  bool is_ready(WaitingGroups::Origin origin) const;
  Verdict verdict_on_plain(const Replica& replica, const Group& group) const;
  // Decides whether a low disk takes a delete without its predecessors.
  bool admit_early_delete(const Replica& replica, const Group& group, Instant now);
  void hold(Step& step, NodeIndex from, Partition partition, Group&& group);
  // Applies waiting groups until none is ready or `budget` bytes are spent.
  void apply_ready(Step& step, std::size_t budget);
  absl::Status apply(Step& step, NodeIndex from, Replica& replica, const Group& group);
  absl::Status apply_write(Step& step, NodeIndex from, Replica& replica, const Group& group,
                           const GroupWrite& write, bool may_copy);
  // Pauses the senders of the queues that are closed, and resumes all others.
  void update_pauses(Step& step);
  void forget_owed(absl::FunctionRef<bool(Partition, NodeIndex)> is_forgotten);

  struct Owed {
    OwedAcks acks;
    bool is_awaited = false;  // A client waits for one of them.
  };

  const PeerStates& peer_states_;
  Replicas& replicas_;
  HlcClock& hlc_;
  const std::function<Transfers(Partition)> transfers_of_;
  WaitingGroups waiting_;
  bool is_disk_low_ = false;
  Instant next_rare_delete_;    // Limits the rate of early deletes once the clock has many runs.
  FlatMap<Source, Owed> acks_;  // Sent with this commit.
  std::map<Source, Clock> receipts_;         // Sent with this commit.
  std::map<Source, OwedAcks> durable_acks_;  // Sent after the next sync.
  Pauses pauses_;                            // The actors that each sender was told to pause.
};

}  // namespace kv
