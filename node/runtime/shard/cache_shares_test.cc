#include "node/runtime/shard/cache_shares.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <numeric>

namespace kv::cache_shares_test {
namespace {

class SharedKeyCache : public testing::Test {
 protected:
  static constexpr std::size_t kShards = 8;
  static constexpr std::size_t kTotal = 512 << 20;
  using Sizes = std::array<std::size_t, kShards>;

  SharedKeyCache() { budgets_.fill(kTotal / kShards); }

  // For a minute, each shard reads a working set of the given size. With 0 it is idle.
  void read(const Sizes& working_sets) {
    for (const Instant end = after_ms(now_, 60'000); now_ < end;) {
      now_ = after_ms(now_, CacheShares::kIntervalMs);
      for (std::size_t i = 0; i < kShards; ++i) {
        CacheShares::Use& use = uses_[i];
        use.bytes = std::max(use.bytes, std::min(working_sets[i], budgets_[i]));
        use.lookups += working_sets[i] > 0 ? 100U : 0U;
        shares_.adjust(i, use, now_, [&](std::size_t bytes) {
          EXPECT_LE(use.bytes, bytes + CacheShares::kShrinkStepBytes);
          EXPECT_GE(shares_.budget_of(i), std::max(use.bytes, bytes)) << "released too early";
          use.bytes = std::min(use.bytes, bytes);
          budgets_[i] = bytes;
        });
        ASSERT_LE(std::accumulate(budgets_.begin(), budgets_.end(), std::size_t{0}), kTotal);
      }
    }
  }

  CacheShares shares_{kTotal, kShards};
  Sizes budgets_{};
  std::array<CacheShares::Use, kShards> uses_{};
  Instant now_{};
};

TEST_F(SharedKeyCache, OneBusyShardGetsNearlyAllAndGivesItBack) {
  read({kTotal});
  EXPECT_GT(uses_[0].bytes, kTotal / 8 * 7);
  Sizes all;
  all.fill(kTotal);
  read(all);
  for (const CacheShares::Use& use : uses_) EXPECT_EQ(use.bytes, kTotal / kShards);
}

TEST_F(SharedKeyCache, ASmallWorkingSetIsNotEvictedByALargeOne) {
  read({kTotal, kTotal / 10});
  EXPECT_EQ(uses_[1].bytes, kTotal / 10);
  EXPECT_GT(uses_[0].bytes, kTotal / 4 * 3);
}

TEST_F(SharedKeyCache, AnIdleShardKeepsItsKeysUntilAnotherNeedsTheMemory) {
  read({kTotal / 2});
  read({});
  EXPECT_EQ(uses_[0].bytes, kTotal / 2);
  read({0, kTotal});
  EXPECT_GT(uses_[1].bytes, kTotal / 8 * 7);
}

}  // namespace
}  // namespace kv::cache_shares_test
