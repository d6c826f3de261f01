// FinalJudge checks that a fully mended cluster converges and comes to rest, and that it then holds what its clients were promised.
#pragma once

#include <cstdint>
#include <string>

#include "jepsen-style-tests/simulation/drivers/command_clients.h"
#include "jepsen-style-tests/simulation/drivers/key_value_clients.h"
#include "jepsen-style-tests/simulation/judges/bank_judge.h"
#include "jepsen-style-tests/simulation/judges/client_history.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "jepsen-style-tests/simulation/watch/watchers.h"
#include "node/base/simulation.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class FinalJudge {
 public:
  FinalJudge(const Plan& plan, Cluster& cluster, Oracle& oracle, Watchers& watchers,
             KeyValueClients& clients, CommandClients& commands, BankJudge& bank_judge,
             ClientHistory* history, RunLog& log)
      : plan_(plan),
        cluster_(cluster),
        oracle_(oracle),
        watchers_(watchers),
        clients_(clients),
        commands_(commands),
        bank_judge_(bank_judge),
        history_(history),
        log_(log) {}

  // Call this right after all faults have been mended. It lets time pass.
  void check(Rng& rng);
  // Has the checkers for real nodes judge the clients' history. The plan must ask for a history.
  void check_history();

 private:
  std::int64_t patience() const;  // A factor for the time limits.
  bool
  check_converges();  // Returns false if the replicas stay different, which makes further checks pointless.
  std::string leftovers() const;
  std::string stuck() const;
  void check_all_answered();
  void check_nobody_skewed();
  void check_sessions(Rng& rng);
  void await_repairs();
  void check_command_clients();
  void check_stored_data();

  const Plan& plan_;
  Cluster& cluster_;
  Oracle& oracle_;
  Watchers& watchers_;
  KeyValueClients& clients_;
  CommandClients& commands_;
  BankJudge& bank_judge_;
  ClientHistory* const history_;
  RunLog& log_;
  // How often these marks had been reached when the run began.
  const std::uint64_t transfers_before_ = reached(simulation::Mark::kFullTransferAsked);
  const std::uint64_t cuts_before_ = reached(simulation::Mark::kLogCut);
};

}  // namespace kv::sim
