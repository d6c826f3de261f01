#include "node/replica/empty_ranges.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>

#include "node/base/rng.h"

namespace kv::empty_ranges_test {
namespace {

class EmptyRangesTest : public testing::Test {
 protected:
  void store(const std::string& key) {
    live_.insert(key);
    ever_stored_.insert(key);
    ranges_.on_stored(key);
  }
  void erase(const std::string& key) {
    if (live_.erase(key) > 0) ranges_.on_erased(key);
  }
  // Checks that a scan finds all live keys, and returns how many erased keys it steps over.
  std::size_t scan(const std::string& from, const std::string& end, bool is_reverse = false) {
    std::vector<Item> items;
    std::size_t steps = 0;
    for (const storage::KeyRange& part : ranges_.parts_to_read(from, end))
      for (auto key = ever_stored_.lower_bound(part.from);
           key != ever_stored_.lower_bound(part.end); ++key, ++steps)
        if (live_.contains(*key)) items.push_back({*key, {}, {}});
    EXPECT_EQ(std::ssize(items), std::distance(live_.lower_bound(from), live_.lower_bound(end)));
    if (is_reverse) std::ranges::reverse(items);
    ranges_.on_scanned(from, end, items);
    return steps - items.size();
  }

  EmptyRanges ranges_;
  std::set<std::string> live_;
  std::set<std::string> ever_stored_;
};

TEST_F(EmptyRangesTest, AQueueStepsOverFewFinishedJobsEvenBehindOneThatStays) {
  for (int job = 1000; job < 2000; ++job) {
    if (job == 1500) store("job:0");
    store("job:" + std::to_string(job));
    ASSERT_LE(scan("job:", "job;"), 2U);
    erase("job:" + std::to_string(job - job % 2));
    erase("job:" + std::to_string(job));
    ASSERT_LE(scan("job:", "job;"), 2U);
  }
}

TEST_F(EmptyRangesTest, NoScanMissesAKeyAndTheRangesAreBounded) {
  Rng rng(1);
  const auto key = [&] {
    const std::uint64_t number = rng.next() % 600;
    return std::to_string(number / 3) + std::string(number % 7 == 0 ? 0 : 254, 'x') +
           std::to_string(number);
  };
  for (int step = 0; step < 5000 && !HasFailure(); ++step) {
    store(key());
    erase(key());
    const std::string a = key();
    const std::string b = key();
    scan(std::min(a, b), std::max(a, b), step % 2 == 0);
    EXPECT_LE(ranges_.parts_to_read("0", "z").size(), 33U);
  }
}

}  // namespace
}  // namespace kv::empty_ranges_test
