// The digest by which WATCH notices that a key has changed.
#pragma once

#include <cstdint>

#include "node/redis/key/key.h"

namespace kv::redis {

// Returns a digest of the writes that are visible in the key, or 0 if the key has expired. Every write
// changes it, even one that stores the same value again.
std::uint64_t watch_digest(Key& key);

}  // namespace kv::redis
