// The entry point of a shard for Redis commands. CommandExecutor owns the parts below, tells them
// of events that concern several of them, and runs them in a fixed order at the end of each turn.
// A turn is the events that share one group commit. Every command gets exactly one reply.
//
// A command passes these parts. Each part calls only parts that are listed after it.
//
//   CommandDispatcher        takes it in, and sends it on its way in the order of its connection
//   CommandScheduler         holds it at the executing node until it can run
//   CommandForwarder         sends it to another node, and handles that node's reply
//   ReplicaReads             serves a read at a replica that is not the primary
//   LocalExecution           runs one turn of it with the CommandRunner, and replicates its writes
//   CommandAcknowledgements  holds its reply until enough replicas have its writes
//   CommandReplies           delivers its reply
//
// They consult CommandPlacement (which node may execute it), Epochs (whether a majority backs this
// primary), KeyLocks (which keys are in use by long commands) and SizeLimiter (eviction).
// BlockedClients and PrimaryHandOver serve requests that are not commands.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "node/base/byte_budget.h"
#include "node/coordinator/election.h"
#include "node/coordinator/epochs.h"
#include "node/coordinator/primary_balancer.h"
#include "node/coordinator/promises.h"
#include "node/coordinator/router.h"
#include "node/keyspace/keyspace_events.h"
#include "node/redis/executor/acknowledgements.h"
#include "node/redis/executor/blocked_clients.h"
#include "node/redis/executor/hand_over.h"
#include "node/redis/executor/key_locks.h"
#include "node/redis/executor/local_execution.h"
#include "node/redis/executor/replies.h"
#include "node/redis/executor/reply_pacing.h"
#include "node/redis/executor/routing/dispatcher.h"
#include "node/redis/executor/routing/forwarder.h"
#include "node/redis/executor/routing/lanes.h"
#include "node/redis/executor/routing/peer_commands.h"
#include "node/redis/executor/routing/pieces.h"
#include "node/redis/executor/routing/placement.h"
#include "node/redis/executor/routing/replica_reads.h"
#include "node/redis/executor/runner/runner.h"
#include "node/redis/executor/scheduler.h"
#include "node/redis/executor/size_limiter.h"
#include "node/redis/executor/time_debts.h"

namespace kv {

class CommandExecutor {
 public:
  // Every argument that is passed by reference, except `orders`, must outlive the executor.
  // `leaves` reports the changes in `replicas`. `max_pending` limits the commands in progress and,
  // separately, the blocked clients.
  CommandExecutor(const PeerStates& peer_states, Replicas& replicas, HlcClock& hlc,
                  LeafWatch& leaves, Router& router, TimeDebts& debts, Timelines& timelines,
                  std::size_t max_pending, Rng rng, redis::RunScript run_script = nullptr,
                  const redis::Orders::Limits& orders = {},
                  redis::WantsKeyEvents wants_key_events = nullptr,
                  BuffersAreFull are_replies_full = nullptr);
  CommandExecutor(const CommandExecutor&) = delete;
  CommandExecutor& operator=(const CommandExecutor&) = delete;

  // ---- Requests of clients ----

  // Starts a command. If its level needs a query of other replicas first, returns that query. The
  // caller runs it as a read, and passes the reply to on_query_reply().
  std::optional<ClientGet> start(Step& step, ClientCommand command);
  void start(Step& step, ClientControl control);
  // Continues the command that waits for this reply. dispatcher().is_queried(reply.id) must hold.
  void on_query_reply(Step& step, ClientReadReply reply);

  // ---- Messages of other nodes ----

  // Starts a forwarded command. May return a query, as start() does.
  std::optional<ClientGet> on_request(Step& step, NodeIndex from, Partition partition,
                                      CommandRequest request);
  void on_reply(Step& step, NodeIndex from, CommandReply reply);
  void on_progress_query(Step& step, NodeIndex from, Partition partition,
                         const ProgressQuery& query);
  void on_election(Step& step, NodeIndex from, Partition partition, const ElectionMessage& message);
  void on_acknowledged(Step& step, NodeIndex from, Partition partition, const Ack& ack);

