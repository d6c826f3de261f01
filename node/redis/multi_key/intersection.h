// Reads the keys of SINTER, ZINTER and the like, at a cost that follows the smallest of them.
#pragma once

#include <string>
#include <vector>

#include "node/redis/multi_key/multi_key.h"

namespace kv::redis {

// `done` gets what SMEMBERS answers for each key, or with `takes_sorted` what kDump answers. Of a
// key that is much larger than the smallest, that is only the members that both have.
// After a failure it may get just one reply, the error.
void read_for_intersection(const Runner& runner, const std::vector<std::string>& keys,
                           bool takes_sorted, const Runner::AllDone& done);

}  // namespace kv::redis
