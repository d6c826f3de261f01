// Time as the core sees it: handed in with every event, never read.
//
// Two kinds exist and do not mix. `Instant` is monotonic and only good for timeouts. `WallMs` is the date: it may jump
// either way, and feeds the hybrid logical clock and TTLs.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>

namespace kv {

struct Instant {
  // Microseconds since an arbitrary start, the same for one run of the process.
  std::int64_t us = 0;
  auto operator<=>(const Instant&) const = default;
};

constexpr Instant kNever{INT64_MAX};

constexpr Instant after_us(Instant start, std::int64_t us) {
  return us >= kNever.us - start.us ? kNever : Instant{start.us + us};
}
constexpr Instant after_ms(Instant start, std::int64_t ms) { return after_us(start, ms * 1000); }
constexpr std::int64_t elapsed_us(Instant from, Instant to) { return to.us - from.us; }

struct WallMs {
  std::int64_t ms = 0;  // since 1970-01-01 UTC
  auto operator<=>(const WallMs&) const = default;
};

struct Now {
  Instant mono;
  // The time to act on: the machine's clock, unless the peers' clocks outvote it (node/membership/clock_verdict.h).
  WallMs wall;
  // The machine's clock without that correction. It is only for comparing clocks between nodes.
  WallMs machine = wall;
};

// Why Now::wall may be wrong, if the node knows too few clocks to tell. By default it is in no doubt.
struct TimeDoubt {
  // The only other known clock minus this node's, if the two disagree. Either of them may be right.
  std::int64_t other_clock_ms = 0;
  // The node has peers, and has heard none of their clocks since it started.
  bool is_unchecked = false;

  bool any() const { return other_clock_ms != 0 || is_unchecked; }
  // A TTL ends by the earliest possible time and starts at the latest, so that it is never cut short.
  WallMs earliest(WallMs wall) const { return std::min(wall, WallMs{wall.ms + other_clock_ms}); }
  WallMs latest(WallMs wall) const { return std::max(wall, WallMs{wall.ms + other_clock_ms}); }
};

// When a request is over that came with so much time. `until`: by this machine's wall clock, if its sender knew that; it counts if the
// request was long under way, or this process stood still. 0: not known.
constexpr Instant end_of(Now now, std::int64_t timeout_ms, WallMs until) {
  const bool is_late = until.ms > 0 && until.ms < now.machine.ms + timeout_ms;
  return after_ms(now.mono, is_late ? until.ms - now.machine.ms : timeout_ms);
}

}  // namespace kv
