// What following and scanning share: both sides, the checkpoint, and which databases may be written.
#pragma once

#include "client/cli/commands/migrate/checkpoint.h"

namespace kv::cli::migrate {

struct MigrationSettings {
  bool replace = false;
  bool scan = false;
  std::chrono::milliseconds until_idle{};  // 0: not given
};

class Migration {
 public:
  using Store = std::function<void(const std::string& checkpoint)>;  // may throw Broken

  Migration(Server& from, Server& to, const Dialogue& person, MigrationSettings given,
            Checkpoint earlier, Store store);

  // Returns when Dunlin has all that it can store of the source.
  void run();

  // Before a complete copy. Throws Fatal if that would destroy data without the user's consent.
  void start_over(const std::string& why);
  // The same before any write to a database.
  void claim(std::uint64_t database);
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
  bool holds_nothing();

  const Store store_;
};

}  // namespace kv::cli::migrate
