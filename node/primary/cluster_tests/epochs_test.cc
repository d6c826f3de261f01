// Above level ONE, the primaries of one region never grant the same thing twice.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "node/core/testing/cluster.h"
#include "node/redis/testing/say.h"

namespace kv::epochs_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

sim::ClusterOptions with_replicas(std::uint32_t replicas, std::vector<std::string> regions = {}) {
  sim::ClusterOptions options;
  options.shards.assign(replicas, 1);
  options.n = replicas;
  options.regions = std::move(regions);
  options.region_delay_us = 50'000;
  options.partitions = 1;
  options.voted_format = options.core.format = kLatestFormat;
  options.redis_layout = BucketLayout::kSingle;
  options.core.votes = true;
  return options;
}

bool is_not_a_query(const Message& message) {
  return !std::holds_alternative<ReadRequest>(message.body);
}

class Fencing : public testing::Test {
 protected:
  explicit Fencing(const sim::ClusterOptions& options = with_replicas(3)) : cluster_(options) {
    cluster_.run_for(4000);
  }

  std::uint64_t ask(std::size_t node, std::vector<std::string> args, Level level = Level::kQuorum) {
    return cluster_.clients().command(node, std::move(args), 10'000, level, {},
                                      {.durability = durability_});
  }
  std::string answer(std::uint64_t id) {
    return redis::say(cluster_.clients().answer_now(id).reply);
  }
  std::string run(std::size_t node, std::vector<std::string> args, Level level = Level::kQuorum) {
    return answer(ask(node, std::move(args), level));
  }
  // Opens an epoch, and returns its primary.
  std::size_t start() {
    EXPECT_EQ(run(0, {"RPUSH", "jobs", "first", "second"}), "2");
    cluster_.run_for(500);
    const auto id = cluster_.clients().control(0, "k", ClientControl::FindPrimary{"redis0"});
    return cluster_.ring().find(cluster_.clients().answer_now(id).reply.text).value().value;
  }
  // The node's commands are executed, but nobody hears of them.
  void muffle(std::size_t node) {
    for (std::size_t to = 0; to < cluster_.size(); ++to)
      if (to != node) cluster_.network().hold(node, to, is_not_a_query);
  }
  void unmuffle(std::size_t node) {
    for (std::size_t to = 0; to < cluster_.size(); ++to)
      if (to != node) cluster_.network().unclog(node, to);
  }
  void count_for(int ms, const std::vector<std::size_t>& nodes) {
    for (int i = 0; i < ms; i += 2) {
      for (const std::size_t node : nodes) counted_.push_back(ask(node, {"INCR", "n"}));
      cluster_.run_for(2);
    }
  }
  void expect_each_number_once() {
    std::set<std::int64_t> numbers;
    for (const std::uint64_t id : counted_) {
      const RedisReply reply = cluster_.clients().answer_now(id).reply;
      ASSERT_FALSE(reply.is_error()) << reply.text;
      ASSERT_TRUE(numbers.insert(reply.number).second) << reply.number << " was granted twice";
    }
    EXPECT_EQ(*numbers.rbegin(), std::ssize(counted_));
  }
  std::uint64_t change(ClientChange wanted) {
    wanted.deadline = after_ms(cluster_.now(), 5000);
    return cluster_.clients().change(0, std::move(wanted));
  }

  Durability durability_ = Durability::kOs;
  std::vector<std::uint64_t> counted_;
  sim::Cluster cluster_;
};

class FencingAmong : public Fencing, public testing::WithParamInterface<std::uint32_t> {
 protected:
  FencingAmong() : Fencing(with_replicas(GetParam())) {}
};
INSTANTIATE_TEST_SUITE_P(Replicas, FencingAmong, testing::Values(3U, 5U));

