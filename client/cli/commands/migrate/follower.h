// Follows each shard of the source as its replica: the snapshot, then the stream of writes, across breaks.
#pragma once

#include "client/cli/commands/migrate/migration.h"

namespace kv::cli::migrate {

// Returns true when the source is idle and Dunlin has all its writes; false if it forbids PSYNC.
bool follow(Migration& migration);

}  // namespace kv::cli::migrate
