// An unacknowledged command takes effect before the next primary's commands, or is rolled back. An
// acknowledged one is never rolled back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/redis/exec.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/testing/say.h"
#include "node/storage/keys.h"

namespace kv::rollback_test {
namespace {

using sim::Disk;
using testing::StartsWith;

// The parameter is the seed.
class Failover : public testing::TestWithParam<std::uint64_t> {
 protected:
  using Args = std::vector<std::string>;
  static constexpr Partition kOnly{0};

  static sim::ClusterOptions three_nodes() {
    sim::ClusterOptions options;
    options.seed = GetParam();
    options.partitions = 1;
    options.voted_format = options.core.format = kLatestFormat;
    options.redis_layout = BucketLayout::kSingle;
    options.core.scrub.bytes_per_s = 0;  // It would hide replicas that differ.
    options.core.key_cache_bytes = 1 << 20;
    return options;
  }

  sim::Cluster& start(sim::ClusterOptions options = three_nodes()) {
    cluster_.emplace(std::move(options));
    cluster_->run_for(4000);
    EXPECT_EQ(run(0, {"INCRBY", "ann", "100"}), "100");
    EXPECT_EQ(run(0, {"RPUSH", "jobs", "first", "second"}), "2");
    EXPECT_EQ(run(0, {"SET", "login", "old"}), "OK");
    cluster_->run_for(500);
    old_ = primary_seen_by(0);
    a_ = (old_ + 1) % 3;
    b_ = (old_ + 2) % 3;
    return *cluster_;
  }

