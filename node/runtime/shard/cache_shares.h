// CacheShares divides the node's key cache among its shards, so that a busy shard can borrow what
// the others do not use. An unsharded database, which lives in one shard, thus gets nearly all of it.
//
// Every shard keeps an eighth of an equal share. The rest goes first to the busy shards, as far as
// they fill it and equally if it does not suffice, and then to the idle ones. A shard's budget grows
// only after another has freed that memory, so the budgets never exceed the total. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "node/base/mutex.h"
#include "node/base/time.h"

namespace kv {

class CacheShares {
 public:
  // How often a shard should call adjust().
  static constexpr std::int64_t kIntervalMs = 100;
  // The most that one call takes from a cache, since evicting delays the shard's requests.
  static constexpr std::size_t kShrinkStepBytes = 2 << 20;
  // A cache is idle once it has needed more than kIdleMs for kBusyLookups lookups.
  static constexpr std::int64_t kIdleMs = 30'000;
  static constexpr std::uint64_t kBusyLookups = 1000;

  struct Use {
    std::size_t bytes = 0;
    std::uint64_t lookups = 0;  // Since the cache was created.
  };

  // All shards begin with equal budgets.
  CacheShares(std::size_t total_bytes, std::size_t shards);

  std::size_t budget_of(std::size_t shard) const;

  // Records the use of a shard's cache, and calls `resize` if its budget changes. `resize` must
  // evict down to the new budget before it returns. Calls for the same shard must not overlap.
  void adjust(std::size_t shard, Use use, Instant now,
              const std::function<void(std::size_t bytes)>& resize);

 private:
  struct Share {
    std::size_t budget = 0;
    std::size_t wanted = 0;
    std::uint64_t lookups = 0;  // The count when `busy_until` was last set.
    Instant busy_until{};
  };

  // Returns the budgets that the shards should eventually have.
  std::vector<std::size_t> targets(Instant now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::size_t total_bytes_;
  mutable Mutex mutex_;
  std::vector<Share> shares_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
