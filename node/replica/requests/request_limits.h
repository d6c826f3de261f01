// The settings for request ids. Plain data.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "node/base/limits.h"

namespace kv {

struct RequestLimits {
  std::int64_t window_ms = kRequestWindowMs;      // A request is remembered for at least this long.
  std::uint64_t most = kMaxRequestsPerPartition;  // The most records in one partition.
  std::uint64_t most_for_absent = kMaxRequestsForAbsent;
  std::size_t filter_bytes = 32 << 20;  // The memory for all filters of one shard (name_filter.h).
  // A strict key moves its request ids into the index once it has collected this many.
  std::size_t archive_batch = 8;

  // Above this many records, none is kept beyond its window for a replica that is away.
  std::uint64_t room_for_absent() const { return std::min(most / 2, most_for_absent); }
};

}  // namespace kv
