// Pushed Redis commands become visible whole, and after everything that they saw.
#include <gtest/gtest.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/redis/exec.h"
#include "node/redis/testing/say.h"

namespace kv::command_order_test {
namespace {

class CommandOrder : public testing::Test, public sim::Observer {
 protected:
  using Args = std::vector<std::string>;
  static constexpr Partition kOnly{0};

  // One node for each entry of `regions`, or three nodes without regions.
  static sim::ClusterOptions layout(const std::vector<std::string>& regions = {}) {
    sim::ClusterOptions options;
    options.partitions = 1;
    options.voted_format = options.core.format = kOrderFormat;
    options.redis_layout = BucketLayout::kSingle;
    options.core.scrub.bytes_per_s = 0;
    options.core.key_cache_bytes = 1 << 20;
    options.core.replication.page.bytes = 64 << 10;
    if (regions.empty()) return options;
    options.regions = regions;
    options.shards.assign(regions.size(), 1);
    options.n = static_cast<std::uint32_t>(regions.size());
    options.region_delay_us = 40'000;
    return options;
  }

  // With regions, `primary_` is that of the first node's region.
  sim::Cluster& start(sim::ClusterOptions options = layout()) {
    cluster_.emplace(std::move(options), this);
    cluster_->run_for(4000);
    const Actor writer =
        cluster_->clients().answer_now(0, {"SET", "first", "v"}, Level::kOne, {}).wrote.actor;
    for (std::size_t node = 0; node < cluster_->size(); ++node)
      if (cluster_->inspect().replica(node, kOnly).actor == writer) primary_ = node;
    follower_ = (primary_ + 1) % cluster_->size();
    cluster_->run_for(1000);
    paged_ = 0;
    return *cluster_;
  }

  void on_event(std::size_t, std::size_t, const Event& event) override {
    const auto* heard = std::get_if<FromPeer>(&event);
    const auto* page = heard == nullptr ? nullptr : std::get_if<SyncPage>(&heard->message.body);
    if (page != nullptr) paged_ += page->items.size();
  }

  void run(Args args, Level level = Level::kOne) {
    const RedisReply reply = cluster_->clients().command_now(primary_, std::move(args), level);
    EXPECT_FALSE(reply.is_error()) << redis::say(reply);
  }
  // Runs a command whose push to `follower_` is lost.
  void run_unheard(Args args) {
    cluster_->network().block(primary_, follower_, true);
    run(std::move(args));
    cluster_->network().block(primary_, follower_, false);
  }
  void withhold_pages(std::size_t node) {
    for (std::size_t from = 0; from < cluster_->size(); ++from)
      cluster_->network().hold(from, node, [](const Message& message) {
        return std::holds_alternative<SyncPage>(message.body);
      });
  }
  void release(std::size_t node) {
    for (std::size_t from = 0; from < cluster_->size(); ++from)
      cluster_->network().unclog(from, node);
  }

  // True if the node stores a value under the Redis key.
  bool stores(std::size_t node, const std::string& key) {
    const std::string prefix = cluster_->keys().stored_by_redis(key);
    return std::ranges::any_of(
        cluster_->inspect().whole_objects(node, kOnly),
        [&](const auto& each) { return each.first.starts_with(prefix) && has_value(each.second); });
  }
  Clock clock_at(std::size_t node) { return cluster_->inspect().replica(node, kOnly).clock; }
  std::size_t waiting_at(std::size_t node) {
    return cluster_->inspect().status(node).waiting_command_bytes;
  }
  void expect_convergence() {
    for (int i = 0; i < 60 && !cluster_->inspect().is_quiet(); ++i) cluster_->run_for(1000);
    EXPECT_TRUE(cluster_->inspect().is_quiet()) << cluster_->inspect().difference();
    for (std::size_t node = 0; node < cluster_->size(); ++node) EXPECT_EQ(waiting_at(node), 0U);
  }

