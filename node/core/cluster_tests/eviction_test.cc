// Databases with a size limit, on three nodes: what is counted, what is evicted, and by whom.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/redis/testing/say.h"

namespace kv::eviction_test {
namespace {

using redis::Eviction;

// The parameter: whether the database has a single partition.
class SizeLimit : public testing::TestWithParam<bool> {
 protected:
  static constexpr std::uint64_t kLimit = 100'000;  // about 98 values
  static constexpr std::uint64_t kNoLimit = 1 << 30;

  SizeLimit() : cluster_(options()) { cluster_.run_for(3000); }

  static sim::ClusterOptions options() {
    sim::ClusterOptions options;
    options.shards = {1, 2, 1};
    options.partitions = 2;
    options.voted_format = 2;
    options.redis_layout = GetParam() ? BucketLayout::kSingle : BucketLayout::kHashed;
    options.core.orders.leaves_at_once = 64;
    options.core.key_cache_bytes = 1 << 20;
    return options;
  }

  void limit(std::uint64_t max_bytes, Eviction eviction) {
    cluster_.nodes().set_size_limit(max_bytes, eviction);
    cluster_.run_for(600);
  }
  std::string run(std::size_t node, std::vector<std::string> args) {
    return redis::say(cluster_.clients().command_now(node, std::move(args)));
  }
  std::string set(std::size_t node, const std::string& key, int seconds = 0) {
    std::vector<std::string> args{"SET", key, std::string(1000, 'v')};
    if (seconds > 0) args.insert(args.end(), {"EX", absl::StrCat(seconds)});
    return run(node, std::move(args));
  }
  void fill(std::size_t node, const std::string& prefix, int count, int seconds = 0) {
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(set(node, absl::StrCat(prefix, i), seconds), "OK") << prefix << i;
      cluster_.run_for(1);
    }
  }
  int left_of(const std::string& prefix, int count, std::size_t node = 0) {
    cluster_.run_for(20);
    int left = 0;
    for (int i = 0; i < count; ++i) left += run(node, {"EXISTS", absl::StrCat(prefix, i)}) == "1";
    return left;
  }
  static std::vector<std::string> with_elements(std::vector<std::string> args, int count) {
    for (int i = 0; i < count; ++i) args.push_back(absl::StrCat("element ", i));
    return args;
  }

  std::uint64_t sum(std::uint64_t redis::DatabaseStatus::*figure) const {
    std::uint64_t all = 0;
    for (std::size_t node = 0; node < cluster_.size(); ++node) {
      if (!cluster_.nodes().is_up(node)) continue;
      for (const auto& [name, database] : cluster_.inspect().status(node).databases)
        all += database.*figure;
    }
    return all;
  }
  std::uint64_t used() const { return sum(&redis::DatabaseStatus::used_bytes); }
  std::uint64_t evicted() const { return sum(&redis::DatabaseStatus::evicted_keys); }
  std::uint64_t settled() {
    cluster_.run_for(600);
    return used();
  }
  // By reading all keys.
  std::uint64_t counted_anew() {
    limit(0, Eviction::kNone);
    limit(kNoLimit, Eviction::kNone);
    return settled();
  }
  std::size_t primary_of(const std::string& key) {
    const std::string id =
        cluster_.clients()
            .answer_now(cluster_.clients().control(1, key, ClientControl::FindPrimary{}))
            .reply.text;
    return cluster_.ring().find(id).value().value;
  }

  sim::Cluster cluster_;
};

INSTANTIATE_TEST_SUITE_P(Databases, SizeLimit, testing::Bool(), [](const auto& each) {
  return each.param ? "SinglePartition" : "Sharded";
});

TEST_P(SizeLimit, WritesKeepTheCountThatReadingAllKeysGives) {
  limit(kNoLimit, Eviction::kNone);
  Rng rng(7);
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 300; ++i) {
      const std::string key = absl::StrCat("k", rng.below(60));
      const std::string name = absl::StrCat("n", rng.below(20));
      const std::string value(rng.below(10) == 0 ? 5000 : rng.below(100), 'v');
      const std::vector<std::vector<std::string>> commands = {{"SET", key, value},
                                                              {"SET", key, value, "PX", "200"},
                                                              {"APPEND", key, value},
                                                              {"INCR", key},
                                                              {"HSET", key, name, value},
                                                              {"HDEL", key, name},
                                                              with_elements({"SADD", key}, 90),
                                                              with_elements({"RPUSH", key}, 50),
                                                              {"LPOP", key, "30"},
                                                              {"ZADD", key, "1", name},
                                                              {"XADD", key, "*", name, value},
                                                              {"PEXPIRE", key, "100"},
                                                              {"EXPIRE", key, "1000"},
                                                              {"PERSIST", key},
                                                              {"DEL", key}};
      run(rng.below(3), commands[rng.below(commands.size())]);
    }
    cluster_.run_for(2000);
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_quiet(); }, 30'000));
    cluster_.run_for(5000);  // garbage collection goes on in several rounds
    const std::uint64_t kept = settled();
    EXPECT_GT(kept, 10'000U);
    EXPECT_EQ(kept, counted_anew()) << "round " << round;
  }
  for (int i = 0; i < 60; ++i) run(0, {"DEL", absl::StrCat("k", i)});
  cluster_.run_for(2000);
  EXPECT_EQ(settled(), 0U);
}

