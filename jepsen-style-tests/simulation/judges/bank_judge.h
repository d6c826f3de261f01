// BankJudge decides which promises still hold for a bank plan after the faults of its run, and has them checked.
//
// Use it only with a bank plan.
#pragma once

#include <cstddef>
#include <vector>

#include "jepsen-style-tests/simulation/drivers/command_clients.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class BankJudge {
 public:
  BankJudge(const Plan& plan, Cluster& cluster, Oracle& oracle, CommandClients& commands,
            RunLog& log)
      : plan_(plan), cluster_(cluster), oracle_(oracle), commands_(commands), log_(log) {}

  // Call this with every commit, after the oracle has seen it.
  void check_commit(std::size_t node, const storage::WriteBatch& batch);
  // Checks that `nodes` serve writes. They must be sound, and know that they reach only each other.
  void check_served(const std::vector<std::size_t>& nodes);
  // Runs the plan's drill, and then checks the accounts. The cluster must be mended and at rest.
  void check_at_end();

 private:
  const Plan& plan_;
  Cluster& cluster_;
  Oracle& oracle_;
  CommandClients& commands_;
  RunLog& log_;
};

}  // namespace kv::sim