  static Args set_many(int keys, std::size_t bytes) {
    redis::Exec exec;
    for (int i = 0; i < keys; ++i)
      exec.commands.push_back({"SET", absl::StrCat("k", i), std::string(bytes, 'v')});
    return redis::encode(exec);
  }
  // Writes 100 new keys of 1,000 bytes per second.
  void write_for(std::int64_t ms) {
    for (; ms > 0; ms -= 10) {
      cluster_->clients().command(primary_,
                                  {"SET", absl::StrCat("k", written_++), std::string(1000, 'v')});
      cluster_->run_for(10);
    }
  }
  std::uint64_t lag() { return clock_at(primary_).minus(clock_at(follower_)).count(); }

  std::optional<sim::Cluster> cluster_;
  std::size_t primary_ = 0;
  std::size_t follower_ = 0;
  std::size_t paged_ = 0;  // The objects that anti-entropy has delivered.
  std::size_t written_ = 0;
};

TEST_F(CommandOrder, ATransactionIsWholeAtEveryMomentWhateverItsSize) {
  sim::ClusterOptions options = layout();
  options.core.replication.max_in_flight_bytes = 100'000;
  options.core.replication.max_command_bytes = 500'000;
  for (const int keys : {20, 300, 900}) {
    sim::Cluster& cluster = start(options);
    const std::uint64_t before = cluster.inspect().replica(follower_, kOnly).live_keys;
    run(set_many(keys, 1000));
    ASSERT_TRUE(cluster.run_until(
        [&] {
          const storage::ReplicaState state = cluster.inspect().replica(follower_, kOnly);
          return state.live_keys != before && !state.installation.has_value();
        },
        200))
        << keys;
    EXPECT_EQ(cluster.inspect().objects(follower_, kOnly),
              cluster.inspect().objects(primary_, kOnly))
        << keys;
    EXPECT_EQ(paged_ > 0, keys == 900);
  }
}

TEST_F(CommandOrder, ACommandIsNeitherAppliedNorAcknowledgedBeforeItsPredecessor) {
  sim::Cluster& cluster = start();
  run({"SET", "first", "w"}, Level::kAll);
  withhold_pages(follower_);
  run_unheard({"SET", "cause", "v"});
  const std::uint64_t id =
      cluster.clients().command(primary_, {"SET", "effect", "v"}, 5000, Level::kAll);
  cluster.run_for(2000);
  EXPECT_TRUE(stores(primary_, "effect"));
  EXPECT_FALSE(stores(follower_, "effect"));
  EXPECT_GT(waiting_at(follower_), 0U);
  EXPECT_EQ(cluster.clients().command_reply(id), nullptr);
  release(follower_);
  EXPECT_FALSE(cluster.clients().answer_now(id).reply.is_error());
  EXPECT_TRUE(stores(follower_, "cause"));
  expect_convergence();
}

TEST_F(CommandOrder, ReorderedAndRepeatedPushesNeedNoRepair) {
  sim::Cluster& cluster = start();
  withhold_pages(follower_);
  cluster.network().set_faults(
      {.repeated_permille = 200, .reordered = true, .max_delay_us = 50'000});
  for (int i = 0; i < 100; ++i) {
    write_for(10);
    ASSERT_EQ(clock_at(follower_).runs().size(), 1U) << to_string(clock_at(follower_));
  }
  cluster.run_for(60);
  EXPECT_EQ(lag(), 0U);
}

TEST_F(CommandOrder, AGapIsRepairedWithoutWaitingForAProbe) {
  sim::ClusterOptions options = layout();
  options.core.replication.probe_interval_ms = 600'000;
  sim::Cluster& cluster = start(options);
  run_unheard({"SET", "cause", "v"});
  run({"SET", "effect", "v"});
  cluster.run_for(300);
  EXPECT_EQ(lag(), 0U);
}

TEST_F(CommandOrder, ExpiryOpensNoGap) {
  sim::Cluster& cluster = start();
  run({"SET", "string", "v", "PX", "100"});
  run({"HSET", "hash", "f", "v"});
  run({"PEXPIRE", "hash", "100"});
  cluster.run_for(15'000);
  EXPECT_FALSE(stores(follower_, "string"));
  EXPECT_FALSE(stores(follower_, "hash"));
  EXPECT_EQ(paged_, 0U);
}

TEST_F(CommandOrder, TheFirstCommandAfterARestartStillFollowsEarlierOnes) {
  sim::Cluster& cluster = start(layout({"eu", "us"}));
  withhold_pages(follower_);
  run_unheard({"SET", "cause", "v"});
  cluster.processes().crash(primary_, sim::Disk::kKept);
  cluster.processes().restart(primary_, false);
  cluster.run_for(3000);
  run({"SET", "effect", "v"});
  cluster.run_for(500);
  EXPECT_FALSE(stores(follower_, "effect"));
  release(follower_);
  expect_convergence();
}

TEST_F(CommandOrder, AThirdRegionGetsTheCauseFromWhoeverSentTheEffect) {
  sim::Cluster& cluster = start(layout({"x", "y", "z"}));
  ASSERT_FALSE(cluster.clients().command_now(1, {"SET", "earlier", "v"}).is_error());
  cluster.network().cut(0, 2);
  run({"SET", "cause", "v"});
  ASSERT_TRUE(cluster.run_until([&] { return stores(1, "cause"); }, 1000));
  cluster.processes().crash(0, sim::Disk::kKept);
  ASSERT_FALSE(cluster.clients().command_now(1, {"COPY", "cause", "effect"}).is_error());
  ASSERT_TRUE(cluster.run_until([&] { return stores(2, "effect"); }, 5000));
  EXPECT_TRUE(stores(2, "cause"));
}

TEST_F(CommandOrder, ReplicasBehindARelayKeepTheOrderAfterACut) {
  sim::Cluster& cluster = start(layout({"eu", "eu", "eu", "us", "us", "us"}));
  cluster.network().cut_regions("eu", "us");
  write_for(3000);
  cluster.network().heal_all();
  for (int i = 0; i < 500; ++i) {
    write_for(10);
    for (std::size_t node = 3; node < 6; ++node) ASSERT_EQ(clock_at(node).runs().size(), 1U);
  }
  for (follower_ = 3; follower_ < 6; ++follower_) EXPECT_LT(lag(), 10U) << follower_;
  EXPECT_EQ(cluster.inspect().status(primary_).keys, written_ + 1);
}

TEST_F(CommandOrder, CatchUpEndsOnALinkThatIsLessThanTwiceAsFastAsTheWrites) {
  sim::ClusterOptions options = layout({"eu", "us"});
  options.core.replication.max_waiting_bytes = 400'000;
  sim::Cluster& cluster = start(options);
  cluster.network().set_region_bandwidth(170'000);
  cluster.network().cut_regions("eu", "us");
  write_for(10'000);
  cluster.network().heal_all();
  for (int i = 0; i < 600; ++i) {
    write_for(100);
    ASSERT_LE(waiting_at(follower_), options.core.replication.max_waiting_bytes);
  }
  EXPECT_LT(lag(), 20U);
}

TEST_F(CommandOrder, CatchUpEndsOnAFlappingLink) {
  sim::Cluster& cluster = start(layout({"eu", "us"}));
  cluster.network().set_region_bandwidth(250'000);
  cluster.network().cut_regions("eu", "us");
  write_for(20'000);
  std::uint64_t least_lag = lag();
  for (int i = 0; i < 20; ++i) {
    cluster.network().heal_all();
    write_for(4000);
    least_lag = std::min(least_lag, lag());
    cluster.network().cut_regions("eu", "us");
    write_for(500);
  }
  EXPECT_LT(least_lag, 100U);
}

TEST_F(CommandOrder, PlainKeysOvertakeWaitingCommandsButKeepTheClockSmall) {
  sim::Cluster& cluster = start();
  withhold_pages(follower_);
  run_unheard({"SET", "cause", "v"});
  for (int i = 0; i < 1500; ++i) {
    run({"INCR", "effect"});
    const Level level = i < 100 ? Level::kAll : Level::kOne;
    ASSERT_EQ(cluster.clients()
                  .write_now(primary_, "plain", "v", {level, Durability::kOs, 100, {}})
                  .outcome,
              Outcome::kApplied);
  }
  EXPECT_FALSE(stores(follower_, "effect"));
  EXPECT_LT(clock_at(follower_).runs().size(), 1100U);
  release(follower_);
  expect_convergence();
}

TEST_F(CommandOrder, ALowDiskTakesNoHalfOfAMove) {
  for (const std::uint32_t format : {2U, kOrderFormat}) {
    sim::ClusterOptions options = layout();
    options.voted_format = options.core.format = format;
    sim::Cluster& cluster = start(options);
    run({"RPUSH", "todo", "job"}, Level::kAll);
    withhold_pages(follower_);
    cluster.nodes().set_low_disk(follower_, "little space");
    cluster.run_for(10);
    run({"LMOVE", "todo", "doing", "LEFT", "RIGHT"});
    cluster.run_for(1000);
    EXPECT_TRUE(stores(follower_, "todo")) << format;
    EXPECT_FALSE(stores(follower_, "doing")) << format;
    cluster.nodes().set_low_disk(follower_, "");
    release(follower_);
    expect_convergence();
  }
}

TEST_F(CommandOrder, ALowDiskStillAcknowledgesDeletesAndThenForwardsReads) {
  sim::ClusterOptions options = layout();
  options.core.replication.max_in_flight_bytes = 20'000;
  sim::Cluster& cluster = start(options);
  run({"SET", "first", "w"}, Level::kAll);
  withhold_pages(follower_);
  cluster.nodes().set_low_disk(follower_, "little space");
  write_for(500);
  run({"SET", "second", "v"});
  run({"DEL", "first"}, Level::kAll);
  EXPECT_FALSE(stores(follower_, "first"));
  EXPECT_FALSE(stores(follower_, "second"));
  const std::uint64_t read = cluster.clients().command(follower_, {"EXISTS", "second"}, 1000,
                                                       Level::kOne, {}, {.may_be_stale = true});
  EXPECT_EQ(cluster.clients().answer_now(read).reply.number, 1);

  // The next command names only the delete, which the replica has.
  cluster.nodes().set_low_disk(follower_, "");
  cluster.run_for(10);
  run({"SET", "third", "v"});
  cluster.run_for(100);
  EXPECT_FALSE(stores(follower_, "third"));
  release(follower_);
  expect_convergence();
}

TEST_F(CommandOrder, ALowDiskFreesSpaceAfterManyKeysHaveComeAndGone) {
  sim::Cluster& cluster = start();
  withhold_pages(follower_);
  cluster.nodes().set_low_disk(follower_, "little space");
  for (int i = 0; i < 1500; ++i) {
    run({"RPUSH", "queue", "job"});
    run({"LPOP", "queue"});
  }
  run({"DEL", "first"});
  cluster.run_for(10);
  EXPECT_FALSE(stores(follower_, "first"));
  EXPECT_LT(clock_at(follower_).runs().size(), 10U);
}

TEST_F(CommandOrder, ACommandWhosePredecessorIsLostForGoodDoesNotWaitForEver) {
  sim::Cluster& cluster = start(layout({"eu", "us"}));
  run_unheard({"SET", "cause", "v"});
  run({"SET", "effect", "v"});
  ASSERT_TRUE(cluster.run_until([&] { return waiting_at(follower_) > 0; }, 100));
  cluster.processes().crash(primary_, sim::Disk::kWiped);
  cluster.processes().restart(primary_, false, false);
  cluster.run_for(15'000);
  EXPECT_FALSE(stores(follower_, "effect"));
  expect_convergence();
}

}  // namespace
}  // namespace kv::command_order_test
