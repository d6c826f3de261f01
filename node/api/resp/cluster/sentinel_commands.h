// Which node ROLE, INFO and CLUSTER report as "the master".
#pragma once

#include "node/api/resp/client.h"
#include "node/api/resp/cluster/primary_finder.h"
#include "node/service/task.h"

namespace kv {

// The result is this node in standalone mode, and in cluster mode if database 0 has slots. Otherwise
// Sentinel and cluster clients insist on a single master, and it is the primary of database 0.
// `client` must outlive the task.
Task<PrimaryFinder::Node> reported_master(RedisClient& client);

}  // namespace kv
