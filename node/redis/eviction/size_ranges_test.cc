#include "node/redis/eviction/size_ranges.h"

#include <gtest/gtest.h>

#include "node/redis/eviction/use_times.h"

namespace kv::redis::size_ranges_test {
namespace {

// The ranges [a, k2), [k2, k4), [k4, k6) and [k6, z), with 4 leaves and 400 bytes each.
class FourSizeRanges : public testing::Test {
 protected:
  FourSizeRanges() {
    for (const char* end : {"k2", "k4", "k6", "z"})
      ranges_.set({ranges_.first_stale().from, end}, {.live = 400, .stored = 400, .leaves = 4});
  }

  SizeRanges ranges_{{"a", "z"}, 4};
};

TEST_F(FourSizeRanges, AWriteNeedsNoRead) {
  ranges_.note_resize("k3", {100, 150}, 7);
  ranges_.note_resize("k31", {0, 10}, 9);
  ranges_.note_resize("k5", {100, 0}, SizeRanges::kNoRank);
  EXPECT_FALSE(ranges_.has_stale());
  EXPECT_EQ(ranges_.live(), 1560U);
  EXPECT_EQ(ranges_.lowest_rank(), 7);
  EXPECT_EQ(ranges_.lowest_ranked().from, "k2");
}

TEST_F(FourSizeRanges, OnlyTheRangeThatHasGrownIsReadAgain) {
  for (int i = 0; i < 5; ++i) ranges_.note_resize("k3", {0, 10}, 1);
  EXPECT_EQ(ranges_.first_stale().end, "k4");
  EXPECT_EQ(ranges_.certainly_live(), 1200U);
  EXPECT_EQ(ranges_.live(), 1650U);
}

TEST_F(FourSizeRanges, ALargeKeyStopsCountingBeforeItIsRead) {
  ranges_.note_change({"k", "l"}, true);
  EXPECT_EQ(ranges_.live(), 800U) << "the first and the last may hold other keys";
  EXPECT_EQ(ranges_.certainly_live(), 0U);
}

TEST_F(FourSizeRanges, EmptiedOnesAreJoinedOnlyWithEachOther) {
  const std::size_t before = ranges_.memory();
  for (const char* key : {"k1", "k3"})
    for (int i = 0; i < 4; ++i) ranges_.note_resize(key, {100, 0}, SizeRanges::kNoRank);
  EXPECT_FALSE(ranges_.has_stale());
  EXPECT_LT(ranges_.memory(), before);
  ranges_.lower_rank("k5", 1);
  EXPECT_EQ(ranges_.lowest_ranked().from, "k4") << "to evict from it skips no tombstones";
}

TEST_F(FourSizeRanges, WiderOnesTakeLessMemory) {
  const std::size_t before = ranges_.memory();
  ranges_.widen();
  EXPECT_LE(ranges_.memory(), before / 2 + 2);
  EXPECT_EQ(ranges_.live(), 1600U);
}

TEST(UseTimes, ForgetsTheKeysThatWereUsedLongestAgo) {
  UseTimes uses(4);
  const auto hash = [](std::int64_t key) { return UseTimes::hash_of("db", std::to_string(key)); };
  EXPECT_EQ(uses.find(hash(1)).ms, 0);
  for (std::int64_t key = 1; key <= 4; ++key) uses.note(hash(key), WallMs{key});
  EXPECT_EQ(uses.note(hash(1), WallMs{5}).ms, 1);
  uses.note(hash(6), WallMs{6});
  EXPECT_EQ(uses.find(hash(1)).ms, 5);
  EXPECT_EQ(uses.find(hash(2)).ms, 0);
  EXPECT_EQ(uses.find(hash(3)).ms, 3);
}

}  // namespace
}  // namespace kv::redis::size_ranges_test
