// Reads and writes in regions. Virtual time shows whether a request has waited for the link.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "node/core/testing/cluster.h"

namespace kv::sim::local_level_test {
namespace {

using ::testing::HasSubstr;

// n1 to n3 are in eu, n4 to n6 in us.
class LocalLevel : public ::testing::Test {
 protected:
  static constexpr std::size_t kEu = 0;
  static constexpr std::size_t kUs = 3;

  static ClusterOptions options_for(const std::vector<std::string>& regions, std::uint32_t n,
                                    std::int64_t round_trip_ms = 150) {
    ClusterOptions options;
    options.shards.assign(regions.size(), 1);
    options.partitions = 1;
    options.n = n;
    options.regions = regions;
    options.region_delay_us = round_trip_ms * 1000 / 2;
    options.core.recovers_votes = true;
    return options;
  }
  static ClusterOptions two_regions(std::int64_t round_trip_ms = 150) {
    return options_for({"eu", "eu", "eu", "us", "us", "us"}, 6, round_trip_ms);
  }

  LocalLevel() { begin(two_regions()); }
  void begin(const ClusterOptions& options) {
    cluster_.emplace(options);
    cluster_->run_for(5000);
  }

  static WriteOptions at(Level level, Condition condition = Condition::kAlways) {
    return {.level = level, .timeout_ms = 2000, .token = {}, .condition = condition};
  }
  WriteResult put(std::size_t node, const std::string& key, std::optional<std::string> value,
                  const WriteOptions& options = at(Level::kLocal)) {
    return cluster_->clients().write_now(node, key, std::move(value), options);
  }
  static std::string shown(const ClientReadReply& reply) {
    if (reply.code != absl::StatusCode::kOk) return reply.message;
    const std::vector<Version>& versions = reply.items.front().versions;
    return versions.empty() ? "nothing" : versions.front().value.value_or("nothing");
  }
  std::string get(std::size_t node, const std::string& key, Level level = Level::kLocal) {
    return shown(cluster_->clients().read_now(node, key, level));
  }
  // Since the last call.
  std::int64_t passed_ms() {
    return elapsed_us(std::exchange(looked_at_, cluster_->now()), cluster_->now()) / 1000;
  }
  template <typename Fault>
  void between_regions(const Fault& fault) {
    for (std::size_t eu = kEu; eu < kUs; ++eu)
      for (std::size_t us = kUs; us < cluster_->size(); ++us) fault(eu, us);
  }
  void cut_link() {
    between_regions([&](std::size_t a, std::size_t b) { cluster_->network().cut(a, b); });
    cluster_->run_for(100);
  }
  // Nobody notices for a while.
  void silence_link() {
    between_regions([&](std::size_t a, std::size_t b) {
      cluster_->network().block(a, b, true);
      cluster_->network().block(b, a, true);
    });
  }