// They stay on the disk while a replica is down.
TEST_P(SizeLimit, ExpiredKeysDoNotCount) {
  limit(kNoLimit, Eviction::kNone);
  cluster_.processes().crash(2, sim::Disk::kKept);
  fill(0, "lasting", 5);
  const std::uint64_t lasting = settled();
  fill(0, "brief", 50, 5);
  run(0, with_elements({"SADD", "large"}, 500));
  run(0, {"EXPIRE", "large", "5"});
  EXPECT_GT(settled(), lasting + 60'000);
  cluster_.run_for(6000);
  EXPECT_EQ(settled(), lasting);
  EXPECT_EQ(counted_anew(), lasting);
}

TEST_P(SizeLimit, KeysThatAreOnlyReadAtAnyNodeStay) {
  limit(kLimit, Eviction::kAllKeysLru);
  fill(0, "cold", 30);
  for (const char* prefix : {"0 hot", "1 hot", "2 hot"}) fill(0, prefix, 3);
  run(0, {"HSET", "hash", "f", "v"});
  run(0, with_elements({"RPUSH", "list"}, 200));
  for (int round = 0; round < 30; ++round) {
    fill(static_cast<std::size_t>(round % 3), absl::StrCat("new", round, ":"), 10);
    for (std::size_t node = 0; node < 3; ++node)
      for (int i = 0; i < 3; ++i) run(node, {"GET", absl::StrCat(node, " hot", i)});
    run(1, {"LINDEX", "list", "0"});
    cluster_.run_for(15);
  }
  for (const char* prefix : {"0 hot", "1 hot", "2 hot"}) EXPECT_EQ(left_of(prefix, 3), 3) << prefix;
  EXPECT_EQ(run(0, {"LLEN", "list"}), "200");
  EXPECT_EQ(run(0, {"EXISTS", "hash"}), "0");
  EXPECT_EQ(left_of("cold", 30), 0);
  EXPECT_EQ(left_of("new29:", 10), 10);
  EXPECT_THAT(settled(), testing::AllOf(testing::Le(kLimit), testing::Gt(kLimit * 9 / 10)));
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_quiet(); }, 20'000))
      << cluster_.inspect().difference();
}

