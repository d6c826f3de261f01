#include "node/membership/skew_guard.h"

#include <algorithm>
#include <cstdlib>

#include "node/base/hlc.h"
#include "node/base/simulation.h"

namespace kv {
namespace {

// A remembered clock may drift from the monotonic clock by one part in so many: 100 ppm.
constexpr std::int64_t kDriftDivisor = 10'000;

// For so long after a heartbeat, a peer's clock counts as having advanced with the monotonic clock.
constexpr std::int64_t kConfirmsForMs = 3'000;

// The least difference between two clocks that their bounds allow.
std::int64_t gap_us(const WallBounds& a, const WallBounds& b) {
  return std::max({a.low_us - b.high_us, b.low_us - a.high_us, std::int64_t{0}});
}

// The greatest difference between two clocks that their bounds allow.
std::int64_t span_us(const WallBounds& a, const WallBounds& b) {
  return std::max(a.high_us - b.low_us, b.high_us - a.low_us);
}

}  // namespace

std::int64_t own_skew(std::vector<std::int64_t> offsets) {
  std::vector<std::int64_t>& clocks = offsets;
  clocks.push_back(0);
  std::sort(clocks.begin(), clocks.end());
  const std::int64_t low = clocks[(clocks.size() - 1) / 2];
  const std::int64_t high = clocks[clocks.size() / 2];
  const std::int64_t median = std::clamp(std::int64_t{0}, low, high);
  return median == INT64_MIN ? INT64_MAX : -median;
}

void SkewGuard::hear(NodeIndex peer, const WallBounds& wall, Now now, std::int64_t correction_ms) {
  const std::int64_t most_ms = kMaxHlc.wall_ms();
  const Reading reading{wall, now.mono, std::clamp(correction_ms, -most_ms, most_ms) * 1000};
  const auto before = heard_.find(peer);
  // Most heartbeats only refine a known clock, and that can wait for the periodic review.
  const bool is_news = before == heard_.end() || gap_us(before->second.wall, wall) > 0 ||
                       before->second.correction_us != reading.correction_us;
  heard_.insert_or_assign(peer, reading);
  lost_.erase(peer);
  settle(now);
  if (!hears_enough()) forget_refuted(wall, now);
  if (is_news) review(now);
}

void SkewGuard::lose(NodeIndex peer, Now now) {
  settle(now);
  const auto found = heard_.find(peer);
  if (found == heard_.end()) return;
  lost_.insert_or_assign(peer, found->second);
  heard_.erase(found);
  review(now);
}

// Two running clocks that agree weigh more than remembered ones, which are all stale after the
// cluster's time has been set, or this machine was suspended.
void SkewGuard::forget_refuted(const WallBounds& witness, Now now) {
  const WallBounds own = own_wall(now);
  if (span_us(own, witness) > limit_us_) return;
  for (auto it = lost_.begin(); it != lost_.end();) {
    const WallBounds& wall = it->second.wall;
    const bool is_refuted = std::min(gap_us(wall, own), gap_us(wall, witness)) > limit_us_;
    it = is_refuted ? lost_.erase(it) : std::next(it);
  }
}

void SkewGuard::set_members(bool has_peers, absl::FunctionRef<bool(NodeIndex)> is_member, Now now) {
  has_peers_ = has_peers;
  for (auto it = lost_.begin(); it != lost_.end();)
    it = is_member(it->first) ? std::next(it) : lost_.erase(it);
  review(now);
}

void SkewGuard::review(Now now) {
  std::vector<WallBounds> clocks;
  for (const auto& [peer, reading] : heard_) clocks.push_back(reading.wall);
  bool remembers = !hears_enough();
  if (KV_PLANTED(kLostClocksForgotten)) remembers = false;
  if (remembers)
    for (const auto& [peer, reading] : lost_) {
      const std::int64_t drift_us = elapsed_us(reading.at, now.mono) / kDriftDivisor;
      clocks.push_back({reading.wall.low_us - drift_us, reading.wall.high_us + drift_us});
    }
  // Of two clocks that disagree, the peer's is the wrong one if the peer says so.
  if (clocks.size() == 1 && gap_us(clocks.front(), own_wall(now)) > limit_us_) {
    const std::int64_t correction_us =
        (heard_.empty() ? lost_ : heard_).begin()->second.correction_us;
    clocks.front() = {clocks.front().low_us + correction_us,
                      clocks.front().high_us + correction_us};
  }
  if (!clocks.empty())
    verdict_ = ClockVerdict::by(clocks, limit_us_);
  else
    verdict_ = {has_peers_ ? ClockVerdict::Basis::kUnchecked : ClockVerdict::Basis::kAlone};
}

WallMs SkewGuard::confirmed(Now now) const {
  if (heard_.empty()) return has_peers_ ? WallMs{} : now.wall;
  std::vector<std::int64_t> shown_us;
  for (const auto& [peer, reading] : heard_)
    shown_us.push_back(reading.corrected().low_us +
                       std::min(now.mono, after_ms(reading.at, kConfirmsForMs)).us);
  // This node and the later half of its peers are a majority.
  const auto nth = shown_us.begin() + static_cast<std::ptrdiff_t>(shown_us.size() / 2);
  std::ranges::nth_element(shown_us, nth);
  return std::min(now.wall, WallMs{(*nth + limit_us_) / 1000});
}

bool SkewGuard::is_outvoted(const WallBounds& wall, const NodeIndex* peer,
                            const WallBounds* another) const {
  std::size_t clocks = 1;
  std::size_t ahead = 0;
  std::size_t behind = 0;
  const auto count = [&](const WallBounds& other) {
    ++clocks;
    ahead += other.low_us - wall.high_us > limit_us_ ? 1U : 0U;
    behind += wall.low_us - other.high_us > limit_us_ ? 1U : 0U;
  };
  for (const auto& [node, other] : heard_)
    if (peer == nullptr || node != *peer) count(other.wall);
  if (another != nullptr) count(*another);
  if (KV_PLANTED(kSkewOfHalf)) return clocks > 1 && 2 * std::max(ahead, behind) >= clocks;
  return 2 * std::max(ahead, behind) > clocks;
}

// Enough of them, each known to within the limit, say that it is right.
bool SkewGuard::is_cleared(Now now) const {
  if (KV_PLANTED(kSkewKeptForGood)) return false;
  std::vector<std::int64_t> offsets;
  for (const auto& [peer, reading] : heard_)
    if (reading.wall.high_us - reading.wall.low_us <= 2 * limit_us_)
      offsets.push_back(offset_ms(reading.wall, now));
  const bool enough = offsets.size() >= 2 && 2 * (offsets.size() + 1) > heard_.size() + 1;
  return enough && std::abs(own_skew(std::move(offsets))) <= limit_ms();
}

// Whether the clock is, for certain, within the limit of the time that condemned it. What is read of a clock is up to a
// millisecond old: one that has not been touched must not seem to have come nearer.
bool SkewGuard::has_come_back(const WallBounds& own) const {
  return span_us(own, {*condemned_by_us_, *condemned_by_us_}) <= limit_us_;
}

bool SkewGuard::is_off(Now now) const {
  if (KV_PLANTED(kSkewUnguarded)) return false;
  if (heard_.empty() && !condemned_by_us_.has_value()) return false;
  const WallBounds own = own_wall(now);
  if (is_outvoted(own, nullptr, nullptr)) return true;
  // The one connected peer hears of the correction, and avoids this node from then on.
  if (heard_.size() == 1 && verdict_.correct(now).now.wall != now.machine) return true;
  if (!condemned_by_us_.has_value() || is_cleared(now)) return false;
  if (!hears_enough()) KV_MARK(kSkewRemembered);
  return !has_come_back(own);
}

bool SkewGuard::seems_off(NodeIndex peer, Now now) const {
  const auto found = heard_.find(peer);
  if (found == heard_.end()) return false;
  const WallBounds own = own_wall(now);
  return found->second.correction_us != 0 || is_outvoted(found->second.wall, &peer, &own);
}

std::optional<WallBounds> SkewGuard::heard(NodeIndex peer) const {
  const auto found = heard_.find(peer);
  return found == heard_.end() ? std::nullopt : std::optional(found->second.corrected());
}

WallMs SkewGuard::wall_at(NodeIndex peer, Instant when, Now now) const {
  const auto found = heard_.find(peer);
  const std::int64_t low_us =
      found == heard_.end() ? own_wall(now).low_us + limit_us_ : found->second.wall.low_us;
  return WallMs{(low_us + when.us) / 1000};
}

std::int64_t SkewGuard::skew_ms(Now now) const {
  if (!hears_enough() && condemned_by_us_.has_value())
    return -offset_ms({*condemned_by_us_, *condemned_by_us_}, now);
  if (const WallMs wall = verdict_.correct(now).now.wall; !hears_enough() && wall != now.machine)
    return now.machine.ms - wall.ms;
  std::vector<std::int64_t> offsets;
  for (const auto& [peer, reading] : heard_) offsets.push_back(offset_ms(reading.wall, now));
  return own_skew(std::move(offsets));
}

void SkewGuard::settle(Now now) {
  const WallBounds own = own_wall(now);
  if (is_outvoted(own, nullptr, nullptr)) {
    std::vector<std::int64_t> offsets_us;
    for (const auto& [peer, reading] : heard_)
      offsets_us.push_back(reading.wall.middle_us() - own.middle_us());
    condemned_by_us_ = own.middle_us() - own_skew(std::move(offsets_us));
    if (KV_PLANTED(kSkewForgotten)) condemned_by_us_.reset();
  } else if (condemned_by_us_.has_value() && !is_off(now)) {
    condemned_by_us_.reset();
  }
}

}  // namespace kv
