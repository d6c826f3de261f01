#include <gtest/gtest.h>

#include "jepsen-style-tests/checkers/checkers.h"

namespace kv::check::check_one_server_test {
namespace {

// Two clients at two nodes are given the same number.
history::History given_twice() {
  history::History history{
      .setup = {.nodes = {"n1", "n2", "n3"}, .replicas = 3, .policies = {{"redis2", "commands"}}}};
  for (const std::string node : {"n1", "n2"}) {
    const std::int64_t start_us = node == "n1" ? 1000 : 2000;
    history.operations.push_back({.kind = history::Kind::kCommand,
                                  .node = node,
                                  .bucket = "redis2",
                                  .key = "t1",
                                  .value = "INCRBY t1-0 1",
                                  .start_us = start_us,
                                  .end_us = start_us + 500,
                                  .values = {"1"}});
  }
  return history;
}

bool is_refused(const history::History& history) {
  Verdict verdict;
  check_one_server(history, by_key(history), {}, verdict);
  return verdict.has(Demand::kOneServer);
}

TEST(OneServer, NoNumberIsGivenTwiceWhileTheNetworkIsWhole) {
  history::History history = given_twice();
  EXPECT_TRUE(is_refused(history));
  history.conditions = {{.at_us = 0, .out = {"n3"}}};
  EXPECT_TRUE(is_refused(history)) << "a node that restarts is no excuse";
  history.operations[1].values = {"2"};
  EXPECT_FALSE(is_refused(history));
}

TEST(OneServer, AFlushDeletesTheKeysOfOtherClients) {
  history::History history = given_twice();
  history.operations.insert(history.operations.begin() + 1, history.operations[0]);
  history::Operation& flush = history.operations[1];
  flush.key = "t2";
  flush.value = "FLUSHDB";
  flush.values = {"OK"};
  flush.start_us = 1600;
  flush.end_us = 1700;
  EXPECT_FALSE(is_refused(history));
  history.operations[2].values = {"2"};
  EXPECT_TRUE(is_refused(history));
}

TEST(OneServer, AScriptHasTheAnswersOfItsCommands) {
  history::History history = given_twice();
  history.operations[1].value = "EVAL: GET t1-0, INCR t1-0";
  history.operations[1].values = {"[1 2]"};
  EXPECT_FALSE(is_refused(history));
  history.operations[1].values = {"[1 3]"};
  EXPECT_TRUE(is_refused(history));
}

TEST(OneServer, EachSideOfASplitNetworkGoesOnByItself) {
  history::History history = given_twice();
  history.conditions = {{.at_us = 0, .cuts = {{"n1", "n2"}}}};
  EXPECT_FALSE(is_refused(history));
  history.conditions.push_back({.at_us = 500});
  EXPECT_FALSE(is_refused(history)) << "they have yet to meet";
}

TEST(OneServer, ASlowNodeIsNoExcuse) {
  history::History history = given_twice();
  history.operations[1].end_us += 1'000'000;
  EXPECT_TRUE(is_refused(history));
  history.conditions = {{.at_us = 0, .paused = {"n1"}}, {.at_us = 500'000}};
  EXPECT_TRUE(is_refused(history)) << "nor is a brief pause";
  history.conditions = {{.at_us = 0, .late_ms = {{{"n1", "n2"}, 300}}}};
  EXPECT_TRUE(is_refused(history)) << "nor a slow link";
  history.setup.places = {"c1"};
  history.conditions = {{.at_us = 0, .cuts = {{"c1", "n2"}}}};
  EXPECT_TRUE(is_refused(history)) << "nor a client that is cut off";
}

TEST(OneServer, ALongPauseIsAPartition) {
  history::History history = given_twice();
  history.conditions = {
      {.at_us = 0, .paused = {"n1"}}, {.at_us = 1'000'000, .paused = {"n1"}}, {.at_us = 2'000'000}};
  EXPECT_FALSE(is_refused(history));
}

TEST(OneServer, ACrashExcusesOnlyWhatFollowsOnTheKeysInUse) {
  history::History history = given_twice();
  const auto crash_at = [&](std::int64_t us) {
    history.conditions = {{.at_us = us, .may_crash = true}, {.at_us = us + 100}};
    return is_refused(history);
  };
  EXPECT_TRUE(crash_at(500));
  EXPECT_FALSE(crash_at(1600));
  EXPECT_TRUE(crash_at(2600));
}

TEST(OneServer, APipelineIsInTheOrderOfTheHistory) {
  history::History history = given_twice();
  history.operations[0].values = {"2"};
  history.operations[1].start_us = history.operations[0].start_us;
  EXPECT_FALSE(is_refused(history));
  history.operations[0].session = history.operations[1].session = 1;
  EXPECT_TRUE(is_refused(history));
}

}  // namespace
}  // namespace kv::check::check_one_server_test
