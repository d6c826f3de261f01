// The size limit of a client's selected database, which CONFIG and INFO call maxmemory.
// The client must outlive the tasks that these functions return.
#pragma once

#include <cstdint>

#include "node/api/resp/client.h"
#include "node/redis/eviction/size_limit.h"
#include "node/service/task.h"

namespace kv {

// The size of a database, summed over the primaries of its partitions.
struct DatabaseUsage {
  std::int64_t bytes = 0;
  std::int64_t evicted_keys = 0;
  bool is_complete = true;  // Every primary has answered, so the sums are valid.
  bool is_enforced = true;  // Every primary knows the same limit as this node.
};

// Returns the limit according to this node's copy of the catalog.
redis::SizeLimit selected_size_limit(RedisClient& client);

// Asks the primaries for the usage, and waits at most a second. Without a limit the result is zero.
// If the user has no rights in a database with a limit, the result is marked incomplete.
Task<DatabaseUsage> usage_for_info(RedisClient& client, const redis::SizeLimit& limit);

// Stores the limit in the catalog, creating the database if necessary, and waits briefly until the
// primaries enforce it. The name in `request` is ignored. The result is the reply to CONFIG SET.
Task<RedisReply> set_size_limit(RedisClient& client, v1::SetBucketLimitRequest request);

}  // namespace kv
