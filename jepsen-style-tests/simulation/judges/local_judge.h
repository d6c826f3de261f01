// LocalJudge checks that a sound region serves requests at LOCAL without waiting for another region.
#pragma once

#include "jepsen-style-tests/simulation/judges/client_operation.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class LocalJudge {
 public:
  LocalJudge(const Plan& plan, const Cluster& cluster, const Oracle& oracle, RunLog& log)
      : plan_(plan), cluster_(cluster), oracle_(oracle), log_(log) {}

  // Call this with every answer at LOCAL.
  void check(const ClientOperation& operation, const ClientReply& reply);
  // While this is on, one region is mended, and must serve the extra clients, numbered from Plan::clients on.
  void set_region_alone(bool is_alone) { is_region_alone_ = is_alone; }

 private:
  bool must_serve_local(const ClientOperation& operation) const;

  const Plan& plan_;
  const Cluster& cluster_;
  const Oracle& oracle_;
  RunLog& log_;
  bool is_region_alone_ = false;
};

}  // namespace kv::sim
