// A region is lost under load and given up, while survivors restart. Then its nodes return.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"

namespace kv::lost_region_test {
namespace {

// The parameter is a seed. Even ones have 3 + 3 nodes, odd ones 3 + 1 + 3; the last three are lost.
class LostRegion : public testing::TestWithParam<int> {
 protected:
  static sim::ClusterOptions options() {
    sim::ClusterOptions options;
    options.seed = static_cast<std::uint64_t>(GetParam());
    options.regions.assign(3, "eu");
    if (GetParam() % 2 == 1) options.regions.emplace_back("ap");
    options.regions.insert(options.regions.end(), 3, "us");
    options.shards.assign(options.regions.size(), 1);
    options.n = static_cast<std::uint32_t>(options.regions.size());
    options.region_delay_us = 50'000;
    options.partitions = 2;
    options.voted_format = options.core.format = 2;
    options.core.votes = options.core.recovers_votes = true;
    return options;
  }

  std::size_t any_survivor() { return rng_.below(survivors_); }
  void write(std::size_t node) {
    const std::string key = absl::StrCat(rng_.below(3) == 0 ? "strict:k" : "k", writes_.size());
    writes_[key] = cluster_.clients().write(node, key, "v");
  }
  // Reads all acknowledged writes at once. Returns how many reads were rejected.
  int read_all() {
    std::map<std::uint64_t, std::string> reads;
    for (const auto& [key, id] : writes_)
      if (const auto* result = cluster_.clients().write_result(id);
          result != nullptr && result->outcome == Outcome::kApplied)
        reads[cluster_.clients().read(any_survivor(), key, Level::kQuorum, 3000)] = key;
    EXPECT_GT(reads.size(), 10U);
    int rejected = 0;
    for (const auto& read : reads) {
      cluster_.run_until([&] { return cluster_.clients().read_reply(read.first) != nullptr; },
                         4000);
      const ClientReadReply* reply = cluster_.clients().read_reply(read.first);
      if (reply == nullptr || reply->code != absl::StatusCode::kOk)
        ++rejected;
      else
        EXPECT_EQ(reply->items.at(0).versions.size(), 1U) << read.second;
    }
    return rejected;
  }
  void ask(ClientChange change) {
    change.deadline = after_ms(cluster_.now(), 2000);
    cluster_.clients().change(any_survivor(), std::move(change));
  }
  bool is_recovered() const {
    return !cluster_.ring().topology().recoveries.empty() && cluster_.inspect().is_settled();
  }
  void expect_nothing_merged() {
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_settled(); }, 60'000));
    cluster_.run_for(10'000);
    EXPECT_EQ(read_all(), 0);
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      EXPECT_EQ(cluster_.inspect().value(node, "late").has_value(),
                !cluster_.nodes().is_member(node))
          << node;
  }

  sim::Cluster cluster_{options()};
  const std::size_t survivors_ = cluster_.size() - 3;
  Rng rng_ = sim::stream(options().seed, "test");
  std::map<std::string, std::uint64_t> writes_;
};

INSTANTIATE_TEST_SUITE_P(Seeds, LostRegion, testing::Range(0, 40));

TEST_P(LostRegion, NoQuorumReadIsStaleAndNothingOfItsNodesIsMergedLater) {
  cluster_.run_for(4000);
  // So that most writes reach few survivors.
  cluster_.network().isolate(1);
  cluster_.network().isolate(2);
  for (int i = 0; i < 80; ++i) {
    write(rng_.below(cluster_.size()));
    cluster_.run_for(rng_.between(0, 40));
  }
  cluster_.network().heal_all();
  cluster_.network().isolate_region("us");
  sim::WriteOptions local;
  local.level = Level::kLocal;
  cluster_.clients().write(survivors_, "late", "v", local);

  for (int round = 0; round < 300 && !is_recovered(); ++round) {
    for (int operators = 0; operators < 2; ++operators)
      ask({.kind = ClientChange::Kind::kRecover, .deadline = {}, .without = {"us"}});
    cluster_.run_for(rng_.between(0, round < 8 ? 30 : 300));
    if (const std::size_t node = any_survivor(); round < 12 && rng_.below(2) == 0) {
      cluster_.processes().crash(node, sim::Disk::kKept);
      cluster_.processes().start(node);
    }
    write(any_survivor());
    read_all();
  }
  ASSERT_TRUE(is_recovered());
  EXPECT_EQ(cluster_.ring().topology().recoveries.size(), 1U);

  cluster_.network().heal_all();
  expect_nothing_merged();
  MemberChange again{.replicas = options().n};
  for (std::size_t node = survivors_; node < cluster_.size(); ++node) {
    EXPECT_THAT(cluster_.clients().write_now(node, "k", "v", local).message,
                testing::HasSubstr("was given up with its region"));
    again.adds.push_back({.id = absl::StrCat("n", node + 1), .zone = "", .region = "us"});
  }

  // The operator forgets to empty their directories.
  ask({.change = again, .deadline = {}});
  cluster_.run_for(2000);
  ask({.kind = ClientChange::Kind::kCommit, .version = cluster_.ring().version(), .deadline = {}});
  cluster_.run_for(2000);
  ASSERT_TRUE(cluster_.nodes().is_member(survivors_));
  expect_nothing_merged();
}

}  // namespace
}  // namespace kv::lost_region_test
