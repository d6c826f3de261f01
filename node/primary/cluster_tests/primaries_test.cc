// A Redis database in two regions: each has its primary, and no command waits for the other.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/redis/testing/say.h"

namespace kv::primaries_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

constexpr std::int64_t kOneWayUs = 75'000;

sim::ClusterOptions in_regions(std::vector<std::string> regions, std::uint32_t replicas) {
  sim::ClusterOptions options;
  options.shards.assign(regions.size(), 1);
  options.regions = std::move(regions);
  options.region_delay_us = kOneWayUs;
  options.n = replicas;
  options.partitions = 1;
  options.voted_format = 2;
  options.redis_layout = BucketLayout::kSingle;
  options.core.votes = true;
  options.core.orders.leaves_at_once = 64;
  return options;
}

class Primaries : public testing::Test {
 protected:
  explicit Primaries(
      const sim::ClusterOptions& options = in_regions({"eu", "eu", "eu", "us", "us", "us"}, 6))
      : cluster_(options) {
    cluster_.run_for(4000);
  }

  std::string run(std::size_t node, std::vector<std::string> args, Level level = Level::kOne) {
    return redis::say(
        cluster_.clients()
            .answer_now(cluster_.clients().command(node, std::move(args), 3000, level))
            .reply);
  }
  // The answer, unless it took as long as a message to another region.
  std::string run_near(std::size_t node, std::vector<std::string> args, Level level = Level::kOne) {
    const Instant began = cluster_.now();
    const std::string answer = run(node, std::move(args), level);
    return elapsed_us(began, cluster_.now()) < kOneWayUs ? answer : "late: " + answer;
  }
  std::size_t primary_for(std::size_t node) {
    const auto id = cluster_.clients().control(node, "k", ClientControl::FindPrimary{"redis0"});
    return cluster_.ring().find(cluster_.clients().answer_now(id).reply.text).value().value;
  }
  std::uint64_t sum(std::uint64_t redis::DatabaseStatus::*figure) const {
    std::uint64_t all = 0;
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      for (const auto& [name, database] : cluster_.inspect().status(node).databases)
        all += database.*figure;
    return all;
  }
  void fill(std::size_t node, const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(run_near(node, {"SET", absl::StrCat(prefix, i), std::string(1000, 'v')}), "OK");
      cluster_.run_for(1);
    }
  }

  sim::Cluster cluster_;
};

TEST_F(Primaries, EachRegionHasOneAndAllIncrementsCount) {
  for (std::size_t node = 0; node < 6; ++node) {
    for (const Level level : {Level::kOne, Level::kLocal})
      EXPECT_THAT(run_near(node, {"INCR", "n"}, level), testing::MatchesRegex("[0-9]+"));
    EXPECT_EQ(primary_for(node), primary_for(node / 3 * 3));
    EXPECT_EQ(cluster_.regions().site(primary_for(node)), cluster_.regions().site(node));
  }
  cluster_.run_for(1000);
  for (std::size_t node = 0; node < 6; ++node) EXPECT_EQ(run_near(node, {"GET", "n"}), "\"12\"");
}

TEST_F(Primaries, ARegionIsOneServerWhileTheOtherWritesAndWhenTheLinkIsCut) {
  for (int i = 0; i < 120; ++i) {
    if (i == 60) cluster_.network().cut_regions("eu", "us");
    const Level level = i % 2 == 0 ? Level::kOne : Level::kLocal;
    const auto node = static_cast<std::size_t>(i % 3);
    cluster_.clients().command(3 + node, {"INCR", "far"});
    ASSERT_EQ(run_near(node, {"INCR", "n"}, level), std::to_string(i + 1));
    ASSERT_EQ(run_near((node + 1) % 3, {"GET", "n"}, level), absl::StrCat("\"", i + 1, "\""));
    ASSERT_EQ(run_near(node, {"DEL", "missing"}, level), "0");
    cluster_.run_for(5);
  }
  EXPECT_THAT(run(0, {"INCR", "n"}, Level::kQuorum), StartsWith("NOREPLICAS"));
}