  std::optional<Cluster> cluster_;
  Instant looked_at_{};
};

TEST_F(LocalLevel, NoKindOfRequestWaitsForASilentLink) {
  silence_link();
  for (const std::size_t node : {kEu + 1, kUs + 1}) {
    passed_ms();
    EXPECT_EQ(put(node, "k", "v").acks, 2U);
    EXPECT_EQ(get(node + 1, "k"), "v");
    EXPECT_EQ(get(node + 1, "k", Level::kOne), "v");
    EXPECT_EQ(put(node, "k", std::nullopt).outcome, Outcome::kApplied);
    EXPECT_EQ(get(node - 1, "k"), "nothing");
    EXPECT_EQ(put(node, "counter:c", "1").outcome, Outcome::kApplied);
    EXPECT_EQ(put(node, "siblings:s", "a").outcome, Outcome::kApplied);
    EXPECT_EQ(put(node, "new", "v", at(Level::kLocal, Condition::kAbsent)).outcome,
              Outcome::kApplied);
    WriteOptions retry = at(Level::kLocal);
    retry.request_id = "id";
    EXPECT_EQ(put(node, "once", "v", retry).dot, put(node + 1, "once", "v", retry).dot);
    const std::uint64_t scan =
        cluster_->clients().scan(node, Partition{0}, Level::kLocal, 10, 1000);
    ASSERT_TRUE(
        cluster_->run_until([&] { return cluster_->clients().read_reply(scan) != nullptr; }, 1100));
    EXPECT_EQ(cluster_->clients().read_reply(scan)->code, absl::StatusCode::kOk);
    EXPECT_LT(passed_ms(), 50);
  }
}

TEST_F(LocalLevel, BothSidesOfACutGoOnAndMergeWhileQuorumStops) {
  cut_link();
  for (const std::size_t node : {kEu, kUs}) {
    EXPECT_EQ(put(node, "k", cluster_->regions().site(node)).outcome, Outcome::kApplied);
    EXPECT_EQ(get(node + 2, "k"), cluster_->regions().site(node));
    EXPECT_EQ(put(node, "k", "all", at(Level::kQuorum)).code, absl::StatusCode::kUnavailable);
  }
  cluster_->network().heal_all();
  ASSERT_TRUE(cluster_->run_until([&] { return cluster_->inspect().clocks_are_equal(); }, 60'000));
  EXPECT_EQ(get(kEu, "k"), "us");
}

TEST_F(LocalLevel, OtherRegionsDoNotStandInForMissingReplicas) {
  cluster_->processes().crash(kEu + 1, Disk::kKept);
  cluster_->processes().crash(kEu + 2, Disk::kKept);
  cluster_->run_for(100);
  const std::string why = "LOCAL needs 2 of the key's 3 replicas in region eu and 1 is reachable";
  const WriteResult rejected = put(kEu, "k", "v");
  EXPECT_EQ(rejected.outcome, Outcome::kNotApplied);
  EXPECT_THAT(rejected.message, HasSubstr(why));
  EXPECT_THAT(get(kEu, "k"), HasSubstr(why));
  EXPECT_EQ(put(kEu, "k", "v", at(Level::kQuorum)).outcome, Outcome::kApplied);
}

TEST_F(LocalLevel, OtherRegionsDoNotStandInForSilentReplicas) {
  for (const std::size_t node : {kEu + 1, kEu + 2}) cluster_->nodes().pause(node, 1500);
  WriteOptions options = at(Level::kLocal);
  options.timeout_ms = 400;
  EXPECT_EQ(put(kEu, "k", "v", options).outcome, Outcome::kUnknown);
  EXPECT_EQ(cluster_->clients().read_now(kEu, "k", Level::kLocal).code,
            absl::StatusCode::kDeadlineExceeded);
}

TEST_F(LocalLevel, ARegionWithoutReplicasRejectsIt) {
  begin(options_for({"eu", "us"}, 1));
  const std::size_t node = cluster_->inspect().is_replica(0, Partition{0}) ? 1 : 0;
  EXPECT_THAT(put(node, "k", "v").message, HasSubstr("the key has none there"));
  EXPECT_THAT(get(node, "k"), HasSubstr("the key has none there"));
}

TEST_F(LocalLevel, ANodeWithoutAReplicaAsksItsOwnRegion) {
  begin(options_for({"eu", "eu", "eu", "eu", "us", "us", "us", "us"}, 6));
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    passed_ms();
    for (const Level level : {Level::kOne, Level::kLocal}) {
      EXPECT_EQ(put(node, "k", "v", at(level)).outcome, Outcome::kApplied);
      EXPECT_EQ(cluster_->clients().read_now(node, "k", level).code, absl::StatusCode::kOk);
    }
    EXPECT_LT(passed_ms(), 50) << node;
  }
}

TEST_F(LocalLevel, TheLaterWriteOfARegionWinsWhateverItsClocksSay) {
  cluster_->clocks().set_wall_offset(kEu, 300);
  cluster_->run_for(1000);
  silence_link();
  cluster_->network().block(kEu, kEu + 2, true);
  passed_ms();
  ASSERT_EQ(put(kEu, "k", "first").outcome, Outcome::kApplied);
  ASSERT_EQ(put(kEu + 2, "k", "second").outcome, Outcome::kApplied);
  EXPECT_LT(passed_ms(), 50);
  EXPECT_EQ(get(kEu + 1, "k"), "second");
}

TEST_F(LocalLevel, AReplicaThatCatchesUpAsksOnlyItsRegion) {
  ASSERT_EQ(put(kEu + 1, "k", "old", at(Level::kAll)).outcome, Outcome::kApplied);
  cluster_->processes().crash(kEu, Disk::kWiped);
  for (std::size_t node = 1; node < cluster_->size(); ++node)
    cluster_->network().hold(node, kEu, [](const Message& message) {
      return std::holds_alternative<SyncPage>(message.body);
    });
  ASSERT_TRUE(cluster_->processes().start(kEu));
  // The clocks of the others are off, so it has to coordinate.
  for (const std::size_t node : {kEu + 1, kEu + 2}) cluster_->clocks().set_wall_offset(node, -5000);
  cluster_->run_for(3000);
  ASSERT_TRUE(cluster_->inspect().is_catching_up(kEu, Partition{0}));
  passed_ms();
  EXPECT_EQ(put(kEu, "k", "new").outcome, Outcome::kApplied);
  EXPECT_LT(passed_ms(), 50);
}

TEST_F(LocalLevel, ASessionFetchesFromTheOtherRegionOrIsRejected) {
  between_regions([&](std::size_t eu, std::size_t us) {
    cluster_->network().hold(eu, us, [](const Message& message) {
      return !std::holds_alternative<ReadReply>(message.body);
    });
  });
  const Clock session{put(kEu, "k", "v").dot};
  EXPECT_EQ(get(kUs, "k"), "nothing");
  EXPECT_EQ(shown(cluster_->clients().read_now(kUs, "k", Level::kLocal, session)), "v");

  cut_link();
  const Clock later{put(kEu, "k", "w").dot};
  const ClientReadReply stale = cluster_->clients().read_now(kUs, "k", Level::kLocal, later);
  EXPECT_EQ(stale.code, absl::StatusCode::kUnavailable);
  EXPECT_THAT(stale.message, HasSubstr("stale"));
}

TEST_F(LocalLevel, ARetryInTheOtherRegionCountsOnceAfterTheMerge) {
  WriteOptions options = at(Level::kLocal);
  options.request_id = "id";
  EXPECT_NE(put(kEu, "counter:c", "5", options).dot, put(kUs, "counter:c", "5", options).dot);
  ASSERT_TRUE(cluster_->run_until([&] { return cluster_->inspect().is_quiet(); }, 120'000));
  for (const std::size_t node : {kEu, kUs}) EXPECT_EQ(get(node, "counter:c"), "5");
}

TEST_F(LocalLevel, AQuorumReadAsksOnlyAsManyFarReplicasAsItNeeds) {
  for (int i = 0; i < 20; ++i) {
    std::multiset<std::string> sites;
    for (const NodeIndex node : cluster_->clients().read_now(kUs, "k").replicas)
      sites.insert(cluster_->regions().site(node.value));
    EXPECT_EQ(sites, (std::multiset<std::string>{"eu", "us", "us", "us"}));
  }
  EXPECT_EQ(cluster_->inspect().reads(kUs).spares, 0U);
}

TEST_F(LocalLevel, AQuorumReadGetsPastASilentFarReplica) {
  for (const std::size_t node : {kEu, kEu + 1}) cluster_->nodes().pause(node, 1500);
  EXPECT_EQ(get(kUs, "k", Level::kQuorum), "nothing");
}

// Only far replicas have the value, and their answers take longer than near ones are waited for.
TEST_F(LocalLevel, AConditionAtQuorumWaitsForFarAnswers) {
  begin(two_regions(300));
  const std::size_t decider = cluster_->ring().replicas(Partition{0}).front().value;
  const std::size_t far = decider < kUs ? kUs : kEu;
  for (std::size_t from = far; from < far + 3; ++from)
    for (std::size_t to = kUs - far; to < kUs - far + 3; ++to)
      cluster_->network().hold(from, to, [](const Message& message) {
        return !std::holds_alternative<WriteAnswer>(message.body);
      });
  ASSERT_EQ(put(far, "k", "first").outcome, Outcome::kApplied);
  EXPECT_EQ(put(decider, "k", "second", at(Level::kQuorum, Condition::kAbsent)).outcome,
            Outcome::kNotApplied);
}

TEST_F(LocalLevel, StrictKeysTakeAMajorityOfAllReplicas) {
  for (const std::int64_t round_trip_ms : {150, 300}) {
    begin(two_regions(round_trip_ms));
    WriteOptions add = at(Level::kLocal);
    add.adds = true;
    std::vector<std::uint64_t> ids;
    for (std::size_t i = 0; i < 24; ++i) {
      ids.push_back(cluster_->clients().write(i % 6, "strict:n", "1", add));
      cluster_->run_for(40);
    }
    cluster_->run_for(2100);
    std::set<std::int64_t> sums;
    for (const std::uint64_t id : ids) {
      EXPECT_GE(cluster_->clients().write_result(id)->acks, 4U)
          << cluster_->clients().write_result(id)->message;
      sums.insert(cluster_->clients().write_result(id)->sum.value_or(0));
    }
    EXPECT_EQ(sums.size(), ids.size());
    for (const std::size_t node : {kEu, kUs}) EXPECT_EQ(get(node, "strict:n"), "24");
    cut_link();
    EXPECT_EQ(put(kEu, "strict:n", "1", add).outcome, Outcome::kNotApplied);
  }
}

TEST_F(LocalLevel, WithoutRegionsPeersAreSentQuorum) {
  ClusterOptions options;
  options.shards = {1, 1, 1, 1};
  options.partitions = 1;
  begin(options);
  std::set<Level> sent;
  for (std::size_t from = 0; from < 4; ++from)
    for (std::size_t to = 0; to < 4; ++to)
      if (from != to)
        cluster_->network().hold(from, to, [&sent](const Message& message) {
          if (const auto* write = std::get_if<ForwardRequest>(&message.body))
            sent.insert(write->write.level);
          if (const auto* command = std::get_if<CommandRequest>(&message.body))
            sent.insert(command->level);
          return false;
        });
  for (std::size_t node = 0; node < 4; ++node) {
    EXPECT_EQ(put(node, "k", "v").acks, 2U);
    EXPECT_FALSE(cluster_->clients().command_now(node, {"INCR", "n"}, Level::kLocal).is_error());
  }
  EXPECT_EQ(sent, std::set{Level::kQuorum});
}

}  // namespace
}  // namespace kv::sim::local_level_test
