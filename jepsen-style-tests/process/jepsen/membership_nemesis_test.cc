#include "jepsen-style-tests/process/jepsen/membership_nemesis.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kv::jepsen::membership_nemesis_test {
namespace {

using testing::HasSubstr;

std::map<std::string, client::ClusterState> three_that_agree() {
  client::ClusterState state{.is_member = true, .version = 7, .plan = "done"};
  for (const char* node : {"n1", "n2", "n3"})
    state.members.push_back({.id = node, .state = "member", .replicas = 16});
  return {{"n1", state}, {"n2", state}, {"n3", state}};
}

TEST(Disagreement, IsNoneWhereNodesDifferInWhomTheyReachOnly) {
  auto states = three_that_agree();
  states.at("n2").members.front().is_reachable = true;
  EXPECT_EQ(disagreement(states), "");
}

TEST(Disagreement, NamesTwoVersions) {
  auto states = three_that_agree();
  states.at("n2").version = 8;
  EXPECT_THAT(disagreement(states), HasSubstr("n1 knows version 7"));
  EXPECT_THAT(disagreement(states), HasSubstr("n2 knows version 8"));
}

TEST(Disagreement, IsFoundInOneVersionThatTwoNodesKnowInDifferentWays) {
  auto states = three_that_agree();
  states.at("n3").members.back().replicas = 15;
  EXPECT_THAT(disagreement(states), HasSubstr("n3 knows version 7"));
}

TEST(Disagreement, NamesANodeThatIsLockedOut) {
  auto states = three_that_agree();
  states.at("n3").is_member = false;
  EXPECT_THAT(disagreement(states), HasSubstr("n3 does not know all nodes as members"));
}

TEST(Disagreement, IsFoundWhereAllAgreeThatANodeIsMissingOrAChangeRuns) {
  auto missing = three_that_agree();
  for (auto& [node, state] : missing) state.members.pop_back();
  EXPECT_NE(disagreement(missing), "");
  auto running = three_that_agree();
  for (auto& [node, state] : running) state.plan = "running";
  EXPECT_NE(disagreement(running), "");
}

}  // namespace
}  // namespace kv::jepsen::membership_nemesis_test