TEST_F(Primaries, AReplicaShowsNoFarWriteThatItsPrimaryLacks) {
  run(0, {"SET", "k", "old"});
  run(3, {"GET", "k"});
  cluster_.run_for(1000);
  const std::size_t primary = primary_for(0);
  const std::size_t replica = (primary + 1) % 3;
  for (std::size_t node = 0; node < 6; ++node)
    if (node != primary)
      cluster_.network().hold(node, primary, [](const Message& message) {
        return !std::holds_alternative<CommandRequest>(message.body);
      });
  ASSERT_EQ(run(3, {"SET", "k", "new"}, Level::kQuorum), "OK");
  cluster_.run_for(200);
  const auto stale = cluster_.clients().command(replica, {"GET", "k"}, 1000, Level::kOne, {},
                                                {.may_be_stale = true});
  ASSERT_EQ(redis::say(cluster_.clients().answer_now(stale).reply), "\"new\"");
  EXPECT_EQ(run_near(replica, {"GET", "k"}), "\"old\"");
  EXPECT_EQ(run_near(primary, {"GET", "k"}), "\"old\"");
}

TEST_F(Primaries, TheNextOneNeedsNoOtherRegion) {
  ASSERT_EQ(run(0, {"INCR", "n"}, Level::kLocal), "1");
  for (int i = 0; i < 20; ++i) run(3, {"INCR", "far"});
  const std::size_t first = primary_for(0);
  const std::size_t far = primary_for(3);
  cluster_.run_for(70);  // some of those have arrived
  for (std::size_t from = 3; from < 6; ++from)
    for (std::size_t to = 0; to < 3; ++to) cluster_.network().clog(from, to);
  cluster_.processes().crash(first, sim::Disk::kKept);
  cluster_.run_for(20);
  EXPECT_EQ(run_near((first + 1) % 3, {"INCR", "n"}, Level::kLocal), "2");
  EXPECT_EQ(primary_for(3), far);
}

TEST_F(Primaries, OneRegionEvictsForBothAndTheBytesAreShownOnce) {
  constexpr std::uint64_t kLimit = 100'000;  // about 98 values
  cluster_.nodes().set_size_limit(kLimit, redis::Eviction::kAllKeysLru);
  cluster_.run_for(1000);
  cluster_.network().cut_regions("eu", "us");
  fill(0, "eu", 90);
  fill(3, "us", 90);
  // Each region has used its own keys last, and would rather evict those of the other.
  for (int i = 0; i < 90; ++i) {
    run(0, {"GET", absl::StrCat("eu", i)});
    run(3, {"GET", absl::StrCat("us", i)});
  }
  cluster_.network().heal_all();
  cluster_.run_for(4000);
  EXPECT_LE(sum(&redis::DatabaseStatus::used_bytes), kLimit);
  EXPECT_GE(sum(&redis::DatabaseStatus::used_bytes), kLimit * 9 / 10);
  EXPECT_LE(sum(&redis::DatabaseStatus::evicted_keys), 90U);
}

TEST_F(Primaries, ARegionEvictsByItselfIfTheOtherDoesNotKeepUp) {
  constexpr std::uint64_t kLimit = 100'000;
  cluster_.nodes().set_size_limit(kLimit, redis::Eviction::kAllKeysLru);
  cluster_.run_for(1000);
  for (std::size_t from = 3; from < 6; ++from)
    for (std::size_t to = 0; to < 3; ++to)
      cluster_.network().hold(from, to, [](const Message&) { return true; });
  fill(3, "us", 200);
  cluster_.run_for(1500);
  EXPECT_GE(cluster_.inspect().status(primary_for(3)).databases.at("redis0").evicted_keys, 90U);
}

class PrimariesOfSmallRegions : public Primaries {
 protected:
  PrimariesOfSmallRegions() : Primaries(in_regions({"eu", "us", "ap"}, 2)) {}
  std::size_t node_that(bool is_replica) const {
    std::size_t node = 0;
    while (cluster_.inspect().is_replica(node, cluster_.keys().partition_of_redis("k")) !=
           is_replica)
      ++node;
    return node;
  }
};

TEST_F(PrimariesOfSmallRegions, ARegionWithoutAReplicaUsesThatOfAnother) {
  const std::size_t guest = node_that(false);
  EXPECT_EQ(run(guest, {"INCR", "n"}), "1");
  const std::size_t first = primary_for(guest);
  EXPECT_EQ(run_near(first, {"INCR", "n"}), "2");
  EXPECT_EQ(run(guest, {"GET", "n"}), "\"2\"");
  EXPECT_THAT(run(guest, {"INCR", "n"}, Level::kLocal), StartsWith("NOREPLICAS"));
  cluster_.processes().crash(first, sim::Disk::kKept);
  cluster_.run_for(200);
  EXPECT_EQ(run(guest, {"INCR", "n"}), "3");
}

