// What following and scanning share: both sides, the checkpoint, and which databases may be written.
#pragma once

#include "client/cli/commands/migrate/checkpoint.h"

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

  Migration(Server& from, Server& to, const Dialogue& person, MigrationSettings given,
            Checkpoint earlier, Load load, Store store);

  // Returns when Dunlin has all that it can store of the source.
  void run();

  // Before a complete copy. Throws Fatal if that would destroy data without the user's consent.
  void start_over(const std::string& why);
  // The same before any write to a database.
  void claim(std::uint64_t database);
  void claim_databases();  // all in which the source has keys
  void mirror_libraries();
  // A scan would take the losses of a restart for deletes.
  void forbid_source_restart();
  void flush_databases();
  void mark_in_sync();
  void save();

  Server& source;
  Server& target;
  const Dialogue& dialogue;
  MigrationSettings settings;
  Checkpoint state;
  Copier copier;

 private:
  void check_is_free(std::uint64_t database);
  void check_is_only_writer();
  void claim_libraries();
  void forget_earlier_run();
  bool holds_nothing();

  const Load load_;
  const Store store_;
  std::string stored_writer_;  // the earlier run, until this one has saved
};

}  // namespace kv::cli::migrate
