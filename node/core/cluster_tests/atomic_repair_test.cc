// A replica that catches up on a Redis database only ever shows states that the writer had.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/storage/keys.h"

namespace kv::atomic_repair_test {
namespace {

// The parameter says whether the writer's dot log is so short that a full transfer is needed.
class AtomicRepair : public testing::TestWithParam<bool>, public sim::Observer {
 protected:
  static constexpr Partition kOnly{0};
  static constexpr std::size_t kWriter = 0;
  static constexpr std::size_t kReader = 1;
  static constexpr int kBefore = 5;    // The commands before the outage.
  static constexpr int kMissed = 300;  // The commands during it.

  // Starts a node in each of `regions`, and lets all but the writer miss many commands.
  sim::Cluster& fall_behind(std::vector<std::string> regions = {"eu", "us"}) {
    sim::ClusterOptions options;
    options.shards.assign(regions.size(), 1);
    options.n = static_cast<std::uint32_t>(regions.size());
    if (regions[kWriter] != regions[kReader]) options.regions = std::move(regions);
    options.region_delay_us = 20'000;
    options.partitions = 1;
    options.redis_layout = BucketLayout::kSingle;
    options.voted_format = options.core.format = kLatestFormat;
    options.core.replication.page.bytes = 2048;
    if (GetParam()) options.core.max_log_entries = 50;
    sim::Cluster& cluster = cluster_.emplace(std::move(options), this);
    cluster.run_for(4000);
    append(kBefore);
    EXPECT_EQ(run(kWriter, {"SET", "doomed", "x"}).text, "OK");
    cluster.run_for(2000);
    cluster.network().isolate(kWriter);
    cluster.run_for(2000);
    append(kMissed);
    EXPECT_EQ(run(kWriter, {"DEL", "doomed"}).number, 1);
    cluster.run_for(2000);
    cluster.network().set_region_bandwidth(30'000);
    return cluster;
  }

  RedisReply run(std::size_t node, std::vector<std::string> args) {
    return cluster_->clients().command_now(node, std::move(args));
  }

  // Command i adds a field with the value i, and sets the field "count" to i.
  void append(int commands) {
    for (; commands > 0; --commands) {
      const std::string i = absl::StrCat(++appended_);
      const RedisReply reply = run(kWriter, {"HSET", "h", "count", i, "f" + i, i});
      ASSERT_FALSE(reply.is_error()) << reply.text;
    }
  }

  // Returns how many commands the node shows, and checks that they are the first ones, each whole.
  int shown_at(std::size_t node) {
    const std::uint64_t id = cluster_->clients().command(node, {"HVALS", "h"}, 1000, Level::kOne,
                                                         {}, {.may_be_stale = true});
    const RedisReply reply = cluster_->clients().answer_now(id).reply;
    EXPECT_FALSE(reply.is_error()) << reply.text;
    const int count = static_cast<int>(reply.items.size()) - 1;
    std::multiset<std::string> expected{absl::StrCat(count)};
    for (int i = 1; i <= count; ++i) expected.insert(absl::StrCat(i));
    std::multiset<std::string> values;
    for (const RedisReply& item : reply.items) values.insert(item.text);
    EXPECT_EQ(values, expected);
    return count;
  }

  std::size_t staged_pages(std::size_t node = kReader) {
    const storage::WriteBatch none;
    const std::string prefix = storage::staged_prefix(kOnly);
    return storage::View(cluster_->disks().engine(node), none)
        .keys(storage::Family::kMeta, prefix, storage::prefix_end(prefix), SIZE_MAX)
        .value()
        .size();
  }
  bool is_installing() {
    return cluster_->inspect().replica(kReader, kOnly).installation.has_value();
  }

  bool heal_until_staging() {
    cluster_->network().heal_all();
    return cluster_->run_until([&] { return staged_pages() >= 10; }, 20'000) && !is_installing();
  }
  bool heal_until_installing() {
    cluster_->network().heal_all();
    return cluster_->run_until(
        [&] {
          const auto installation = cluster_->inspect().replica(kReader, kOnly).installation;
          return installation.has_value() && installation->next_page >= 10;
        },
        20'000);
  }

  // Reads at every node until all have caught up, and checks that nothing is left over.
  void expect_catch_up() {
    std::size_t behind = 1;
    for (int i = 0; i < 2000 && behind > 0 && !HasFailure(); ++i) {
      cluster_->run_for(20);
      behind = 0;
      for (std::size_t node = 1; node < cluster_->size(); ++node)
        behind += shown_at(node) < appended_ ? 1U : 0U;
    }
    EXPECT_EQ(behind, 0U);
    for (int i = 0; i < 40 && !cluster_->inspect().is_quiet(); ++i) cluster_->run_for(1000);
    EXPECT_TRUE(cluster_->inspect().is_quiet()) << cluster_->inspect().difference();
    EXPECT_EQ(run(kReader, {"EXISTS", "doomed"}).number, 0);
    for (std::size_t node = 0; node < cluster_->size(); ++node) EXPECT_EQ(staged_pages(node), 0U);
  }

  void on_event(std::size_t node, std::size_t, const Event& event) override {
    const auto* heard = std::get_if<FromPeer>(&event);
    const auto* page = heard == nullptr ? nullptr : std::get_if<SyncPage>(&heard->message.body);
    if (page != nullptr && page->snapshot.has_value() && page->more &&
        cluster_->regions().site(node) != cluster_->regions().site(heard->from.value))
      far_snapshots_.insert(page->snapshot->id);
  }

  void on_commit(std::size_t node, const storage::WriteBatch& batch) override {
    for (const auto& [name, change] : batch.changes())
      writer_log_rows_ += node == kWriter && name.first == storage::Family::kLog ? 1U : 0U;
    for (const auto& [name, change] : batch.changes())
      if (name.first == storage::Family::kMeta &&
          name.second.starts_with(storage::staged_prefix(kOnly)))
        staged_bytes_ += change.value.value_or("").size();
    const std::string key = storage::replica_key(kOnly);
    const auto it = batch.changes().find({storage::Family::kMeta, key});
    if (it == batch.changes().end() || !it->second.value.has_value()) return;
    most_runs_ =
        std::max(most_runs_, storage::decode_replica(*it->second.value)->clock.runs().size());
  }

  int appended_ = 0;
  std::size_t writer_log_rows_ = 0;
  std::size_t staged_bytes_ = 0;           // Of all pages that were ever committed.
  std::set<std::uint64_t> far_snapshots_;  // Those of several pages that crossed a link.
  std::size_t most_runs_ = 0;              // In any committed replica clock.
  std::optional<sim::Cluster> cluster_;
};

TEST_P(AtomicRepair, ShowsTheOldStateUntilAllPagesAreThere) {
  sim::Cluster& cluster = fall_behind();
  ASSERT_TRUE(heal_until_staging());
  EXPECT_EQ(shown_at(kReader), kBefore);
  EXPECT_GT(cluster.inspect().status(kReader).staged_repair_bytes, 0U);
  expect_catch_up();
  EXPECT_EQ(cluster.inspect().status(kReader).anti_entropy.full_transfers, GetParam() ? 1U : 0U);
  EXPECT_EQ(cluster.inspect().status(kReader).staged_repair_bytes, 0U);
  EXPECT_EQ(most_runs_, 1U);
}

TEST_P(AtomicRepair, WorksWithinOneRegion) {
  fall_behind({"eu", "eu", "eu"});
  ASSERT_TRUE(heal_until_installing());
  shown_at(kReader);
  expect_catch_up();
}

TEST_P(AtomicRepair, IsServedWithoutStoringTheLogWhileTheDiskIsFull) {
  sim::Cluster& cluster = fall_behind({"eu", "eu"});
  append(3);  // Their log entries are only in the journal.
  cluster.nodes().deliver(kWriter, 0, DiskSpaceChanged{"disk full", kNever});
  cluster.run_for(500);
  writer_log_rows_ = 0;
  cluster.network().heal_all();
  ASSERT_TRUE(cluster.run_until([&] { return cluster.inspect().clocks_are_equal(); }, 20'000));
  EXPECT_GT(staged_bytes_, 0U);
  EXPECT_EQ(writer_log_rows_, 0U);
  cluster.nodes().deliver(kWriter, 0, DiskSpaceChanged{});
  expect_catch_up();
}

TEST_P(AtomicRepair, CrossesTheLinkOnceForARegion) {
  fall_behind({"eu", "us", "us", "us"}).network().heal_all();
  expect_catch_up();
  EXPECT_EQ(far_snapshots_.size(), 1U);
}

TEST_P(AtomicRepair, KeepsLocalWritesThatAreMadeWhileStaging) {
  fall_behind();
  ASSERT_TRUE(heal_until_staging());
  EXPECT_EQ(run(kReader, {"SET", "local", "mine"}).text, "OK");
  expect_catch_up();
  for (const std::size_t node : {kWriter, kReader})
    EXPECT_EQ(run(node, {"GET", "local"}).text, "mine");
}

TEST_P(AtomicRepair, DelaysCommandsButServesPlainKeysWhileInstalling) {
  sim::Cluster& cluster = fall_behind();
  ASSERT_TRUE(heal_until_installing());
  const std::uint64_t command =
      cluster.clients().command(kReader, {"HINCRBY", "h", "count", "0"}, 2);
  EXPECT_EQ(cluster.clients()
                .write_now(kReader, "plain", "v", {Level::kOne, Durability::kOs, 1000, {}})
                .outcome,
            Outcome::kApplied);
  EXPECT_EQ(cluster.clients().read_now(kReader, "plain", Level::kOne).code, absl::StatusCode::kOk);
  EXPECT_EQ(cluster.inspect().status(kReader).replicas_installing, 1U);
  const RedisReply reply = cluster.clients().answer_now(command).reply;
  EXPECT_EQ(reply.number, appended_) << reply.text;
  expect_catch_up();
  EXPECT_EQ(cluster.inspect().value(kWriter, "plain"), "v");
}

TEST_P(AtomicRepair, FinishesTheInstallationAfterACrashWithoutItsSource) {
  sim::Cluster& cluster = fall_behind();
  ASSERT_TRUE(heal_until_installing());
  cluster.processes().crash(kWriter, sim::Disk::kKept);
  cluster.processes().crash(kReader, sim::Disk::kKept);
  cluster.processes().restart(kReader, true);
  EXPECT_EQ(shown_at(kReader), appended_);
  EXPECT_EQ(staged_pages(), 0U);
  cluster.processes().restart(kWriter, true);
  expect_catch_up();
}

TEST_P(AtomicRepair, ErasesAnUnfinishedTransferAfterACrash) {
  sim::Cluster& cluster = fall_behind();
  ASSERT_TRUE(heal_until_staging());
  cluster.network().isolate(kWriter);
  cluster.processes().crash(kReader, sim::Disk::kKept);
  cluster.processes().restart(kReader, true);
  cluster.run_for(1000);
  EXPECT_EQ(staged_pages(), 0U);
  EXPECT_EQ(shown_at(kReader), kBefore);
  cluster.network().heal_all();
  expect_catch_up();
}

TEST_P(AtomicRepair, KeepsTheOldStateIfTheSourceDies) {
  sim::Cluster& cluster = fall_behind();
  ASSERT_TRUE(heal_until_staging());
  cluster.processes().crash(kWriter, sim::Disk::kKept);
  cluster.run_for(20'000);
  EXPECT_EQ(shown_at(kReader), kBefore);
  cluster.processes().restart(kWriter, true);
  cluster.run_for(100);
  append(3);
  expect_catch_up();
  EXPECT_EQ(far_snapshots_.size(), 2U);
}

TEST_P(AtomicRepair, EndsOnAFlappingLinkWhileWritesGoOn) {
  sim::Cluster& cluster = fall_behind();
  int flaps = 0;
  for (; flaps < 40 && shown_at(kReader) < kBefore + kMissed; ++flaps) {
    EXPECT_LE(far_snapshots_.size(), 1U);
    cluster.network().heal_all();
    cluster.run_for(400);
    cluster.network().isolate(kWriter);
    append(1);
    cluster.run_for(2000);
  }
  EXPECT_GT(flaps, 1);
  EXPECT_GE(shown_at(kReader), kBefore + kMissed);
  cluster.network().heal_all();
  expect_catch_up();
}

TEST_P(AtomicRepair, ToleratesLostRepeatedAndReorderedPages) {
  sim::Cluster& cluster = fall_behind();
  cluster.network().set_region_bandwidth(0);
  cluster.network().set_faults(
      {.lost_permille = 30, .repeated_permille = 100, .reordered = true, .max_delay_us = 20'000});
  cluster.network().heal_all();
  expect_catch_up();
}

TEST_P(AtomicRepair, StaysBehindAndSaysSoWithoutRoomToStage) {
  sim::Cluster& cluster = fall_behind();
  ASSERT_TRUE(heal_until_staging());
  cluster.nodes().set_low_disk(kReader, "the disk is nearly full");
  cluster.run_for(10'000);
  EXPECT_EQ(staged_pages(), 0U);
  EXPECT_EQ(shown_at(kReader), kBefore);
  const auto is_about_room = [](const std::string& text) {
    return absl::StrContains(text, "no room to stage");
  };
  EXPECT_EQ(std::ranges::count_if(cluster.effects().warnings(), is_about_room), 1);
  cluster.nodes().set_low_disk(kReader, "");
  expect_catch_up();
}

TEST_P(AtomicRepair, RemovesMoreKeysThanOneBatchHolds) {
  sim::Cluster& cluster = fall_behind();
  cluster.network().set_region_bandwidth(0);
  cluster.network().heal_all();
  for (int i = 0; i < 200; ++i) run(kWriter, {"SET", absl::StrCat("k", i), "v"});
  run(kWriter, {"HINCRBY", "counters", "n", "1"});
  expect_catch_up();
  cluster.network().isolate(kWriter);
  for (int i = 0; i < 200; ++i) EXPECT_EQ(run(kWriter, {"DEL", absl::StrCat("k", i)}).number, 1);
  run(kWriter, {"HDEL", "counters", "n"});  // This leaves a version for garbage collection.
  append(1);
  cluster.run_for(2000);
  cluster.network().heal_all();
  expect_catch_up();
  EXPECT_EQ(run(kReader, {"EXISTS", "k199"}).number, 0);
}

TEST_P(AtomicRepair, DoesNotStageEveryOverwriteOfLargeValues) {
  sim::Cluster& cluster = fall_behind({"eu", "eu"});
  for (int i = 0; i < 1500; ++i)
    run(kWriter, {"HSET", "large", absl::StrCat(i % 5), std::string(60'000, 'v')});
  cluster.network().heal_all();
  expect_catch_up();
  EXPECT_LT(staged_bytes_, 20U << 20);  // The writes had 90 MB.
}

TEST_P(AtomicRepair, DoesNotStageTheValuesThatItHas) {
  sim::Cluster& cluster = fall_behind({"eu", "eu"});
  for (int i = 0; i < 20; ++i)
    run(kWriter, {"HSET", "large", absl::StrCat(i), std::string(60'000, 'v')});
  cluster.network().heal_all();
  expect_catch_up();
  cluster.network().isolate(kWriter);
  cluster.run_for(2000);
  append(100);
  cluster.run_for(2000);
  staged_bytes_ = 0;
  cluster.network().heal_all();
  expect_catch_up();
  EXPECT_LT(staged_bytes_, 200'000U);
}

TEST_P(AtomicRepair, WaitsBeforeItFillsTheDiskAgain) {
  sim::Cluster& cluster = fall_behind({"eu", "eu"});
  for (int i = 0; i < 150; ++i)
    run(kWriter, {"HSET", "large", absl::StrCat(i), std::string(60'000, 'v')});
  cluster.network().heal_all();
  ASSERT_TRUE(cluster.run_until([&] { return staged_bytes_ > 5U << 20; }, 20'000));
  cluster.nodes().set_low_disk(kReader, "the disk is nearly full");
  ASSERT_TRUE(cluster.run_until([&] { return staged_pages() == 0; }, 20'000));
  cluster.nodes().set_low_disk(kReader, "");
  staged_bytes_ = 0;
  cluster.run_for(50'000);
  EXPECT_EQ(staged_bytes_, 0U);
  expect_catch_up();
}

INSTANTIATE_TEST_SUITE_P(, AtomicRepair, testing::Bool(), [](const auto& each) {
  return each.param ? "FullTransfer" : "FromTheLog";
});

TEST(RepairMode, AFlushedPartitionReturnsToPlainRepairOnceAllReplicasHaveTheFlush) {
  constexpr std::int64_t kLongMs = 610'000;
  sim::ClusterOptions options;
  options.partitions = 1;
  options.voted_format = options.core.format = kLatestFormat;
  options.core.orders.leaves_at_once = 1;
  sim::Cluster cluster(options);
  const auto is_atomic = [&](std::size_t node) {
    return cluster.inspect().replica(node, Partition{0}).is_transactional;
  };
  cluster.run_for(4000);
  for (int i = 0; i < 20; ++i) cluster.clients().command_now(0, {"SET", absl::StrCat(i), "v"});
  cluster.run_for(kLongMs);
  EXPECT_TRUE(is_atomic(0)) << "it has keys";
  cluster.network().isolate(2);
  cluster.run_for(4000);
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(cluster.clients().command_now(0, {"DEL", absl::StrCat(i)}).number, 1);
  cluster.run_for(kLongMs);
  EXPECT_TRUE(is_atomic(0)) << "a replica lacks the deletes";
  for (int i = 0; i < 20; ++i) cluster.clients().command_now(0, {"SET", absl::StrCat(i), "v"});
  EXPECT_EQ(cluster.clients().command_now(0, {redis::kFlush, ""}).text, "OK");
  cluster.network().heal_all();
  cluster.run_for(kLongMs + 60'000);
  for (std::size_t node = 0; node < cluster.size(); ++node) EXPECT_FALSE(is_atomic(node)) << node;
}

}  // namespace
}  // namespace kv::atomic_repair_test