TEST_P(FencingAmong, ADeposedPrimaryAcknowledgesNothing) {
  const std::size_t old = start();
  const std::size_t other = (old + 1) % cluster_.size();
  muffle(old);
  const std::vector writes{ask(old, {"INCR", "n"}), ask(old, {"LPOP", "jobs"}),
                           ask(old, {"SET", "lock", "old", "NX"})};
  cluster_.run_for(10);
  const std::vector reads{ask(old, {"GET", "lock"}), ask(old, {"SET", "lock", "late", "NX"})};
  cluster_.run_for(10);
  cluster_.network().isolate(old);
  cluster_.run_for(100);
  EXPECT_EQ(run(other, {"INCR", "n"}), "1");
  EXPECT_EQ(run(other, {"LPOP", "jobs"}), "\"first\"");
  EXPECT_EQ(run(other, {"SET", "lock", "new", "NX"}), "OK");
  unmuffle(old);
  cluster_.network().heal_all();
  for (const std::uint64_t id : writes)
    EXPECT_THAT(answer(id), StartsWith("TIMEOUT the command was executed"));
  for (const std::uint64_t id : reads) EXPECT_THAT(answer(id), StartsWith("NOREPLICAS"));
  EXPECT_EQ(run(old, {"LPOP", "jobs"}), "\"second\"");
}

TEST_P(FencingAmong, PromisesSurviveAPowerFailure) {
  durability_ = Durability::kDisk;
  const std::size_t old = start();
  muffle(old);
  const std::uint64_t stale = ask(old, {"INCR", "n"});
  cluster_.run_for(10);
  cluster_.network().isolate(old);
  cluster_.run_for(100);
  ASSERT_EQ(run((old + 1) % cluster_.size(), {"INCR", "n"}), "1");
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if (node == old) continue;
    cluster_.processes().crash(node, sim::Disk::kUnsyncedLost);
    cluster_.processes().restart(node, false);
  }
  unmuffle(old);
  cluster_.network().heal_all();
  EXPECT_THAT(answer(stale), HasSubstr("lost its majority"));
}

TEST_P(FencingAmong, AHandOverFailsNoCommand) {
  durability_ = Durability::kDisk;
  const std::size_t old = start();
  const std::vector clients{(old + 1) % cluster_.size(), (old + 2) % cluster_.size()};
  count_for(50, clients);
  cluster_.clients().control(old, "k", ClientControl::HandOver{});
  count_for(400, clients);
  expect_each_number_once();
  EXPECT_EQ(cluster_.inspect().status(old).redis_homes, 0U);
}

TEST_F(Fencing, APrimaryThatFrozeDuringItsQueryGrantsNothingTwice) {
  const std::size_t old = start();
  for (const std::size_t other : {(old + 1) % 3, (old + 2) % 3}) cluster_.nodes().pause(other, 20);
  const std::uint64_t stale = ask(old, {"INCR", "n"});
  cluster_.run_for(10);
  cluster_.nodes().pause(old, 3000);
  cluster_.run_for(1000);
  cluster_.network().give_up(old, 2010);
  cluster_.run_for(100);
  EXPECT_EQ(run((old + 1) % 3, {"INCR", "n"}), "1");
  EXPECT_EQ(answer(stale), "2");
}

TEST_F(Fencing, AnInterruptionWithoutASuccessorOnlyDelays) {
  const std::size_t primary = start();
  muffle(primary);
  const std::uint64_t write = ask(primary, {"INCR", "n"});
  cluster_.run_for(10);
  const std::uint64_t read = ask(primary, {"GET", "n"});
  cluster_.run_for(10);
  cluster_.network().isolate(primary);
  cluster_.run_for(300);
  EXPECT_EQ(cluster_.clients().command_reply(read), nullptr) << "the write may yet be lost";
  unmuffle(primary);
  cluster_.network().heal_all();
  EXPECT_EQ(answer(write), "1");
  EXPECT_EQ(answer(read), "\"1\"");
}

TEST_F(Fencing, AQueryUsesAReplicaThatConnectedAfterItBegan) {
  const std::size_t primary = start();
  cluster_.network().isolate((primary + 1) % 3);
  cluster_.network().clog(primary, (primary + 2) % 3);
  cluster_.run_for(100);
  const std::uint64_t id = ask(primary, {"INCR", "n"});
  cluster_.run_for(10);
  cluster_.network().heal(primary, (primary + 1) % 3);
  cluster_.run_for(100);
  cluster_.processes().crash((primary + 2) % 3, sim::Disk::kKept);
  EXPECT_EQ(answer(id), "1");
}