// Three regions, so that a pin can be moved while one is cut off. The parameter: whether the
// database has a single partition.
class Pinned : public Primaries, public testing::WithParamInterface<bool> {
 protected:
  static constexpr std::size_t kEu = 0;
  static constexpr std::size_t kUs = 2;

  Pinned() : Primaries(options()) {}
  static sim::ClusterOptions options() {
    sim::ClusterOptions options = in_regions({"eu", "eu", "us", "us", "ap"}, 5);
    options.redis_layout = GetParam() ? BucketLayout::kSingle : BucketLayout::kHashed;
    return options;
  }

  std::uint64_t ask_to_pin(std::size_t node, const std::string& region) {
    return cluster_.clients().change(node, {.kind = ClientChange::Kind::kPin,
                                            .deadline = after_ms(cluster_.now(), 5000),
                                            .pin = {"redis0", region}});
  }
  void pin(std::size_t node, const std::string& region) {
    const std::uint64_t id = ask_to_pin(node, region);
    ASSERT_TRUE(
        cluster_.run_until([&] { return cluster_.clients().change_reply(id) != nullptr; }, 6000));
    ASSERT_EQ(cluster_.clients().change_reply(id)->message, "");
    cluster_.run_for(1000);
  }
  bool knows_pin_to(std::size_t node, const std::string& region) const {
    const auto& pins = cluster_.nodes().shown_by(node).topology().pins;
    return pins.contains("redis0") && pins.at("redis0").region == region;
  }
};

INSTANTIATE_TEST_SUITE_P(Databases, Pinned, testing::Bool(), [](const auto& each) {
  return each.param ? "SinglePartition" : "Sharded";
});

TEST_P(Pinned, NoNumberIsGivenTwiceWhileThePinMoves) {
  pin(kEu, "eu");
  EXPECT_EQ(cluster_.regions().site(primary_for(kUs)), "eu");
  std::vector<std::uint64_t> asked;
  for (int round = 0; round < 200; ++round) {
    if (round == 20) ask_to_pin(kUs, "us");
    if (round == 110) ask_to_pin(kUs, "eu");
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      asked.push_back(cluster_.clients().command(node, {"INCR", "n"}, 5000,
                                                 node % 2 == 0 ? Level::kOne : Level::kLocal));
    cluster_.run_for(15);
  }
  std::set<std::string> given;
  for (const std::uint64_t id : asked) {
    const RedisReply reply = cluster_.clients().answer_now(id).reply;
    ASSERT_FALSE(reply.is_error()) << reply.text;
    ASSERT_TRUE(given.insert(redis::say(reply)).second) << redis::say(reply) << " twice";
  }
  EXPECT_EQ(run(kUs, {"GET", "n"}), absl::StrCat("\"", asked.size(), "\""));
}

