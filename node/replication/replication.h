// Anti-entropy: brings the other replicas whatever did not reach them by a push (push_sender.h).
//
// A probe says in 16 bytes per partition what this replica holds; a receiver that holds
// something else, or remembers something else, asks for a page (sessions.h), and answers to pages carry both sides' clocks,
// from which each learns what the other has applied and what it has on disk. Probes are sent at random intervals, on
// connecting, when pushing resumes after a pause, and when acknowledgements are overdue.
//
// If several peers have what a replica lacks, it fetches from one of them at a time (repair_sources.h).
//
// Filling a replica yields to clients: while a node at either end has some to serve, the receiver takes one page at a time, and rests
// many times as long as the page has cost it.
//
// Between regions one copy of each write travels: pushes go through a relay (gateway.h), and one replica of each region fetches what
// the region lacks (far_repair.h). The catalog is small, and is treated as if all nodes were near.
//
// A partition with transactional keys is repaired atomically: by one page that holds all that is missing, or else from a
// snapshot (snapshot_sender.h, snapshot_receiver.h).
// Not thread-safe: one shard owns it.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "node/base/counter.h"
#include "node/base/rng.h"
#include "node/replica/anti_entropy.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/replication/atomic/repair_space.h"
#include "node/replication/options.h"
#include "node/replication/repair_peer.h"

namespace kv {

// Totals since the start of the process (node/base/counter.h). The bytes are counted by whoever encodes.
// clang-format off
#define KV_ANTI_ENTROPY_COUNTERS(X)                                                       \
  X(pages_sent) X(pages_received) X(objects_sent) X(objects_received) X(full_transfers)   \
  X(bytes_sent) X(bytes_received)
// clang-format on
KV_COUNTERS(AntiEntropyCounters, KV_ANTI_ENTROPY_COUNTERS);

class FarRepair;
class PushReceiver;
class PushSender;
class SnapshotReceiver;
class SnapshotSender;
class RepairSources;

class Replication {
 public:
  // All references outlive it.
  Replication(const ReplicationOptions& options, const PeerStates& peer_states, Replicas& replicas,
              const storage::Engine& engine, PushSender& sender, PushReceiver& receiver, Rng rng);
  ~Replication();

  // The replicas here, or those elsewhere, are others than before. `up`: by NodeIndex, who can be reached.
  void follow(Step& step, const std::vector<bool>& up);

  void on_peer_up(Step& step, NodeIndex peer);
  void on_peer_down(NodeIndex peer);

  // Returns the incoming full transfers of the partition.
  Transfers transfers(Partition partition) const;

  // From `from`, for a partition that both hold a replica of. A status other than OK: this node could not read its disk; the
  // message has changed nothing and is as good as lost.
  // `version`: of the topology, as the sender knew it.
  absl::Status on_sync_request(Step& step, NodeIndex from, Replica& replica,
                               const SyncRequest& request, std::uint64_t version);
  absl::Status on_sync_page(Step& step, NodeIndex from, Replica& replica, const SyncPage& page,
                            std::uint64_t version);
  void on_probe(Step& step, NodeIndex from, Replica& replica, const Probe& probe,
                std::uint64_t version);
  void on_statement(Step& step, NodeIndex from, Replica& replica, const Statement& statement,
                    std::uint64_t version);

  absl::Status on_repair(Step& step, Replica& replica, const Repair& repair) {
    return replica.apply(step.tx, repair, transfers(replica.partition()));
  }

  // The replica here and that of `node` are known to differ: each asks the other at once for what it lacks.
  void exchange(Step& step, NodeIndex node, Partition partition);

  // Whether this node has clients to serve.
  void set_busy(bool is_busy) { is_busy_ = is_busy; }

  void set_space(RepairSpace space) { space_ = std::move(space); }

  // The replica here has been found damaged: tells the others.
  void announce(Step& step, Partition partition);

  // Drops all repairs of the partition that are under way, in both directions, and asks the peers
  // again. An installation goes on. Call it when the replica was discarded, has entered a timeline,
  // or is to roll back.
  void restart_repairs(Step& step, Partition partition);

  // `peer` has received these dots. `is_prompt`: it says so because they have just been pushed.
  void on_acknowledged(Step& step, NodeIndex peer, Replica& replica, const Clock& dots,
                       bool is_prompt = false);

  void tick(Step& step);   // probes, timeouts
  void flush(Step& step);  // the step's requests; call once at its end
  Instant next_wake() const;
  void maintain(Step& step);  // snapshots, and other regions; a few times a second

  // For how long the region, by its place in Ring::regions(), has lacked a write of the replica here.
  std::int64_t lag_ms(const Replica& replica, std::size_t region, Instant now) const;
  double writes_per_s(Partition partition) const;  // lately; only with regions

  const AntiEntropyCounters& counters() const { return counters_; }
  // Returns the approximate size of the staged pages of snapshots that are still arriving.
  std::uint64_t staged_bytes() const;

  // Returns the most sessions that are under way with one peer.
  std::size_t max_exchanges() const;

 private:
  // False if the requester would see parts of commands, or deletes without their predecessors.
  bool may_share(const Replica& replica, NodeIndex to, const SyncRequest& request) const;
  absl::StatusOr<SyncPage> build_answer(Step& step, NodeIndex from, Replica& replica,
                                        const SyncRequest& request);
  // False if the page, which is not from a snapshot, has no answer or cannot be joined now.
  bool may_join(const Replica& replica, const SyncPage& page) const;
  void on_unusable_page(Step& step, NodeIndex from, Replica& replica, const SyncPage& page,
                        std::uint64_t version);
  // Returns what is to be handled in place of `page`, if joining that would read too much at once.
  absl::StatusOr<std::optional<SyncPage>> limit_page(const Step& step, const Replica& replica,
                                                     const SyncPage& page) const;
  void advance_session(Step& step, NodeIndex from, Replica& replica, const SyncPage& page,
                       std::uint64_t version);
  void advance_snapshots(Step& step);
  void drop_sessions(const Replica& replica);
  absl::Status take_page(Step& step, NodeIndex from, Replica& replica, const SyncPage& page);
  SyncRequest with_fitness(const Replica& replica, SyncRequest request) const;
  void send_probes(Step& step, NodeIndex node, RepairPeer& peer);
  void note_distant(Instant now);
  void schedule_probe(RepairPeer& peer, Instant now);
  void request_page(Step& step, NodeIndex node, RepairPeer& peer, Partition partition);
  void ask_rested(Step& step);

  const ReplicationOptions options_;
  const PeerStates& peer_states_;
  const Ring& ring_;
  const NodeIndex self_;
  Replicas& replicas_;
  PushSender& sender_;
  PushReceiver& receiver_;
  Rng rng_;
  RepairPeers peers_;  // those that share a partition with this node, or did
  Partition catalog_{};
  std::int64_t distant_interval_ms_;  // between probes of a distant one
  AntiEntropyCounters counters_;
  RepairSpace space_;
  std::unique_ptr<SnapshotSender> outgoing_;
  std::unique_ptr<SnapshotReceiver> incoming_;
  std::unique_ptr<FarRepair> far_;
  std::unique_ptr<RepairSources> sources_;

  bool is_busy_ = false;
  std::deque<std::pair<NodeIndex, Partition>> resting_;  // being filled, the next to go on first
  std::optional<Instant> page_taken_at_;                 // in this step
  std::int64_t page_cost_us_ = 0;                        // of the last one
  Instant rest_until_;
};

}  // namespace kv
