#include "node/service/admission/request_meter.h"

#include <gtest/gtest.h>

#include <numeric>
#include <thread>
#include <vector>

namespace kv::request_meter_test {
namespace {

TEST(RequestMeter, CountsByKindLevelCodeAndTime) {
  RequestMeter meter;
  meter.count(RequestKind::kGet, Level::kOne, 0, 100);
  meter.count(RequestKind::kGet, Level::kOne, 14, 101);
  meter.count(RequestKind::kGet, Level::kAll, 0, 100'000'000);
  const auto one = meter.latencies(RequestKind::kGet, Level::kOne);
  EXPECT_EQ(one.requests[0], 1U) << "a bound belongs to what it bounds";
  EXPECT_EQ(one.requests[1], 1U);
  EXPECT_EQ(one.sum_us, 201U);
  EXPECT_EQ(meter.latencies(RequestKind::kGet, Level::kAll).requests.back(), 1U);
  EXPECT_EQ(meter.latencies(RequestKind::kPut, Level::kOne).sum_us, 0U);
  EXPECT_EQ(meter.ended(RequestKind::kGet, 0), 2U);
  EXPECT_EQ(meter.ended(RequestKind::kGet, 14), 1U);
}

TEST(RequestMeter, AnUnknownCodeIsCountedAsUnknown) {
  RequestMeter meter;
  meter.count(RequestKind::kPut, Level::kOne, 99, 1);
  meter.count(RequestKind::kPut, Level::kOne, -1, 1);
  EXPECT_EQ(meter.ended(RequestKind::kPut, 2), 2U);
}

TEST(RequestMeter, LosesNothingThatThreadsCountAtTheSameTime) {
  constexpr int kWriters = 12;  // some share a place
  constexpr int kEach = 10'000;
  RequestMeter meter;
  std::vector<std::thread> threads;
  threads.reserve(kWriters);
  for (int i = 0; i < kWriters; ++i)
    threads.emplace_back([&] {
      for (int n = 0; n < kEach; ++n) meter.count(RequestKind::kScan, Level::kQuorum, 0, 1000);
    });
  for (std::thread& thread : threads) thread.join();
  const auto latencies = meter.latencies(RequestKind::kScan, Level::kQuorum);
  EXPECT_EQ(std::accumulate(latencies.requests.begin(), latencies.requests.end(), std::uint64_t{0}),
            std::uint64_t{kWriters * kEach});
  EXPECT_EQ(latencies.sum_us, std::uint64_t{kWriters * kEach} * 1000);
}

}  // namespace
}  // namespace kv::request_meter_test
