#include "node/core/testing/wall_clocks.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kStartOfTimeMs = 1'700'000'000'000;

}  // namespace

Now WallClocks::now_at(std::size_t node) const {
  const Deviation& clock = clocks_[node];
  const std::int64_t drifted_ms =
      clock.drift_ppm == 0
          ? 0
          : elapsed_us(clock.drift_since, queue_.now()) / 1000 * clock.drift_ppm / 1'000'000;
  return {queue_.now(),
          WallMs{kStartOfTimeMs + queue_.now().us / 1000 + clock.wall_offset_ms + drifted_ms}};
}

WallMs WallClocks::true_wall() const { return WallMs{kStartOfTimeMs + queue_.now().us / 1000}; }

void WallClocks::set_wall_drift(std::size_t node, std::int64_t ppm) {
  clocks_[node].drift_ppm = ppm;
  clocks_[node].drift_since = queue_.now();
}

void WallClocks::set_wall(std::size_t node, WallMs wall) {
  set_wall_drift(node, 0);
  clocks_[node].wall_offset_ms = wall.ms - kStartOfTimeMs - queue_.now().us / 1000;
}

}  // namespace kv::sim
