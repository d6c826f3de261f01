// The scheduler with tasks that only count, and then the real tasks in a cluster.
#include "node/core/maintenance.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/storage/memory_engine.h"

namespace kv::maintenance_test {
namespace {

struct CountingTask final : MaintenanceTask {
  std::string_view name() const override { return label; }
  absl::StatusOr<std::size_t> run(Step&, Replica& replica, WorkBudget budget) override {
    if (!status.ok()) return status;
    std::size_t& left = work.at(replica.partition().value);
    const std::size_t done = std::min(left, budget.entries);
    left -= done;
    return done;
  }
  std::uint64_t backlog(const Replica& replica, const BacklogQuery& query) const override {
    return std::min<std::uint64_t>(work.at(replica.partition().value), query.max_scanned);
  }

  std::string label;
  std::vector<std::size_t> work;  // The entries left, by partition.
  absl::Status status;
};

class MaintenanceTurns : public testing::Test {
 protected:
  MaintenanceTurns() {
    for (const Partition partition : {Partition{0}, Partition{1}})
      replicas_.try_emplace(partition, partition, storage::ReplicaState{},
                            std::vector<NodeIndex>{});
    scheduler_.schedule_all();
  }

  CountingTask& add(const std::string& name, const std::vector<std::size_t>& work) {
    auto owned = std::make_unique<CountingTask>();
    CountingTask& task = *owned;
    task.label = name;
    task.work = work;
    scheduler_.add(std::move(owned));
    return task;
  }
  void turn(std::size_t changes = 0) { scheduler_.run_turn(step_, changes, false); }
  std::uint64_t backlog(const std::string& name) const {
    return scheduler_.backlog(step_.tx.view, {}).at(name);
  }

