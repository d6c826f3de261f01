// Decides when a replica proposes a new timeline, and to which partner (replica_timeline.h).
//
// It proposes when a command needs a timeline. It also does if a peer stays in a later timeline that
// nobody opens, because the two could exchange no writes otherwise. These choices affect only
// progress: any proposal is safe. Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <optional>

#include "node/primary/failover/timeline_peer.h"

namespace kv {

class TimelineProposer {
 public:
  // The references outlive this object. `state` and `seat` are the replica's own.
  TimelineProposer(const Replica& replica, const TimelinePeers& peers,
                   const storage::TimelineState& state, unsigned seat)
      : replica_(replica), peers_(peers), state_(state), seat_(seat) {}

  // Records that a command waits for a timeline. That counts only for the next advance().
  void want() { is_wanted_ = true; }
  void on_entered() { behind_since_ = kNever; }

  struct Situation {
    bool is_serving;
    bool is_rolling_back;
    std::uint64_t sequence;  // The number of the replica's latest status.
  };
  // Returns a new proposal, which the caller must record in the state.
  std::optional<Timeline> advance(Instant now, const Situation& situation);

  // True while the partner may accept the last proposal.
  bool is_offering() const { return is_offering_; }
  // True if advance() must be called again, even if nothing happens.
  bool is_waiting() const { return is_waiting_; }

 private:
  // The first and the longest wait for two replicas to open a timeline, before another is proposed.
  static constexpr std::int64_t kFirstPatienceMs = 1000;
  static constexpr std::int64_t kLongestPatienceMs = 3'600'000;

  bool is_proposal_viable() const;
  const TimelinePeer* best_partner() const;
  Timeline propose(const TimelinePeer& preferred, Instant now);

  const Replica& replica_;
  const TimelinePeers& peers_;
  const storage::TimelineState& state_;
  const unsigned seat_;

  bool is_wanted_ = false;
  bool is_offering_ = false;
  bool is_waiting_ = false;
  Instant behind_since_ = kNever;  // Since when a peer is in a timeline that cannot be entered.
  Instant proposed_at_{};
  std::int64_t patience_ms_ = kFirstPatienceMs;
};

}  // namespace kv
