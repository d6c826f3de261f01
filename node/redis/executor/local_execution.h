// LocalExecution runs one turn of a Redis command at this node's replica. The CommandRunner reads
// and writes the keys. This class does what surrounds that: the last checks before a command begins,
// charging its time, replicating its writes, publishing its events, and deciding whether its reply
// must wait for acknowledgements.
// Not thread-safe: one shard owns it.
#pragma once

#include "node/redis/executor/acknowledgements.h"
#include "node/redis/executor/key_locks.h"
#include "node/redis/executor/replies.h"
#include "node/redis/executor/reply_pacing.h"
#include "node/redis/executor/routing/lanes.h"
#include "node/redis/executor/routing/peer_commands.h"
#include "node/redis/executor/runner/runner.h"
#include "node/redis/executor/size_limiter.h"
#include "node/redis/executor/task.h"
#include "node/redis/executor/time_debts.h"
#include "node/redis/pubsub/peer_pubsub.h"

namespace kv {

class LocalExecution {
 public:
  // All arguments that are passed by reference must outlive this object.
  LocalExecution(const PeerStates& peer_states, const Replicas& replicas, PeerPubSub& pubsub,
                 TimeDebts& debts, CommandRunner& runner, const KeyLocks& key_locks,
                 SizeLimiter& size_limiter, CommandLanes& lanes, PeerCommands& peer_commands,
                 CommandReplies& replies, CommandAcknowledgements& acknowledgements,
                 ReplyPacing& pacing)
      : peer_states_(peer_states),
        replicas_(replicas),
        pubsub_(pubsub),
        debts_(debts),
        runner_(runner),
        key_locks_(key_locks),
        size_limiter_(size_limiter),
        lanes_(lanes),
        peer_commands_(peer_commands),
        replies_(replies),
        acknowledgements_(acknowledgements),
        pacing_(pacing) {}

  // Returns true if the command is finished or rejected; `task` may then have been moved from.
  // Returns false if it needs another turn. `at_once` is passed to CommandRunner::run(). This node
  // must hold a replica of the command's partition.
  bool run_turn(Step& step, CommandTask& task, bool at_once);
  // Runs all remaining turns of a command that has begun.
  void run_to_end(Step& step, CommandTask& task);
  // Runs a trial command (ClientCommand::is_trial) in an empty scratch database, and answers it.
  void try_in_empty(Step& step, const ClientCommand& command);

  bool is_low_on_disk() const { return runner_.is_low_on_disk(); }
  // Returns true if the replies that wait for acknowledgements have reached their memory limit.
  bool holds_too_many_replies() const { return acknowledgements_.is_full(); }

 private:
  // Returns an error if the command must not begin, and a null reply otherwise.
  RedisReply check_before_start(const Step& step, const CommandTask& task) const;
  // Lets the connection's next command proceed, and sends `reply` once the command's level is met.
  void finish(Step& step, CommandTask& task, RedisReply reply, bool needs_no_acks);
  // Executes kReadClock: answers with this primary's replica clock and wall time (replica_reads.h).
  void answer_with_clock(Step& step, CommandTask& task);
  // Executes kCountOnDisk. The reply says whether this replica has the client's writes on its disk,
  // and how many other replicas are known to.
  RedisReply count_on_disk(Step& step, const ClientCommand& command);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  PeerPubSub& pubsub_;
  TimeDebts& debts_;
  CommandRunner& runner_;
  const KeyLocks& key_locks_;
  SizeLimiter& size_limiter_;
  CommandLanes& lanes_;
  PeerCommands& peer_commands_;
  CommandReplies& replies_;
  CommandAcknowledgements& acknowledgements_;
  ReplyPacing& pacing_;
};

}  // namespace kv