  storage::MemoryEngine engine_;
  Effects effects_;
  Step step_{{}, {storage::View(engine_, effects_.batch), effects_.batch, {}}, effects_};
  Replicas replicas_;
  MaintenanceScheduler scheduler_{replicas_};
};

TEST_F(MaintenanceTurns, ReplicasShareOneBudgetAndTakeTurns) {
  const CountingTask& task = add("a", {4000, 2500});
  EXPECT_EQ(backlog("a"), 6500U);
  turn();
  EXPECT_THAT(task.work, testing::ElementsAre(4000, 500));
  turn();
  EXPECT_THAT(task.work, testing::ElementsAre(2000, 500));
  turn();
  EXPECT_THAT(task.work, testing::ElementsAre(500, 0));
  EXPECT_EQ(scheduler_.next_turn(), after_us(step_.now.mono, MaintenanceScheduler::kPauseUs));
  turn();
  EXPECT_EQ(backlog("a"), 0U);
  EXPECT_EQ(scheduler_.next_turn(), kNever);
}

TEST_F(MaintenanceTurns, TheBudgetGrowsWithTheChangesUpToALimit) {
  const CountingTask& task = add("a", {20'000, 0});
  turn(1000);
  EXPECT_EQ(task.work[0], 17'000U);
  turn(1'000'000);
  EXPECT_EQ(task.work[0], 9000U);
}

TEST_F(MaintenanceTurns, ABusyOrFailingTaskStarvesNoOther) {
  add("busy", {0, 9000});
  add("failing", {0, 1}).status = absl::InternalError("no disk");
  add("last", {0, 2000});
  turn();
  EXPECT_EQ(backlog("last"), 0U);
  EXPECT_THAT(effects_.warnings, testing::ElementsAre(testing::HasSubstr("no disk")));
}

TEST_F(MaintenanceTurns, CorruptAndReleasedReplicasAreSkipped) {
  const CountingTask& task = add("a", {5, 5});
  replicas_.at(Partition{0}).record_if_corrupt(absl::DataLossError("checksum")).IgnoreError();
  replicas_.erase(Partition{1});
  turn();
  EXPECT_THAT(task.work, testing::ElementsAre(5, 5));
  EXPECT_EQ(backlog("a"), 0U);
  EXPECT_EQ(scheduler_.next_turn(), kNever);
}

TEST_F(MaintenanceTurns, CountingABacklogIsBoundedOverAllReplicas) {
  add("a", {9000, 9000});
  EXPECT_EQ(backlog("a"), MaintenanceScheduler::kMaxScanned);
}

class MaintenanceTasks : public testing::Test {
 protected:
  static sim::ClusterOptions options() {
    sim::ClusterOptions options;
    options.shards = {2, 1, 1};
    options.voted_format = 2;
    options.redis_layout = BucketLayout::kSingle;
    options.core.orders.leaves_at_once = 1;
    options.core.requests.window_ms = 2000;
    return options;
  }
  MaintenanceTasks() { expect_idle_soon(); }

  void expect_idle_soon() {
    cluster_.run_for(90'000);
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      EXPECT_THAT(cluster_.inspect().maintenance_backlog(node),
                  testing::AllOf(testing::SizeIs(11), testing::Each(testing::Pair(testing::_, 0))));
  }
  void run(const std::vector<std::string>& args) {
    ASSERT_FALSE(cluster_.clients().command_now(0, args).is_error());
  }
  // Either of the connected nodes may be the primary, which is the first to expire its keys.
  std::uint64_t backlog(const std::string& task) const {
    return std::max(backlog_at(0, task), backlog_at(1, task));
  }
  std::uint64_t backlog_at(std::size_t node, const std::string& task) const {
    return cluster_.inspect().maintenance_backlog(node).at(task);
  }

  sim::Cluster cluster_{options()};
};

TEST_F(MaintenanceTasks, DeletesPileUpWhileAReplicaIsAway) {
  cluster_.network().isolate(2);
  cluster_.run_for(5000);
  for (const char* key : {"a", "b", "c"}) run({"SET", key, "v", "PX", "100"});
  run({"SADD", "set", "1", "2", "3", "4", "5", "6", "7", "8"});
  run({"DEL", "set"});
  run({"SET", "text", std::string(8192, 'x')});
  run({"SETRANGE", "text", "0", "y"});
  run({"SET", "text", "short"});
  cluster_.run_for(30'000);
  EXPECT_EQ(backlog("expired_keys"), 3U);
  EXPECT_EQ(backlog("lazy_deletes"), 1U);
  EXPECT_GT(backlog("orphan_segments"), 0U);
  cluster_.network().heal_all();
  expect_idle_soon();
}

TEST_F(MaintenanceTasks, WorkPilesUpWhileTheDiskIsFull) {
  cluster_.network().isolate(2);  // Nothing is pruned before the disk fills.
  cluster_.run_for(5000);
  sim::WriteOptions with_id;
  with_id.request_id = "once";
  cluster_.clients().write_now(0, "k", "v", with_id);
  run({"SET", "a", "v", "PX", "1000"});
  cluster_.run_for(100);
  for (const std::size_t node : {0, 1}) cluster_.nodes().set_low_disk(node, "full", 30'000);
  cluster_.network().heal_all();
  cluster_.run_for(20'000);
  EXPECT_EQ(backlog("due_versions"), 1U);
  EXPECT_EQ(backlog("request_ids"), 1U);
  for (const std::size_t node : {0, 1}) cluster_.nodes().set_low_disk(node, "");
  expect_idle_soon();
}

TEST_F(MaintenanceTasks, ALongLogIsPrunedInSeveralTurns) {
  cluster_.network().isolate(2);
  cluster_.run_for(5000);
  for (int i = 0; i < 5000; ++i) run({"SET", absl::StrCat(i % 10), "v"});
  cluster_.network().heal_all();
  // The first turn finds the entries stable, and already prunes its share of them.
  ASSERT_TRUE(cluster_.run_until(
      [&] { return backlog_at(0, "prune_log") > MaintenanceScheduler::kMinBudget; }, 30'000));
  const std::uint64_t before = backlog_at(0, "prune_log");
  ASSERT_TRUE(cluster_.run_until([&] { return backlog_at(0, "prune_log") < before; }, 1000));
  EXPECT_EQ(backlog_at(0, "prune_log"), before - MaintenanceScheduler::kMinBudget);
  expect_idle_soon();
}

}  // namespace
}  // namespace kv::maintenance_test
