// FaultInjector applies each fault of a plan to the cluster as it is at that moment.
//
// It injects the faults of processes and clocks itself, and passes the other kinds on.
#pragma once

#include "jepsen-style-tests/simulation/drivers/disk_faults.h"
#include "jepsen-style-tests/simulation/drivers/network_faults.h"
#include "jepsen-style-tests/simulation/drivers/node_control.h"
#include "jepsen-style-tests/simulation/drivers/topology_changes.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class FaultInjector {
 public:
  FaultInjector(Cluster& cluster, Oracle& oracle, NodeControl& control, NetworkFaults& network,
                DiskFaults& disks, TopologyChanges& changes, RunLog& log)
      : cluster_(cluster),
        oracle_(oracle),
        control_(control),
        network_(network),
        disks_(disks),
        changes_(changes),
        log_(log) {}

  // Both return false if the action does not apply to the cluster as it is.
  bool apply(const Action& action);
  bool apply_to_bank(const Action& action);  // For bank plans, which have some more kinds of fault.

 private:
  bool apply_to_process(const Action& action);
  bool apply_to_clock(const Action& action);

  Cluster& cluster_;
  Oracle& oracle_;
  NodeControl& control_;
  NetworkFaults& network_;
  DiskFaults& disks_;
  TopologyChanges& changes_;
  RunLog& log_;
};

}  // namespace kv::sim
