// Which node ROLE, INFO and CLUSTER report as "the master".
#pragma once

#include "node/api/resp/client.h"
#include "node/api/resp/cluster/primaries.h"
#include "node/service/task.h"

namespace kv {

// In standalone mode the result is this node, since every node accepts writes. Sentinel and cluster
// clients insist on a single master, so in those modes it is the primary of database 0.
// `client` must outlive the task.
Task<Primaries::Node> reported_master(RedisClient& client);

}  // namespace kv
