#include <gtest/gtest.h>

#include "jepsen-style-tests/checkers/testing/story.h"

namespace kv::check::expiry_test {
namespace {

Operation& for_a_second(Operation& put) {
  put.ttl_us = 1'000'000;
  return put;
}

TEST(Expiry, AValueIsShownForItsTimeAndThenNot) {
  Story story;
  for_a_second(story.put("a", 0, 10));
  story.get({"a"}, 20, 30);
  story.get({"a"}, 900, 910);
  story.get({}, 990, 1000);
  story.get({"a"}, 1500, 1510);  // by a clock that is behind
  story.get({}, 2000, 2010);
  story.end({});
  EXPECT_TRUE(is_good(story.judge()));
}

TEST(Expiry, ItIsGoneAfterwards) {
  Story story;
  for_a_second(story.put("a", 0, 10));
  story.get({"a"}, 2600, 2610);
  story.end({});
  EXPECT_TRUE(is_only(story.judge(), Demand::kExpired));
  story.condition(900, {});
  story.history().conditions.back().clocks_off = {"n1"};
  EXPECT_TRUE(is_only(story.judge(), Demand::kExpired)) << "one wrong clock is corrected";
  story.history().conditions.back().clocks_off = {"n1", "n2"};
  EXPECT_TRUE(is_good(story.judge())) << "most clocks were wrong";
  story.condition(950, {});
  EXPECT_TRUE(is_good(story.judge())) << "and was read again only later";
}

TEST(Expiry, NotBeforeItsTime) {
  Story story;
  for_a_second(story.put("a", 0, 10));
  story.get({}, 100, 110);
  story.end({});
  EXPECT_TRUE(is_only(story.judge(), Demand::kRegularRead));
}

TEST(Expiry, AWrongClockExcusesAnEarlyEndOnlyAfterARestart) {
  Story story;
  story.put("a", 0, 10).ttl_us = 5'000'000;
  story.get({}, 100, 110);
  story.end({});
  story.condition(50, {});
  story.condition(90, {});
  story.history().conditions.back().clocks_off = {"n1"};
  EXPECT_TRUE(is_only(story.judge(), Demand::kRegularRead));
  story.history().conditions.end()[-2].out = {"n1"};
  EXPECT_TRUE(is_good(story.judge())) << "n1 may not have heard two peers yet";
}

TEST(Expiry, NothingOlderComesBack) {
  Story story;
  story.put("old", 0, 10);
  for_a_second(story.put("a", 20, 30));
  story.get({"old"}, 2000, 2010);
  story.end({});
  EXPECT_TRUE(is_only(story.judge(), Demand::kRegularRead));
}

TEST(Expiry, WhatIsPutLaterStays) {
  Story story;
  for_a_second(story.put("a", 0, 10));
  story.put("b", 20, 30);
  story.get({"b"}, 2000, 2010);
  story.end({"b"});
  EXPECT_TRUE(is_good(story.judge()));
  story.get({}, 3000, 3010);
  EXPECT_TRUE(is_only(story.judge(), Demand::kRegularRead));
}

TEST(Expiry, OneOfUnknownOutcomeMayHaveComeAndGone) {
  Story story;
  story.put("a", 0, 10);
  Story::failed(for_a_second(story.put("b", 20, 30)), Outcome::kUnknown);
  story.get({}, 2000, 2010);
  story.get({"a"}, 2100, 2110);
  story.end({});
  EXPECT_TRUE(is_good(story.judge()));
  story.history().operations[1].outcome = Outcome::kNotApplied;
  EXPECT_TRUE(story.judge().has(Demand::kRegularRead));
}

}  // namespace
}  // namespace kv::check::expiry_test
