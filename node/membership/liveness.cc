#include "node/membership/liveness.h"

#include <algorithm>
#include <utility>

#include "node/base/check.h"

namespace kv {
Liveness::Liveness(LivenessOptions options)
    : options_(options), interval_ms_(options.heartbeat_interval_ms) {
  KV_CHECK(options_.heartbeat_interval_ms >= 1, "heartbeats have an interval");
  KV_CHECK(options_.failure_timeout_ms >= 2 * options_.heartbeat_interval_ms,
           "one late answer does not make a peer dead");
}

void Liveness::set_distant(bool is_distant) {
  interval_ms_ = is_distant ? options_.failure_timeout_ms / 2 : options_.heartbeat_interval_ms;
}

LivenessActions Liveness::on_connected(Instant now, std::uint64_t session) {
  LivenessActions actions;
  if (session <= session_) return next(now, actions);
  actions.became_not_alive = alive_;
  end_session();
  actions.became_alive = true;
  alive_ = true;
  session_ = session;
  connected_at_ = now;
  next_heartbeat_ = now;  // at once: the peer's clock is of interest before its first write arrives
  counted_until_ = now;
  silent_us_ = 0;
  return next(now, actions);
}

LivenessActions Liveness::on_heartbeat_reply(Instant now, std::uint64_t session,
                                             std::uint64_t echoed_sent_us, WallMs peer_wall) {
  const Instant sent_at{static_cast<std::int64_t>(echoed_sent_us)};
  const bool possible = connected_at_ <= sent_at && sent_at <= now;
  if (!alive_ || session != session_ || !possible) return next(now, {});
  silent_us_ = 0;
  counted_until_ = std::max(counted_until_, now);
  // A peer that is reading repeats its last answer. That is a sign of life, and measures nothing.
  if (std::exchange(answered_us_, echoed_sent_us) == echoed_sent_us) return next(now, {});

  const std::int64_t rtt_us = elapsed_us(sent_at, now);
  wall_.add(sent_at, now, peer_wall);
  smoothed_rtt_us_ =
      smoothed_rtt_us_ ? *smoothed_rtt_us_ + (rtt_us - *smoothed_rtt_us_) / 8 : rtt_us;
  return next(now, {});
}

LivenessActions Liveness::on_disconnected(Instant now, std::uint64_t session) {
  LivenessActions actions;
  if (session == session_ && alive_) {
    actions.became_not_alive = true;
    end_session();
  }
  return next(now, actions);
}

LivenessActions Liveness::tick(Instant now) {
  LivenessActions actions;
  if (alive_) {
    count_silence(now);
    if (silent_us_ >= most_silent_us()) {
      actions.became_not_alive = true;
      actions.reset_connection = true;
      end_session();
    }
  }
  actions = next(now, actions);
  KV_CHECK(actions.wake_at > now, "a tick that asks for a tick at once would do so for ever");
  return actions;
}

// Sends what is due and says when to come back.
LivenessActions Liveness::next(Instant now, LivenessActions actions) {
  if (!alive_) return actions;
  if (now >= next_heartbeat_) {
    actions.send_heartbeat_sent_us = static_cast<std::uint64_t>(now.us);
    next_heartbeat_ = after_ms(now, interval_ms_);
  }
  const Instant failure_at = after_us(counted_until_, most_silent_us() - silent_us_);
  actions.wake_at = std::min(next_heartbeat_, failure_at);
  return actions;
}

void Liveness::count_silence(Instant now) {
  const std::int64_t most_us = (interval_ms_ + options_.heartbeat_interval_ms) * 1000;
  silent_us_ += std::clamp(elapsed_us(counted_until_, now), std::int64_t{0}, most_us);
  counted_until_ = std::max(counted_until_, now);
}

std::int64_t Liveness::most_silent_us() const {
  constexpr std::int64_t kRoundTrips = 40;
  const std::int64_t timeout_us = options_.failure_timeout_ms * 1000;
  if (!may_be_congested_) return timeout_us;
  return std::min(timeout_us + kRoundTrips * smoothed_rtt_us_.value_or(0),
                  kMostTimeouts * timeout_us);
}

bool Liveness::has_answered_lately() const {
  return alive_ && silent_us_ <= options_.failure_timeout_ms * 1000 / 2;
}

void Liveness::end_session() {
  alive_ = false;
  wall_.clear();
  smoothed_rtt_us_.reset();
  answered_us_.reset();
}

}  // namespace kv