TEST_F(Fencing, AMinorityServesLevelOneAndItsWritesMerge) {
  const std::size_t old = start();
  cluster_.network().isolate(old);
  cluster_.run_for(100);
  EXPECT_THAT(run(old, {"INCR", "n"}), StartsWith("NOREPLICAS"));
  EXPECT_EQ(run(old, {"INCR", "n"}, Level::kOne), "1");
  EXPECT_EQ(run((old + 1) % 3, {"INCR", "n"}), "1");
  cluster_.network().heal_all();
  cluster_.run_for(2000);
  EXPECT_EQ(run(old, {"INCR", "n"}), "3");
}

TEST_F(Fencing, TwoPrimariesThatShareOnlyAVoterSettleOnOne) {
  const std::size_t old = start();
  cluster_.network().isolate(old);
  cluster_.run_for(100);
  ASSERT_EQ(run((old + 1) % 3, {"SET", "k", "v"}), "OK");
  const std::size_t voter =
      (old + (cluster_.inspect().status((old + 1) % 3).redis_homes == 0 ? 1 : 2)) % 3;
  cluster_.network().heal(old, voter);
  cluster_.run_for(200);
  count_for(500, {0, 1, 2});
  expect_each_number_once();
}

TEST_F(Fencing, TwoPrimariesSettleOnOneAlthoughTheirAnnouncementsAreLost) {
  const std::size_t old = start();
  cluster_.network().isolate(old);
  cluster_.run_for(100);
  ASSERT_EQ(run((old + 1) % 3, {"SET", "k", "v"}, Level::kOne), "OK");
  cluster_.network().heal_all();
  for (const bool is_blocked : {true, false}) {
    for (const std::size_t other : {(old + 1) % 3, (old + 2) % 3}) {
      cluster_.network().block(old, other, is_blocked);
      cluster_.network().block(other, old, is_blocked);
    }
    cluster_.run_for(1200);
    std::size_t primaries = 0;
    for (std::size_t node = 0; node < 3; ++node)
      primaries += cluster_.inspect().status(node).redis_homes;
    EXPECT_EQ(primaries, is_blocked ? 2U : 1U);
  }
}

TEST_F(Fencing, LowDisksStillServeReadsAndDeletesAfterAFailover) {
  const std::size_t old = start();
  for (std::size_t node = 0; node < 3; ++node) cluster_.nodes().set_low_disk(node, "disk full");
  cluster_.run_for(500);
  cluster_.processes().crash(old, sim::Disk::kKept);
  cluster_.run_for(100);
  EXPECT_EQ(run((old + 1) % 3, {"LLEN", "jobs"}), "2");
  EXPECT_EQ(run((old + 2) % 3, {"DEL", "jobs"}), "1");
}

TEST_F(Fencing, AWriteThatLowDisksDoNotConfirmNamesTheCause) {
  const std::size_t primary = start();
  for (const std::size_t node : {(primary + 1) % 3, (primary + 2) % 3})
    cluster_.nodes().set_low_disk(node, "disk full");
  cluster_.run_for(500);
  const std::string reply = run(primary, {"SET", "k", "v"});
  EXPECT_THAT(reply, StartsWith("TIMEOUT"));
  EXPECT_THAT(reply, ::testing::HasSubstr("low on disk space"));
}

TEST_F(Fencing, ALowDiskHandsOverWhenAReplicaWithSpaceReturns) {
  const std::size_t old = start();
  for (const std::size_t node : {(old + 1) % 3, (old + 2) % 3})
    cluster_.nodes().set_low_disk(node, "disk full");
  cluster_.run_for(500);
  ASSERT_EQ(run(old, {"SET", "k", "v"}, Level::kOne), "OK");
  cluster_.processes().crash(old, sim::Disk::kKept);
  cluster_.run_for(100);
  ASSERT_EQ(run((old + 1) % 3, {"LPOP", "jobs"}), "\"first\"");
  cluster_.processes().restart(old, true);
  cluster_.run_for(3000);
  EXPECT_EQ(run(old, {"GET", "k"}), "\"v\"");
  EXPECT_EQ(run(old, {"DEL", "jobs"}), "1");
}