  std::size_t primary_seen_by(std::size_t node) {
    const auto id = cluster_->clients().control(node, "k", ClientControl::FindPrimary{"redis0"});
    return cluster_->ring().find(cluster_->clients().answer_now(id).reply.text).value().value;
  }
  std::uint64_t ask(std::size_t node, Args args, Level level = Level::kQuorum) {
    return cluster_->clients().command(node, std::move(args), 15'000, level);
  }
  std::string answer(std::uint64_t id) {
    return redis::say(cluster_->clients().answer_now(id).reply);
  }
  std::string run(std::size_t node, Args args, Level level = Level::kQuorum) {
    return answer(ask(node, std::move(args), level));
  }
  static Args transaction(std::vector<Args> commands) {
    redis::Exec exec;
    exec.commands = std::move(commands);
    return redis::encode(exec);
  }
  static Args pay(const std::string& whom) {
    return transaction({{"DECRBY", "ann", "100"},
                        {"INCRBY", whom, "100"},
                        {"LPOP", "jobs"},
                        {"SET", "login", whom}});
  }
  static Args books() {
    return transaction({{"GET", "ann"},
                        {"GET", "bob"},
                        {"GET", "cy"},
                        {"LRANGE", "jobs", "0", "-1"},
                        {"GET", "login"}});
  }
  static constexpr char kNobodyPaid[] = R"(["100" nil nil ["first" "second"] "old"])";
  static constexpr char kBobPaid[] = R"(["0" "100" nil ["second"] "bob"])";
  static constexpr char kCyPaid[] = R"(["0" nil "100" ["second"] "cy"])";

  void withhold_writes(std::size_t from, std::size_t to) {
    cluster_->network().hold(from, to, [](const Message& message) {
      return is_push(message) || std::holds_alternative<SyncPage>(message.body);
    });
  }
  // The primary executes the command, but no other replica gets its writes.
  std::uint64_t run_unheard(std::size_t primary, Args args) {
    for (const std::size_t to : {(primary + 1) % 3, (primary + 2) % 3})
      withhold_writes(primary, to);
    const Clock before = cluster_->inspect().replica(primary, kOnly).clock;
    const std::uint64_t id = ask(primary, std::move(args));
    cluster_->run_for(200);
    EXPECT_NE(cluster_->inspect().replica(primary, kOnly).clock, before);
    EXPECT_EQ(cluster_->clients().command_reply(id), nullptr);
    return id;
  }
  void kill(std::size_t node, Disk disk = Disk::kKept) {
    cluster_->processes().crash(node, disk);
    for (std::size_t to = 0; to < 3; ++to) cluster_->network().unclog(node, to);
    cluster_->run_for(100);
  }
  void revive(std::size_t node, bool keep_actors = true, bool is_same_disk = true) {
    cluster_->processes().restart(node, keep_actors, is_same_disk);
    cluster_->run_for(2000);
  }
  // Only the dead primary has paid Bob, and the next one pays Cy. Afterwards `a_` is the primary.
  void pay_twice() {
    run_unheard(old_, pay("bob"));
    kill(old_);
    EXPECT_EQ(run(a_, pay("cy")), R"([0 100 "first" OK])");
    if (primary_seen_by(a_) != a_) std::swap(a_, b_);
  }

  std::uint64_t rolled_back(std::size_t node) {
    return cluster_->inspect().status(node).rolled_back_writes;
  }
  // Lets the replicas converge, and expects this reply from the data of each.
  void expect_everywhere(const Args& read, const std::string& expected) {
    for (int i = 0; i < 120 && !cluster_->inspect().is_quiet(); ++i) cluster_->run_for(500);
    EXPECT_TRUE(cluster_->inspect().is_quiet()) << cluster_->inspect().difference();
    for (std::size_t node = 0; node < 3; ++node)
      EXPECT_EQ(answer(cluster_->clients().command(node, read, 1000, Level::kOne, {},
                                                   {.may_be_stale = true})),
                expected)
          << "node " << node;
  }

  std::optional<sim::Cluster> cluster_;
  std::size_t old_ = 0;  // The first primary.
  std::size_t a_ = 0;
  std::size_t b_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Seeds, Failover, testing::Range<std::uint64_t>(1, 6));

// ---- Tails that are rolled back ----

TEST_P(Failover, AReturningPrimaryRollsBackAndJournalsItsTail) {
  sim::Cluster& cluster = start();
  pay_twice();
  revive(old_);
  expect_everywhere(books(), kCyPaid);
  EXPECT_GT(rolled_back(old_), 0U);
  EXPECT_TRUE(std::ranges::any_of(
      cluster.inspect().conflicts(old_),
      [](const NotedConflict& noted) { return noted.conflict.lost.value == "bob"; }));
}

TEST_P(Failover, ShardedDatabasesRollBackToo) {
  for (const BucketLayout each : {BucketLayout::kHashed, BucketLayout::kSlots}) {
    sim::ClusterOptions options = three_nodes();
    options.redis_layout = each;
    start(options);
    pay_twice();
    revive(old_);
    expect_everywhere(books(), kCyPaid);
    EXPECT_GT(rolled_back(old_), 0U);
  }
}

TEST_P(Failover, AFollowerMayHaveMissedTheFirstTimeline) {
  sim::ClusterOptions options = three_nodes();
  options.core.database_partitions = {kOnly};
  cluster_.emplace(options).run_for(4000);
  kill(2);
  EXPECT_EQ(run(0, {"INCR", "n"}), "1");
  old_ = primary_seen_by(0);
  run_unheard(old_, {"INCR", "n"});
  kill(old_);
  revive(2);
  EXPECT_EQ(run(2, {"INCR", "n"}), "2");
  revive(old_);
  expect_everywhere({"GET", "n"}, R"("2")");
}

TEST_P(Failover, AReadOfTheNextPrimaryDecidesToo) {
  start();
  run_unheard(old_, pay("bob"));
  kill(old_);
  EXPECT_EQ(run(a_, books()), kNobodyPaid);
  revive(old_);
  expect_everywhere(books(), kNobodyPaid);
}

TEST_P(Failover, ARolledBackCommandIsNeverAcknowledged) {
  sim::Cluster& cluster = start();
  const std::uint64_t id = run_unheard(old_, pay("bob"));
  cluster.network().isolate(old_);
  cluster.run_for(100);
  EXPECT_EQ(run(old_, books(), Level::kOne), kBobPaid);  // Such a read does not keep the tail.
  run(a_, pay("cy"));
  cluster.network().heal_all();
  EXPECT_THAT(answer(id), StartsWith("TIMEOUT"));
  expect_everywhere(books(), kCyPaid);
}

TEST_P(Failover, TheFormerPrimaryServesAgainWithTheOtherFollower) {
  start();
  pay_twice();
  kill(a_);
  revive(old_);
  EXPECT_EQ(run(old_, books()), kCyPaid);
  EXPECT_EQ(run(old_, {"INCR", "ann"}), "1");
  revive(a_);
  expect_everywhere({"GET", "ann"}, R"("1")");
}

TEST_P(Failover, TwoPrimariesInARowLoseTheirPowerAndTheirTails) {
  start();
  pay_twice();
  run_unheard(a_, pay("bob"));
  kill(a_, Disk::kUnsyncedLost);
  revive(old_, /*keep_actors=*/false);
  EXPECT_EQ(run(b_, books()), kCyPaid);
  revive(a_, /*keep_actors=*/false);
  expect_everywhere(books(), kCyPaid);
  EXPECT_GT(rolled_back(a_), 0U);
}

TEST_P(Failover, TheOthersServeWhileTheFormerPrimaryCatchesUp) {
  sim::Cluster& cluster = start();
  run_unheard(old_, pay("bob"));
  cluster.network().isolate(old_);
  cluster.run_for(100);
  sim::WriteOptions at_one;
  at_one.level = Level::kOne;
  cluster.clients().write_now(old_, "plain", "kept", at_one);
  run(a_, pay("cy"));
  cluster.network().heal_all();
  for (const std::size_t from : {a_, b_}) withhold_writes(from, old_);
  cluster.run_for(50);
  int count = 0;
  for (const Level level : {Level::kQuorum, Level::kOne, Level::kQuorum})
    for (const std::size_t node : {a_, b_, old_})
      EXPECT_EQ(run(node, {"INCR", "n"}, level), absl::StrCat(++count))
          << "node " << node << ", formerly " << old_;
  EXPECT_EQ(rolled_back(old_), 0U);
  cluster.network().heal_all();
  expect_everywhere(books(), kCyPaid);
}

TEST_P(Failover, WritesOfOtherBucketsInsideTheTailSurvive) {
  sim::Cluster& cluster = start();
  run_unheard(old_, pay("bob"));
  sim::WriteOptions at_one;
  at_one.level = Level::kOne;
  cluster.clients().write_now(old_, "plain", "kept", at_one);
  pay_twice();
  revive(old_);
  expect_everywhere(books(), kCyPaid);
  EXPECT_EQ(cluster.inspect().value(b_, "plain"), "kept");
}

// The sweep adds so many keys to the tail that they need a full transfer.
TEST_P(Failover, AFlushAndItsSweepAreUndone) {
  sim::ClusterOptions options = three_nodes();
  options.core.replication.page.bytes = 1000;
  options.core.orders.leaves_at_once = 8;
  sim::Cluster& cluster = start(options);
  for (int i = 0; i < 400; ++i) run(old_, {"SADD", "set", absl::StrCat(i)});
  run_unheard(old_, {redis::kFlush, ""});
  cluster.network().isolate(old_);
  cluster.run_for(3000);
  EXPECT_EQ(run(a_, {"SADD", "set", "new"}), "1");
  cluster.network().heal_all();
  expect_everywhere({"SCARD", "set"}, "401");
  expect_everywhere(books(), kNobodyPaid);
}

TEST_P(Failover, ARestoredTtlExpires) {
  sim::Cluster& cluster = start();
  EXPECT_EQ(run(old_, {"SET", "session", "v", "EX", "20"}), "OK");
  run_unheard(old_, {"PERSIST", "session"});
  pay_twice();
  revive(old_);
  cluster.run_for(60'000);
  expect_everywhere({"GET", "session"}, "nil");
  for (const auto& [key, versions] : cluster.inspect().objects(old_, kOnly))
    EXPECT_FALSE(key.starts_with(cluster.keys().stored_by_redis("session")));
}

TEST_P(Failover, ATailIsRolledBackAfterTheLogsWereCut) {
  sim::ClusterOptions options = three_nodes();
  options.core.max_log_entries = 2;
  sim::Cluster& cluster = start(options);
  run_unheard(old_, pay("bob"));
  cluster.network().isolate(old_);
  cluster.run_for(1000);
  ASSERT_FALSE(cluster.inspect().replica(old_, kOnly).cut.empty());
  run(a_, pay("cy"));
  cluster.run_for(1000);
  cluster.network().heal_all();
  expect_everywhere(books(), kCyPaid);
}

TEST_P(Failover, ATailIsRolledBackOnLowDisks) {
  sim::Cluster& cluster = start();
  pay_twice();
  cluster.processes().restart(old_, true);
  for (std::size_t node = 0; node < 3; ++node)
    cluster.nodes().set_low_disk(node, "the disk is low");
  cluster.run_for(3000);
  EXPECT_GT(rolled_back(old_), 0U);
  for (std::size_t node = 0; node < 3; ++node) cluster.nodes().set_low_disk(node, "");
  expect_everywhere(books(), kCyPaid);
}

TEST_P(Failover, ARollbackSurvivesACrashAfterAnyCommit) {
  sim::ClusterOptions options = three_nodes();
  options.core.replication.page.bytes = 200;
  for (int commits = 1;; ++commits) {
    SCOPED_TRACE(commits);
    sim::Cluster& cluster = start(options);
    pay_twice();
    cluster.effects().crash_after_commit(
        [this, left = commits](std::size_t node, const Effects& effects) mutable {
          return node == old_ && !effects.batch.empty() && --left == 0;
        });
    revive(old_);
    if (cluster.nodes().is_up(old_)) break;
    const bool loses_power = GetParam() % 2 == 0;
    if (loses_power) cluster.processes().crash(old_, Disk::kUnsyncedLost);
    revive(old_, !loses_power);
    expect_everywhere(books(), kCyPaid);
  }
}

TEST_P(Failover, ACopyOfTheDiskFromBeforeTheRollbackIsRolledBackAgain) {
  sim::Cluster& cluster = start();
  pay_twice();
  cluster.disks().backup(old_);
  revive(old_);
  expect_everywhere(books(), kCyPaid);
  kill(old_);
  cluster.disks().restore(old_);
  revive(old_, /*keep_actors=*/false, /*is_same_disk=*/false);
  expect_everywhere(books(), kCyPaid);
}

TEST_P(Failover, MessagesMayBeLostRepeatedAndReordered) {
  sim::Cluster& cluster = start();
  pay_twice();
  cluster.network().set_faults({200, 200, true, 50, 20'000, 200});
  revive(old_);
  cluster.run_for(20'000);
  cluster.network().set_faults({});
  expect_everywhere(books(), kCyPaid);
}

// ---- Tails that stay ----

TEST_P(Failover, ACommandThatReachedOneFollowerComesFirst) {
  for (const bool reaches_a : {false, true}) {
    start();
    withhold_writes(old_, reaches_a ? b_ : a_);
    EXPECT_EQ(run(old_, pay("bob")), R"([0 100 "first" OK])");
    kill(old_);
    EXPECT_EQ(run(a_, books()), kBobPaid);
    revive(old_);
    expect_everywhere(books(), kBobPaid);
  }
}

// The followers refuse every repair, because it would bring a value. So they must get each push.
TEST_P(Failover, DeletesAreAcknowledgedWhileLowDisksChangeTheirTimeline) {
  sim::Cluster& cluster = start();
  for (int i = 0; i < 60; ++i) run(old_, {"SET", absl::StrCat("k", i), "v"}, Level::kAll);
  for (const std::size_t node : {a_, b_}) cluster.nodes().set_low_disk(node, "the disk is low");
  cluster.run_for(500);
  EXPECT_EQ(run(old_, {"SET", "note", "kept"}, Level::kOne), "OK");
  kill(old_);
  for (int i = 0; i < 60; ++i) {
    if (i == 10) revive(old_);
    ASSERT_EQ(run(a_, {"DEL", absl::StrCat("k", i)}), "1") << i;
  }
  for (const std::size_t node : {a_, b_}) cluster.nodes().set_low_disk(node, "");
  expect_everywhere({"GET", "note"}, R"("kept")");
}

TEST_P(Failover, WithoutASuccessorTheTailComesFirst) {
  start();
  run_unheard(old_, pay("bob"));
  kill(old_);
  revive(old_);
  EXPECT_EQ(run(a_, books()), kBobPaid);
  expect_everywhere(books(), kBobPaid);
}

// The successor's partner may be left in a timeline that nobody opens.
TEST_P(Failover, TheSuccessorMayDieAfterAnyCommit) {
  for (int commits = 1;; ++commits) {
    SCOPED_TRACE(commits);
    sim::Cluster& cluster = start();
    run_unheard(old_, pay("bob"));
    kill(old_);
    run(a_, books(), Level::kOne);
    if (primary_seen_by(a_) != a_) std::swap(a_, b_);
    cluster.effects().crash_after_commit(
        [this, left = commits](std::size_t node, const Effects& effects) mutable {
          return node == a_ && !effects.batch.empty() && --left == 0;
        });
    const std::uint64_t id = ask(a_, pay("cy"));
    cluster.run_for(1000);
    if (cluster.clients().command_reply(id) != nullptr) break;
    ASSERT_FALSE(cluster.nodes().is_up(a_));
    revive(old_);
    cluster.run_for(3000);
    EXPECT_EQ(cluster.inspect().replica(old_, kOnly).clock,
              cluster.inspect().replica(b_, kOnly).clock);
    const std::string seen = run(b_, books());
    EXPECT_THAT(seen, testing::AnyOf(kNobodyPaid, kBobPaid, kCyPaid));
    revive(a_);
    expect_everywhere(books(), seen);
  }
}

// The second command changes nothing, but its reply relies on the tail.
TEST_P(Failover, AWriteAtOneKeepsTheTailThatItSaw) {
  for (const std::string member : {"second", "first"}) {
    sim::Cluster& cluster = start();
    run_unheard(old_, {"SADD", "set", "first"});
    cluster.network().isolate(old_);
    cluster.run_for(1000);
    EXPECT_EQ(run(old_, {"SADD", "set", member}, Level::kOne), member == "first" ? "0" : "1");
    kill(old_);
    EXPECT_EQ(run(a_, {"SADD", "set", "other"}), "1");
    cluster.network().heal_all();
    revive(old_);
    expect_everywhere({"SMISMEMBER", "set", "first", member, "other"}, "[1 1 1]");
  }
}

TEST_P(Failover, AWriteAtOneBeforeTheTailStays) {
  start();
  for (const std::size_t to : {a_, b_}) withhold_writes(old_, to);
  EXPECT_EQ(run(old_, {"SET", "note", "kept"}, Level::kOne), "OK");
  pay_twice();
  revive(old_);
  expect_everywhere({"GET", "note"}, R"("kept")");
}

TEST_P(Failover, AReplicatedWriteAtOneDoesNotPreventARollback) {
  sim::Cluster& cluster = start();
  EXPECT_EQ(run(old_, {"SET", "note", "kept"}, Level::kOne), "OK");
  cluster.run_for(100);
  pay_twice();
  revive(old_);
  expect_everywhere(books(), kCyPaid);
}

TEST_P(Failover, ACommandStaysIfTheReplicaThatAcknowledgedItLosesIt) {
  for (const Disk loss : {Disk::kUnsyncedLost, Disk::kWiped}) {
    sim::Cluster& cluster = start();
    withhold_writes(old_, a_);
    withhold_writes(b_, a_);
    EXPECT_EQ(run(old_, {"SET", "note", "kept"}), "OK");
    cluster.processes().crash(b_, loss);
    kill(old_);
    cluster.network().heal_all();
    revive(b_, /*keep_actors=*/false, loss != Disk::kWiped);
    EXPECT_EQ(run(a_, pay("cy")), R"([0 100 "first" OK])");
    revive(old_);
    expect_everywhere({"GET", "note"}, R"("kept")");
  }
}

// A move that is aborted resets the timelines of all replicas but one that sleeps through it.
TEST_P(Failover, ATimelineFromBeforeAResetDeposesNobody) {
  sim::Cluster& cluster = start();
  pay_twice();
  revive(old_);
  kill(a_);
  for (const std::size_t node : {old_, b_}) {
    kill(node);
    storage::WriteBatch reset;
    reset.erase(storage::Family::kMeta, storage::timeline_key(kOnly));
    ASSERT_TRUE(cluster.disks().engine(node).commit(reset).ok());
  }
  for (const std::size_t node : {old_, b_}) revive(node);
  EXPECT_EQ(run(b_, {"SET", "note", "kept"}), "OK");
  revive(a_);
  expect_everywhere({"GET", "note"}, R"("kept")");
}

// If the former primary still rolled back, equal clocks would describe different data.
TEST_P(Failover, ATailStaysOnceAnEmptyReplicaHasCopiedIt) {
  sim::Cluster& cluster = start();
  pay_twice();
  kill(a_);
  kill(b_, Disk::kWiped);
  revive(old_);
  revive(b_, /*keep_actors=*/false, /*is_same_disk=*/false);
  ASSERT_EQ(cluster.inspect().replica(old_, kOnly).clock,
            cluster.inspect().replica(b_, kOnly).clock);
  kill(b_);
  revive(a_);
  revive(b_);
  expect_everywhere(transaction({{"GET", "bob"}, {"GET", "cy"}}), R"(["100" "100"])");
}

}  // namespace
}  // namespace kv::rollback_test
