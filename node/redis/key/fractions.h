// Stores the outcome of INCRBYFLOAT, HINCRBYFLOAT or ZINCRBY so that concurrent increments add up.
//
// The command computes its result as Redis does, with Redis' rounding. What is stored is not the
// command's argument, but the exact difference between that result and the previous value. A single
// writer therefore always reads its last result, and the differences of several writers add up in any
// order. Not thread-safe.
#pragma once

#include <optional>
#include <string>

#include "node/redis/key/key.h"

namespace kv::redis {

// Buffers the increment that changes the number at `place` from `before` (nullopt if it is absent) to
// `after`. Returns false, and buffers nothing, if the caller has to assign `after` instead. That is the
// case until the cluster has voted for kMergeFormat, for infinities and negative zero, and for numbers
// with more than 30 digits before the point or 36 after it.
bool increment_to(Key& key, const Place& place, const std::optional<std::string>& before,
                  const std::string& after);

}  // namespace kv::redis
