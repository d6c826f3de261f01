// What crosses the link between regions, and how fast.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/messages/group_codec.h"
#include "node/redis/executor/traits.h"
#include "node/redis/table/commands.h"

namespace kv::core_link_test {
namespace {

class Link : public testing::Test, public sim::Observer {
 protected:
  static constexpr std::size_t kEu = 0;  // the first of three
  static constexpr std::size_t kUs = 3;

  static sim::ClusterOptions two_regions() {
    sim::ClusterOptions options;
    options.shards = {1, 1, 1, 1, 1, 1};
    options.regions = {"eu", "eu", "eu", "us", "us", "us"};
    options.region_delay_us = 75'000;
    options.partitions = 1;
    options.n = 6;
    options.voted_format = options.core.format = 2;
    options.core.replication.page.bytes = 64 << 10;
    options.core.key_cache_bytes = 1 << 20;
    options.core.scrub.bytes_per_s = 0;
    return options;
  }

  sim::Cluster& start(sim::ClusterOptions options = two_regions()) {
    cluster_.emplace(std::move(options), this);
    cluster_->run_for(4000);
    return *cluster_;
  }

  void on_event(std::size_t node, std::size_t, const Event& event) override {
    const auto* heard = std::get_if<FromPeer>(&event);
    if (heard == nullptr) return;
    const auto* group = std::get_if<Group>(&heard->message.body);
    if (group != nullptr) group_sizes_.insert(deltas_in(*group).size());
    if (cluster_->regions().site(heard->from.value) == cluster_->regions().site(node)) return;
    if (group != nullptr) pushed_ += deltas_in(*group).size();
    if (const auto* page = std::get_if<SyncPage>(&heard->message.body))
      paged_ += page->items.size();
  }
  bool on_reply(const ClientReply& reply) override {
    const auto* write = std::get_if<ClientWriteReply>(&reply);
    if (write == nullptr || !is_loading_) return false;
    failed_ += write->result.outcome == Outcome::kApplied ? 0U : 1U;
    return true;
  }

  static sim::WriteOptions level(Level level) { return {level, Durability::kOs, 2000, {}}; }

  // New keys, `each` through each of the nodes every 10 ms. Clients wait 10 ms at most.
  void load(const std::vector<std::size_t>& nodes, std::int64_t ms, int each,
            std::size_t bytes = 200) {
    is_loading_ = true;
    for (std::int64_t gone = 0; gone < ms; gone += 10) {
      for (const std::size_t node : nodes)
        for (int i = 0; i < each; ++i)
          cluster_->clients().write(node, absl::StrCat("k", written_++), std::string(bytes, 'v'),
                                    {Level::kLocal, Durability::kOs, 10, {}});
      cluster_->run_for(10);
    }
    is_loading_ = false;
  }

  bool has_all(std::size_t node) { return cluster_->inspect().status(node).keys == written_; }
  bool await_all(std::int64_t ms) {
    for (; ms > 0 && !cluster_->inspect().clocks_are_equal(); ms -= 50) cluster_->run_for(50);
    return cluster_->inspect().clocks_are_equal();
  }
  void expect_quiet() {
    for (int i = 0; i < 30 && !cluster_->inspect().is_quiet(); ++i) cluster_->run_for(1000);
    EXPECT_TRUE(cluster_->inspect().is_quiet()) << cluster_->inspect().difference();
  }
  std::int64_t lag_ms(std::size_t node) {
    return cluster_->inspect().status(node).regions.at("us").lag_ms;
  }
  std::size_t gateway_of(const std::string& region) {
    for (const NodeIndex node : cluster_->ring().replicas(Partition{0}))
      if (cluster_->regions().site(node.value) == region) return node.value;
    return 0;
  }

