#include "client/src/load/histogram.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <random>
#include <vector>

namespace kv::client::load::histogram_test {
namespace {

using std::chrono::nanoseconds;

TEST(Histogram, QuantilesAreWithinOnePercentOfTheSortedData) {
  std::mt19937_64 random(7);
  // From a microsecond to some seconds, with a long tail, as answers of a busy node have.
  std::lognormal_distribution<double> durations(std::log(200'000.0), 1.5);
  Histogram histogram;
  std::vector<std::int64_t> sorted;
  for (int i = 0; i < 50'000; ++i) {
    sorted.push_back(static_cast<std::int64_t>(durations(random)));
    histogram.add(nanoseconds(sorted.back()));
  }
  std::sort(sorted.begin(), sorted.end());
  for (const double quantile : {0.0001, 0.1, 0.5, 0.9, 0.99, 0.999, 1.0}) {
    const auto rank =
        static_cast<std::size_t>(std::ceil(quantile * static_cast<double>(sorted.size())));
    const auto exact = static_cast<double>(sorted[rank - 1]);
    EXPECT_NEAR(static_cast<double>(histogram.quantile(quantile).count()), exact, exact / 100)
        << quantile;
  }
  EXPECT_EQ(histogram.max(), nanoseconds(sorted.back()));
  EXPECT_EQ(histogram.count(), sorted.size());
}

TEST(Histogram, EveryDurationHasABucketNearIt) {
  for (std::int64_t exact = 0; exact < std::int64_t{1} << 39; exact += 1 + exact / 50) {
    Histogram histogram;
    histogram.add(nanoseconds(exact));
    histogram.add(std::chrono::hours(1));  // so that the maximum does not stand in for the bucket
    const auto found = static_cast<double>(histogram.quantile(0.5).count());
    ASSERT_NEAR(found, static_cast<double>(exact), static_cast<double>(exact) / 100) << exact;
  }
}

TEST(Histogram, SumsUpAndBearsExtremes) {
  EXPECT_EQ(Histogram().quantile(0.5), nanoseconds(0));
  Histogram all;
  Histogram other;
  all.add(nanoseconds(-5));
  other.add(std::chrono::hours(24));
  other.add(nanoseconds(100), 8);
  all.add(other);
  EXPECT_EQ(all.count(), 10U);
  EXPECT_EQ(all.quantile(0), nanoseconds(0));
  EXPECT_EQ(all.quantile(0.5), nanoseconds(100));
  EXPECT_EQ(all.max(), std::chrono::hours(24));
}

}  // namespace
}  // namespace kv::client::load::histogram_test
