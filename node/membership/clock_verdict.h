// What the peers' wall clocks say about this node's: the range in which it is right, and the time to
// use when it is outside that range.
//
// A verdict is relative to the monotonic clock. So it catches a jump of the machine's wall clock at
// once, without a heartbeat, and applying it costs two comparisons. SkewGuard keeps the current one.
// Plain data.
#pragma once

#include <cstdint>
#include <span>

#include "node/base/time.h"
#include "node/membership/peer_wall.h"

namespace kv {

struct CorrectedTime {
  Now now;
  TimeDoubt doubt;

  // The time by which clients are told that a value has expired.
  WallMs earliest() const { return doubt.earliest(now.wall); }
};

struct ClockVerdict {
  enum class Basis : std::uint8_t {
    kAlone,      // There are no peers, so the machine's clock is right by definition.
    kUnchecked,  // No peer's clock is known.
    kOneClock,   // One is known. If it disagrees, nobody can tell which is right.
    kMajority,   // Two or more are known, and can outvote the machine's clock.
  };

  // Judges by the clocks of `peers`, of which there is at least one. The machine's clock is outvoted if
  // more than half of all clocks, including itself, are certainly beyond the limit on the same side.
  static ClockVerdict by(std::span<const WallBounds> peers, std::int64_t limit_us);

  // Reads only `now.mono` and `now.machine`.
  CorrectedTime correct(Now now) const;

  bool operator==(const ClockVerdict&) const = default;

  Basis basis = Basis::kAlone;
  WallBounds accepted{INT64_MIN, INT64_MAX};
  // The median of all clocks, minus the monotonic clock, if the machine's is behind or ahead of them.
  std::int64_t if_behind_us = 0;
  std::int64_t if_ahead_us = 0;
};

}  // namespace kv