  std::optional<sim::Cluster> cluster_;
  std::size_t written_ = 0;
  std::size_t failed_ = 0;
  std::size_t pushed_ = 0;  // copies that crossed a link
  std::size_t paged_ = 0;
  std::set<std::size_t> group_sizes_;
  bool is_loading_ = false;
};

TEST_F(Link, UnderSteadyWritesEachCrossesOnceAndGarbageIsCollected) {
  sim::ClusterOptions options = two_regions();
  options.partitions = 4;
  sim::Cluster& cluster = start(options);
  const std::uint64_t before = cluster.regions().bytes_across();
  for (int second = 0; second < 20; ++second) {
    load({0, 1, kUs}, 1000, 1);
    for (std::size_t node = 0; node < kUs; ++node) EXPECT_LE(lag_ms(node), 500) << node;
  }
  EXPECT_LT(cluster.inspect().status(2).dot_log_entries, written_ * 3 / 4);
  ASSERT_TRUE(await_all(200)) << "without anti-entropy";
  EXPECT_EQ(pushed_, written_);
  EXPECT_EQ(paged_, 0U);
  EXPECT_EQ(failed_, 0U);
  EXPECT_LT((cluster.regions().bytes_across() - before) / written_, 360U)
      << "of which 200 are the value";
  expect_quiet();
}

TEST_F(Link, WithThreeRegionsEachOtherGetsOneCopy) {
  sim::ClusterOptions options = two_regions();
  options.regions = {"eu", "eu", "us", "us", "ap", "ap"};
  start(options).regions().set_region_delay("ap", "eu",
                                            200'000);  // by way of the third it would be sooner
  load({0, 2, 5}, 4000, 1);
  ASSERT_TRUE(await_all(400));
  EXPECT_EQ(pushed_, 2 * written_);
  EXPECT_EQ(paged_, 0U);
}

TEST_F(Link, AWriteThatWaitsForOtherRegionsGoesToAllAtOnce) {
  sim::Cluster& cluster = start();
  const Instant began = cluster.now();
  EXPECT_EQ(cluster.clients().write_now(kEu, "k", "v", level(Level::kAll)).acks, 6U);
  EXPECT_LT(elapsed_us(began, cluster.now()), 160'000);
  EXPECT_EQ(pushed_, 3U);
  EXPECT_FALSE(cluster.clients().command_now(kEu, {"SET", "k", "v"}, Level::kAll).is_error());
  EXPECT_EQ(pushed_, 6U);
}

TEST_F(Link, WaitHearsOfReplicasBehindARelay) {
  sim::Cluster& cluster = start();
  const Dot dot = cluster.clients().answer_now(kEu, {"SET", "k", "v"}, Level::kOne, {}).wrote;
  const auto confirmed = [&] {
    const std::string actor = absl::StrCat(static_cast<std::int64_t>(dot.actor.id));
    return cluster.clients()
        .command_now(kEu, {redis::kConfirmed, kAskAllRegions, actor, absl::StrCat(dot.counter)})
        .number;
  };
  cluster.run_for(200);
  EXPECT_LT(confirmed(), 5);
  cluster.run_for(200);
  EXPECT_EQ(confirmed(), 5);
}

TEST_F(Link, TheRegionRepairsWhatADeadRelayDidNotPassOn) {
  sim::Cluster& cluster = start();
  const std::size_t relay = gateway_of("us");
  cluster.effects().crash_after_commit([&](std::size_t node, const Effects& effects) {
    return node == relay && std::ranges::any_of(effects.messages, [](const Envelope& each) {
             return is_push(each.message);
           });
  });
  load({kEu}, 10, 1);
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.nodes().is_up(relay); }, 200));
  cluster.run_for(100);
  for (std::size_t node = kUs; node < cluster.size(); ++node)
    EXPECT_EQ(cluster.inspect().value(node, "k0").has_value(), node == relay);
  cluster.processes().restart(relay, true);
  ASSERT_TRUE(await_all(2000));
  EXPECT_EQ(pushed_ + paged_, 1U);
}

TEST_F(Link, WhatDiedWithARelayCrossesOnceMoreAndAnotherRelays) {
  sim::Cluster& cluster = start();
  const std::size_t relay = gateway_of("us");
  load({kEu}, 50, 1);
  cluster.processes().crash(relay, sim::Disk::kKept);
  cluster.run_for(50);
  load({kEu}, 4000, 1);
  cluster.run_for(200);
  for (std::size_t node = kUs; node < cluster.size(); ++node)
    EXPECT_TRUE(node == relay || has_all(node));
  EXPECT_EQ(paged_, 5U);
  cluster.processes().restart(relay, true);
  expect_quiet();
  EXPECT_EQ(pushed_ + paged_, written_);
}

TEST_F(Link, ARelayWithAFullDiskPassesOnAllTheSame) {
  sim::Cluster& cluster = start();
  const std::size_t relay = gateway_of("us");
  cluster.nodes().set_low_disk(relay, "the disk is full");
  load({kEu}, 10'000, 1);
  cluster.run_for(200);
  for (std::size_t node = kUs; node < cluster.size(); ++node)
    EXPECT_EQ(has_all(node), node != relay);
}

TEST_F(Link, OthersFetchWhatTheGatewayCannotReach) {
  sim::Cluster& cluster = start();
  cluster.network().cut_regions("eu", "us");
  load({kEu}, 100, 1);
  cluster.network().heal_regions("eu", "us");
  for (std::size_t node = 0; node < kUs; ++node) cluster.network().cut(node, gateway_of("us"));
  EXPECT_TRUE(await_all(8000));
}

TEST_F(Link, ACommandStaysInOneGroupWhateverTheWindow) {
  sim::ClusterOptions options = two_regions();
  options.core.replication.max_in_flight_bytes = 100'000;
  sim::Cluster& cluster = start(options);
  std::vector<std::string> command{"HSET", "h"};
  for (int i = 0; i < 100; ++i)
    command.insert(command.end(), {absl::StrCat(i), std::string(2000, 'v')});
  for (const std::string key : {"a", "b"}) {
    command[1] = key;
    ASSERT_EQ(cluster.clients().command_now(kEu, command).number, 100);
    cluster.run_for(10);
  }
  ASSERT_TRUE(await_all(600));
  ASSERT_EQ(group_sizes_.size(), 1U);
  EXPECT_EQ(pushed_, 2 * *group_sizes_.begin());
}

TEST_F(Link, AnEmptyReplicaIsFilledFromItsOwnRegion) {
  sim::Cluster& cluster = start();
  load({kEu}, 1000, 5);
  expect_quiet();
  const std::size_t empty = gateway_of("us");
  cluster.processes().crash(empty, sim::Disk::kWiped);
  cluster.processes().restart(empty, false, false);
  expect_quiet();
  EXPECT_TRUE(has_all(empty));
  EXPECT_EQ(paged_, 0U);
}

TEST_F(Link, AnEmptyRegionIsFilledByOneFullTransfer) {
  sim::Cluster& cluster = start();
  load({kEu}, 1000, 10, 10'000);
  expect_quiet();
  for (std::size_t node = kUs; node < cluster.size(); ++node)
    cluster.processes().crash(node, sim::Disk::kWiped);
  for (std::size_t node = kUs; node < cluster.size(); ++node)
    cluster.processes().restart(node, false, false);
  EXPECT_TRUE(await_all(8000)) << "a page of 64 KiB for each round trip would take 23 s";
  expect_quiet();
  EXPECT_EQ(paged_, written_);
}

TEST_F(Link, MissedWritesCrossOnceAtTheSpeedOfTheLink) {
  constexpr std::int64_t kBytesPerS = 4'000'000;
  sim::Cluster& cluster = start();
  cluster.network().set_region_bandwidth(kBytesPerS);
  cluster.network().cut_regions("eu", "us");
  cluster.run_for(50);
  load({0, 1}, 5000, 10, 3000);
  for (std::size_t node = 0; node < kUs; ++node) {
    EXPECT_NEAR(static_cast<double>(lag_ms(node)), 5000, 500);
    EXPECT_GT(cluster.inspect().status(node).regions.at("us").full_transfer_in_ms.value_or(0),
              60'000);
  }
  cluster.network().heal_regions("eu", "us");
  const auto needed_ms = static_cast<std::int64_t>(written_) * 3100 * 1000 / kBytesPerS;
  EXPECT_TRUE(await_all(needed_ms * 11 / 10 + 2500));
  EXPECT_EQ(paged_, written_);
  cluster.run_for(3000);
  for (std::size_t node = 0; node < kUs; ++node) EXPECT_EQ(lag_ms(node), 0);
}

TEST_F(Link, ASlowLinkSlowsNoClientAndCarriesLittleTwice) {
  constexpr std::int64_t kBytesPerS = 1'250'000;
  constexpr std::int64_t kSeconds = 10;
  sim::Cluster& cluster = start();
  cluster.network().set_region_bandwidth(kBytesPerS);
  load({0, 1}, kSeconds * 1000, 1, 12'500);  // twice what it carries
  EXPECT_EQ(failed_, 0U);
  for (std::size_t node = 0; node < kUs; ++node) {
    EXPECT_GT(lag_ms(node), kSeconds * 1000 / 2 - 1500);
    EXPECT_LE(lag_ms(node), kSeconds * 1000);
  }
  const Instant began = cluster.now();
  EXPECT_EQ(cluster.clients().write_now(2, "awaited", "v", level(Level::kQuorum)).outcome,
            Outcome::kApplied);
  EXPECT_LT(elapsed_us(began, cluster.now()), 700'000);
  EXPECT_TRUE(await_all(kSeconds * 1300));
  EXPECT_LT(pushed_ + paged_, written_ * 21 / 20);
}

TEST_F(Link, APageThatTakesLongIsNotAskedForAgain) {
  sim::Cluster& cluster = start();
  cluster.network().set_region_bandwidth(100'000);
  cluster.network().cut_regions("eu", "us");
  cluster.run_for(50);
  load({kEu}, 10, 1, 2'000'000);
  cluster.network().heal_regions("eu", "us");
  EXPECT_TRUE(await_all(23'000));
  cluster.run_for(25'000);
  EXPECT_EQ(paged_, 1U);
}

TEST_F(Link, ConvergesThoughMessagesAreLostRepeatedAndReordered) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    sim::ClusterOptions options = two_regions();
    options.seed = seed;
    options.partitions = 2;
    options.core.replication.page.bytes = 1000;
    options.core.max_log_entries = seed == 1 ? 20 : 1000;
    sim::Cluster& cluster = start(options);
    cluster.network().set_faults({200, 100, true, 50, 50'000, 100});
    for (std::size_t i = 0; i < 300; ++i) {
      cluster.clients().write(i % 6, absl::StrCat("k", i % 40),
                              i % 7 == 0 ? std::nullopt : std::optional(absl::StrCat(i)),
                              level(Level::kOne));
      cluster.run_for(20);
      if (i == 100) cluster.network().cut_regions("eu", "us");
      if (i == 200) cluster.network().heal_regions("eu", "us");
    }
    cluster.network().set_faults({});
    expect_quiet();
  }
}

}  // namespace
}  // namespace kv::core_link_test
