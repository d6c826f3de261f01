// Mender ends the faults of a part of the cluster or of all of it, for the phases after the planned actions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "jepsen-style-tests/simulation/drivers/command_clients.h"
#include "jepsen-style-tests/simulation/drivers/node_control.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class Mender {
 public:
  Mender(const Plan& plan, Cluster& cluster, Oracle& oracle, CommandClients& commands,
         NodeControl& control)
      : plan_(plan), cluster_(cluster), oracle_(oracle), commands_(commands), control_(control) {}

  // Mends `nodes`, which `members` lists with a bit each, and lets them settle. The others are cut off, or, if `silent`,
  // lose all messages without anybody noticing.
  void mend_only(std::uint32_t members, bool silent, const std::vector<std::size_t>& nodes);
  // Mends all links, disks, nodes and clocks, and waits until no node is paused.
  void mend_all();

 private:
  void mend_clocks();

  const Plan& plan_;
  Cluster& cluster_;
  Oracle& oracle_;
  CommandClients& commands_;
  NodeControl& control_;
};

}  // namespace kv::sim
