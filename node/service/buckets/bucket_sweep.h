// Deletes all keys of a bucket with ordinary deletes, as bulk work. Erasing ranges would be faster, but
// replicas with equal clocks must hold equal objects.
#pragma once

#include <atomic>
#include <cstdint>

#include "node/service/buckets/writes_in_flight.h"
#include "node/service/shard_tasks.h"

namespace kv {

struct DeletionProgress {
  std::atomic<std::uint64_t> keys = 0;  // A set or map counts once.
  std::atomic<Instant> last_at{};       // When a page was last deleted.
  std::atomic<bool> is_cancelled = false;
};

// All references outlive the sweep.
struct BucketSweep {
  const Shards& shards;
  const Ring& ring;
  WritesInFlight& writes;  // Is told of deletes with an unknown outcome.
  DeletionProgress& progress;
  storage::Bucket bucket;
  Level level;
};

// Makes one pass. Returns true if none of the replicas that it asked held a key.
Task<absl::StatusOr<bool>> sweep_bucket(BucketSweep sweep);

}  // namespace kv
