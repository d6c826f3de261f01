// CommandRunner calls the functions of the command table (node/redis/table/commands.h) on this
// node's replicas, and collects the deltas and events that they produce. A command runs in one
// step, unless it is very large.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/base/rng.h"
#include "node/keyspace/keyspace.h"
#include "node/redis/database/key_counts.h"
#include "node/redis/eviction/database_sizes.h"
#include "node/redis/executor/traits.h"
#include "node/redis/generic/scan.h"
#include "node/redis/key/key.h"
#include "node/redis/key/order.h"
#include "node/redis/key_events.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/scripts.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

class CommandRunner {
 public:
  using Args = std::vector<std::string>;

  // `leaves` reports the changes in `replicas`. The first four arguments must outlive the runner.
  CommandRunner(const PeerStates& peer_states, Replicas& replicas, HlcClock& hlc, LeafWatch& leaves,
                Rng rng, redis::RunScript run_script, const redis::Orders::Limits& orders,
                redis::WantsKeyEvents wants_key_events)
      : peer_states_(peer_states),
        replicas_(replicas),
        hlc_(hlc),
        rng_(rng),
        run_script_(std::move(run_script)),
        orders_(orders),
        key_counts_(leaves, [this](std::string_view key) { return partition_of(key); }, {}),
        wants_key_events_(std::move(wants_key_events)) {}

  struct Steps;
  // The state of a command that reads or changes so much that it takes several turns.
  struct Progress {
    redis::PartialRead gathered;         // The elements that have been read so far.
    std::vector<redis::LeafWrite> rest;  // The writes that remain after the first part.
    RedisReply reply;                    // The reply to send once `rest` is written.
    std::int64_t expires_ms = 0;         // The key's expiry time after the first part, or 0.
    bool wrote_in_parts = false;         // The command has written in more than one turn.
    std::shared_ptr<Steps> steps{};      // The single-key commands of a multi-key command.
    std::optional<WallMs> wall{};        // All steps judge expiry at this time.
    bool must_end = false;               // A step has written, so the others must follow.
    Clock to_be_copied{};  // Another replica must have these dots before the next step.
    Instant copy_until{};  // The wait for `to_be_copied` ends at this time.
    // Returns true if the command has made some of its writes, and must be completed.
    bool has_begun() const { return !rest.empty() || must_end; }
    // Returns true if the command has written or read a part, so that its keys must not change.
    bool has_part() const { return has_begun() || !gathered.elements.empty() || steps != nullptr; }
  };
  // Runs a command, and returns its reply. Returns nothing if the command must be run again in a
  // later turn, with the same `progress`. With `at_once` no work in parts is begun: a large
  // multi-key command is put off, and any other is executed whole. This node must hold a replica
  // of the partition.
  std::optional<RedisReply> run(Step& step, Partition partition, const storage::Bucket& database,
                                const Args& args, Progress& progress, bool at_once = false);
  // Runs a command in an empty scratch database. Returns its reply or, if it writes, its first dot.
  std::pair<RedisReply, Dot> try_in_empty(Now now, const std::string& name, const Args& args);
  // Sets the keys that later commands may use (node/redis/table/grant.h).
  void set_grant(const std::string& grant) { grant_ = grant; }
  // Renews the budget of leaves that commands may read in one turn.
  void begin_turn() { orders_.begin_turn(); }

  // Returns true if the key is visible. This node must hold a replica of the partition.
  bool exists(Step& step, Partition partition, const storage::Bucket& database,
              const std::string& key);

  // While `why` is not empty, commands that need disk space are rejected with that reason.
  void set_low_disk(std::string why) { low_disk_ = std::move(why); }
  bool is_low_on_disk() const { return !low_disk_.empty(); }

  // Sets whether the database of the next run() is over its size limit, with nothing to evict.
  void set_full(bool is_full) { is_full_ = is_full; }
  // Returns true if a command was rejected for a full database since the last call.
  bool take_rejected() { return std::exchange(has_rejected_, false); }
  // Has the keys that commands use reported to `sizes`. Null turns that off.
  void track_uses(redis::DatabaseSizes* sizes) { sizes_ = sizes; }

  // A hook that is called before each command about one key or all keys, also within scripts. If it
  // returns a reply, the command is not run.
  using Intercept = std::function<std::optional<RedisReply>(const Args&)>;
  void intercept(Intercept intercept) { intercept_ = std::move(intercept); }

