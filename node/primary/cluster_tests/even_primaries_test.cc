// The primaries of sharded and slot databases return to their owners, and no client notices.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "node/core/testing/cluster.h"

namespace kv::even_primaries_test {
namespace {

using testing::UnorderedElementsAre;

// Clients at all members increment one counter in each partition.
class CountingCluster : public sim::Cluster {
 public:
  static sim::ClusterOptions options(std::size_t nodes, std::uint32_t partitions,
                                     BucketLayout layout = BucketLayout::kSlots) {
    sim::ClusterOptions all;
    all.shards.assign(nodes, 1);
    all.partitions = partitions;
    all.voted_format = all.core.format = kLatestFormat;
    all.redis_layout = layout;
    all.core.votes = true;
    return all;
  }

  explicit CountingCluster(const sim::ClusterOptions& all, Level level = Level::kQuorum)
      : Cluster(all), level_(level) {
    for (int i = 0; i < 2000; ++i)
      keys_.emplace(keys().partition_of_redis(std::to_string(i)), std::to_string(i));
    run_for(4000);
  }

  // Expects that the replies for each counter are exactly the next numbers.
  void count() {
    std::map<std::string, std::vector<std::uint64_t>> asked;
    for (const auto& [partition, key] : keys_)
      for (std::size_t node = 0; node < size(); ++node)
        if (nodes().is_up(node) && nodes().is_member(node))
          asked[key].push_back(clients().command(node, {"INCR", key}, 10'000, level_));
    for (const auto& [key, ids] : asked) {
      std::set<std::int64_t> given, expected;
      for (const std::uint64_t id : ids) {
        const RedisReply reply = clients().answer_now(id).reply;
        EXPECT_FALSE(reply.is_error()) << reply.text;
        given.insert(reply.number);
        expected.insert(++values_[key]);
      }
      EXPECT_EQ(given, expected);
    }
  }

  void restart_after_failover(std::size_t node) {
    run_for(500);
    processes().crash(node, sim::Disk::kKept);
    run_for(1000);
    count();
    processes().restart(node, true);
    run_for(1000);
  }

  std::vector<std::uint64_t> primaries() const {
    std::vector<std::uint64_t> counts(size());
    for (std::size_t node = 0; node < size(); ++node)
      counts[node] = inspect().status(node).redis_homes;
    return counts;
  }

  std::size_t replica_at(std::size_t place) const {
    return ring().replicas(Partition{0})[place].value;
  }

 private:
  const Level level_;
  std::map<Partition, std::string> keys_;
  std::map<std::string, std::int64_t> values_;
};

TEST(EvenPrimaries, ReturnWithinThirtySecondsOfARollingRestart) {
  for (const BucketLayout layout : {BucketLayout::kHashed, BucketLayout::kSlots}) {
    CountingCluster cluster(CountingCluster::options(3, 64, layout));
    for (std::size_t node = 0; node < 3; ++node) cluster.restart_after_failover(node);
    EXPECT_EQ(cluster.primaries()[2], 0U);
    cluster.run_for(29'000);
    EXPECT_THAT(cluster.primaries(), UnorderedElementsAre(21, 21, 22));
    cluster.count();
  }
}

TEST(EvenPrimaries, AHandoverUnderLoadFailsAndRepeatsNoCommand) {
  for (const Level level : {Level::kOne, Level::kQuorum, Level::kAll}) {
    CountingCluster cluster(CountingCluster::options(3, 4), level);
    cluster.nodes().set_low_disk(2, "disk full");
    cluster.run_for(500);
    for (int i = 0; i < 50; ++i) cluster.clients().command_now(0, {"GET", std::to_string(i)});
    ASSERT_EQ(cluster.primaries()[2], 0U);
    cluster.nodes().set_low_disk(2, "");
    cluster.network().set_faults({.min_delay_us = 1000, .max_delay_us = 5000});
    cluster.run_for(1000);
    for (const Instant end = after_ms(cluster.now(), 5000); cluster.now() < end && !HasFailure();)
      cluster.count();
    EXPECT_THAT(cluster.primaries(), UnorderedElementsAre(1, 1, 2));
    for (std::size_t node = 0; node < 3; ++node)
      EXPECT_EQ(cluster.inspect().status(node).rolled_back_writes, 0U);
  }
}

TEST(EvenPrimaries, NewNodesGetTheirShareWithinThirtySecondsOfTheJoin) {
  sim::ClusterOptions options = CountingCluster::options(5, 64);
  options.members = 3;
  CountingCluster cluster(options);
  cluster.count();
  ClientChange change;
  change.deadline = after_ms(cluster.now(), 10'000);
  change.change.adds = {{"n4", "", "n4:1", "n4:2"}, {"n5", "", "n5:1", "n5:2"}};
  cluster.clients().change(0, change);
  cluster.run_for(1000);
  change.kind = ClientChange::Kind::kCommit;
  change.version = cluster.nodes().version(0);
  cluster.clients().change(0, change);
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.nodes().is_member(4) && cluster.inspect().is_settled(); }, 120'000));
  cluster.count();
  cluster.run_for(29'000);
  EXPECT_THAT(cluster.primaries(), UnorderedElementsAre(12, 13, 13, 13, 13));
  cluster.count();
}

TEST(EvenPrimaries, EachRegionSpreadsItsOwn) {
  sim::ClusterOptions options = CountingCluster::options(4, 8);
  options.n = 4;
  options.regions = {"eu", "eu", "us", "us"};
  options.region_delay_us = 50'000;
  CountingCluster cluster(options);
  cluster.processes().crash(0, sim::Disk::kKept);
  cluster.run_for(1000);
  for (int i = 0; i < 200; ++i)
    for (const std::size_t node : {1U, 2U})
      cluster.clients().command_now(node, {"SET", std::to_string(i), "v"});
  cluster.processes().restart(0, true);
  EXPECT_THAT(cluster.primaries(), testing::ElementsAre(0, 8, 4, 4));
  cluster.run_for(30'000);
  EXPECT_THAT(cluster.primaries(), testing::Each(4));
}

TEST(EvenPrimaries, AnOwnerThatReachesFewerReplicasWaits) {
  CountingCluster cluster(CountingCluster::options(3, 1));
  const std::size_t owner = cluster.replica_at(0);
  cluster.restart_after_failover(owner);
  cluster.network().cut(owner, cluster.replica_at(2));
  cluster.run_for(30'000);
  EXPECT_EQ(cluster.primaries()[owner], 0U);
  cluster.network().heal_all();
  cluster.run_for(30'000);
  EXPECT_EQ(cluster.primaries()[owner], 1U);
}

TEST(EvenPrimaries, ACommandInFlightDoesNotReelectAnOwnerThatIsLowOnDisk) {
  CountingCluster cluster(CountingCluster::options(3, 1), Level::kOne);
  const std::size_t owner = cluster.replica_at(0);
  const std::size_t with_space = cluster.replica_at(2);
  cluster.count();
  cluster.nodes().set_low_disk(cluster.replica_at(1), "disk full");
  cluster.run_for(1000);
  ASSERT_EQ(cluster.primaries()[owner], 1U);

  // The forwarded command and the owner's resignation cross on the network.
  cluster.network().set_faults({.min_delay_us = 20'000, .max_delay_us = 21'000});
  cluster.nodes().set_low_disk(owner, "disk full");
  const std::uint64_t id =
      cluster.clients().command(with_space, {"SET", "k", "v"}, 10'000, Level::kOne);
  EXPECT_EQ(cluster.clients().answer_now(id).reply.text, "OK");
  cluster.run_for(2000);
  EXPECT_EQ(cluster.primaries()[owner], 0U);
  EXPECT_EQ(cluster.primaries()[with_space], 1U);
}

TEST(EvenPrimaries, AnOwnerThatLacksWritesWaits) {
  CountingCluster cluster(CountingCluster::options(3, 1), Level::kOne);
  const std::size_t owner = cluster.replica_at(0);
  cluster.restart_after_failover(owner);
  for (const std::size_t place : {1U, 2U})
    cluster.network().hold(cluster.replica_at(place), owner, [](const Message& message) {
      return is_push(message) || is_anti_entropy(message);
    });
  cluster.count();
  cluster.run_for(30'000);
  EXPECT_EQ(cluster.primaries()[owner], 0U);
  for (const std::size_t place : {1U, 2U})
    cluster.network().unclog(cluster.replica_at(place), owner);
  cluster.run_for(30'000);
  EXPECT_EQ(cluster.primaries()[owner], 1U);
  cluster.count();
}

TEST(EvenPrimaries, AnUnshardedDatabaseKeepsItsPrimary) {
  CountingCluster cluster(CountingCluster::options(3, 1, BucketLayout::kSingle));
  cluster.restart_after_failover(cluster.replica_at(0));
  cluster.run_for(30'000);
  EXPECT_EQ(cluster.primaries()[cluster.replica_at(1)], 1U);
}

}  // namespace
}  // namespace kv::even_primaries_test
