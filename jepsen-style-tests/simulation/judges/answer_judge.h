// AnswerJudge checks each answer that a key-value client gets against what the oracle knows.
#pragma once

#include <cstddef>
#include <string>

#include "jepsen-style-tests/simulation/drivers/node_control.h"
#include "jepsen-style-tests/simulation/judges/client_operation.h"
#include "jepsen-style-tests/simulation/judges/client_session.h"
#include "jepsen-style-tests/simulation/judges/local_judge.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class AnswerJudge {
 public:
  AnswerJudge(const Plan& plan, const Cluster& cluster, Oracle& oracle, const NodeControl& control,
              LocalJudge& local, RunLog& log)
      : plan_(plan),
        cluster_(cluster),
        oracle_(oracle),
        control_(control),
        local_(local),
        log_(log) {}

  // Returns the operation for an action that is about to be sent, with the present state of the cluster.
  ClientOperation begin(const Action& action, const Place& place) const;
  // Checks that a token which was read from another key is refused for the operation's key.
  void check_foreign_token(const ClientOperation& operation, const Token& token,
                           const std::string& its_key);

  // Checks that the answer has come in time and, at LOCAL, that it is no failure without an excuse.
  void check_served(const ClientOperation& operation, const ClientReply& reply);

  // Checks a write against its client's session, and adds it to that.
  void check_session(const ClientOperation& operation, const WriteResult& result,
                     ClientSession& session);
  // Checks an acknowledged write. `is_first` is false if its request has been sent more than once.
  void check_applied(const ClientOperation& operation, const WriteResult& result, bool is_first);

  // Checks that a successful get or scan shows only what exists, and that no unfit replica has answered a get.
  void check_items(const ClientOperation& operation, const ClientReadReply& reply);
  // Checks that a successful get has missed no write, and adds it to `session`, which may be null.
  void check_get(const ClientOperation& operation, const ClientReadReply& reply,
                 ClientSession* session);
  // True if the node began with an empty disk, and has heard of no topology but its configuration's. It may then ask
  // the wrong replicas.
  bool has_lost_topology(std::size_t node) const;

 private:
  // That the write is later than those that had been acknowledged when it was sent.
  void check_order(const ClientOperation& operation, const WriteResult& result);
  void check_silent(const ClientOperation& operation, const ClientReadReply& reply);

  const Plan& plan_;
  const Cluster& cluster_;
  Oracle& oracle_;
  const NodeControl& control_;
  LocalJudge& local_;
  RunLog& log_;
};

}  // namespace kv::sim
