// Run conducts one plan: it calls the drivers and the judges phase by phase, and passes on to them what the cluster reports.
//
// 1. The planned operations and faults take place. With regions, one region is then mended, and must serve LOCAL.
// 2. A random majority is mended, and must serve while the rest stays broken.
// 3. Everything is mended. The replicas must become equal, and the cluster must come to rest.
//
// The classes in drivers/ act on the cluster, and those in judges/ give the verdicts. Only the clients of Redis, strict keys and
// the bank check their own replies.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>

#include "jepsen-style-tests/simulation/drivers/command_clients.h"
#include "jepsen-style-tests/simulation/drivers/disk_faults.h"
#include "jepsen-style-tests/simulation/drivers/fault_injector.h"
#include "jepsen-style-tests/simulation/drivers/key_value_clients.h"
#include "jepsen-style-tests/simulation/drivers/mender.h"
#include "jepsen-style-tests/simulation/drivers/network_faults.h"
#include "jepsen-style-tests/simulation/drivers/node_control.h"
#include "jepsen-style-tests/simulation/drivers/one_server_faults.h"
#include "jepsen-style-tests/simulation/drivers/topology_changes.h"
#include "jepsen-style-tests/simulation/judges/answer_judge.h"
#include "jepsen-style-tests/simulation/judges/bank_judge.h"
#include "jepsen-style-tests/simulation/judges/bounds_judge.h"
#include "jepsen-style-tests/simulation/judges/client_history.h"
#include "jepsen-style-tests/simulation/judges/final_judge.h"
#include "jepsen-style-tests/simulation/judges/format_judge.h"
#include "jepsen-style-tests/simulation/judges/local_judge.h"
#include "jepsen-style-tests/simulation/judges/majority_judge.h"
#include "jepsen-style-tests/simulation/judges/process_judge.h"
#include "jepsen-style-tests/simulation/judges/scrub_judge.h"
#include "jepsen-style-tests/simulation/judges/topology_judge.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/outcome.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "jepsen-style-tests/simulation/watch/watchers.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class Run final : private Observer {
 public:
  Run(const Plan& plan, bool with_transcript);

  Outcome play();

 private:
  ClusterOptions cluster_options();

  // The phases.
  void chaos();
  void region_alone();
  void majority();
  void mend_and_rest();

  void start(const Action& operation);
  bool apply(const Action& fault);  // Returns false if it does not apply to the cluster as it is.

  void on_commit(std::size_t node, const storage::WriteBatch& batch) override;
  void on_synced(std::size_t node) override;
  void on_event(std::size_t node, std::size_t shard, const Event& event) override;
  void on_disk_changed(std::size_t node) override;
  bool on_reply(const ClientReply& reply) override;
  void on_discarded(std::size_t node);

  const Plan& plan_;
  Outcome outcome_;
  Oracle oracle_;  // It precedes the cluster, whose constructor already calls on_synced().
  Cluster cluster_;
  Watchers watchers_;
  Rng rng_;  // of the phases after chaos
  RunLog log_;
  const std::unique_ptr<ClientHistory> history_;  // Null unless the plan asks for it.

  // Each driver and judge keeps references to members above it.
  ProcessJudge process_judge_;
  CommandClients commands_;
  NodeControl control_;
  LocalJudge local_judge_;
  AnswerJudge answer_judge_;
  KeyValueClients clients_;
  NetworkFaults network_faults_;
  DiskFaults disk_faults_;
  TopologyChanges changes_;
  FaultInjector faults_;
  Mender mender_;
  BoundsJudge bounds_judge_;
  TopologyJudge topology_judge_;
  FormatJudge format_judge_;
  BankJudge bank_judge_;
  MajorityJudge majority_judge_;
  ScrubJudge scrub_judge_;
  FinalJudge final_judge_;
  std::optional<OneServerFaults> one_server_faults_;
};

}  // namespace kv::sim
