// For how long another region has lacked the oldest write of one replica that it lacks.
//
// The replica's clock is sampled a few times a second, and a sample goes once the region is known to
// have it. That knowledge is up to a probe interval old, which is no lag: so the age of the oldest
// sample is measured when the region states its clocks, and shown as it is only while the region is silent.
// Pure. Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "node/base/time.h"
#include "node/causality/clock.h"

namespace kv {

class Lag {
 public:
  // `here`: the replica's clock. `there`: what some replica of the region is known to have.
  void sample(const Clock& here, const Clock& there, Instant now);

  // The region has just stated what it has.
  void measure(const Clock& there, Instant now);
  // A near replica, which hears from the region more often, has measured this.
  void hear(std::int64_t lag_ms, Instant now);

  // A measurement counts for `valid_ms`.
  std::int64_t ms(Instant now, std::int64_t valid_ms) const;

 private:
  // What came into the clock between two times.
  struct Sample {
    Instant first;
    Instant last;
    Clock clock;
  };
  void drop_covered(const Clock& there);
  std::int64_t age_ms(Instant now) const;

  std::deque<Sample> samples_;  // oldest first
  std::uint64_t sampled_ = 0;   // digest of the last clock
  std::optional<Instant> measured_at_;
  std::int64_t measured_ms_ = 0;
};

}  // namespace kv
