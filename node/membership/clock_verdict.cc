#include "node/membership/clock_verdict.h"

#include <algorithm>
#include <vector>

#include "node/base/check.h"
#include "node/base/simulation.h"

namespace kv {

ClockVerdict ClockVerdict::by(std::span<const WallBounds> peers, std::int64_t limit_us) {
  KV_CHECK(!peers.empty(), "a verdict needs a clock to compare with");
  std::vector<WallBounds> clocks(peers.begin(), peers.end());
  const auto ranked = [&](std::size_t rank, auto key) {
    const auto nth = clocks.begin() + static_cast<std::ptrdiff_t>(rank);
    std::ranges::nth_element(clocks, nth, {}, key);
    return *nth;
  };
  const std::size_t count = clocks.size();
  const std::size_t majority = std::min(count, (count + 1) / 2 + 1);
  const WallBounds accepted{ranked(count - majority, &WallBounds::low_us).low_us - limit_us,
                            ranked(majority - 1, &WallBounds::high_us).high_us + limit_us};
  // An even number of peers has two middle clocks. If they may be equal, the better known one serves.
  WallBounds lower = ranked((count - 1) / 2, &WallBounds::middle_us);
  WallBounds upper = ranked(count / 2, &WallBounds::middle_us);
  if (upper.low_us <= lower.high_us)
    lower = upper = lower.high_us - lower.low_us <= upper.high_us - upper.low_us ? lower : upper;
  return {count == 1 ? Basis::kOneClock : Basis::kMajority, accepted, lower.middle_us(),
          upper.middle_us()};
}

CorrectedTime ClockVerdict::correct(Now now) const {
  CorrectedTime time{{now.mono, now.machine}, {.is_unchecked = basis == Basis::kUnchecked}};
  if (KV_PLANTED(kUncheckedClockTrusted)) time.doubt.is_unchecked = false;
  const WallBounds own = own_wall(now);
  if (own.low_us <= accepted.high_us && own.high_us >= accepted.low_us) return time;
  const std::int64_t peers_us = own.low_us > accepted.high_us ? if_ahead_us : if_behind_us;
  const WallMs of_peers{(peers_us + now.mono.us) / 1000};
  if (basis == Basis::kMajority) {
    KV_MARK(kTimeCorrected);
    if (KV_PLANTED(kTimeUncorrected)) return time;
    time.now.wall = of_peers;
  } else {
    KV_MARK(kTimeInDoubt);
    if (KV_PLANTED(kDoubtIgnored)) return time;
    time.doubt.other_clock_ms = of_peers.ms - now.machine.ms;
  }
  return time;
}

}  // namespace kv