TEST_F(Fencing, ALowDiskFetchesTheMajoritysWritesBeforeItGrants) {
  const std::size_t old = start();
  const std::size_t next =
      cluster_.ring().replicas(cluster_.keys().partition_of_redis("k")).at(1).value;
  ASSERT_NE(next, old);
  cluster_.network().cut(old, next);
  for (std::size_t node = 0; node < 3; ++node) cluster_.nodes().set_low_disk(node, "disk full");
  cluster_.run_for(500);
  ASSERT_EQ(run(old, {"LPOP", "jobs"}), "\"first\"");
  cluster_.processes().crash(old, sim::Disk::kKept);
  cluster_.run_for(100);
  EXPECT_EQ(run(next, {"LPOP", "jobs"}), "\"second\"");
}

TEST_F(Fencing, ALowDiskConfirmsNoPopOfAnElementWhoseMoveItRefused) {
  const std::size_t primary = start();
  cluster_.nodes().set_low_disk((primary + 1) % 3, "disk full");
  cluster_.network().hold((primary + 2) % 3, primary, is_not_a_query);
  cluster_.run_for(100);
  ask(primary, {"LMOVE", "jobs", "taken", "LEFT", "LEFT"});
  ask(primary, {"SET", "k", "v"});  // A low disk would accept a repair that only deletes.
  cluster_.run_for(500);
  EXPECT_THAT(run(primary, {"LPOP", "taken"}), StartsWith("TIMEOUT"));
  EXPECT_EQ(run(primary, {"LPOP", "jobs"}), "\"second\"");
}

// The primary's pages are small and slow, so a replica needs seconds to catch up.
class FencingDuringARepair : public Fencing {
 protected:
  FencingDuringARepair() : Fencing(options()) {}
  static sim::ClusterOptions options() {
    sim::ClusterOptions options = with_replicas(3);
    options.core.replication.page.bytes = 4096;
    return options;
  }
  void return_far_behind(std::size_t node) {
    for (int i = 0; i < 2000; ++i)
      ASSERT_EQ(run((node + 1) % 3, {"SET", std::to_string(i), std::string(1000, 'v')}), "OK");
    for (const std::size_t from : {(node + 1) % 3, (node + 2) % 3})
      cluster_.network().set_link_faults(from, node,
                                         {.min_delay_us = 50'000, .max_delay_us = 50'000});
    cluster_.network().heal_all();
    cluster_.run_for(500);
  }
};

