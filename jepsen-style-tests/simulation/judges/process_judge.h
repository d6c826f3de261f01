// ProcessJudge checks that nodes start when they should, refuse the disks of others, and hand over before they stop.
#pragma once

#include <cstddef>

#include "jepsen-style-tests/simulation/run_log.h"

namespace kv::sim {

class ProcessJudge {
 public:
  explicit ProcessJudge(RunLog& log) : log_(log) {}

  // Call this after an attempt to start the node on its own, sound disk.
  void check_started(std::size_t node, bool has_started);
  // A node must refuse to start in these two cases, so each call reports a violation.
  void on_started_on_swapped_disk(std::size_t node);
  void on_started_on_copied_disk(std::size_t node);
  // Call this once a leaving node has had enough time.
  void check_handed_over(bool has_handed_over);

 private:
  RunLog& log_;
};

}  // namespace kv::sim
