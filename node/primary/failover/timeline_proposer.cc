#include "node/primary/failover/timeline_proposer.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace kv {

std::optional<Timeline> TimelineProposer::advance(Instant now, const Situation& situation) {
  const bool is_wanted =
      std::exchange(is_wanted_, false) && !situation.is_serving && !situation.is_rolling_back;
  const auto ahead = std::find_if(peers_.begin(), peers_.end(), [&](const TimelinePeer& peer) {
    return peers_.is_up(peer) && peer.state().current > state_.current;
  });
  const bool is_behind = ahead != peers_.end() && !situation.is_rolling_back;
  behind_since_ = is_behind ? std::min(behind_since_, now) : kNever;
  is_waiting_ = is_wanted || is_behind;
  is_offering_ = is_offering_ && !situation.is_rolling_back && is_proposal_viable();
  if (situation.is_serving) patience_ms_ = kFirstPatienceMs;
  const bool is_stuck = is_behind && after_ms(behind_since_, kFirstPatienceMs) <= now;
  if (!is_wanted && !is_stuck) return std::nullopt;

  if (!is_offering_) {
    const TimelinePeer* const partner = is_wanted ? best_partner() : &*ahead;
    if (partner == nullptr) return std::nullopt;
    return propose(*partner, now);
  }
  const TimelinePeer& partner = peers_.in_seat(partner_seat(state_.proposed));
  const TimelinePeer& other = peers_.other_than(partner);
  const bool is_other_worse =
      !peers_.is_up(other) || (peers_.is_fit(partner) && !peers_.is_fit(other));
  if (now < after_ms(proposed_at_, patience_ms_) || is_other_worse ||
      !other.has_acknowledged(situation.sequence))
    return std::nullopt;
  patience_ms_ = std::min(2 * patience_ms_, kLongestPatienceMs);
  return propose(other, now);
}

bool TimelineProposer::is_proposal_viable() const {
  const Timeline proposed = state_.proposed;
  const TimelinePeer& partner = peers_.in_seat(partner_seat(proposed));
  const TimelinePeer& other = peers_.other_than(partner);
  return peers_.is_up(partner) && (peers_.is_fit(partner) || !peers_.is_fit(other)) &&
         std::max({state_.current, partner.state().current, partner.state().proposed,
                   other.state().current}) <= proposed;
}

const TimelinePeer* TimelineProposer::best_partner() const {
  const auto cost = [&](const TimelinePeer& peer) {
    return std::tuple(!peers_.is_up(peer), !peers_.is_fit(peer),
                      !replica_.peers().at(peer.node()).is_in_sync,
                      peer.state().current < state_.current, replica_.debt(peer.node()).count());
  };
  const TimelinePeer& best = peers_[cost(peers_[0]) <= cost(peers_[1]) ? 0 : 1];
  return peers_.is_up(best) ? &best : nullptr;
}

Timeline TimelineProposer::propose(const TimelinePeer& preferred, Instant now) {
  const TimelinePeer& other = peers_.other_than(preferred);
  const TimelinePeer& partner =
      peers_.is_fit(preferred) || !peers_.is_fit(other) ? preferred : other;
  Timeline highest = std::max(state_.current, state_.proposed);
  for (const TimelinePeer& peer : peers_)
    highest = std::max({highest, peer.state().current, peer.state().proposed});
  is_offering_ = true;
  proposed_at_ = now;
  return timeline_after(highest, seat_, partner.seat());
}

}  // namespace kv
