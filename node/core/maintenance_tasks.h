// The maintenance tasks of a node. Each connects a job of node/replica/ or node/keyspace/ to the
// scheduler, and decides whether the state of the cluster allows that job to run.
// docs/reference/metrics.md lists the tasks and what their backlogs count.
#pragma once

#include "node/base/hlc.h"
#include "node/core/maintenance.h"
#include "node/core/options.h"
#include "node/redis/redis_layer.h"
#include "node/replica/peer_states.h"
#include "node/strict/strict_keys.h"

namespace kv {

// Adds all tasks to `scheduler`. The tasks keep references to the other arguments, and need every
// replica to have a Keyspace.
void add_maintenance_tasks(MaintenanceScheduler& scheduler, const CoreOptions& options,
                           const PeerStates& peer_states, HlcClock& hlc, const RedisLayer& redis,
                           const StrictKeys& strict);

}  // namespace kv
