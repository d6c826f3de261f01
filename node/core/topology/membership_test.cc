// Members as whole nodes see them. What is said about them in votes: voting_test.cc; who holds what: node/ring/plan_test.cc.
#include "node/core/topology/membership.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/core/testing/cluster.h"

namespace kv::sim::membership_test {
namespace {

// Keeps the plans that a node shows.
class Plans : public Observer {
 public:
  void on_event(std::size_t node, std::size_t /*shard*/, const Event& event) override {
    if (const auto* shown = std::get_if<NewTopology>(&event); shown != nullptr && node == 0)
      states.push_back(shown->ring->topology().plan.state);
  }
  std::vector<Plan::State> states;
};

ClusterOptions three_of_four() {
  ClusterOptions options;
  options.shards = {1, 1, 1, 1};
  options.members = 3;
  options.core.votes = true;
  return options;
}

// n4 is named in the others' files, and not started yet.
TEST(Membership, WhatTheConfigurationHasLearntIsOnePlan) {
  Plans plans;
  ClusterOptions options = three_of_four();
  options.core.configured = std::make_shared<const Topology>(
      Ring::make({{"n1", ""}, {"n2", ""}, {"n3", ""}, {"n4", ""}}, options.partitions, options.n)
          ->topology());
  Cluster cluster(options, &plans);
  cluster.processes().crash(3, Disk::kKept);
  cluster.run_for(20'000);
  EXPECT_EQ(plans.states, std::vector{Plan::State::kRunning}) << "nobody replaces it by another";

  ASSERT_TRUE(cluster.processes().start(3));
  EXPECT_TRUE(cluster.run_until(
      [&] { return cluster.nodes().is_member(3) && cluster.inspect().is_settled(); }, 20'000));
}

// Those who serve clients have heard of the new key space, and this shard has not yet.
TEST(Membership, ARequestForAPartitionThatIsYetToComeWaits) {
  Cluster cluster(three_of_four());
  cluster.run_for(1000);
  const Place place{stored("k"),
                    Partition{static_cast<std::uint16_t>(cluster.ring().all_partitions())}};
  const std::uint64_t written =
      cluster.clients().write(0, place, "v", {Level::kQuorum, Durability::kOs, 10'000, {}});
  const std::uint64_t read = cluster.clients().read(1, place, Level::kOne, 10'000);
  cluster.run_for(100);
  EXPECT_EQ(cluster.clients().write_result(written), nullptr);

  ClientChange plan;
  plan.deadline = after_ms(cluster.now(), 2000);
  plan.change.bucket_n = {1, 2};
  cluster.clients().change(0, plan);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.nodes().version(0) == 2; }, 3000));
  ClientChange commit;
  commit.kind = ClientChange::Kind::kCommit;
  commit.version = 2;
  commit.deadline = after_ms(cluster.now(), 2000);
  cluster.clients().change(0, commit);
  ASSERT_TRUE(cluster.run_until(
      [&] {
        return cluster.clients().write_result(written) != nullptr &&
               cluster.clients().read_reply(read) != nullptr;
      },
      3000));
  EXPECT_EQ(cluster.clients().write_result(written)->outcome, Outcome::kApplied);
}

// The disk of n3 is slow, so it shows each version later than the others.
TEST(Membership, AReadDoesNotWaitUntilAVersionIsOnEveryDisk) {
  Cluster cluster(three_of_four());
  cluster.run_for(1000);
  ClientChange plan;
  plan.deadline = after_ms(cluster.now(), 60'000);
  plan.change.adds = {{"n4", ""}};
  cluster.clients().change(0, plan);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.nodes().version(2) == 2; }, 3000));
  cluster.disks().set_sync_time(2, 60'000'000);
  ClientChange commit;
  commit.kind = ClientChange::Kind::kCommit;
  commit.version = 2;
  commit.deadline = after_ms(cluster.now(), 60'000);
  cluster.clients().change(0, commit);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.nodes().version(0) == 3; }, 3000));
  for (const std::size_t at : {0U, 2U}) {
    const std::uint64_t read = cluster.clients().read(at, "k", Level::kAll, 10'000);
    EXPECT_TRUE(
        cluster.run_until([&] { return cluster.clients().read_reply(read) != nullptr; }, 100))
        << at;
  }
  EXPECT_EQ(cluster.nodes().version(2), 2U);
}

// The operator has been told that the change may still be made.
TEST(Membership, AClusterIsNotQuietWhileAProposalIsUnderWay) {
  Cluster cluster(three_of_four());
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.inspect().remembers_votes(0) && cluster.inspect().is_quiet(); }, 5000));
  for (const std::size_t to : {1U, 2U})
    cluster.network().hold(0, to, [](const Message& message) {
      return std::holds_alternative<VoteRequest>(message.body);
    });
  ClientChange plan;
  plan.deadline = after_ms(cluster.now(), 500);
  plan.change.adds = {{"n4", ""}};
  const std::uint64_t asked = cluster.clients().change(0, plan);
  cluster.run_for(1000);
  ASSERT_NE(cluster.clients().change_reply(asked), nullptr);
  EXPECT_EQ(cluster.clients().change_reply(asked)->code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_FALSE(cluster.run_until([&] { return cluster.inspect().is_quiet(); }, 3000));

  for (const std::size_t to : {1U, 2U}) cluster.network().unclog(0, to);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.inspect().is_quiet(); }, 20'000));
  EXPECT_EQ(cluster.ring().version(), 2U);
}

