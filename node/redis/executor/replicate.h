// The two things that Redis commands ask of replication, through the outbox of a step.
#pragma once

#include <vector>

#include "node/redis/executor/task.h"
#include "node/replica/peer_states.h"
#include "node/replica/replica.h"
#include "node/replica/step.h"

namespace kv {

// Queues the `deltas` that a command has written in this turn for the other replicas, and records
// their dots in `task`. `needs_no_acks` says that the local commit alone meets the command's level.
void push_deltas(Step& step, const Replicas& replicas, CommandTask& task, std::vector<Delta> deltas,
                 bool needs_no_acks);

// Requests an anti-entropy exchange with each connected peer of `here` in this region or, with
// `all_regions`, in any region. An exchange brings missing writes and the peer's clocks.
void request_exchanges(Step& step, const PeerStates& peer_states, const Replica& here,
                       bool all_regions);

}  // namespace kv