TEST_P(Pinned, ThePrimaryBeginsWithWhatOtherRegionsWroteBefore) {
  const auto is_about_data = [](const Message& message) {
    return is_push(message) || is_anti_entropy(message);
  };
  for (const std::size_t from : {kUs, kUs + 1})
    for (const std::size_t to : {0, 1, 4}) cluster_.network().hold(from, to, is_about_data);
  ASSERT_EQ(run_near(kUs, {"INCR", "n"}), "1");
  pin(kEu, "eu");
  const std::uint64_t next = cluster_.clients().command(kEu, {"INCR", "n"}, 20'000);
  cluster_.run_for(1000);
  EXPECT_EQ(cluster_.clients().command_reply(next), nullptr);
  for (const std::size_t from : {kUs, kUs + 1})
    for (const std::size_t to : {0, 1, 4}) cluster_.network().unclog(from, to);
  EXPECT_EQ(redis::say(cluster_.clients().answer_now(next).reply), "2");
}

TEST_P(Pinned, ACommandInPartsIsWholeAtTheNextPrimary) {
  pin(kUs, "us");
  std::vector<std::string> add{"SADD", "s"};
  for (int i = 0; i < 3000; ++i) add.push_back(std::to_string(i));
  const std::size_t old = primary_for(kUs);
  ASSERT_EQ(run(old, {"SCARD", "s"}), "0");
  ask_to_pin(kEu, "eu");
  ASSERT_TRUE(cluster_.run_until([&] { return knows_pin_to(kEu, "eu"); }, 5000));
  cluster_.run_for(kOneWayUs / 1000 - 2);
  ASSERT_FALSE(knows_pin_to(old, "eu"));
  const std::uint64_t added = cluster_.clients().command(old, add, 5000);
  cluster_.run_for(1);
  ASSERT_EQ(cluster_.clients().command_reply(added), nullptr);
  ASSERT_TRUE(cluster_.run_until([&] { return knows_pin_to(old, "eu"); }, 100));
  EXPECT_NE(cluster_.clients().command_reply(added), nullptr) << "it writes nothing later";
  EXPECT_EQ(redis::say(cluster_.clients().answer_now(added).reply), "3000");
  EXPECT_EQ(run(kEu, {"SCARD", "s"}), "3000");
}

TEST_P(Pinned, OthersRejectCommandsUntilThePinIsMovedFromALostRegion) {
  pin(kEu, "eu");
  ASSERT_EQ(run(kUs, {"INCR", "n"}), "1");
  cluster_.run_for(1000);
  cluster_.network().isolate_region("eu");
  cluster_.run_for(1000);
  EXPECT_THAT(run_near(kUs, {"SET", "k", "v"}),
              StartsWith("TRYAGAIN redis0 is pinned to region eu"));
  EXPECT_THAT(run_near(kUs, {"GET", "n"}), HasSubstr("kv cluster pin"));
  const auto stale =
      cluster_.clients().command(kUs, {"GET", "n"}, 1000, Level::kOne, {}, {.may_be_stale = true});
  EXPECT_EQ(redis::say(cluster_.clients().answer_now(stale).reply), "\"1\"");

  pin(kUs, "us");
  EXPECT_EQ(run_near(kUs, {"INCR", "n"}), "2");
  EXPECT_EQ(run_near(kEu, {"INCR", "n"}), "2") << "it has not heard of the move";
  cluster_.network().heal_all();
  cluster_.run_for(3000);
  EXPECT_EQ(run(kEu, {"INCR", "n"}), "4");
  EXPECT_EQ(cluster_.regions().site(primary_for(kEu)), "us");
}

TEST_P(Pinned, LocalCountsThePinnedRegion) {
  pin(kEu, "eu");
  cluster_.processes().crash(kUs + 1, sim::Disk::kKept);
  cluster_.run_for(1000);
  EXPECT_EQ(run(kUs, {"INCR", "n"}, Level::kLocal), "1");
  cluster_.processes().crash(primary_for(kEu) == kEu ? kEu + 1 : kEu, sim::Disk::kKept);
  cluster_.run_for(1000);
  EXPECT_THAT(run(4, {"GET", "n"}, Level::kLocal), StartsWith("NOREPLICAS"));
  EXPECT_EQ(run(4, {"INCR", "n"}), "2");
}

class PrimariesByAPlan : public Primaries {
 protected:
  PrimariesByAPlan() : Primaries(options()) {}
  static sim::ClusterOptions options() {
    sim::ClusterOptions options = in_regions({"eu", "eu", "us", "us"}, 4);
    options.topology_has_regions = false;
    return options;
  }
  std::uint64_t change(ClientChange change) {
    change.deadline = after_ms(cluster_.now(), 5000);
    const std::uint64_t id = cluster_.clients().change(0, std::move(change));
    EXPECT_TRUE(
        cluster_.run_until([&] { return cluster_.clients().change_reply(id) != nullptr; }, 6000));
    EXPECT_EQ(cluster_.clients().change_reply(id)->message, "");
    return cluster_.clients().change_reply(id)->version;
  }
};

TEST_F(PrimariesByAPlan, EachNewRegionElectsOneThatHasWhatItsClientsHaveSeen) {
  ASSERT_EQ(run(0, {"INCR", "n"}), "1");
  const std::size_t far = primary_for(0) < 2 ? 2 : 0;
  const std::uint64_t plan =
      change({.change = {.regions = {{"n1", "eu"}, {"n2", "eu"}, {"n3", "us"}, {"n4", "us"}}},
              .deadline = {}});
  cluster_.clients().change(0, {.kind = ClientChange::Kind::kCommit,
                                .version = plan,
                                .deadline = after_ms(cluster_.now(), 5000)});
  for (int i = 2; i < 40; ++i) {
    ASSERT_EQ(run(far + static_cast<std::size_t>(i % 2), {"INCR", "n"}), std::to_string(i));
    cluster_.run_for(50);
  }
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_settled(); }, 20'000));
  for (std::size_t node = 0; node < 4; ++node) {
    EXPECT_EQ(run_near(node, {"SET", "k", "v"}), "OK");
    EXPECT_EQ(cluster_.regions().site(primary_for(node)), cluster_.regions().site(node));
  }
}

}  // namespace
}  // namespace kv::primaries_test
