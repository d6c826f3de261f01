// One replica's exchange of TimelineStatus messages with one peer, on their current connection.
//
// A status is repeated until the peer acknowledges it, and one that a later status has overtaken is
// ignored. Nothing is sent while nothing changes. Not thread-safe: one shard owns it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "node/messages/message.h"
#include "node/replica/peer_states.h"

namespace kv {

class TimelinePeer {
 public:
  TimelinePeer(NodeIndex node, unsigned seat) : node_(node), seat_(seat) {}

  NodeIndex node() const { return node_; }
  unsigned seat() const { return seat_; }

  // Returns the peer's latest status, or null.
  const TimelineStatus* status() const { return status_.has_value() ? &*status_ : nullptr; }
  // Returns the state in that status. Without a status, all its numbers are 0.
  const storage::TimelineState& state() const;
  // Returns the first clock that the peer reported in its current timeline, without the dots that
  // it has lost since. Unlike the latest clock, this one can be caught up with under any load.
  const Clock& entry_clock() const { return entry_clock_; }

  void receive(TimelineStatus status);
  // Forgets the peer's status, because the connection has changed.
  void reset() { *this = TimelinePeer(node_, seat_); }

  // In the following functions, `sequence` is the number of this replica's latest status.
  bool has_acknowledged(std::uint64_t sequence) const { return acknowledged_ == sequence; }
  // True if the peer has asked for a status, or if this one has never been sent to it.
  bool is_owed(std::uint64_t sequence) const { return wants_answer_ || sent_ != sequence; }
  // Completes this replica's status for the peer, and counts it as sent.
  TimelineStatus address(TimelineStatus own);

 private:
  NodeIndex node_;
  unsigned seat_;
  std::optional<TimelineStatus> status_;
  Clock entry_clock_;
  std::uint64_t sent_ = 0;
  std::uint64_t acknowledged_ = 0;
  bool wants_answer_ = false;
};

// The two peers of a replica.
class TimelinePeers {
 public:
  // `peer_states` outlives this object. `seats` has all three replicas, and this one in `own_seat`.
  TimelinePeers(const PeerStates& peer_states, const std::array<NodeIndex, kSeats>& seats,
                unsigned own_seat);

  auto begin() { return peers_.begin(); }
  auto end() { return peers_.end(); }
  auto begin() const { return peers_.begin(); }
  auto end() const { return peers_.end(); }
  TimelinePeer& operator[](std::size_t index) { return peers_[index]; }
  const TimelinePeer& operator[](std::size_t index) const { return peers_[index]; }

  const TimelinePeer& other_than(const TimelinePeer& peer) const {
    return peers_[peers_[0].seat() == peer.seat() ? 1 : 0];
  }
  // Precondition: one of the peers has that seat.
  const TimelinePeer& in_seat(unsigned seat) const {
    return peers_[peers_[0].seat() == seat ? 0 : 1];
  }
  // Returns the set of both seats.
  unsigned seats() const { return seat_bit(peers_[0].seat()) | seat_bit(peers_[1].seat()); }

  bool is_up(const TimelinePeer& peer) const { return peer_states_.is_up(peer.node()); }
  // True if the peer is up, and has reported no problem.
  bool is_fit(const TimelinePeer& peer) const;

 private:
  const PeerStates& peer_states_;
  std::array<TimelinePeer, kSeats - 1> peers_;
};

}  // namespace kv
