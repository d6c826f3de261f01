// Sends commands with several keys (node/redis/multi_key/multi_key.h) to the shards.
#pragma once

#include "node/api/resp/calls.h"
#include "node/api/resp/database/selected_database.h"
#include "node/redis/table/arguments.h"

namespace kv {

// Returns true if one replica can execute the multi-key command atomically, because all of its keys are
// in one partition.
bool can_run_whole(const RedisCalls& calls, const storage::Bucket& database,
                   const redis::Args& args);

// Runs a multi-key command without blocking. If it can_run_whole(), one replica executes it, unless the
// command must be split. Otherwise each part goes to the partition of its key.
// `selected` must have been opened, and `calls` must live until `done` is called.
void run_multi_key_command(const RedisCalls& calls, const SelectedDatabase& selected,
                           const redis::Args& args, const RedisCalls::Done& done);

// Returns true for a COPY with enough arguments to have the option DB.
bool may_name_database(const redis::Args& args);

// Returns true if `reply` says that a command was not executed and must be sent part by part,
// because it is too large to forward or the primary runs an older version.
bool must_be_split(const RedisReply& reply);

}  // namespace kv
