// CommandClients holds the clients that send Redis commands, and passes actions and replies to the right one.
//
// The plan says which of them exist. Each has its own model of the answers that it may get, in judges/ or bank/.
#pragma once

#include <optional>

#include "jepsen-style-tests/simulation/bank/bank_clients.h"
#include "jepsen-style-tests/simulation/bank/drills.h"
#include "jepsen-style-tests/simulation/judges/one_database.h"
#include "jepsen-style-tests/simulation/judges/redis_clients.h"
#include "jepsen-style-tests/simulation/judges/region_clients.h"
#include "jepsen-style-tests/simulation/judges/strict_clients.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class CommandClients {
 public:
  CommandClients(const Plan& plan, Cluster& cluster, Oracle& oracle, RunLog& log);

  // These three return false if the action or reply belongs to other clients.
  bool start(const Action& action);
  bool on_strict_reply(const ClientReply& reply);
  bool on_reply(const ClientCommandReply& reply);

  // Lets time pass until the planned commands have been answered.
  void end_planned_actions();

  // Each returns null unless the plan has such clients.
  RedisClients* redis() { return redis_.has_value() ? &*redis_ : nullptr; }
  OneDatabase* one_database() { return one_database_.has_value() ? &*one_database_ : nullptr; }
  RegionClients* regional() { return regional_.has_value() ? &*regional_ : nullptr; }
  StrictClients* strict() { return strict_.has_value() ? &*strict_ : nullptr; }
  BankClients* bank() { return bank_.has_value() ? &*bank_ : nullptr; }
  Drills* drills() { return drills_.has_value() ? &*drills_ : nullptr; }

 private:
  RunLog& log_;
  std::optional<RedisClients> redis_;
  std::optional<OneDatabase> one_database_;
  std::optional<RegionClients> regional_;
  std::optional<StrictClients> strict_;
  std::optional<BankClients> bank_;
  std::optional<Drills> drills_;
};

}  // namespace kv::sim
