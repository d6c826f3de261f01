// Executes commands at the replicas of this node (node/redis/table/commands.h): each in one step, unless
// it is very large.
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
#include "node/redis/database/key_counts.h"
#include "node/redis/eviction/database_sizes.h"
#include "node/redis/executor/traits.h"
#include "node/redis/generic/scan.h"
#include "node/redis/key/key.h"
#include "node/redis/key/order.h"
#include "node/redis/key_events.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/scripts.h"
#include "node/replica/neighbours.h"
#include "node/replica/step.h"

namespace kv {

class CommandRunner {
 public:
  using Args = std::vector<std::string>;

  // `leaves`: of the replicas. All but `rng` outlive it.
  CommandRunner(const Neighbours& neighbours, Replicas& replicas, HlcClock& hlc, LeafWatch& leaves,
                Rng rng, redis::RunScript run_script, const redis::Orders::Limits& orders,
                redis::WantsKeyEvents wants_key_events)
      : neighbours_(neighbours),
        replicas_(replicas),
        hlc_(hlc),
        rng_(rng),
        run_script_(std::move(run_script)),
        orders_(orders),
        key_counts_(leaves, [this](std::string_view key) { return partition_of(key); }, {}),
        wants_key_events_(std::move(wants_key_events)) {}

  struct Steps;
  // Of a command that reads or changes very much, and therefore goes on in several turns.
  struct Progress {
    redis::Key::Gathered gathered;
    std::vector<redis::Key::Change> rest;  // to be made; until there is some, nothing is changed
    RedisReply reply;                      // once that is done
    std::int64_t expires_ms = 0;           // the key, when it began
    bool is_done = false;                  // it took several turns to write
    std::shared_ptr<Steps> steps{};        // of a multi-key command
    std::optional<WallMs> wall{};          // at which those began: no key is to expire between two
    bool must_end = false;                 // those have changed something
    Clock to_be_copied{};                  // another replica is to have these before the next step
    Instant copy_until{};                  // from then on the next step does not wait for that
    bool has_begun() const { return !rest.empty() || must_end; }
    bool has_part() const { return has_begun() || !gathered.fields.empty() || steps != nullptr; }
  };
  // None: it takes longer, and is to be run again in a later turn, with the same `progress`.
  // `at_once`: no first part is done; a command about several keys is then put off if it is large,
  // and any other is executed whole.
  // Precondition: a replica of the partition is here.
  std::optional<RedisReply> run(Step& step, Partition partition, const storage::Bucket& database,
                                const Args& args, Progress& progress, bool at_once = false);
  // In an empty database that is never stored: its answer, or else its first write.
  std::pair<RedisReply, Dot> try_in_empty(Now now, const std::string& name, const Args& args);
  // Which keys the commands of run() may use from now on (node/redis/table/grant.h).
  void set_grant(const std::string& grant) { grant_ = grant; }
  void begin_turn() { orders_.begin_turn(); }

  // Precondition: likewise.
  bool exists(Step& step, Partition partition, const storage::Bucket& database,
              const std::string& key);

  // Why only what frees disk space is taken; empty: everything is.
  void set_low_disk(std::string why) { low_disk_ = std::move(why); }
  bool is_low_on_disk() const { return !low_disk_.empty(); }

  // The database of the next run() is over its size limit, and has nothing to evict.
  void set_full(bool is_full) { is_full_ = is_full; }
  bool take_rejected() { return std::exchange(has_rejected_, false); }  // a command, for that
  void track_uses(redis::DatabaseSizes* sizes) { sizes_ = sizes; }      // null: nobody does

  // It is asked before each command about one key or all keys, also in scripts, and may answer in
  // its place.
  using Intercept = std::function<std::optional<RedisReply>(const Args&)>;
  void intercept(Intercept intercept) { intercept_ = std::move(intercept); }

  // What has been written since the last call.
  std::vector<Delta> take_deltas() { return std::exchange(deltas_, {}); }
  bool has_deltas() const { return !deltas_.empty(); }
  // Likewise what scripts have published, and keyspace events.
  std::vector<Publication> take_published() { return std::exchange(published_, {}); }

  redis::key_events::Wanted wants_key_events() const {
    return wants_key_events_ == nullptr ? redis::key_events::Wanted::kNothing : wants_key_events_();
  }
  // `expiry`: the storage key of its time.
  void tell_expired(const std::string& expiry);

 private:
  class Together;

  std::optional<RedisReply> intercepted(const Args& args) const {
    return intercept_ ? intercept_(args) : std::nullopt;
  }

  // `at_once`: it cannot be put off, because something has been written before it.
  std::optional<RedisReply> run_one(Step& step, Partition partition,
                                    const storage::Bucket& database, const Args& args, bool at_once,
                                    Progress* progress = nullptr);
  // A multi-key command, script or transaction in one step. None: it is put off.
  std::optional<RedisReply> run_together(Step& step, Partition partition,
                                         const storage::Bucket& database, const Args& args,
                                         bool at_once);
  // The same, but it is rejected as a whole if a script in it needs disk space (rehearsal.cc).
  std::optional<RedisReply> run_on_low_disk(Step& step, Partition partition,
                                            const storage::Bucket& database, const Args& args,
                                            bool at_once);
  bool needs_space_in_rehearsal(const Step& step, Partition partition,
                                const storage::Bucket& database, const Args& args);
  std::optional<RedisReply> resume(Step& step, Partition partition, const storage::Bucket& database,
                                   const Args& args, Progress& progress);
  // Those who listen, of a command that has changed a key.
  void tell(Step& step, Partition partition, const storage::Bucket& database, const Args& args,
            const RedisReply& reply, redis::key_events::Wanted wanted);
  // None: its keys are to be deleted one by one.
  std::optional<RedisReply> flush_at_once(Step& step, Partition partition,
                                          const storage::Bucket& database);
  RedisReply not_applied(Step& step, const absl::Status& status);
  // Commands about several keys that are too large for one step (steps.cc).
  static void begin_steps(const Args& args, Progress& progress);
  bool may_have_lost_keys(Step& step, Partition partition, const storage::Bucket& database,
                          Progress& progress);
  std::optional<RedisReply> take_steps(Step& step, Partition partition,
                                       const storage::Bucket& database, Progress& progress);
  // An error, if what it reads of its keys is more than that.
  RedisReply run_multi_key(Together& together, const redis::Command& command, const Args& args,
                           std::size_t most_bytes = SIZE_MAX);
  RedisReply execute(Together& together, const Args& args);
  RedisReply evaluate(Together& together, const Args& args);
  RedisReply call(Together& together, const Args& command);
  RedisReply call_from_script(Together& together, Args command);
  redis::Keyspace keyspace(const Step& step, Partition partition, const storage::Bucket& database) {
    return {replicas_.at(partition), step.tx.view, step.now.wall, database, &orders_};
  }
  Partition partition_of(std::string_view storage_key) const {
    return neighbours_.ring.partition_of(storage::placement_of(storage_key), 0);
  }

  const Neighbours& neighbours_;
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
  const Args* client_command_ = nullptr;  // during run(): what is executed is that, or a part of it
};

}  // namespace kv
