// Prefetching of memory that is about to be searched.
#pragma once

#include <algorithm>
#include <cstddef>

namespace kv {

inline constexpr std::size_t kCacheLineBytes = 64;

// Asks for the cache lines of a range at once, so that their misses overlap. Beyond the first 2 KiB
// it relies on the processor's own prefetcher.
[[gnu::always_inline]] inline void prefetch(const void* begin, std::size_t bytes) {
  const std::size_t end = std::min<std::size_t>(bytes, 2048);
  for (std::size_t at = 0; at < end; at += kCacheLineBytes)
    __builtin_prefetch(static_cast<const char*>(begin) + at);
}

}  // namespace kv
