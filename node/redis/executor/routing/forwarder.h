// CommandForwarder sends Redis commands to the node that executes them, and acts on that node's
// replies. The Router holds a command while it is away, and decides whether it is tried again. A
// command that is tried again returns to its lane.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "node/coordinator/router.h"
#include "node/primary/election.h"
#include "node/redis/executor/replies.h"
#include "node/redis/executor/routing/lanes.h"
#include "node/redis/executor/routing/peer_commands.h"
#include "node/redis/executor/routing/placement.h"
#include "node/redis/executor/task.h"

namespace kv {

class CommandForwarder {
 public:
  // All arguments must outlive this object.
  CommandForwarder(const PeerStates& peer_states, const Replicas& replicas, Router& router,
                   const Election& election, const CommandPlacement& placement, CommandLanes& lanes,
                   PeerCommands& peer_commands, CommandReplies& replies)
      : peer_states_(peer_states),
        replicas_(replicas),
        router_(router),
        election_(election),
        placement_(placement),
        lanes_(lanes),
        peer_commands_(peer_commands),
        replies_(replies) {}

  // Sends the command to the peer `target`, or answers it with an error if it cannot be sent.
  // `follows` is the request that the peer must execute before this one, or 0 if there is none.
  void forward(Step& step, CommandTask task, NodeIndex target, std::uint64_t follows);
  // Handles the reply for `sent`, which Router::on_reply() has found. Returns false if the peer
  // only says that it needs longer. Otherwise the caller advances the lanes.
  bool on_reply(Step& step, NodeIndex from, const CommandTask& sent, CommandReply reply);
  // Returns the number of commands that wait for a peer's reply.
  std::size_t size() const { return router_.forwarded(kKind); }

  // These members implement the router's concept Forwardable.
  using Task = CommandTask;
  static constexpr RouteKind kKind = RouteKind::kCommand;
  CommandRequest message(CommandTask& task, const RequestHeader& header);
  void retry(Step&, CommandTask task) { lanes_.wait(std::move(task)); }
  void fail(Step& step, CommandTask task, Outcome outcome);

 private:
  // Handles a peer's final reply to a command or to one of its pieces.
  void on_result(Step& step, NodeIndex from, CommandTask task, CommandReply reply);
  Router::Retry retry_after_rejection(const CommandTask& task) const;

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Router& router_;
  const Election& election_;
  const CommandPlacement& placement_;
  CommandLanes& lanes_;
  PeerCommands& peer_commands_;
  CommandReplies& replies_;
};

}  // namespace kv
