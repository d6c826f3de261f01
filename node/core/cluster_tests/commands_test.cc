// Redis commands on a cluster whose links lose, repeat and cut: afterwards all nodes answer the same.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/redis/testing/say.h"

namespace kv::commands_test {
namespace {

using redis::say;
using sim::Cluster;

class RedisCluster : public testing::Test {
 protected:
  RedisCluster() { cluster_.run_for(3000); }

  // What every node answers.
  std::string ask(const std::vector<std::string>& args) {
    const auto from_replica = [&](std::size_t node) {
      const auto id =
          cluster_.clients().command(node, args, 1000, Level::kOne, {}, {.may_be_stale = true});
      return say(cluster_.clients().answer_now(id).reply);
    };
    const std::string answer = from_replica(0);
    for (std::size_t node = 1; node < cluster_.size(); ++node)
      EXPECT_EQ(from_replica(node), answer) << args[0] << " at " << node;
    return answer;
  }
  void settle() {
    cluster_.network().heal_all();
    cluster_.network().set_faults({});
    EXPECT_TRUE(
        cluster_.run_until([&] { return cluster_.inspect().difference().empty(); }, 120'000))
        << cluster_.inspect().difference();
  }

  Cluster cluster_{{}};
};

TEST(LowDisks, TakeTheDeleteOfALargeKey) {
  sim::ClusterOptions options;
  options.core.orders.leaves_at_once = 1;
  Cluster cluster(options);
  cluster.run_for(3000);
  const std::vector<std::string> add{"SADD", "k", "1", "2", "3", "4", "5", "6", "7", "8"};
  EXPECT_EQ(say(cluster.clients().command_now(0, add, Level::kAll)), "8");
  for (std::size_t node = 0; node < cluster.size(); ++node)
    cluster.nodes().set_low_disk(node, "full");
  EXPECT_EQ(say(cluster.clients().command_now(0, {"DEL", "k"}, Level::kAll)), "1");
}

std::size_t bytes_of_values(const Cluster& cluster, std::size_t node) {
  std::size_t bytes = 0;
  for (std::uint32_t p = 0; p < cluster.ring().partitions(); ++p)
    for (const auto& [key, versions] :
         cluster.inspect().objects(node, Partition{static_cast<std::uint16_t>(p)}))
      for (const Version& version : versions) bytes += version.value.value_or("").size();
  return bytes;
}

TEST(NodeDown, ExpiredKeysStayUnlessThereIsAGrace) {
  for (const std::uint32_t format : {1, 2})
    for (const std::int64_t grace_ms : {0, 5000}) {
      SCOPED_TRACE(absl::StrCat("format ", format, ", grace ", grace_ms));
      sim::ClusterOptions options;
      options.voted_format = format;
      options.core.expiry_grace_ms = grace_ms;
      Cluster cluster(options);
      cluster.run_for(3000);
      cluster.network().isolate(2);
      cluster.run_for(5000);
      const std::string page(1000, 'p');
      EXPECT_EQ(say(cluster.clients().command_now(0, {"SET", "s", page, "PX", "1000"})), "OK");
      EXPECT_EQ(say(cluster.clients().command_now(0, {"HSET", "h", "f", page})), "1");
      EXPECT_EQ(say(cluster.clients().command_now(0, {"PEXPIRE", "h", "1000"})), "1");
      cluster.run_for(5000);
      EXPECT_GE(bytes_of_values(cluster, 0), 2000U) << "the grace is not over";
      cluster.run_for(10'000);
      for (const std::size_t node : {0, 1})
        EXPECT_EQ(bytes_of_values(cluster, node) == 0, grace_ms > 0) << node;
      cluster.network().heal_all();
      EXPECT_TRUE(cluster.run_until([&] { return cluster.inspect().is_quiet(); }, 120'000));
    }
}

TEST(NodeDown, ExpiredValuesOfOtherBucketsLoseTheirBytes) {
  Cluster cluster({});
  cluster.run_for(3000);
  cluster.network().isolate(2);
  cluster.run_for(5000);
  sim::WriteOptions options;
  options.ttl_ms = 2000;
  for (const char* key : {"k", "siblings:k", "fww:k", "register:k", "map:k"})
    cluster.clients().write(0, key, std::string(1000, 'p'), options);
  cluster.run_for(1000);
  EXPECT_EQ(bytes_of_values(cluster, 1), 5000U);
  cluster.run_for(3000);
  for (const std::size_t node : {0, 1}) {
    EXPECT_EQ(bytes_of_values(cluster, node), 0U);
    EXPECT_EQ(cluster.inspect().expired(node), 5U) << "their versions stay";
  }
  cluster.network().heal_all();
  EXPECT_TRUE(cluster.run_until([&] { return cluster.inspect().is_quiet(); }, 120'000));
}

// Replicas that copy a write do not read what it replaces.
TEST(RenewedTimes, LeaveOneEntryInTheIndexOfEachReplica) {
  for (const std::uint32_t format : {1, 2}) {
    sim::ClusterOptions options;
    options.voted_format = format;
    Cluster cluster(options);
    cluster.run_for(3000);
    for (int seconds = 1000; seconds < 1020; ++seconds) {
      EXPECT_EQ(
          say(cluster.clients().command_now(0, {"SET", "k", "v", "EX", absl::StrCat(seconds)})),
          "OK");
      cluster.run_for(100);
    }
    for (std::size_t node = 0; node < cluster.size(); ++node) {
      std::size_t entries = 0;
      const auto count = [&](auto, auto) { return ++entries > 0; };
      EXPECT_TRUE(cluster.disks().engine(node).scan(storage::Family::kMeta, "d", "e", count).ok());
      EXPECT_EQ(entries, 1U) << "format " << format << ", node " << node;
    }
  }
}

TEST_F(RedisCluster, NoNumberIsGivenTwiceWhileNothingIsWrong) {
  std::set<std::string> given;
  for (int i = 0; i < 60; ++i)
    EXPECT_TRUE(given
                    .insert(say(cluster_.clients().command_now(static_cast<std::size_t>(i) % 3,
                                                               {"INCR", "n"})))
                    .second);
  EXPECT_EQ(given.size(), 60U);
}

// Whoever decides, it goes on where the others are.
TEST_F(RedisCluster, NoNumberIsGivenTwiceByANodeThatHasComeBack) {
  std::set<std::string> given;
  const auto count = [&](std::size_t node) {
    const std::string number = say(cluster_.clients().command_now(node, {"INCR", "n"}));
    EXPECT_TRUE(given.insert(number).second) << number << " again, at n" << node + 1;
  };
  for (std::size_t away = 0; away < 3; ++away) {
    for (std::size_t node = 0; node < 3; ++node) count(node);
    cluster_.run_for(100);
    cluster_.processes().crash(away, sim::Disk::kKept);
    cluster_.run_for(5000);
    for (std::size_t i = 1; i < 3; ++i) count((away + i) % 3);
    cluster_.processes().restart(away, true);
    EXPECT_TRUE(cluster_.run_until(
        [&] { return cluster_.inspect().status(away).peers[(away + 1) % 3].up; }, 5000));
    cluster_.run_for(5);
    for (int i = 0; i < 6; ++i) count((away + static_cast<std::size_t>(i)) % 3);
  }
}

TEST_F(RedisCluster, AtQuorumEveryNodeKnowsWhatWasAnsweredAtQuorum) {
  cluster_.network().set_faults({300, 0, true, 50, 20'000});
  int answered = 0;
  for (int i = 0; i < 200; ++i) {
    const std::string value = absl::StrCat("v", i);
    const auto node = static_cast<std::size_t>(i) % 3;
    if (say(cluster_.clients().command_now(node, {"SET", "k", value}, Level::kQuorum)) != "OK")
      continue;
    const std::string read =
        say(cluster_.clients().command_now((node + 1) % 3, {"GET", "k"}, Level::kQuorum));
    if (read.starts_with("NOREPLICAS") || read.starts_with("TRYAGAIN")) continue;
    EXPECT_EQ(read, "\"" + value + "\"");
    ++answered;
  }
  EXPECT_GE(answered, 10);
}

TEST_F(RedisCluster, AtQuorumTheSmallerSideOfAPartitionRefuses) {
  cluster_.network().isolate(2);
  cluster_.run_for(5000);
  EXPECT_EQ(say(cluster_.clients().command_now(0, {"SET", "k", "v", "NX"}, Level::kQuorum)), "OK");
  EXPECT_EQ(say(cluster_.clients().command_now(2, {"SET", "k", "w", "NX"}, Level::kQuorum)),
            "NOREPLICAS QUORUM needs 2 of the key's 3 replicas and 1 is reachable from n3 (not: "
            "n1, n2); the command was not executed");
  EXPECT_EQ(say(cluster_.clients().command_now(2, {"GET", "k"})), "nil");
}

TEST_F(RedisCluster, AClientSeesItsOwnWritesAtItsNode) {
  for (int i = 0; i < 60; ++i) {
    const std::string key = absl::StrCat("k", i);
    cluster_.clients().command_now(1, {"SET", key, "5"});
    EXPECT_EQ(say(cluster_.clients().command_now(1, {"INCR", key})), "6") << key;
    EXPECT_EQ(say(cluster_.clients().command_now(1, {"GET", key})), "\"6\"") << key;
  }
}

TEST_F(RedisCluster, BothSidesOfAPartitionGoOnAndTheirAdditionsAllCount) {
  cluster_.clients().command_now(0, {"SET", "n", "100"});
  cluster_.run_for(100);
  cluster_.network().isolate(2);
  cluster_.run_for(5000);
  for (int i = 0; i < 5; ++i)
    for (std::size_t node = 0; node < 3; ++node)
      cluster_.clients().command_now(node, {"INCR", "n"});
  settle();
  EXPECT_EQ(ask({"GET", "n"}), "\"115\"");
}

TEST_F(RedisCluster, WhateverHappensAllNodesAnswerTheSameInTheEnd) {
  cluster_.network().set_faults({200, 200, true, 50, 20'000});
  Rng rng(7);
  for (int i = 0; i < 600; ++i) {
    const std::string key = absl::StrCat("k", rng.below(6));
    const std::string word = absl::StrCat(rng.below(4));
    const std::vector<std::vector<std::string>> commands = {
        {"SET", key, word},          {"INCR", key},       {"HSET", key, word, "1"},
        {"HINCRBY", key, word, "2"}, {"HDEL", key, word}, {"SADD", key, word},
        {"SREM", key, word},         {"DEL", key},        {"SET", key, word, "PX", "300"},
        {"PEXPIRE", key, "500"},     {"PERSIST", key}};
    cluster_.clients().command(rng.below(3), commands[rng.below(commands.size())]);
    cluster_.run_for(static_cast<std::int64_t>(rng.below(20)));
    if (i % 100 == 50) cluster_.network().isolate(rng.below(3));
    if (i % 100 == 99) cluster_.network().heal_all();
  }
  settle();
  for (int i = 0; i < 6; ++i) {
    const std::string key = absl::StrCat("k", i);
    ask({"TYPE", key});
    ask({"GET", key});
    ask({"HGETALL", key});
    ask({"SMEMBERS", key});
  }
}

// As they are written for Redis: whoever counts the first sets the time. One that is left without a time locks its user out for ever.
TEST_F(RedisCluster, EveryLimiterEndsThoughAClockIsOff) {
  for (const std::int64_t off_ms : {-50, 50}) {
    cluster_.clocks().set_wall_offset(1, off_ms);
    const auto user = [&](int i) { return absl::StrCat("user", off_ms, "-", i); };
    for (int round = 0; round < 300; ++round) {
      for (int i = 0; i < 12; ++i) {
        const auto node = static_cast<std::size_t>(round + i) % 3;
        if (say(cluster_.clients().command_now(node, {"INCR", user(i)})) == "1")
          cluster_.clients().command_now(node, {"PEXPIRE", user(i), "1000"});
      }
      cluster_.run_for(20);
    }
    cluster_.run_for(2000);
    for (int i = 0; i < 12; ++i) EXPECT_EQ(ask({"GET", user(i)}), "nil") << user(i);
  }
}

TEST_F(RedisCluster, WhatHasExpiredIsGoneFromEveryDisk) {
  for (std::size_t node = 0; node < 3; ++node)
    cluster_.clients().command_now(node, {"SET", absl::StrCat("k", node), "v", "PX", "200"});
  cluster_.run_for(10'000);
  settle();
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_quiet(); }, 60'000));
  for (std::size_t node = 0; node < 3; ++node)
    for (std::uint32_t p = 0; p < cluster_.ring().partitions(); ++p)
      EXPECT_TRUE(
          cluster_.inspect().objects(node, Partition{static_cast<std::uint16_t>(p)}).empty());
}

// However many they are: what comes in at some rate goes at that rate.
TEST(RedisNode, WhatExpiresIsDeletedAsFastAsItWasWritten) {
  sim::ClusterOptions options;
  options.shards = {1};
  options.partitions = 1;
  Cluster cluster(options);
  cluster.run_for(3000);
  constexpr std::size_t kPerMs = 20;
  for (int ms = 0; ms < 900; ++ms) {
    for (std::size_t i = 0; i < kPerMs; ++i)
      cluster.clients().command(0, {"SET", absl::StrCat("k", ms, "-", i), "v", "PX", "200"});
    cluster.run_for(1);
  }
  const std::size_t stored =
      cluster.inspect().objects(0, cluster.keys().partition_of_redis("k")).size() /
      2;  // a value and its time
  // What is alive, and what has expired since upkeep looked for the last time.
  EXPECT_LT(stored, kPerMs * (200 + 300));
}

}  // namespace
}  // namespace kv::commands_test
