// Some of the elements of a collection, by chance.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "node/base/rng.h"
#include "node/redis/table/arguments.h"

namespace kv::redis {

// Places of `count` of `size` elements, each at most once; -count: any so many times. None: more than are answered at once.
std::optional<std::vector<std::size_t>> pick(std::int64_t count, std::size_t size, Rng& rng);
RedisReply out_of_range();

}  // namespace kv::redis
