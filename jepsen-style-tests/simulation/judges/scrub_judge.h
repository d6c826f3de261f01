// ScrubJudge checks that scrub has found nothing during the run, and that it repairs damage which no checksum reveals.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/base/simulation.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class ScrubJudge {
 public:
  ScrubJudge(const Plan& plan, Cluster& cluster, Oracle& oracle, RunLog& log)
      : plan_(plan), cluster_(cluster), oracle_(oracle), log_(log) {}

  // Damages a replica, so call it after the checks that compare replicas.
  void check(Rng& rng);

 private:
  std::vector<std::string> spoil(std::size_t node, Partition partition, Rng& rng);

  const Plan& plan_;
  Cluster& cluster_;
  Oracle& oracle_;
  RunLog& log_;
  // How often these marks had been reached when the run began.
  const std::uint64_t found_before_ = reached(simulation::Mark::kScrubFound);
  const std::uint64_t erased_before_ = reached(simulation::Mark::kScrubFoundErased);
};

}  // namespace kv::sim
