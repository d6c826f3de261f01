// SizeLimiter enforces the size limits of Redis databases. The primary counts a database's bytes,
// evicts keys, and has commands that add data delayed or rejected. A strict database has no primary
// and evicts nothing, so each of its replicas counts for itself.
//
// Every region holds all keys, so each region's primary counts them all. If each of them evicted,
// the same excess would be deleted twice. So only the first region evicts, as long as it keeps up.
// Not thread-safe: one shard owns it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "node/coordinator/router.h"
#include "node/keyspace/leaf_watch.h"
#include "node/primary/election.h"
#include "node/redis/eviction/database_sizes.h"
#include "node/redis/executor/key_locks.h"
#include "node/redis/executor/routing/placement.h"
#include "node/redis/executor/runner/runner.h"
#include "node/redis/executor/task.h"
#include "node/redis/pubsub/peer_pubsub.h"

namespace kv {

class SizeLimiter {
 public:
  // All arguments must outlive this object.
  SizeLimiter(const PeerStates& peer_states, const Replicas& replicas, LeafWatch& leaves,
              Router& router, PeerPubSub& pubsub, Election& election, CommandPlacement& placement,
              const KeyLocks& key_locks, CommandRunner& runner)
      : peer_states_(peer_states),
        replicas_(replicas),
        router_(router),
        pubsub_(pubsub),
        election_(election),
        placement_(placement),
        key_locks_(key_locks),
        runner_(runner),
        sizes_(leaves, peer_states.ring) {}

  // Replaces the limits of all databases.
  void set_limits(const redis::SizeLimits& limits);
  bool has_limits() const { return !sizes_.empty(); }
  // On a low disk, eviction pauses until this time, because not even deletes can be stored.
  void set_disk_full_until(Instant until) { full_until_ = until; }

  // ---- Admitting commands ----

  // Returns whether the database has room for the command now, will have soon, or will not.
  redis::Room room_for(const Step& step, const CommandTask& task);
  // Returns true if the command may add data, and must wait until eviction has made room.
  bool waits_for_room(const Step& step, const CommandTask& task);
  // Returns true if this partition of a strict database exceeds its share of the limit.
  bool is_strict_full(std::string_view database, Partition partition);
  // Counts, for status(), a command that was rejected because its database is full.
  void note_rejected(std::string_view database, Partition partition);

  // ---- Reporting ----

  // Returns the size and the counters of each database that has a limit, by its name.
  std::map<std::string, redis::DatabaseStatus> status() const;
  // Executes redis::kCountBytes. The reply lists the bytes used, the number of evicted keys, the
  // limit in bytes and the eviction policy.
  RedisReply count_bytes(Step& step, const ClientCommand& command);

  // ---- Background work ----

  // Counts and evicts as far as the budget of one turn allows. Call this before waiting commands
  // are retried.
  void enforce_limits(Step& step);
  // Schedules the next eviction, and reports to the other replicas which keys were used here.
  void end_turn(Step& step);
  // Takes another replica's report of used keys. Returns false if `publication` is no such report.
  bool on_use_report(const Step& step, const Publication& publication);
  Instant next_deadline() const { return std::min(next_work_, next_report_); }

 private:
  using Database = redis::DatabaseSizes::Database;

  bool enforces_here(const Database& database, Partition partition) const;
  // Returns true if eviction is left to another region. The partition must be counted here.
  bool is_evicted_elsewhere(Instant now, Database& database, Partition partition);
  // Returns true if a client's DEL could run here now.
  bool may_evict_here(const Step& step, Partition partition, const std::string& database);
  // Deletes a key without waiting for other replicas. Returns true if the key existed.
  bool evict(Step& step, Partition partition, const storage::Bucket& database,
             const std::string& key);
  // Starts counting the partitions whose limits are enforced here, and stops counting the others.
  void select_partitions(Step& step);
  // Works on one partition, and subtracts the leaves that it reads from `budget`. Returns how soon
  // the partition needs more work, in microseconds. Unless the regular check `is_due`, it does only
  // urgent work.
  std::int64_t enforce_limit(Step& step, Database& database, Partition partition, bool is_due,
                             std::size_t& budget);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Router& router_;
  PeerPubSub& pubsub_;
  Election& election_;
  CommandPlacement& placement_;
  const KeyLocks& key_locks_;
  CommandRunner& runner_;

  redis::DatabaseSizes sizes_;
  Instant next_work_ = kNever;       // When counting and evicting continue.
  Instant next_selection_ = kNever;  // When select_partitions() runs again.
  Instant next_report_ = kNever;     // When the keys that were used here are reported.
  Instant full_until_{};
  std::size_t first_share_ = 0;  // The round-robin position at which the next turn's work begins.
};

}  // namespace kv