TEST_F(FencingDuringARepair, AFormerPrimaryThatRollsBackStallsNobody) {
  const std::size_t old = start();
  muffle(old);
  ask(old, {"INCR", "n"});
  cluster_.run_for(10);
  cluster_.network().isolate(old);
  cluster_.run_for(100);
  unmuffle(old);
  return_far_behind(old);
  EXPECT_EQ(run((old + 1) % 3, {"INCR", "n"}), "1");
  EXPECT_EQ(run(old, {"INCR", "n"}), "2");
  EXPECT_EQ(cluster_.inspect().status(old).rolled_back_writes, 0U) << "it is still catching up";
  EXPECT_TRUE(cluster_.run_until(
      [&] { return cluster_.inspect().status(old).rolled_back_writes > 0; }, 300'000));
}

TEST_F(FencingDuringARepair, ACommandOutlastsItsDeadlineWhileItsVoterCatchesUp) {
  const std::size_t primary = start();
  cluster_.network().isolate((primary + 2) % 3);
  cluster_.run_for(100);
  return_far_behind((primary + 2) % 3);
  cluster_.processes().crash((primary + 1) % 3, sim::Disk::kKept);
  const auto id = cluster_.clients().command(primary, {"INCR", "n"}, 500, Level::kQuorum, {},
                                             {.is_patient = true});
  cluster_.run_for(600);
  ASSERT_EQ(cluster_.clients().command_reply(id), nullptr);
  ASSERT_TRUE(
      cluster_.run_until([&] { return cluster_.clients().command_reply(id) != nullptr; }, 300'000));
  EXPECT_EQ(answer(id), "1");
}

class FencingDuringAMove : public Fencing {
 protected:
  FencingDuringAMove() : Fencing(options()) {}
  static sim::ClusterOptions options() {
    sim::ClusterOptions options = with_replicas(5);
    options.n = 3;
    return options;
  }
};

TEST_F(FencingDuringAMove, RemovingThePrimaryFailsNoCommand) {
  const std::size_t old = start();
  ClientChange plan;
  plan.change.removes = {cluster_.ring().node_id(sim::index_of(old))};
  change(plan);
  cluster_.run_for(1000);
  ClientChange commit;
  commit.kind = ClientChange::Kind::kCommit;
  commit.version = cluster_.nodes().version(0);
  change(commit);
  for (int i = 0; i < 100 && cluster_.nodes().is_member(old); ++i)
    count_for(100, {(old + 1) % 5, (old + 2) % 5});
  EXPECT_FALSE(cluster_.nodes().is_member(old));
  expect_each_number_once();
}

class FencingBeforeTheVote : public Fencing {
 protected:
  FencingBeforeTheVote() : Fencing(options()) {}
  static sim::ClusterOptions options() {
    sim::ClusterOptions options = with_replicas(3);
    options.voted_format = options.core.format = 2;
    return options;
  }
  bool has_promise(std::size_t node) {
    return cluster_.disks()
        .engine(node)
        .get(storage::Family::kMeta, storage::promise_key(cluster_.keys().partition_of_redis("k")))
        ->has_value();
  }
};

TEST_F(FencingBeforeTheVote, TheVoteFailsNoCommand) {
  count_for(50, {0, 1, 2});
  EXPECT_FALSE(has_promise(0));
  ClientChange upgrade;
  upgrade.kind = ClientChange::Kind::kUpgrade;
  upgrade.known_formats = {{"n2", kLatestFormat}, {"n3", kLatestFormat}};
  change(upgrade);
  count_for(500, {0, 1, 2});
  expect_each_number_once();
  EXPECT_TRUE(has_promise(0));
}

class FencingInRegions : public Fencing {
 protected:
  FencingInRegions() : Fencing(with_replicas(5, {"eu", "eu", "us", "us", "ap"})) {}
};

TEST_F(FencingInRegions, AnEpochNeedsNoOtherRegion) {
  for (const char* region : {"eu", "us"}) cluster_.network().isolate_region(region);
  for (const std::size_t node : {0U, 2U, 4U}) {
    EXPECT_EQ(run(node, {"INCR", "n"}, Level::kLocal), "1");
    EXPECT_EQ(run(node, {"GET", "n"}, Level::kLocal), "\"1\"");
  }
}

TEST_F(FencingInRegions, QuorumLeavesARegionWithoutAMajority) {
  start();
  cluster_.network().cut(0, 1);
  cluster_.run_for(100);
  count_for(20, {0, 1});
  expect_each_number_once();
  EXPECT_NE(cluster_.regions().site(cluster_.clients().answer_now(ask(0, {"INCR", "n"})).at.value),
            "eu");
}

TEST_F(FencingInRegions, LowDisksServeQuorumReadsOfWritesThatTheyRefused) {
  start();
  for (const std::size_t node : {0U, 1U}) cluster_.nodes().set_low_disk(node, "disk full");
  cluster_.run_for(500);
  ASSERT_EQ(run(2, {"SET", "k", "v"}), "OK");
  EXPECT_EQ(run(0, {"GET", "k"}), "\"v\"");
  for (const std::size_t node : {2U, 3U, 4U}) cluster_.nodes().set_low_disk(node, "disk full");
  cluster_.run_for(500);
  EXPECT_EQ(run(0, {"GET", "k"}), "\"v\"");
  EXPECT_EQ(run(0, {"DEL", "k"}), "1");
}

TEST_F(FencingInRegions, QuorumNeedsThePinnedRegionsMajority) {
  change({.kind = ClientChange::Kind::kPin, .deadline = {}, .pin = {"redis0", "eu"}});
  cluster_.run_for(2000);
  cluster_.processes().crash(1, sim::Disk::kKept);
  cluster_.run_for(1000);
  for (const std::size_t node : {0U, 2U})
    EXPECT_THAT(run(node, {"INCR", "n"}), StartsWith("NOREPLICAS QUORUM needs a majority"));
  EXPECT_EQ(run(2, {"INCR", "n"}, Level::kOne), "1");
}

}  // namespace
}  // namespace kv::epochs_test
