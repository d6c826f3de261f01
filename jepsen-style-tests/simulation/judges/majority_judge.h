// MajorityJudge checks that a mended majority of the nodes serves QUORUM, by writing and reading some keys there.
#pragma once

#include <cstdint>

#include "jepsen-style-tests/simulation/drivers/command_clients.h"
#include "jepsen-style-tests/simulation/drivers/key_value_clients.h"
#include "jepsen-style-tests/simulation/judges/client_history.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class MajorityJudge {
 public:
  MajorityJudge(const Plan& plan, Cluster& cluster, Oracle& oracle, KeyValueClients& clients,
                CommandClients& commands, ClientHistory* history, RunLog& log)
      : plan_(plan),
        cluster_(cluster),
        oracle_(oracle),
        clients_(clients),
        commands_(commands),
        history_(history),
        log_(log) {}

  // `members` has a bit for each mended node. `silent` means that they have not noticed that the others are gone.
  void check(std::uint32_t members, bool silent, Rng& rng);

 private:
  bool can_order(std::uint32_t members, const Place& place) const;

  const Plan& plan_;
  Cluster& cluster_;
  Oracle& oracle_;
  KeyValueClients& clients_;
  CommandClients& commands_;
  ClientHistory* const history_;
  RunLog& log_;
};

}  // namespace kv::sim
