#include <gtest/gtest.h>

#include "jepsen-style-tests/checkers/checkers.h"

namespace kv::check::check_strict_test {
namespace {

using history::History;
using history::Kind;
using history::Operation;
using history::Outcome;

constexpr std::int64_t kTurnUs = 100'000;

// One after another, about one key.
History told_of(const std::string& policy, std::vector<Operation> operations) {
  for (std::int64_t now_us = 0; Operation & op : operations) {
    op.node = "n1";
    op.bucket = "b";
    op.start_us = now_us;
    op.end_us = now_us + 10;
    now_us += kTurnUs;
  }
  return {.setup = {.nodes = {"n1", "n2", "n3"}, .replicas = 3, .policies = {{"b", policy}}},
          .operations = std::move(operations),
          .complete = true};
}

bool has_order(std::vector<Operation> operations) {
  return !check(told_of("strict", std::move(operations))).has(Demand::kLinearizable);
}

Operation added(const std::string& request, std::int64_t sum) {
  return {.kind = Kind::kAdd,
          .amount = 1,
          .request = request,
          .outcome = sum == 0 ? Outcome::kUnknown : Outcome::kOk,
          .fence = static_cast<std::uint64_t>(sum),
          .sum = sum};
}

TEST(StrictHistory, AttemptsOfARequestCountOnce) {
  EXPECT_TRUE(has_order({added("a", 0), added("b", 2), added("a", 1), added("a", 1)}));
  EXPECT_FALSE(has_order({added("a", 0), added("a", 2)}));
  EXPECT_FALSE(has_order({added("a", 0), added("a", 0), added("b", 3)}));
  EXPECT_FALSE(has_order({added("a", 1), added("a", 2)}));
}

TEST(StrictHistory, RefusalsAndFencesAreJudged) {
  const Operation refused{.kind = Kind::kPut,
                          .value = "b",
                          .outcome = Outcome::kNotApplied,
                          .only_if = history::If::kAbsent,
                          .unmet = true};
  EXPECT_TRUE(has_order({{.kind = Kind::kPut, .value = "a", .fence = 1}, refused}));
  EXPECT_FALSE(has_order({refused}));
  EXPECT_FALSE(has_order({{.kind = Kind::kPut, .value = "a"}}));
}

TEST(StrictHistory, OnlyAWrongClockEndsAValueEarly) {
  History early = told_of(
      "strict", {{.kind = Kind::kPut, .value = "a", .ttl_us = 2 * kTurnUs, .fence = 1}, {}});
  EXPECT_TRUE(check(early).has(Demand::kLinearizable));
  early.conditions.push_back({.clocks_off = {"n2"}});
  EXPECT_FALSE(check(early).has(Demand::kLinearizable));
}

TEST(StrictHistory, AMajorityMustServeAndAMinorityNeedNot) {
  History refused =
      told_of("strict", {{.level = history::Level::kOne, .outcome = Outcome::kNotApplied}});
  refused.setup.is_orderly = true;
  refused.conditions = {{.out = {"n2"}}};
  EXPECT_TRUE(check(refused).has(Demand::kAvailable));
  refused.conditions = {{.out = {"n2", "n3"}}};
  EXPECT_FALSE(check(refused).has(Demand::kAvailable));
}

Operation holder(std::uint64_t fence, std::vector<std::uint64_t> lines, std::int64_t until_us = 0) {
  return {
      .kind = Kind::kLock, .fence = fence, .held_until_us = until_us, .lines = std::move(lines)};
}

TEST(LockHistory, HoldersFollowEachOther) {
  const auto is_good = [](std::vector<Operation> all) {
    return check(told_of("locks", std::move(all))).good();
  };
  EXPECT_TRUE(is_good({holder(1, {1, 2}, kTurnUs), holder(2, {}), holder(3, {3})}));
  EXPECT_FALSE(is_good({holder(1, {1, 3}), holder(2, {}), holder(3, {2})}));
  EXPECT_FALSE(is_good({holder(1, {1}), holder(1, {2})}));
  EXPECT_FALSE(is_good({holder(2, {1}), holder(1, {})}));
  EXPECT_FALSE(is_good({holder(1, {1}, 2 * kTurnUs), holder(2, {2})}));
}

TEST(Progress, EnoughMustSucceedOnceFaultsHaveBegun) {
  std::vector<Operation> all(20, added("", 0));
  for (std::int64_t sum = 1; sum <= 4; ++sum) all.insert(all.begin() + sum, added("", sum));
  History few = told_of("strict", all);
  few.setup.least_percent = 20;
  EXPECT_TRUE(check(few).has(Demand::kProgress));
  few.setup.least_percent = 5;
  EXPECT_FALSE(check(few).has(Demand::kProgress));
  few.faults.push_back({.start_us = 3 * kTurnUs});
  EXPECT_FALSE(check(few).has(Demand::kProgress));
  EXPECT_TRUE(check(few, {.grace_us = kTurnUs}).has(Demand::kProgress));
}

}  // namespace
}  // namespace kv::check::check_strict_test
