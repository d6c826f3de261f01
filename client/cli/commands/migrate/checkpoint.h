// How far a migration has come. It is stored in the cluster, outside the Redis databases.
#pragma once

#include "client/cli/commands/migrate/copier.h"
#include "client/cli/commands/migrate/shard.h"

namespace kv::cli::migrate {

struct ShardProgress {
  Position position{};  // Dunlin has at least this much; no history: the snapshot is incomplete
  std::uint64_t selected = 0;  // the stream's database there
  std::string scanned{};       // the server's run_id, if it was scanned
};

// Databases have the numbers of the source.
struct Checkpoint {
  std::map<std::string, ShardProgress> shards{};  // by Shard::id()
  bool was_in_sync = false;                       // so clients may have switched
  std::set<std::uint64_t> databases{};            // that hold only what the migration wrote
  std::set<std::string> libraries{};
  Rejections rejections{};
  bool is_finished = false;
  std::string writer{};        // the run of kv that stored this
  std::string database_map{};  // DatabaseMap::text()
  std::string size_guard{};    // SizeGuard::state()
};

std::string encode(const Checkpoint& checkpoint);
// Of other bytes, that of a new migration.
Checkpoint decode_checkpoint(const std::string& bytes);

}  // namespace kv::cli::migrate
