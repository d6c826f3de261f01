#include "node/primary/failover/timeline_peer.h"

#include <utility>

namespace kv {
namespace {

TimelinePeer seated_peer(const std::array<NodeIndex, kSeats>& seats, unsigned seat) {
  return {seats[seat % kSeats], seat % kSeats};
}

}  // namespace

const storage::TimelineState& TimelinePeer::state() const {
  static const auto* const kUnknown = new storage::TimelineState;
  return status_.has_value() ? status_->state : *kUnknown;
}

void TimelinePeer::receive(TimelineStatus status) {
  // Sequences start at random, so a number that is far below the known one follows a restart.
  constexpr std::uint64_t kSameProcess = 1U << 20U;
  if (status_.has_value() && status.sequence < status_->sequence &&
      status_->sequence - status.sequence < kSameProcess)
    return;
  const bool is_first = !status_.has_value() || status_->state.current != status.state.current;
  entry_clock_ = is_first ? status.clock : entry_clock_.intersect(status.clock);
  acknowledged_ = status.acknowledges;
  wants_answer_ |= status.wants_answer;
  status_ = std::move(status);
}

TimelineStatus TimelinePeer::address(TimelineStatus own) {
  own.acknowledges = status_.has_value() ? status_->sequence : 0;
  own.wants_answer |= !has_acknowledged(own.sequence);
  sent_ = own.sequence;
  wants_answer_ = false;
  return own;
}

TimelinePeers::TimelinePeers(const PeerStates& peer_states,
                             const std::array<NodeIndex, kSeats>& seats, unsigned own_seat)
    : peer_states_(peer_states),
      peers_{seated_peer(seats, own_seat + 1), seated_peer(seats, own_seat + 2)} {}

bool TimelinePeers::is_fit(const TimelinePeer& peer) const {
  return is_up(peer) &&
         (peer.status() == nullptr || peer.status()->health == TimelineStatus::Health::kFit);
}

}  // namespace kv
