// DiskFaults injects the faults of disks, as long as the cluster can be expected to survive them.
#pragma once

#include <cstddef>
#include <vector>

#include "jepsen-style-tests/simulation/drivers/command_clients.h"
#include "jepsen-style-tests/simulation/drivers/node_control.h"
#include "jepsen-style-tests/simulation/judges/process_judge.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/watch/watchers.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class DiskFaults {
 public:
  DiskFaults(const Plan& plan, Cluster& cluster, Oracle& oracle, Watchers& watchers,
             CommandClients& commands, NodeControl& control, ProcessJudge& judge)
      : plan_(plan),
        cluster_(cluster),
        oracle_(oracle),
        watchers_(watchers),
        commands_(commands),
        control_(control),
        judge_(judge),
        backed_up_(cluster.size()) {}

  // Returns false if the action does not apply to the cluster as it is.
  bool apply(const Action& action);

 private:
  bool rot(std::size_t node, std::size_t number);
  void start_on_copy(std::size_t node, std::size_t of);
  void start_swapped(std::size_t a, std::size_t b);
  bool roll_back(std::size_t node);
  bool is_known_elsewhere(std::size_t node) const;

  const Plan& plan_;
  Cluster& cluster_;
  Oracle& oracle_;
  Watchers& watchers_;
  CommandClients& commands_;
  NodeControl& control_;
  ProcessJudge& judge_;
  std::vector<bool> backed_up_;
};

}  // namespace kv::sim
