// NetworkFaults injects the faults of links between nodes and between regions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class NetworkFaults {
 public:
  NetworkFaults(Cluster& cluster, RunLog& log) : cluster_(cluster), log_(log) {}

  // Both return false if the action does not apply to the cluster as it is.
  bool apply_to_network(const Action& action);
  bool apply_to_regions(const Action& action);

  // In a plan with regions, call this with every event of a core. The fault kKillRelay finds its victim by it.
  void note_far_write(std::size_t node, const Event& event);

 private:
  void swizzle(std::uint32_t members, std::int64_t ms);
  bool is_relaying(std::size_t node, const Effects& effects);

  Cluster& cluster_;
  RunLog& log_;
  // Node and partition, if the latest event was a write from another region.
  std::optional<std::pair<std::size_t, Partition>> far_write_;
};

}  // namespace kv::sim
