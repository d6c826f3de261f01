// The work of a rebuild, a move or a catch-up is linear in the data, and each step of it is bounded in
// bytes. The tests count bytes and objects.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/core/testing/work_meter.h"

namespace kv::rebuild_test {
namespace {

using Work = sim::WorkMeter::Work;

constexpr Partition kOnly{0};
constexpr std::size_t kTarget = 2;  // The node that lacks the data.
constexpr std::size_t kMegabyte = 1 << 20;
// What a turn of maintenance may read and write while there are few other changes.
constexpr std::size_t kTurnBytes = 8 * kMegabyte;

class Rebuild : public testing::Test {
 protected:
  static sim::ClusterOptions one_partition() {
    sim::ClusterOptions options;
    options.partitions = 1;
    options.voted_format = options.core.format = kLatestFormat;
    return options;
  }

  sim::Cluster& start(sim::ClusterOptions options = one_partition()) {
    cluster_.emplace(std::move(options), &meter_).run_for(4000);
    return *cluster_;
  }

  // The keys are written in an order that differs from their own, as most applications do it.
  void write_all(std::size_t keys, const std::optional<std::string>& value,
                 std::int64_t ttl_ms = 0) {
    sim::WriteOptions options;
    options.ttl_ms = ttl_ms;
    for (std::size_t i = 0; i < keys; ++i) {
      const std::string key = absl::StrCat("k", i * 7919 % keys);
      ASSERT_EQ(cluster_->clients().write_now(0, key, value, options).outcome, Outcome::kApplied);
    }
  }
  void fill(std::size_t keys, std::size_t value_bytes) {
    write_all(keys, std::string(value_bytes, 'v'));
  }
  void run(const std::vector<std::string>& command) {
    const RedisReply reply = cluster_->clients().command_now(0, command);
    ASSERT_FALSE(reply.is_error()) << reply.text;
  }

  // Returns the node's work since the last call, once the cluster is at rest.
  Work settle(std::size_t node = kTarget) {
    // Comparing the replicas reads all their data, so it is done seldom.
    for (int i = 0;
         i < 100 && !(cluster_->inspect().clocks_are_equal() && cluster_->inspect().is_quiet());
         ++i)
      cluster_->run_for(2000);
    EXPECT_TRUE(cluster_->inspect().is_quiet()) << cluster_->inspect().difference();
    return meter_.take(node);
  }

