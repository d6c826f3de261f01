// What following and scanning share: both sides, the checkpoint, and which databases may be written.
#pragma once

#include "client/cli/commands/migrate/checkpoint.h"
#include "client/cli/commands/migrate/missing_commands.h"
#include "client/cli/commands/migrate/source.h"

namespace kv::cli::migrate {

struct MigrationSettings {
  bool replace = false;
  bool resume = false;
  bool scan = false;
  std::chrono::milliseconds until_idle{};  // 0: not given
};

class Migration {
 public:
  using Store = std::function<void(const std::string& checkpoint)>;  // may throw Broken
  using Load = std::function<Checkpoint()>;                          // likewise

  Migration(Source& from, Server& to, SizeGuard& guard, const Dialogue& person,
            MigrationSettings given, Checkpoint earlier, Load load, Store store);

  // Returns when Dunlin has all that it can store of the source.
  void run();

  // Before a complete copy. Throws Fatal if that would destroy data without the user's consent.
  void start_over(const std::string& why);
  // The same before a new snapshot of one shard.
  void start_over(const Shard& shard, const std::string& why);
  // The same before any write to a database.
  void claim(std::uint64_t database);
  void claim_databases();  // all in which the source has keys
  void mirror_libraries();
  // A scan would take the losses of a restart for deletes.
  void forbid_source_restart();
  // Deletes the shard's keys from a database in Dunlin, if the migration has claimed it.
  void clear(const Shard& shard, std::uint64_t database);
  void clear_for_snapshot(const Shard& shard);
  // Throws Fatal if a size limit in Dunlin has evicted or rejected data. The next run then copies
  // everything again.
  void verify_size();
  // Whether verify_size() is already known to fail. This is cheap.
  bool is_too_large() { return guard_.has_failed(); }
  ShardProgress& progress(const Shard& shard) { return state.shards[shard.id()]; }
  void mark_in_sync();
  void save();

  Source& source;
  Server& target;
  const Dialogue& dialogue;
  MigrationSettings settings;
  Checkpoint state;
  Copier copier;
  MissingCommands missing;

 private:
  void check_is_free(std::uint64_t database);
  void check_is_only_writer();
  void claim_libraries();
  void forget_earlier_run();
  bool holds_nothing();
  bool has_other_snapshots(const Shard& shard) const;
  void forbid_new_copy_after_sync(const std::string& why) const;
  void adopt_checkpoint();
  void report_choice();

  SizeGuard& guard_;
  std::set<std::string> cleared_;  // shards of which Dunlin is known to have no keys
  const Load load_;
  const Store store_;
  std::string stored_writer_;  // the earlier run, until this one has saved
};

}  // namespace kv::cli::migrate
