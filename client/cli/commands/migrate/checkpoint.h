// How far a migration has come. It is stored in the cluster, outside the Redis databases.
#pragma once

#include "client/cli/commands/migrate/copier.h"

namespace kv::cli::migrate {

struct Checkpoint {
  Position position{};  // Dunlin has at least this much; no history: the snapshot is incomplete
  std::uint64_t selected = 0;           // the stream's database there
  bool was_in_sync = false;             // so clients may have switched
  std::set<std::uint64_t> databases{};  // that hold only what the migration wrote
  std::set<std::string> libraries{};
  Rejections rejections{};
  bool is_finished = false;
  std::string writer{};   // the run of kv that stored this
  std::string scanned{};  // the source's run_id, if it was scanned
};

std::string encode(const Checkpoint& checkpoint);
// Of other bytes, that of a new migration.
Checkpoint decode_checkpoint(const std::string& bytes);

}  // namespace kv::cli::migrate
