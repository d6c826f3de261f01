// OneServerFaults applies the faults of a plan whose Redis clients are judged against one server.
//
// It lets only one node be down at a time, and tells OneDatabase of each fault that excuses a wrong or missing answer.
#pragma once

#include <cstddef>
#include <cstdint>

#include "jepsen-style-tests/simulation/drivers/fault_injector.h"
#include "jepsen-style-tests/simulation/judges/one_database.h"
#include "jepsen-style-tests/simulation/judges/process_judge.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class OneServerFaults {
 public:
  OneServerFaults(Cluster& cluster, OneDatabase& database, FaultInjector& faults,
                  ProcessJudge& judge, RunLog& log)
      : cluster_(cluster), database_(database), faults_(faults), judge_(judge), log_(log) {}

  // Returns false if the action does not apply to the cluster as it is.
  bool apply(const Action& action);
  // If a node is leaving, waits at most `wait_ms` until it has handed over, and then stops it.
  void stop_who_has_left(std::int64_t wait_ms);

 private:
  void leave_in_sockets(std::size_t node, std::int64_t pause_ms);

  Cluster& cluster_;
  OneDatabase& database_;
  FaultInjector& faults_;
  ProcessJudge& judge_;
  RunLog& log_;
};

}  // namespace kv::sim
