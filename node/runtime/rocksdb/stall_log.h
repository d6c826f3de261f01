// StallLog tells the operator when RocksDB holds writes back. It logs once when stalls begin, and
// once when they have ended, however often they come and go in between. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>

#include "node/base/time.h"
#include "node/runtime/rocksdb/rocksdb_engine.h"

namespace kv::storage {

class StallLog {
 public:
  // Stalls have ended after this long without one.
  static constexpr std::int64_t kCalmMs = 60'000;

  // Call this at least once a second. Writes count as stalled if they have waited for a tenth of the
  // last second, or if they were stopped both at its start and at its end.
  void note(WriteStalls stalls, Instant now);

 private:
  WriteStalls last_;
  Instant sampled_at_{};
  std::optional<Instant> stalled_at_;   // The latest stall, until the end has been logged.
  std::uint64_t waited_before_us_ = 0;  // The total before these stalls began.
};

}  // namespace kv::storage
