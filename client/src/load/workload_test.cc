// Which records are asked for, and what is done with them. Every test has a fixed seed.
#include "client/src/load/workload.h"

#include <gtest/gtest.h>

#include <cmath>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace kv::client::load::workload_test {
namespace {

constexpr int kDraws = 200'000;

std::vector<int> counts_of(Keys keys, std::uint64_t records, std::uint64_t records_now) {
  Random random(11);
  const KeyChooser chooser(keys, records);
  std::vector<int> counts(records_now);
  for (int i = 0; i < kDraws; ++i) ++counts.at(chooser(random, records_now));
  return counts;
}

// Within five standard deviations of what is expected.
void expect_near(int count, double probability) {
  const double expected = probability * kDraws;
  EXPECT_NEAR(count, expected, 5 * std::sqrt(expected) + 1);
}

double zeta(std::uint64_t count) {
  double sum = 0;
  for (std::uint64_t rank = 1; rank <= count; ++rank)
    sum += std::pow(static_cast<double>(rank), -0.99);
  return sum;
}

TEST(Keys, UniformAsksForEachAsOftenAsForAnyOther) {
  for (const int count : counts_of(Keys::kUniform, 100, 200)) expect_near(count, 1.0 / 200);
}

TEST(Keys, ZipfianRanksHaveTheirProbabilities) {
  for (const std::uint64_t records : {1, 2, 3, 1000}) {
    std::vector<int> counts = counts_of(Keys::kZipfian, records, records);
    std::sort(counts.rbegin(), counts.rend());
    const double sum = zeta(records);
    for (std::size_t rank = 1; rank <= std::min<std::size_t>(records, 20); ++rank)
      expect_near(counts[rank - 1], std::pow(static_cast<double>(rank), -0.99) / sum);
  }
}

TEST(Keys, ZipfianSpreadsThePopularOnes) {
  constexpr std::size_t kRecords = 1000;
  const std::vector<int> counts = counts_of(Keys::kZipfian, kRecords, kRecords);
  EXPECT_EQ(std::count(counts.begin(), counts.end(), 0), 0) << "some record is never asked for";
  const auto most = std::max_element(counts.begin(), counts.end());
  auto second = std::max_element(counts.begin(), most);
  if (const auto after = std::max_element(most + 1, counts.end());
      second == most || (after != counts.end() && *after > *second))
    second = after;
  EXPECT_GT(std::abs(most - second), 100);
}

TEST(Keys, LatestFollowsTheNewestRecord) {
  const std::vector<int> counts = counts_of(Keys::kLatest, 1000, 1500);
  const double sum = zeta(1000);
  expect_near(counts[1499], 1 / sum);
  expect_near(counts[1498], std::pow(2, -0.99) / sum);
  EXPECT_EQ(counts[499], 0) << "older than as many records as there were in the beginning";
}

TEST(Workload, HasTheSharesThatYcsbDefines) {
  const std::map<std::string, std::map<Kind, double>> shares = {
      {"put", {{Kind::kPut, 1}}},
      {"get", {{Kind::kGet, 1}}},
      {"mixed", {{Kind::kGet, 0.5}, {Kind::kPut, 0.5}}},
      {"a", {{Kind::kGet, 0.5}, {Kind::kPut, 0.5}}},
      {"b", {{Kind::kGet, 0.95}, {Kind::kPut, 0.05}}},
      {"c", {{Kind::kGet, 1}}},
      {"d", {{Kind::kGet, 0.95}, {Kind::kInsert, 0.05}}},
      {"e", {{Kind::kScan, 0.95}, {Kind::kInsert, 0.05}}},
      {"f", {{Kind::kGet, 0.5}, {Kind::kReadModifyWrite, 0.5}}}};
  for (const auto& [name, expected] : shares) {
    SCOPED_TRACE(name);
    const std::optional<Mix> mix = mix_of(name);
    ASSERT_TRUE(mix.has_value());
    Workload workload(*mix, 1000);
    Random random(3);
    std::map<Kind, int> counts;
    for (int i = 0; i < kDraws; ++i) ++counts[workload.next(random).kind];
    EXPECT_EQ(counts.size(), expected.size());
    for (const auto& [kind, share] : expected) expect_near(counts[kind], share);
  }
  EXPECT_FALSE(mix_of("g").has_value());
}

TEST(Workload, InsertsNewRecordsInTheirOrderAndScansUpToAHundred) {
  Workload workload(*mix_of("e"), 1000);
  Random random(5);
  std::uint64_t inserted = 0;
  std::set<std::uint32_t> lengths;
  for (int i = 0; i < kDraws; ++i) {
    const Operation operation = workload.next(random);
    if (operation.kind == Kind::kInsert) {
      EXPECT_EQ(operation.record, 1000 + inserted++);
    } else {
      lengths.insert(operation.length);
    }
  }
  EXPECT_EQ(workload.records(), 1000 + inserted);
  EXPECT_EQ(lengths.size(), 100U);
  EXPECT_EQ(*lengths.begin(), 1U);
  EXPECT_EQ(*lengths.rbegin(), 100U);
}

TEST(Workload, KeysSortAsTheirNumbersDo) {
  std::string key;
  write_key(0, key);
  EXPECT_EQ(key, "user000000000000");
  write_key(1'234'567, key);
  EXPECT_EQ(key, "user000001234567");
  EXPECT_EQ(key.size(), kKeyBytes);
}

}  // namespace
}  // namespace kv::client::load::workload_test