TEST_P(SizeLimit, VolatilePoliciesSpareKeysWithoutATimeToLive) {
  limit(kLimit, Eviction::kVolatileTtl);
  fill(0, "lasting", 20);
  fill(1, "late", 20, 9000);
  fill(2, "soon", 40, 1000);
  fill(0, "later", 35, 20'000);
  EXPECT_EQ(left_of("late", 20) + left_of("later", 35), 55);
  EXPECT_LT(left_of("soon", 40), 30);

  limit(kLimit, Eviction::kVolatileLru);
  fill(0, "newer", 20, 100);
  EXPECT_EQ(left_of("newer", 20), 20);
  EXPECT_LT(left_of("late", 20), 10);

  int rejected = 0;
  for (int i = 0; i < 150; ++i) rejected += set(1, absl::StrCat("more", i)) == redis::kOutOfMemory;
  EXPECT_GT(rejected, 50) << "nothing is left to evict";
  EXPECT_EQ(left_of("later", 35) + left_of("newer", 20), 0);
  EXPECT_EQ(left_of("lasting", 20), 20);
}

TEST_P(SizeLimit, AFullDatabaseTakesOnlyWhatAddsNothing) {
  run(0, with_elements({"RPUSH", "{a}list"}, 5000));
  fill(0, "{a}", 3);
  limit(kLimit, Eviction::kNone);
  for (std::size_t node = 0; node < 3; ++node) {
    EXPECT_EQ(set(node, "{a}new"), redis::kOutOfMemory);
    EXPECT_EQ(run(node, {"LPOP", "{a}list"}), absl::StrCat("\"element ", node, "\""));
    EXPECT_EQ(run(node, {"EXPIRE", absl::StrCat("{a}", node), "1000"}), "1");
  }
  EXPECT_EQ(run(0, {redis::kPutBackLeft, "{a}list", "taken"}), "4998");
  EXPECT_EQ(sum(&redis::DatabaseStatus::rejected_commands), 3U);
  EXPECT_EQ(run(1, {"DEL", "{a}list"}), "1");
  EXPECT_EQ(set(1, "{a}new"), "OK") << "at once, although its elements are still stored";
  EXPECT_EQ(evicted(), 0U);
}

TEST_P(SizeLimit, ALowerLimitEvictsWithoutAWrite) {
  fill(0, "old", 200);
  cluster_.run_for(1000);
  fill(0, "new", 20);
  for (std::size_t node = 0; node < 3; ++node) {
    cluster_.processes().crash(node, sim::Disk::kKept);
    cluster_.processes().restart(node, true);
  }
  limit(kLimit, Eviction::kAllKeysLru);
  cluster_.run_for(3000);
  EXPECT_THAT(used(), testing::AllOf(testing::Le(kLimit), testing::Gt(kLimit * 9 / 10)));
  EXPECT_EQ(left_of("new", 20), 20);
  EXPECT_EQ(static_cast<std::uint64_t>(200 - left_of("old", 200, 2)), evicted());
}

TEST_P(SizeLimit, WritersCannotOutrunEviction) {
  limit(kLimit, Eviction::kAllKeysLru);
  std::vector<std::uint64_t> requests;
  requests.reserve(1500);
  for (std::size_t i = 0; i < 1500; ++i)
    requests.push_back(cluster_.clients().command(
        i % 3, {"SET", absl::StrCat("k", i), std::string(1000, 'v')}, 5000));
  std::uint64_t most = 0;
  std::size_t answered = 0;
  ASSERT_TRUE(cluster_.run_until(
      [&] {
        most = std::max(most, used());
        while (answered < requests.size() &&
               cluster_.clients().command_reply(requests[answered]) != nullptr)
          ++answered;
        return answered == requests.size();
      },
      10'000));
  for (const std::uint64_t request : requests)
    ASSERT_EQ(redis::say(cluster_.clients().command_reply(request)->reply), "OK");
  EXPECT_LE(most, kLimit + kLimit / 8);
}

TEST_P(SizeLimit, AKeyIsNotEvictedBetweenThePartsOfACommand) {
  limit(20'000, Eviction::kVolatileTtl);
  run(0, {"SADD", "set", "first"});
  run(0, {"EXPIRE", "set", "1000"});
  EXPECT_EQ(run(0, with_elements({"SADD", "set"}, 1000)), "1000");
  cluster_.run_for(1000);
  EXPECT_EQ(run(0, {"SCARD", "set"}), "0") << "all of it goes afterwards";
  EXPECT_EQ(evicted(), 1U);
}

TEST_P(SizeLimit, TheNextPrimaryGoesOnAndNoEvictedKeyReturns) {
  limit(kLimit, Eviction::kAllKeysLru);
  const std::size_t first = primary_of("{a}");
  const std::size_t next = (first + 1) % 3;
  fill(next, "{a}hot", 3);
  fill(next, "{a}old", 20);
  cluster_.run_for(500);
  for (int i = 0; i < 3; ++i) run(first, {"GET", absl::StrCat("{a}hot", i)});
  cluster_.run_for(500);
  cluster_.processes().crash(first, sim::Disk::kKept);
  cluster_.run_for(2000);
  const int room = GetParam() ? 98 : 49;
  fill(next, "{a}new", room - 10);
  EXPECT_EQ(left_of("{a}hot", 3, next), 3) << "only the last primary has seen them read";
  const int old = left_of("{a}old", 20, next);
  EXPECT_LT(old, 10);
  cluster_.processes().restart(first, true);
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_quiet(); }, 30'000))
      << cluster_.inspect().difference();
  EXPECT_EQ(left_of("{a}old", 20, first), old);
  EXPECT_LE(settled(), kLimit);
}

// Each side fills the database, and neither rejects the writes of the other afterwards.
TEST_P(SizeLimit, ReplicatedWritesAreNeverRejected) {
  limit(kLimit, Eviction::kNone);
  cluster_.network().isolate(0);
  cluster_.run_for(2000);
  fill(0, "here", 70);
  fill(1, "there", 70);
  cluster_.network().heal_all();
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_quiet(); }, 30'000));
  EXPECT_EQ(left_of("here", 70, 2) + left_of("there", 70, 0), 140);
  EXPECT_GT(settled(), kLimit);
  EXPECT_EQ(set(2, "more"), redis::kOutOfMemory);
  limit(kLimit, Eviction::kAllKeysLru);
  EXPECT_LE(settled(), kLimit);
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_quiet(); }, 30'000));
}

}  // namespace
}  // namespace kv::eviction_test
