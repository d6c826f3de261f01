// CommandScheduler decides when a Redis command runs at the node that executes it. Most commands
// run at once. The others are deferred: they wait for one of the reasons in `Wait`, or they are long
// and take several turns. Deferred commands are retried in the order of their arrival.
//
// If this node stops being the right one before a command has begun, the command is passed on to
// the primary, or returned to the node that its client asked.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "node/primary/election.h"
#include "node/primary/epochs.h"
#include "node/primary/failover/timelines.h"
#include "node/redis/executor/key_locks.h"
#include "node/redis/executor/local_execution.h"
#include "node/redis/executor/replies.h"
#include "node/redis/executor/reply_pacing.h"
#include "node/redis/executor/routing/forwarder.h"
#include "node/redis/executor/routing/lanes.h"
#include "node/redis/executor/routing/peer_commands.h"
#include "node/redis/executor/routing/placement.h"
#include "node/redis/executor/size_limiter.h"
#include "node/redis/executor/task.h"

namespace kv {

class CommandScheduler {
 public:
  // Returns true if the shard has too many commands in progress to keep this one. It is asked only
  // about commands of peers that cannot run at once.
  using IsOverloaded = std::function<bool(const CommandTask&)>;

  // All arguments that are passed by reference must outlive this object.
  CommandScheduler(const PeerStates& peer_states, const Replicas& replicas, Election& election,
                   Epochs& epochs, Timelines& timelines, CommandPlacement& placement,
                   KeyLocks& key_locks, SizeLimiter& size_limiter, CommandLanes& lanes,
                   ReplyPacing& pacing, PeerCommands& peer_commands, CommandReplies& replies,
                   LocalExecution& execution, CommandForwarder& forwarder,
                   IsOverloaded is_overloaded)
      : peer_states_(peer_states),
        replicas_(replicas),
        election_(election),
        epochs_(epochs),
        timelines_(timelines),
        placement_(placement),
        key_locks_(key_locks),
        size_limiter_(size_limiter),
        lanes_(lanes),
        pacing_(pacing),
        peer_commands_(peer_commands),
        replies_(replies),
        execution_(execution),
        forwarder_(forwarder),
        is_overloaded_(std::move(is_overloaded)) {}

  // Runs a command or defers it. The command is either a client's, for which the dispatcher has
  // chosen this node, or any command that a peer has forwarded.
  void execute(Step& step, CommandTask&& task);
  // Retries all deferred commands. Long commands do their next part only if `is_new_turn`.
  void resume(Step& step, bool is_new_turn);
  // Rejects the deferred commands that `sender` has forwarded and that have not begun. Without a
  // sender, rejects those of all peers.
  void reject_deferred(Step& step, std::optional<NodeIndex> sender, const std::string& why);
  // Takes the reply to the query for which the command `request` of `sender` waits. The command
  // continues in the next resume(), or is answered with an error if the query has failed.
  void on_query_reply(Step& step, NodeIndex sender, std::uint64_t request,
                      const ClientReadReply& reply);

  // Returns true if a deferred command above ONE needs writes that the replica lacks.
  bool awaits_writes(Partition partition) const;
  // Returns the time by which resume() must be called again, or kNever.
  Instant next_deadline() const { return next_wake_; }
  // Returns the number of deferred commands.
  std::size_t size() const { return deferred_.size(); }

 private:
  struct Deferred {
    CommandTask task;
    Instant since{};               // When the command came to the scheduler.
    Instant lacks_since = kNever;  // Since when the replica lacks a write that the client has seen.
    Instant fetch_at = kNever;     // When peers are next asked for missing writes.
    Instant repair_seen_at = kNever;  // The last attempt, if it found a repair in progress.
    bool has_fetched = false;
    Instant check_client_at{};     // When to check next whether the client has gone.
    bool is_long = false;          // The command has had a turn, and needs more.
    std::set<std::string> keys{};  // The keys that a long command holds.
  };
  enum class Wait : std::uint8_t {
    kNo,              // Nothing blocks the command.
    kForPredecessor,  // Its query, or an earlier command of its connection, is unfinished.
    kForKey,          // A long command holds one of its keys.
    kForPrimary,      // This node is becoming the primary, and may lack earlier writes.
    kForEpoch,        // The command is fenced, and this primary has no open epoch.
    kForRepair,       // The replica is installing a repair.
    kForWrites,       // The replica lacks a write that the client has seen.
    kForCopy,         // Another replica must get the command's earlier parts first.
    kForRoom,         // Eviction must make room in the database.
    kForMemory,       // Large replies fill the buffers.
    kForFormat,       // The cluster is about to vote for the disk format that the command needs.
  };

  // Takes a command as far as it can go now. Returns true if it has left the scheduler. `is_new`
  // is true for the first attempt.
  bool advance(Step& step, Deferred& deferred, bool is_new, bool is_new_turn);
  // Keeps the time in which the replica is being repaired from counting against a command.
  void extend_deadline_during_repair(Instant now, Deferred& deferred) const;
  // Returns true if this node is the one to execute the command. Otherwise passes the command on or
  // rejects it.
  bool keep_or_redirect(Step& step, CommandTask& task, bool is_new);
  // Returns a command that has not begun to its sender or its lane, to be routed again.
  void reject(Step& step, CommandTask& task, const std::string& why);
  // Returns whether the earlier commands of the connection let this one run.
  PeerCommands::Turn turn_of(const Deferred& deferred) const;
  Wait why_wait(Step& step, Deferred& deferred);
  // Sets the command's epoch if it needs one. Returns false if it must wait for that.
  bool enter_epoch(Step& step, CommandTask& task);
  // Tells the timelines whether the turn that the command is about to take may be rolled back.
  void note_turn(const CommandTask& task);
  // Returns true if connected replicas of this region are known to have all writes in `task.after`
  // that this replica lacks.
  bool can_fetch_nearby(const CommandTask& task) const;
  bool awaits_format(const ClientCommand& command, Instant now);
  // Ends the wait, and returns true, if the client has gone or if the primary should serve a read
  // for which this replica lacks the client's writes.
  bool cancel_wait(Step& step, Deferred& deferred, Wait wait);
  // Schedules the command's next attempt. Returns true if its wait has ended instead, because it
  // was cancelled or timed out.
  bool wait_on(Step& step, Deferred& deferred, Wait wait);
  RedisReply timeout_error(const Deferred& deferred, Wait wait) const;
  // Enters the keys that a command holds, and the database that it waits for, in the lock table.
  void register_locks(const Deferred& deferred);
  void rebuild_locks();

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Election& election_;
  Epochs& epochs_;
  Timelines& timelines_;
  CommandPlacement& placement_;
  KeyLocks& key_locks_;
  SizeLimiter& size_limiter_;
  CommandLanes& lanes_;
  ReplyPacing& pacing_;
  PeerCommands& peer_commands_;
  CommandReplies& replies_;
  LocalExecution& execution_;
  CommandForwarder& forwarder_;
  const IsOverloaded is_overloaded_;

  std::list<Deferred> deferred_;  // The oldest command is first. The lock table points into it.
  Instant next_wake_ = kNever;
  // No command waits for the format vote after this time. The first command that waits sets it.
  Instant format_awaited_until_ = kNever;
};

}  // namespace kv
