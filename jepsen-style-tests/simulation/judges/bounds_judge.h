// BoundsJudge checks that no node holds or sends more than its limits allow.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class BoundsJudge {
 public:
  BoundsJudge(const Plan& plan, Cluster& cluster, RunLog& log)
      : plan_(plan), cluster_(cluster), log_(log) {}

  void check_bounds();  // Checks what each node holds now.
  void check_page(std::size_t node,
                  const SyncPage& page);  // Checks a page that arrives at the node.
  // Waits until the dot logs of these nodes, given with a bit each, are within their limit.
  void check_logs(std::uint32_t members);

 private:
  void check_bound(std::size_t node, std::string_view what, std::uint64_t held,
                   std::uint64_t limit);

  const Plan& plan_;
  Cluster& cluster_;
  RunLog& log_;
};

}  // namespace kv::sim
