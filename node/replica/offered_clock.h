// The writes that a replica asks a primary to have before it executes commands.
#pragma once

#include <string>

#include "node/replica/replica.h"

namespace kv {

// Returns the dots that the replica cannot share until it has finished its rollback, which may take
// as long as it needs to catch up. They are the tail and writes of other buckets, so no command on
// transactional keys needs to wait for them. Empty if no rollback is under way.
Clock withheld_dots(const Replica& replica);

// Returns the replica clock without the writes that a rollback withholds, and without those of a
// snapshot that is being installed. The replica has confirmed none of them in an epoch. It cannot
// hand them over before its repair ends, so a primary that waited for them would stall that long.
Clock offered_clock(const Replica& replica);

// Returns a storage key that nobody can write, so that a read of it yields only the replicas' clocks.
// With `is_offered`, they answer with offered_clock(). It is no Redis key, because those cannot be
// read while a repair is installed.
const std::string& clock_query_key(bool is_offered);

}  // namespace kv
