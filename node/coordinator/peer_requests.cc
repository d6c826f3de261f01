#include "node/coordinator/peer_requests.h"

#include <utility>

#include "node/base/simulation.h"

namespace kv {

bool PeerRequests::add(NodeIndex from, std::uint64_t request) {
  const std::pair key{from, request};
  if (!seen_.insert(key).second) {
    KV_MARK(kForwardRepeated);
    if (KV_PLANTED(kForwardTwice)) return true;
    return false;
  }
  order_.push_back(key);
  if (KV_PLANTED(kForwardsRemembered)) return true;
  if (order_.size() > most_) {
    seen_.erase(order_.front());
    order_.pop_front();
  }
  return true;
}

Instant PeerRequests::woke_at(Instant now) {
  const Instant before = std::exchange(last_turn_, now);
  if (before != Instant{} && after_ms(before, standstill_ms_) < now) woke_at_ = now;
  return woke_at_;
}

bool PeerRequests::is_from_before(Now now, std::int64_t timeout_ms, WallMs until) {
  constexpr std::int64_t kWallMayBeOffMs = 50;
  const Instant woke_at = this->woke_at(now.mono);
  const Instant sent_at = after_ms(end_of(now, timeout_ms, until), -timeout_ms);
  return woke_at != Instant{} && sent_at < after_ms(woke_at, kWallMayBeOffMs);
}

}  // namespace kv
