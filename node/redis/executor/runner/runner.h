// CommandRunner executes Redis commands on this node's replicas. It rejects those for which there is
// no space, before their first write, and chooses how the others run:
//
//   KeyRunner      a command about one key. It collects the deltas and events of all commands
//   AtomicCommand  a transaction, a script or a multi-key command, in one step
//   CommandSteps   a very large multi-key command, over several turns
//
// Not thread-safe: one shard owns it.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/executor/runner/key_runner.h"
#include "node/redis/executor/runner/progress.h"
#include "node/redis/executor/traits.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/scripts.h"

namespace kv {

class CommandRunner {
 public:
  using Args = std::vector<std::string>;
  using Progress = CommandProgress;

  // `leaves` reports the changes in `replicas`. The first four arguments must outlive the runner.
  CommandRunner(const PeerStates& peer_states, Replicas& replicas, HlcClock& hlc, LeafWatch& leaves,
                Rng rng, redis::RunScript run_script, const redis::Orders::Limits& orders,
                redis::WantsKeyEvents wants_key_events)
      : peer_states_(peer_states),
        hlc_(hlc),
        run_script_(std::move(run_script)),
        keys_(peer_states, replicas, hlc, leaves, rng, orders, std::move(wants_key_events)) {}

  // Runs a command, and returns its reply. Returns nothing if the command must be run again in a
  // later turn, with the same `progress`. With `at_once` no work in parts is begun: a large
  // multi-key command is put off, and any other is executed whole. This node must hold a replica
  // of the partition.
  std::optional<RedisReply> run(Step& step, Partition partition, const storage::Bucket& database,
                                const Args& args, Progress& progress, bool at_once = false);
  // Runs a command in an empty scratch database. Returns its reply or, if it writes, its first dot.
  std::pair<RedisReply, Dot> try_in_empty(Now now, storage::Bucket database, const Args& args);
  // Sets the keys that later commands may use (node/redis/table/grant.h).
  void set_grant(const std::string& grant) { keys_.set_grant(grant); }
  // Renews the budget of leaves that commands may read in one turn.
  void begin_turn() { keys_.orders().begin_turn(); }

  // Returns true if the key is visible. This node must hold a replica of the partition.
  bool exists(Step& step, Partition partition, const storage::Bucket& database,
              const std::string& key) {
    return keys_.exists({step, partition, database}, key);
  }

  // While `why` is not empty, commands that need disk space are rejected with that reason.
  void set_low_disk(std::string why) { low_disk_ = std::move(why); }
  bool is_low_on_disk() const { return !low_disk_.empty(); }

  // Sets whether the database of the next run() is over its size limit, with nothing to evict.
  void set_full(bool is_full) { is_full_ = is_full; }
  // Returns true if a command was rejected for a full database since the last call.
  bool take_rejected() { return std::exchange(has_rejected_, false); }
  // Has the keys that commands use reported to `sizes`. Null turns that off.
  void track_uses(redis::DatabaseSizes* sizes) { keys_.track_uses(sizes); }

  // Sets a hook that can answer commands instead of running them.
  void intercept(KeyRunner::Intercept intercept) { keys_.intercept(std::move(intercept)); }

  // Returns and clears the deltas written since the last call.
  std::vector<Delta> take_deltas() { return keys_.take_deltas(); }
  bool has_deltas() const { return keys_.delta_count() > 0; }
  // Returns and clears the keyspace events, and the messages that scripts have published.
  std::vector<Publication> take_published() { return keys_.take_published(); }

  redis::key_events::Wanted wants_key_events() const { return keys_.wants_key_events(); }
  // Adds the event for an expired key or hash field. `expiry` is the storage key of its expiry leaf.
  void add_expired_event(const std::string& expiry) { keys_.add_expired_event(expiry); }

 private:
  // Makes sure that a transaction's commands about all keys fit into one step. Returns a null reply
  // if they do, an error if they cannot, and nothing if that needs another turn.
  std::optional<RedisReply> prepare_transaction(const CommandSite& at, const Args& args,
                                                Progress& progress);
  // Runs a multi-key command, script or transaction in one step. Returns nothing if it is put off.
  std::optional<RedisReply> run_atomically(const CommandSite& at, const Args& args, bool at_once);
  // Like run_atomically(), but rejects the command if a script in it needs disk space.
  std::optional<RedisReply> run_on_low_disk(const CommandSite& at, const Args& args, bool at_once);
  bool needs_space_in_rehearsal(const CommandSite& at, const Args& args);
  std::optional<RedisReply> take_steps(const CommandSite& at, const Args& args, Progress& progress);

  const PeerStates& peer_states_;
  const HlcClock& hlc_;
  const redis::RunScript run_script_;
  KeyRunner keys_;
  std::string low_disk_;
  bool is_full_ = false;
  bool has_rejected_ = false;
};

}  // namespace kv
