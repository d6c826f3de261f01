// One replica's part in the protocol that keeps a former primary's unacknowledged commands, its
// *tail*, from merging into those of later primaries. docs/design/failover.md explains why it is safe.
//
// 1. Commands and repairs pass only between replicas that are in the same *timeline*.
// 2. A primary *proposes* a new timeline to one *partner*. Both *enter* it, and each *opens* it once
//    it has all that the other had on entering. Only then does the primary serve above ONE.
// 3. A replica that has nothing to roll back enters any later timeline that it hears of.
// 4. Any other replica waits until a peer has opened a later timeline. What that peer lacks is then
//    on no other replica, and was never acknowledged, so it is rolled back. In doubt it merges.
//
// A change of timeline is synced before a peer hears of it. Not thread-safe: one shard owns it.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "node/primary/failover/tail_rollback.h"
#include "node/primary/failover/timeline_peer.h"
#include "node/primary/failover/timeline_proposer.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/storage/timeline.h"

namespace kv {

class ReplicaTimeline {
 public:
  // `context` and `replica` outlive this object. `record` is on disk, or is new and has no actor.
  // `sequence` is a random number above 0, from which the status messages are counted.
  ReplicaTimeline(TimelineContext& context, Replica& replica,
                  const std::array<NodeIndex, kSeats>& seats, storage::TimelineRecord record,
                  std::uint64_t sequence);
  ReplicaTimeline(const ReplicaTimeline&) = delete;
  ReplicaTimeline& operator=(const ReplicaTimeline&) = delete;

  const storage::TimelineRecord& record() const { return record_; }
  // Returns the timeline that outgoing commands and pages carry.
  Timeline stamp() const { return synced_.current; }

  // timelines.h describes these functions.
  bool admits(NodeIndex from, Timeline stamp, bool is_page);
  bool may_serve();
  Clock withheld_by_peers() const;
  void note_command(bool may_be_rolled_back);
  void on_status(NodeIndex from, TimelineStatus status);
  void on_connection_changed(NodeIndex node);

  // Records that the replica may have lost its last writes, and with `even_synced` any of its state.
  void note_loss(bool even_synced);
  // Sends the status again, because something in the context has changed.
  void announce();

  // Takes the protocol's next steps, and sends the status to the peers that need it.
  void advance(Step& step);
  Instant next_wake() const { return wake_at_; }
  // True if the replica is in timeline 0, and has nothing to do until the next event.
  bool is_dormant() const {
    return state().current == 0 && !is_active_ && !is_changed_ && !awaits_sync_ &&
           !syncing_.has_value();
  }

  // Returns true if record() must be added to the batch. Call it after the batch's last change.
  bool take_changed(Step& step);
  bool awaits_sync() const { return awaits_sync_; }
  void on_sync_begun();
  void on_synced();

 private:
  using Health = TimelineStatus::Health;

  const storage::TimelineState& state() const { return record_.state; }
  // Returns the state for a change that has to be stored and synced.
  storage::TimelineState& change();
  Health health() const;
  bool is_serving() const;
  bool accepts_writes_of(const TimelinePeer& peer) const;

  // ---- Entering and opening ----
  void learn_from(const TimelinePeer& peer);
  void follow(Step& step, const TimelinePeer& peer);
  void enter(Step& step, Timeline timeline);
  void update_doubt(const TimelinePeer& peer);
  // Returns true if this replica still waits for the peer's entry clock.
  bool catch_up_with(const TimelinePeer& peer);

  // ---- The tail ----
  void keep_tail();
  void finish_rollback(Step& step);
  void remember_rollback(Timeline timeline, const Clock& dots);

  TimelineStatus own_status() const;

  TimelineContext& context_;
  Replica& replica_;
  const unsigned seat_;
  TimelinePeers peers_;

  storage::TimelineRecord record_;
  storage::TimelineState synced_;
  std::optional<storage::TimelineState> syncing_;
  bool is_changed_ = false;
  bool awaits_sync_ = false;

  std::uint64_t sequence_;        // Rises whenever the status changes.
  Health health_ = Health::kFit;  // What the last status said.
  unsigned refused_ = 0;    // The seats whose pages were dropped, and have to be requested again.
  unsigned missed_ = 0;     // The seats whose pushed commands were dropped.
  Timeline confirmed_ = 0;  // The last timeline of this owner that its partner has opened.
  Clock withheld_;          // What the last status said.

  TimelineProposer proposer_;
  TailRollback rollback_;

  bool is_active_ = true;  // False while advance() has nothing to do.
  Instant repeat_at_{};
  Instant wake_at_ = kNever;
};

}  // namespace kv
