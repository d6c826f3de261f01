// The entry point of a shard for Redis. CommandExecutor implements RedisLayer: it owns the parts
// below, tells them of events that concern several of them, and runs them in a fixed order at the end
// of each turn. A turn is the events that share one group commit.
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
// They consult CommandPlacement (which node may execute it), Primaries (whether a majority backs this
// primary), KeyLocks (which keys are in use by long commands) and SizeLimiter (eviction).
// BlockedClients, PrimaryHandOver and PeerPubSub serve requests that are not commands, and
// StrictCommands runs the commands on strict keys.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "node/primary/primaries.h"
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
#include "node/redis/executor/strict_commands.h"
#include "node/redis/executor/time_debts.h"
#include "node/redis/pubsub/peer_pubsub.h"
#include "node/redis/redis_layer.h"
#include "node/redis/removals.h"

namespace kv {

class CommandExecutor final : public RedisLayer, private PrimaryHost {
 public:
  explicit CommandExecutor(const Shard& shard);
  CommandExecutor(const CommandExecutor&) = delete;
  CommandExecutor& operator=(const CommandExecutor&) = delete;

  absl::Status recover(const storage::Engine& engine, bool is_same_disk,
                       storage::WriteBatch& batch) override {
    return primaries_.recover(engine, is_same_disk, batch);
  }

  void start(Step& step, ClientCommand command) override;
  void start(Step& step, ClientControl control) override;
  strict::Commands& strict_commands() override { return strict_commands_; }

  bool handle(Step& step, NodeIndex from, Message& message) override;
  bool admits(NodeIndex from, const Message& message) override {
    return primaries_.timelines().admits(from, message);
  }
  void on_acknowledged(Step& step, NodeIndex from, Partition partition, const Ack& ack) override;
  void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                    bool is_durable) override {
    acknowledgements_.on_confirmed(step, node, partition, dots, is_durable);
  }
  void on_partial_repair(Partition partition) override {
    replica_reads_.on_partial_repair(partition);
  }

  void on_peer_up(Step& step, NodeIndex peer) override;
  void on_connection_lost(NodeIndex peer) override { primaries_.on_connection_lost(peer); }
  void on_peer_down(Step& step, NodeIndex peer) override;
  void on_new_replicas(Step& step) override { primaries_.on_new_replicas(step); }
  void on_new_ring(Step& step) override;
  void forget(Partition partition) override { primaries_.forget(partition); }
  void set_size_limits(const redis::SizeLimits& limits) override {
    size_limiter_.set_limits(limits);
  }

  void set_low_disk(std::string why, Instant full_until) override;
  bool needs_repair(Partition partition) const override;
  bool is_part_of_removal(const Delta& delta) override {
    return removals_.is_part_of_removal(delta);
  }

  std::optional<NodeIndex> find_primary(Step& step, Partition partition) override;
  bool is_settled_primary(Step& step, Partition partition, NodeIndex asker) override;
  bool is_writing_parts(Partition partition) const override {
    return key_locks_.is_writing_parts(partition);
  }
  WallMs oldest_time_in_use(Partition partition, WallMs now) const override {
    return key_locks_.oldest_time(partition, now);
  }

  void finish_step(Step& step) override;
  void wake_blocked_clients(Step& step) override { blocked_clients_.wake(step); }
  void end_turn(Step& step) override;
  void before_maintenance() override;
  void after_maintenance(Step& step) override;
  bool flush(Step& step) override;
  void on_sync_begun() override { primaries_.on_sync_begun(); }
  void on_synced(Step& step) override { primaries_.on_synced(step); }
  Instant next_wake() const override;

  RedisStatus status() const override;
  LastPublished& last_published() override { return pubsub_.last_published(); }

  // Returns the number of commands in progress.
  std::size_t pending() const;
  // Returns the number of users whose debts of processor time are remembered.
  std::size_t indebted_users() const { return debts_.size(); }

 private:
  void restart_replication(Step& step, Partition partition) override {
    host_.restart_replication(step, partition);
  }
  void abandon_commands(Step& step, Partition partition) override {
    acknowledgements_.abandon(step, partition);
  }

  // Starts a forwarded command.
  void on_request(Step& step, NodeIndex from, Partition partition, CommandRequest request);
  void on_reply(Step& step, NodeIndex from, CommandReply reply);
  void on_progress_query(Step& step, NodeIndex from, Partition partition,
                         const ProgressQuery& query);
  void on_election(Step& step, NodeIndex from, Partition partition, const ElectionMessage& message);

  // Starts the read of other replicas that a command needs before it can run, if there is one.
  void start_query(Step& step, std::optional<ClientGet> query);
  // Takes the replies to such reads out of the effects, and gives them to their commands.
  void pass_query_replies(Step& step);
  // Serves the reads that wait for a replica to reach the primary's state. It runs after every event,
  // because the next event may take the replica past that state.
  void serve_reads(Step& step);
  // Tells the timelines of the writes in the step's outbox that must never be rolled back.
  void note_unfenced(Step& step);

  // Returns true if the command must be rejected because too many are in progress.
  bool is_overloaded(const CommandTask& task) const;
  // Tells the balancer if the command belongs to a sharded or slot database.
  void note_layout(const CommandTask& task);
  // If the process was paused since the last call, has its primaries confirmed again and rejects
  // the waiting commands of peers, which may have given them up.
  void notice_pause(Step& step);
  // Retries the waiting commands: first those in the scheduler, then those in their lanes.
  void resume(Step& step, bool is_new_turn);

  Host& host_;
  const PeerStates& peer_states_;
  KeyspaceEvents& keyspace_events_;
  Router& router_;
  const std::size_t max_pending_;
  Instant resumed_at_{};  // The end of the last pause that notice_pause() has handled.
  // How many of the turn's replies pass_query_replies() has checked.
  std::size_t replies_seen_ = 0;

  Primaries primaries_;
  PeerPubSub pubsub_;
  TimeDebts debts_;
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
  StrictCommands strict_commands_;
  redis::Removals removals_;
};

}  // namespace kv
