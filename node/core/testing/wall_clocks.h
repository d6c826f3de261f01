// WallClocks holds the wall clock of each simulated machine, which a test can set or let drift.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "node/core/testing/event_queue.h"

namespace kv::sim {

class WallClocks {
 public:
  WallClocks(const EventQueue& queue, std::size_t nodes) : queue_(queue), clocks_(nodes) {}

  Now now_at(std::size_t node) const;  // by the node's machine
  WallMs wall(std::size_t node) const { return now_at(node).wall; }
  WallMs true_wall() const;

  void set_wall_offset(std::size_t node, std::int64_t ms) { clocks_[node].wall_offset_ms = ms; }
  void set_wall(std::size_t node, WallMs wall);  // and no drift
  void set_wall_drift(std::size_t node, std::int64_t ppm);

 private:
  struct Deviation {
    std::int64_t wall_offset_ms = 0;
    std::int64_t drift_ppm = 0;
    Instant drift_since;
  };

  const EventQueue& queue_;
  std::vector<Deviation> clocks_;
};

}  // namespace kv::sim