  // Returns and clears the deltas written since the last call.
  std::vector<Delta> take_deltas() { return std::exchange(deltas_, {}); }
  bool has_deltas() const { return !deltas_.empty(); }
  // Returns and clears the keyspace events, and the messages that scripts have published.
  std::vector<Publication> take_published() { return std::exchange(published_, {}); }

  redis::key_events::Wanted wants_key_events() const {
    return wants_key_events_ == nullptr ? redis::key_events::Wanted::kNothing : wants_key_events_();
  }
  // Adds the event for an expired key or hash field. `expiry` is the storage key of its expiry leaf.
  void add_expired_event(const std::string& expiry);

 private:
  class Together;  // The single-key commands that make up one atomic command.

  std::optional<RedisReply> intercepted(const Args& args) const {
    return intercept_ ? intercept_(args) : std::nullopt;
  }

  // Runs a single-key command. Returns nothing if it is put off, which `at_once` forbids.
  std::optional<RedisReply> run_one(Step& step, Partition partition,
                                    const storage::Bucket& database, const Args& args, bool at_once,
                                    Progress* progress = nullptr);
  // Runs a multi-key command, script or transaction in one step. Returns nothing if it is put off.
  std::optional<RedisReply> run_together(Step& step, Partition partition,
                                         const storage::Bucket& database, const Args& args,
                                         bool at_once);
  // Like run_together(), but rejects the command if a script in it needs disk space (rehearsal.cc).
  std::optional<RedisReply> run_on_low_disk(Step& step, Partition partition,
                                            const storage::Bucket& database, const Args& args,
                                            bool at_once);
  bool needs_space_in_rehearsal(const Step& step, Partition partition,
                                const storage::Bucket& database, const Args& args);
  // Writes the next part of `progress.rest`. Returns the reply after the last part.
  std::optional<RedisReply> resume(Step& step, Partition partition, const storage::Bucket& database,
                                   const Args& args, Progress& progress);
  // Adds the keyspace events of a command that has changed a key.
  void add_key_events(Step& step, Partition partition, const storage::Bucket& database,
                      const Args& args, const RedisReply& reply, redis::key_events::Wanted wanted);
  // Flushes the database with one write. Returns nothing if its keys must be deleted one by one.
  std::optional<RedisReply> flush_at_once(Step& step, Partition partition,
                                          const storage::Bucket& database);
  // Returns the error for a failed write, and logs it unless it is an ordinary rejection.
  RedisReply not_applied(Step& step, const absl::Status& status);
  // Commands about several keys that are too large for one step (steps.cc).
  static void begin_steps(const Args& args, Progress& progress);
  // Returns true if a peer may have deleted an expired key that the command has partly read.
  bool may_have_lost_keys(Step& step, Partition partition, const storage::Bucket& database,
                          Progress& progress);
  std::optional<RedisReply> take_steps(Step& step, Partition partition,
                                       const storage::Bucket& database, Progress& progress);
  // Runs a multi-key command, which fails if it reads more than `most_bytes` of its keys.
  RedisReply run_multi_key(Together& together, const redis::Command& command, const Args& args,
                           std::size_t most_bytes = SIZE_MAX);
  // These run a transaction, a script, any one command, and a redis.call() of a script.
  RedisReply execute(Together& together, const Args& args);
  RedisReply evaluate(Together& together, const Args& args);
  RedisReply call(Together& together, const Args& command);
  RedisReply call_from_script(Together& together, Args command);
  Keyspace& keyspace_at(Partition partition) { return keyspace_of(replicas_.at(partition)); }
  redis::DatabaseView database_view(const Step& step, Partition partition,
                                    const storage::Bucket& database) {
    return {keyspace_at(partition), step.tx.view, step.now.wall, database, &orders_};
  }
  Partition partition_of(std::string_view storage_key) const {
    return peer_states_.ring.partition_of(storage::placement_of(storage_key), 0);
  }

  const PeerStates& peer_states_;
  Replicas& replicas_;
  HlcClock& hlc_;
  Rng rng_;
  const redis::RunScript run_script_;
  redis::Orders orders_;
  redis::ScanCursors cursors_;
  redis::KeyCounts key_counts_;
  std::string low_disk_;
  bool is_full_ = false;
  bool has_rejected_ = false;
  redis::DatabaseSizes* sizes_ = nullptr;
  std::string grant_;
  Intercept intercept_;
  std::vector<Delta> deltas_;
  std::vector<Publication> published_;
  const redis::WantsKeyEvents wants_key_events_;
  const Args* client_command_ = nullptr;  // The client's command, during run().
};

}  // namespace kv