// By then its timer has backed off to seconds.
TEST(Membership, AVoterInRecoveryAsksAPeerAsSoonAsItConnects) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    ClusterOptions options = three_of_four();
    options.seed = seed;
    Cluster cluster(options);
    cluster.run_for(3000);
    cluster.processes().crash(2, Disk::kKept);
    cluster.processes().crash(1, Disk::kWiped);
    ASSERT_TRUE(cluster.processes().start(1));
    cluster.run_for(20'000);
    ASSERT_FALSE(cluster.inspect().remembers_votes(1));
    EXPECT_EQ(cluster.inspect().status(1).membership_waiting, 1U);
    EXPECT_EQ(cluster.inspect().status(0).membership_waiting, 0U);
    ASSERT_TRUE(cluster.processes().start(2));
    EXPECT_TRUE(cluster.run_until([&] { return cluster.inspect().remembers_votes(1); }, 400))
        << seed;
  }
}

// Each needs all others, and they outbid each other.
TEST(Membership, TheVotersOfANewClusterRecoverSoonAfterTheLastOneHasStarted) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    ClusterOptions options;
    options.shards = {1, 1, 1, 1, 1};
    options.core.votes = true;
    options.seed = seed;
    Cluster cluster(options);
    cluster.processes().crash(4, Disk::kWiped);
    cluster.run_for(20'000);
    ASSERT_TRUE(cluster.processes().start(4));
    cluster.run_for(1000);
    for (std::size_t node = 0; node < 5; ++node)
      EXPECT_TRUE(cluster.inspect().remembers_votes(node)) << "seed " << seed << ", node " << node;
  }
}

TEST(Membership, AChangeThatTimesOutNamesTheVotersInRecovery) {
  Cluster cluster(three_of_four());
  cluster.run_for(3000);
  cluster.processes().crash(2, Disk::kKept);
  cluster.processes().crash(1, Disk::kWiped);
  ASSERT_TRUE(cluster.processes().start(1));
  cluster.run_for(1000);
  for (const std::size_t at : {0U, 1U}) {
    ClientChange plan;
    plan.deadline = after_ms(cluster.now(), 500);
    plan.change.adds = {{"n4", ""}};
    const std::uint64_t asked = cluster.clients().change(at, plan);
    cluster.run_for(1000);
    ASSERT_NE(cluster.clients().change_reply(asked), nullptr);
    const std::string& message = cluster.clients().change_reply(asked)->message;
    EXPECT_NE(message.find("(n2 started empty"), std::string::npos) << message;
  }
}

ClientChangeReply upgrade_at_n1(Cluster& cluster, std::map<std::string, std::uint32_t> known) {
  ClientChange upgrade;
  upgrade.kind = ClientChange::Kind::kUpgrade;
  upgrade.known_formats = std::move(known);
  upgrade.deadline = after_ms(cluster.now(), 2000);
  const std::uint64_t asked = cluster.clients().change(0, upgrade);
  cluster.run_for(3000);
  return *cluster.clients().change_reply(asked);
}

