// CommandDispatcher takes Redis commands in, and sends each on its way: to this node's scheduler, to
// another node, or into a group of replica reads. A client's command waits in its lane (lanes.h)
// while it could overtake an earlier command of its connection, or while no node can take it.
//
// Above level ONE a command first waits for a query: a read at its level, which returns the clocks
// of that many replicas. The executing replica must have all writes in those clocks.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "node/coordinator/router.h"
#include "node/primary/election.h"
#include "node/redis/executor/replies.h"
#include "node/redis/executor/routing/forwarder.h"
#include "node/redis/executor/routing/lanes.h"
#include "node/redis/executor/routing/peer_commands.h"
#include "node/redis/executor/routing/placement.h"
#include "node/redis/executor/routing/replica_reads.h"
#include "node/redis/executor/scheduler.h"
#include "node/redis/executor/task.h"

namespace kv {

class CommandDispatcher {
 public:
  // All arguments must outlive this object.
  CommandDispatcher(const PeerStates& peer_states, const Router& router, const Election& election,
                    CommandPlacement& placement, CommandLanes& lanes, PeerCommands& peer_commands,
                    CommandReplies& replies, CommandScheduler& scheduler,
                    CommandForwarder& forwarder, ReplicaReads& replica_reads)
      : peer_states_(peer_states),
        router_(router),
        election_(election),
        placement_(placement),
        lanes_(lanes),
        peer_commands_(peer_commands),
        replies_(replies),
        scheduler_(scheduler),
        forwarder_(forwarder),
        replica_reads_(replica_reads) {}

  // Both take a command in, and return its query if it needs one. The caller runs the query as a
  // read, and passes the reply to on_query_reply().
  std::optional<ClientGet> submit_from_client(Step& step, CommandTask&& task);
  std::optional<ClientGet> submit_from_peer(Step& step, CommandTask&& task);

  bool has_queries() const { return !queries_.empty() || !far_queries_.empty(); }
  // Returns true if the read with this id is a command's query, and not a client's get.
  bool is_queried(std::uint64_t id) const {
    return queries_.contains(id) || far_queries_.contains(id);
  }
  // Lets the command continue, or fails it if its query has failed. is_queried(reply.id) must hold.
  void on_query_reply(Step& step, ClientReadReply reply);

  // Dispatches the waiting commands of each lane that has changed or whose backoff has ended.
  void advance_lanes(Step& step);

 private:
  using Way = CommandLanes::Way;

  // These three return true if the command has been moved on or answered. They return false if it
  // must stay in its lane. `way` says where the lane's earlier commands are.
  bool dispatch(Step& step, CommandTask& task, const Way& way);
  bool dispatch_to_primary(Step& step, CommandTask& task, const Way& way);
  bool dispatch_to(Step& step, CommandTask& task, NodeIndex node, const Way& way);

  const PeerStates& peer_states_;
  const Router& router_;
  const Election& election_;
  CommandPlacement& placement_;
  CommandLanes& lanes_;
  PeerCommands& peer_commands_;
  CommandReplies& replies_;
  CommandScheduler& scheduler_;
  CommandForwarder& forwarder_;
  ReplicaReads& replica_reads_;

  std::uint64_t last_number_ = 0;  // Numbers the commands of clients, and the queries for peers.
  // Maps the id of a query to the lane and the number of the client's command that waits for it.
  std::map<std::uint64_t, std::pair<CommandLanes::Key, std::uint64_t>> queries_;
  // Maps the id of a query to the sender and the request of a LOCAL command from another region.
  std::map<std::uint64_t, std::pair<NodeIndex, std::uint64_t>> far_queries_;
};

}  // namespace kv
