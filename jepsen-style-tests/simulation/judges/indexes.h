// The check of the stored indexes of large Redis collections.
#pragma once

#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

// Checks that each index on each disk matches a recount of its collection.
void check_indexes(Cluster& cluster, RunLog& log);

}  // namespace kv::sim