TEST(Membership, TheFormatRisesOnlyWhileEveryMemberIsConnectedAndKnowsIt) {
  const std::map<std::string, std::uint32_t> all = {{"n2", kLatestFormat}, {"n3", kLatestFormat}};
  Cluster cluster(three_of_four());
  cluster.run_for(3000);
  const ClientChangeReply older = upgrade_at_n1(cluster, {{"n2", 1}});
  EXPECT_EQ(older.code, absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(older.message.find("older release: n2."), std::string::npos) << older.message;
  EXPECT_TRUE(older.message.ends_with("cannot reach: n3")) << older.message;

  cluster.processes().crash(2, Disk::kKept);
  cluster.run_for(3000);
  const ClientChangeReply down = upgrade_at_n1(cluster, all);
  EXPECT_EQ(down.code, absl::StatusCode::kUnavailable);
  EXPECT_TRUE(down.message.ends_with("cannot reach: n3")) << down.message;
  EXPECT_EQ(cluster.ring().version(), 1U);

  ASSERT_TRUE(cluster.processes().start(2));
  cluster.run_for(3000);
  EXPECT_EQ(upgrade_at_n1(cluster, all).code, absl::StatusCode::kOk);
  for (const std::size_t node : {0U, 1U, 2U})
    EXPECT_EQ(cluster.nodes().shown_by(node).format(), kLatestFormat) << node;

  cluster.processes().crash(2, Disk::kUnsyncedLost);
  cluster.run_for(3000);
  EXPECT_EQ(upgrade_at_n1(cluster, {}).code, absl::StatusCode::kOk) << "it is done already";
  EXPECT_EQ(cluster.ring().version(), 2U);
}

TEST(Membership, ADirectoryIsMarkedBeforeAnyShardHearsOfTheFormat) {
  struct Marks : Observer {
    void on_commit(std::size_t node, const storage::WriteBatch& batch) override {
      if (batch.format() == kLatestFormat) marked.insert(node);
    }
    void on_event(std::size_t node, std::size_t /*shard*/, const Event& event) override {
      if (!std::holds_alternative<NewTopology>(event)) return;
      EXPECT_TRUE(marked.contains(node)) << node;
    }
    std::set<std::size_t> marked;
  } marks;
  ClusterOptions options;
  options.shards = {1, 2, 4};
  options.core.votes = true;
  Cluster cluster(options, &marks);
  cluster.run_for(3000);
  EXPECT_TRUE(marks.marked.empty());
  EXPECT_EQ(upgrade_at_n1(cluster, {{"n2", kLatestFormat}, {"n3", kLatestFormat}}).code,
            absl::StatusCode::kOk);
  EXPECT_EQ(marks.marked.size(), 3U);
}

ClusterOptions with_new_directories() {
  ClusterOptions options = three_of_four();
  options.core.format = kLatestFormat;
  return options;
}

TEST(Membership, ANewClusterVotesOnItsFormatOnceNoVoterRecovers) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    ClusterOptions options = with_new_directories();
    options.seed = seed;
    Cluster cluster(options);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.ring().version() > 1; }, 2000)) << seed;
    for (const std::size_t node : {0U, 1U, 2U})
      EXPECT_TRUE(cluster.inspect().remembers_votes(node)) << seed;
    cluster.run_for(3000);
    for (const std::size_t node : {0U, 1U, 2U})
      EXPECT_EQ(cluster.nodes().shown_by(node).format(), kLatestFormat) << seed;
    EXPECT_EQ(cluster.ring().version(), 2U);
  }
}

