// What every shard does for its partitions while they move to other nodes. Membership
// (membership.h) collects the reports, and advances each move to its next phase.
#pragma once

#include "node/replica/peer_states.h"
#include "node/replica/replica.h"
#include "node/replica/step.h"
#include "node/replication/replication.h"

namespace kv {

// Starts anti-entropy with each peer of a moving partition whose writes from before the current
// phase are not known to be here. Call it after adopting a new version of the topology.
void fetch_moving_partitions(Step& step, const Ring& ring, const Replicas& replicas,
                             Replication& replication);

// Sends the progress of the shard's moving partitions, if it has any, to the first reachable voter.
void report_moves(Step& step, const PeerStates& peer_states, const Replicas& replicas);

}  // namespace kv
