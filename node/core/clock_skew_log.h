// Warns once when this node's wall clock has become skewed, and once when it is right again.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>

#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

class ClockSkewLog {
 public:
  // `peer_states` outlives this object.
  explicit ClockSkewLog(const PeerStates& peer_states) : peer_states_(peer_states) {}

  // Adds a warning to the effects if the state of the clock has changed since the last call.
  void update(Step& step);
  bool is_skewed(Now now) const { return skew_at(now) != Skew::kNone; }

 private:
  // kCorrected: the node is isolated and only remembered clocks outvote its own, so it still orders writes.
  enum class Skew : std::uint8_t { kNone, kCorrected, kOff };
  Skew skew_at(Now now) const;

  const PeerStates& peer_states_;
  Skew logged_ = Skew::kNone;
};

}  // namespace kv