TEST(Membership, AFieldTtlWaitsForTheVoteOfANewClusterButNotForEver) {
  for (const bool is_voted : {true, false}) {
    Cluster cluster(with_new_directories());
    cluster.network().hold(
        1, 0, [](const Message& m) { return std::holds_alternative<FormatReport>(m.body); });
    cluster.run_for(3000);
    const std::uint64_t id =
        cluster.clients().command(2, {"HSETEX", "h", "EX", "99", "FIELDS", "1", "f", "v"}, 10'000);
    cluster.run_for(200);
    ASSERT_EQ(cluster.clients().command_reply(id), nullptr);
    if (is_voted) cluster.network().unclog(1, 0);
    cluster.run_for(3500);
    ASSERT_NE(cluster.clients().command_reply(id), nullptr);
    const RedisReply& reply = cluster.clients().command_reply(id)->reply;
    EXPECT_EQ(reply.is_error(), !is_voted) << reply.text;
    EXPECT_EQ(reply.text.find("start them all") == std::string::npos, is_voted) << reply.text;
  }
}

TEST(Membership, OneOlderDirectoryLeavesTheFormatToTheOperator) {
  for (const std::size_t older : {0U, 2U}) {
    Cluster cluster(with_new_directories());
    cluster.processes().crash(older, Disk::kWiped);
    cluster.disks().set_format(older, 1);
    ASSERT_TRUE(cluster.processes().start(older));
    cluster.run_for(10'000);
    EXPECT_EQ(cluster.ring().version(), 1U) << older;
  }
}

TEST(Membership, ANewClusterVotesOnTheOldestFormatOfItsDirectories) {
  for (const std::size_t older : {0U, 2U}) {
    Cluster cluster(with_new_directories());
    cluster.processes().crash(older, Disk::kWiped);
    cluster.disks().set_format(older, 2);
    ASSERT_TRUE(cluster.processes().start(older));
    cluster.run_for(10'000);
    EXPECT_EQ(cluster.ring().format(), 2U) << older;
    EXPECT_EQ(cluster.ring().version(), 2U) << older;
    EXPECT_EQ(cluster.disks().format(older), 2U) << "this node can still be downgraded";
  }
}

TEST(Membership, AClusterOfFormat2WaitsForTheOperatorAndForEveryMember) {
  ClusterOptions options = three_of_four();
  options.voted_format = options.core.format = 2;
  Cluster cluster(options);
  cluster.run_for(10'000);
  EXPECT_EQ(upgrade_at_n1(cluster, {{"n2", kLatestFormat}, {"n3", 2}}).code,
            absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(cluster.ring().format(), 2U);
  EXPECT_EQ(upgrade_at_n1(cluster, {{"n2", kLatestFormat}, {"n3", kLatestFormat}}).code,
            absl::StatusCode::kOk);
  for (const std::size_t node : {0U, 1U, 2U})
    EXPECT_EQ(cluster.disks().format(node), kLatestFormat);
}

// n2 is heard last. By then n3 has said that it is ready, and has been replaced.
TEST(Membership, WhatAMemberSaidOfAnEarlierDirectoryDoesNotCount) {
  Cluster cluster(with_new_directories());
  cluster.network().hold(
      1, 0, [](const Message& m) { return std::holds_alternative<FormatReport>(m.body); });
  cluster.run_for(3000);
  cluster.processes().crash(2, Disk::kWiped);
  cluster.disks().set_format(2, 1);
  ASSERT_TRUE(cluster.processes().start(2));
  cluster.run_for(3000);
  cluster.network().unclog(1, 0);
  cluster.run_for(3000);
  EXPECT_EQ(cluster.ring().version(), 1U);
}

TEST(Membership, TheVoteOnTheFormatNeverComesBetweenAPlanAndItsCommit) {
  std::set<std::uint64_t> versions;
  for (std::int64_t ms = 0; ms < 900; ms += 45) {
    Cluster cluster(with_new_directories());
    const auto ask = [&](ClientChange change) {
      change.deadline = after_ms(cluster.now(), 5000);
      const std::uint64_t id = cluster.clients().change(1, std::move(change));
      cluster.run_until([&] { return cluster.clients().change_reply(id) != nullptr; }, 6000);
      return *cluster.clients().change_reply(id);
    };
    cluster.run_for(ms);
    ClientChange plan;
    plan.change.adds = {{"n4", ""}};
    const ClientChangeReply planned = ask(plan);
    ASSERT_EQ(planned.code, absl::StatusCode::kOk) << ms << ": " << planned.message;
    versions.insert(planned.version);
    cluster.run_for(1000);
    ClientChange commit;
    commit.kind = ClientChange::Kind::kCommit;
    commit.version = planned.version;
    EXPECT_EQ(ask(commit).code, absl::StatusCode::kOk) << ms;
    EXPECT_TRUE(
        cluster.run_until([&] { return cluster.ring().format() == kLatestFormat; }, 30'000));
  }
  EXPECT_EQ(versions, (std::set<std::uint64_t>{2, 3})) << "both orders";
}

TEST(Membership, ACopiedDirectoryServesAtOnceIfOnlyTheFormatHasChanged) {
  Cluster cluster(with_new_directories());
  cluster.run_for(3000);
  ASSERT_EQ(cluster.nodes().version(0), 2U);
  cluster.disks().backup(0);
  for (const std::size_t node : {0U, 1U, 2U}) cluster.processes().stop(node);
  cluster.disks().restore(0);
  ASSERT_TRUE(cluster.processes().start(0));
  EXPECT_TRUE(cluster.inspect().is_fit(0, Partition{0}));
}

// Reads are the only messages that do not wait for the next version.
TEST(Membership, ANodeThatHasNotHeardOfTheFormatStoresNothingThatItReads) {
  Cluster cluster(three_of_four());
  cluster.processes().crash(3, Disk::kKept);  // or it would tell n3
  cluster.run_for(3000);
  const auto is_news = [](const Message& m) {
    return std::holds_alternative<TopologyNews>(m.body);
  };
  cluster.network().hold(0, 2, is_news);
  cluster.network().hold(1, 2, is_news);
  ASSERT_EQ(upgrade_at_n1(cluster, {{"n2", kLatestFormat}, {"n3", kLatestFormat}}).code,
            absl::StatusCode::kOk);
  const WriteResult written = cluster.clients().write_now(0, "k", "new");
  ASSERT_EQ(written.outcome, Outcome::kApplied);
  EXPECT_EQ(cluster.clients().read_now(2, "k").items.at(0).versions.size(), 1U);
  cluster.run_for(1000);
  EXPECT_EQ(cluster.disks().format(2), 1U);
  EXPECT_TRUE(cluster.clients().read_now(2, "k", Level::kOne).items.at(0).versions.empty());

  cluster.network().heal_all();
  cluster.run_for(3000);
  EXPECT_EQ(cluster.disks().format(2), kLatestFormat);
  EXPECT_EQ(cluster.clients().read_now(2, "k", Level::kOne).items.at(0).versions.size(), 1U);
}

}  // namespace
}  // namespace kv::sim::membership_test
