// CommandReplies delivers the one reply of each Redis command, either to its client or to the node
// that forwarded it.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>

#include "node/redis/executor/routing/lanes.h"
#include "node/redis/executor/routing/peer_commands.h"
#include "node/redis/executor/task.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

// Sends a reply to a peer. The message leaves after the deltas that this step has written.
void send_command_reply(Step& step, NodeIndex to, Partition partition, CommandReply reply);

// Answers the ClientControl that has this id.
void answer_control(Step& step, std::uint64_t id, RedisReply reply);

class CommandReplies {
 public:
  // All arguments must outlive this object.
  CommandReplies(const PeerStates& peer_states, CommandLanes& lanes, PeerCommands& peer_commands)
      : peer_states_(peer_states), lanes_(lanes), peer_commands_(peer_commands) {}

  // Answers the command, unless it has been answered before, and frees its lane. `acks` is the
  // number of replicas known to have its writes. A peer also gets `has`: the replica clock for a
  // read that needs it, or CommandTask::bases for a write.
  void answer(Step& step, CommandTask& task, RedisReply reply, std::uint32_t acks = 0,
              Clock has = {});
  // Shortly before a forwarded command's deadline, tells its sender once that the command takes
  // longer. The sender would otherwise consider it lost.
  static void announce_delay(Step& step, CommandTask& task);
  // Answers a peer that asks whether a command which it has forwarded is still in progress here.
  void on_progress_query(Step& step, NodeIndex from, Partition partition,
                         const ProgressQuery& query) const;

 private:
  const PeerStates& peer_states_;
  CommandLanes& lanes_;
  PeerCommands& peer_commands_;
};

}  // namespace kv