  // ---- Changes of the cluster and of this node ----

  void on_peer_up(Step& step, NodeIndex peer);
  void on_peer_down(Step& step, NodeIndex peer);
  // Call this after the ring has changed to a later version of the topology.
  void on_new_ring(Step& step);
  // While `why` is not empty, commands that need disk space are rejected with that reason. Before
  // `full_until` not even deletes can be stored, so eviction pauses.
  void set_low_disk(std::string why, Instant full_until = {});
  // Returns true if commands depend on a repair of the partition, even if that uses the disk's reserve.
  bool needs_repair(Partition partition) const;

  // ---- Turns ----

  // Serves the reads that wait for a replica to reach the primary's state. Call this after every
  // event, because the next event may take the replica past that state.
  void serve_reads(Step& step);
  // Ends a turn: continues the commands that had to wait, and answers those past their deadline.
  void expire(Step& step);
  // Returns the time by which expire() must be called again, or kNever.
  Instant next_deadline() const;
  // Returns the number of commands in progress.
  std::size_t pending() const;

  // ---- Primaries ----

  // Returns the partition's primary, and starts an election if one is needed. `sender` is a peer
  // that takes this node for the primary. Without a sender, another region's primary is returned
  // if this region can have none.
  std::optional<NodeIndex> find_primary(Step& step, Partition partition,
                                        std::optional<NodeIndex> sender = {});
  // Returns true if this node is the primary and has all writes of the previous one. If another
  // node is the primary, the election tells `asker` so.
  bool is_settled_primary(Step& step, Partition partition, NodeIndex asker);

  // ---- Keyspace events ----

  // Returns true if any client listens to keyspace events.
  bool has_listeners() const {
    return runner_.wants_key_events() != redis::key_events::Wanted::kNothing;
  }
  // Publishes the expiry of those `keys` for which this node is responsible. That is the node that
  // set the TTL or, if it has gone, one primary of the whole cluster.
  void publish_expired(Step& step, const std::vector<KeyspaceEvents::Expired>& keys);

  // ---- Parts that the shard uses directly ----

  Promises& promises() { return promises_; }
  const CommandDispatcher& dispatcher() const { return dispatcher_; }
  CommandAcknowledgements& acknowledgements() { return acknowledgements_; }
  ReplicaReads& replica_reads() { return replica_reads_; }
  BlockedClients& blocked_clients() { return blocked_clients_; }
  SizeLimiter& size_limiter() { return size_limiter_; }
  const SizeLimiter& size_limiter() const { return size_limiter_; }
  const KeyLocks& key_locks() const { return key_locks_; }
  const Election& election() const { return election_; }

 private:
  // Returns true if the command must be rejected because too many are in progress.
  bool is_overloaded(const CommandTask& task) const;
  // Tells the balancer if the command belongs to a sharded or slot database.
  void note_layout(const CommandTask& task);
  // If the process was paused since the last call, has its primaries confirmed again and rejects
  // the waiting commands of peers, which may have given them up.
  void notice_pause(Step& step);
  // Retries the waiting commands: first those in the scheduler, then those in their lanes.
  void resume(Step& step, bool is_new_turn);

  const PeerStates& peer_states_;
  Router& router_;
  const std::size_t max_pending_;
  Instant resumed_at_{};  // The end of the last pause that notice_pause() has handled.

  Election election_;
  PrimaryBalancer balancer_;
  Promises promises_;
  Epochs epochs_;
  CommandRunner runner_;
  CommandLanes lanes_;
  PeerCommands peer_commands_;
  ReplyPacing pacing_;
  KeyLocks key_locks_;
  PieceAssembler pieces_;
  CommandPlacement placement_;
  CommandReplies replies_;
  CommandAcknowledgements acknowledgements_;
  SizeLimiter size_limiter_;
  LocalExecution execution_;
  ReplicaReads replica_reads_;
  CommandForwarder forwarder_;
  CommandScheduler scheduler_;
  CommandDispatcher dispatcher_;
  BlockedClients blocked_clients_;
  PrimaryHandOver hand_over_;
};

}  // namespace kv