  // Pages then take long enough for maintenance to run many times during a transfer.
  void delay_pages(std::size_t from, std::int64_t ms, std::size_t to = kTarget) {
    cluster_->network().set_link_faults(from, to,
                                        {.min_delay_us = ms * 1000, .max_delay_us = ms * 1000});
  }
  void lose_disk() {
    settle();
    cluster_->processes().crash(kTarget, sim::Disk::kWiped);
    ASSERT_TRUE(cluster_->processes().start(kTarget));
  }
  void go_away() {
    settle();
    cluster_->network().isolate(kTarget);
    cluster_->run_for(2000);
  }
  void await_objects(std::uint64_t count) {
    ASSERT_TRUE(cluster_->run_until(
        [&] { return cluster_->inspect().status(kTarget).anti_entropy.objects_received >= count; },
        60'000));
  }

  sim::WorkMeter meter_;
  std::optional<sim::Cluster> cluster_;
};

struct Data {
  std::size_t keys;
  std::size_t value_bytes;
};

class LinearWork : public Rebuild, public testing::WithParamInterface<Data> {
 protected:
  void SetUp() override {
    sim::ClusterOptions options = one_partition();
    options.core.replication.page.bytes = 16 << 10;
    options.core.maintenance_interval_ms = 50;
    options_ = options;
  }

  // Each object is stored twice: with the sender's clock as its context, and then without it.
  static void expect_linear(const Work& work) {
    const auto [keys, value_bytes] = GetParam();
    constexpr std::size_t kOverheadBytes = 200;  // The key, its index and log entries, and clocks.
    EXPECT_GE(work.objects_received, keys);
    EXPECT_LE(work.objects_received, keys * 11 / 10);
    EXPECT_LE(work.objects_stored, 2 * keys);
    EXPECT_LE(work.bytes_written, 2 * keys * (value_bytes + kOverheadBytes));
    EXPECT_LE(work.largest_commit_bytes, kTurnBytes / 2 + 2 * value_bytes);
  }

  sim::ClusterOptions options_;
};

INSTANTIATE_TEST_SUITE_P(Sizes, LinearWork,
                         testing::Values(Data{2000, 100}, Data{20'000, 100}, Data{30, 80'000},
                                         Data{300, 80'000}, Data{30, 1'000'000}),
                         [](const auto& each) {
                           return absl::StrCat(each.param.keys, "x", each.param.value_bytes);
                         });

TEST_P(LinearWork, AfterALostDisk) {
  start(options_);
  fill(GetParam().keys, GetParam().value_bytes);
  for (const std::size_t source : {0, 1}) delay_pages(source, 20);
  lose_disk();
  const Work work = settle();
  expect_linear(work);
  EXPECT_EQ(work.log_entries, 0U) << "each would also be a gap in the clock";
}

TEST_P(LinearWork, AfterAnOutage) {
  start(options_);
  go_away();
  fill(GetParam().keys, GetParam().value_bytes);
  for (const std::size_t source : {0, 1}) delay_pages(source, 20);
  cluster_->network().heal_all();
  expect_linear(settle());
}

// The missed dots are not stable, so they enter the clock and the log one by one, until it has many gaps.
TEST_P(LinearWork, AfterAnOutageThatOutlastedTheLog) {
  const auto [keys, value_bytes] = GetParam();
  options_.core.max_log_entries = keys / 10;
  start(options_);
  go_away();
  fill(keys, value_bytes);
  cluster_->run_for(2000);
  for (const std::size_t source : {0, 1}) delay_pages(source, 20);
  cluster_->network().heal_all();
  const Work work = settle();
  EXPECT_GT(cluster_->inspect().status(kTarget).anti_entropy.full_transfers, 0U);
  expect_linear(work);
  EXPECT_LE(work.log_entries, 1000U) << "each may also be a gap in the clock";
}

TEST_P(LinearWork, WhenAPartitionMoves) {
  options_.members = 2;
  options_.core.votes = true;
  sim::Cluster& cluster = start(options_);
  fill(GetParam().keys, GetParam().value_bytes);
  cluster.run_for(5000);
  for (const std::size_t source : {0, 1}) delay_pages(source, 20);
  const auto change = [&](ClientChange asked) {
    asked.deadline = after_ms(cluster.now(), 5000);
    const std::uint64_t id = cluster.clients().change(0, std::move(asked));
    ASSERT_TRUE(
        cluster.run_until([&] { return cluster.clients().change_reply(id) != nullptr; }, 6000));
    ASSERT_EQ(cluster.clients().change_reply(id)->message, "");
  };
  ClientChange plan;
  plan.change.adds.push_back({.id = "n3", .zone = ""});
  change(plan);
  change(
      {.kind = ClientChange::Kind::kCommit, .version = cluster.ring().version(), .deadline = {}});
  cluster.run_for(100);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.inspect().is_settled(); }, 60'000));
  expect_linear(settle());
}

// ---- Sources that fail ------------------------------------------------------------------------------

// The parameter is the node that fails. Whichever sends at that time, one of the two cases hits it.
class FailingSource : public Rebuild, public testing::WithParamInterface<std::size_t> {
 protected:
  static constexpr std::size_t kKeys = 200;  // One for each page.
  static constexpr std::int64_t kPageMs = 10;

  void SetUp() override {
    sim::ClusterOptions options = one_partition();
    options.core.replication.page.bytes = 1;
    start(options);
    fill(kKeys, 100);
    for (const std::size_t source : {0, 1}) delay_pages(source, kPageMs);
    lose_disk();
    await_objects(kKeys / 2);
  }

  void expect_rest_soon() {
    EXPECT_TRUE(cluster_->run_until([&] { return cluster_->inspect().is_fit(kTarget, kOnly); },
                                    kPageMs * static_cast<std::int64_t>(kKeys)));
    EXPECT_EQ(cluster_->inspect().objects(kTarget, kOnly).size(), kKeys);
    EXPECT_LE(meter_.take(kTarget).objects_received, kKeys + 5);
  }
};

INSTANTIATE_TEST_SUITE_P(Nodes, FailingSource, testing::Values(0, 1));

TEST_P(FailingSource, Dies) {
  cluster_->processes().crash(GetParam(), sim::Disk::kKept);
  expect_rest_soon();
}

TEST_P(FailingSource, FallsSilent) {
  cluster_->network().block(GetParam(), kTarget, true);
  expect_rest_soon();
}

TEST_P(FailingSource, BecomesSlow) {
  delay_pages(GetParam(), 400);
  expect_rest_soon();
  cluster_->run_for(5000);
  EXPECT_LE(meter_.take(kTarget).objects_received, 1U) << "the slow transfer is given up";
}

TEST_P(FailingSource, BothBecomeSlow) {
  for (const std::size_t source : {0, 1}) delay_pages(source, source == GetParam() ? 500 : 400);
  EXPECT_LE(settle().objects_received, kKeys + 5);
}

TEST_P(FailingSource, BothAreCutOffAndOneReturns) {
  cluster_->network().isolate(kTarget);
  cluster_->run_for(10'000);
  cluster_->network().heal(GetParam(), kTarget);
  cluster_->run_for(500);
  expect_rest_soon();
}

// ---- Small pages that replace large objects ---------------------------------------------------------

// The parameter says whether the log is so short that a full transfer is needed.
class LargeLocalObjects : public Rebuild, public testing::WithParamInterface<bool> {
 protected:
  static constexpr std::size_t kKeys = 30;
  static constexpr std::size_t kValueBytes = 100'000;
  static constexpr std::size_t kPageBytes = 16 << 10;
  static constexpr std::size_t kMostInOneStep =
      kLocalBytesPerPageByte * kPageBytes / kValueBytes + 1;

  void SetUp() override {
    sim::ClusterOptions options = one_partition();
    options.core.replication.page.bytes = kPageBytes;
    options.redis_layout = BucketLayout::kSingle;
    if (GetParam()) options.core.max_log_entries = 5;
    start(options);
  }
};

INSTANTIATE_TEST_SUITE_P(LogAndFullTransfer, LargeLocalObjects, testing::Bool());

TEST_P(LargeLocalObjects, AreDeletedAFewAtATime) {
  const auto key = [](std::size_t i) { return absl::StrCat("siblings:", i); };
  for (std::size_t i = 0; i < kKeys; ++i)
    cluster_->clients().write_now(0, key(i), std::string(kValueBytes, 'v'));
  go_away();
  for (std::size_t i = 0; i < kKeys; ++i) cluster_->clients().write_now(0, key(i), std::nullopt);
  cluster_->run_for(2000);
  cluster_->network().heal_all();
  // A deleted object may stay for its context, so this counts the keys that lose their values.
  std::size_t left = kKeys;
  std::size_t most = 0;
  ASSERT_TRUE(cluster_->run_until(
      [&] {
        const std::size_t now = cluster_->inspect().replica(kTarget, kOnly).live_keys;
        most = std::max(most, std::exchange(left, now) - now);
        return left == 0;
      },
      10'000));
  EXPECT_LE(most, 2 * kMostInOneStep) << "a page of each peer may share a commit";
  settle();
}

TEST_P(LargeLocalObjects, OfARedisDatabaseAreDeletedAFewAtATime) {
  for (std::size_t i = 0; i < kKeys; ++i)
    run({"SET", absl::StrCat(i), std::string(kValueBytes, 'v')});
  go_away();
  for (std::size_t i = 0; i < kKeys; ++i) run({"DEL", absl::StrCat(i)});
  cluster_->run_for(2000);
  cluster_->network().heal_all();
  EXPECT_LE(settle().most_objects_erased, 4 * kMostInOneStep) << "four pages may share a commit";
  EXPECT_TRUE(cluster_->inspect().objects(kTarget, kOnly).empty());
}

// ---- Other background tasks -------------------------------------------------------------------------

class LargeGarbage : public Rebuild {
 protected:
  static constexpr std::size_t kKeys = 40;

  void SetUp() override {
    sim::ClusterOptions options = one_partition();
    options.shards = {1};
    options.n = 1;
    options.redis_layout = BucketLayout::kSingle;
    options.core.orders.leaves_at_once = 1;
    start(options);
  }
  void expect_removed_in_turns(std::size_t objects_per_key = 1) {
    cluster_->run_for(30'000);
    EXPECT_TRUE(cluster_->inspect().objects(0, kOnly).empty());
    EXPECT_LE(meter_.take(0).most_objects_erased, objects_per_key * (kTurnBytes / kMegabyte + 4));
  }

  const std::string value_ = std::string(kMegabyte, 'v');
};

TEST_F(LargeGarbage, ExpiredValues) {
  write_all(kKeys, value_, 5000);
  expect_removed_in_turns();
}

TEST_F(LargeGarbage, ExpiredRedisKeys) {
  for (std::size_t i = 0; i < kKeys; ++i) run({"SET", absl::StrCat(i), value_, "PX", "5000"});
  expect_removed_in_turns();
}

TEST_F(LargeGarbage, LazilyDeletedKeys) {
  for (std::size_t i = 0; i < kKeys; ++i) {
    run({"HSET", absl::StrCat(i), "large", value_});
    run({"HSET", absl::StrCat(i), "a", "1", "b", "2", "c", "3", "d", "4", "e", "5"});
  }
  for (std::size_t i = 0; i < kKeys; ++i) run({"DEL", absl::StrCat(i)});
  expect_removed_in_turns(6);
}

}  // namespace
}  // namespace kv::rebuild_test
