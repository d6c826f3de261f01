#include "node/core/sync_scheduler.h"

#include <gtest/gtest.h>

namespace kv::sync_scheduler_test {
namespace {

class SyncSchedule : public testing::Test {
 protected:
  SyncSchedule() {
    replicas_.try_emplace(partition_, partition_, storage::ReplicaState{},
                          std::vector<NodeIndex>{});
    syncs_.mark_unsynced(partition_);
  }
  bool starts_at(std::int64_t ms) {
    return syncs_.start_if_due(replicas_, false, after_ms(Instant{}, ms));
  }

  const Partition partition_{0};
  Replicas replicas_;
  SyncScheduler syncs_{100};
};

TEST_F(SyncSchedule, AChangeThatNobodyAwaitsIsSyncedAfterTheInterval) {
  EXPECT_FALSE(starts_at(0));
  EXPECT_FALSE(starts_at(99));
  ASSERT_TRUE(starts_at(100));
  EXPECT_TRUE(syncs_.finish().contains(partition_));
  EXPECT_FALSE(starts_at(1000));
  EXPECT_EQ(syncs_.next_wake(), kNever);
}

TEST_F(SyncSchedule, AnUrgentSyncWaitsOnlyForTheRunningOne) {
  syncs_.hurry();
  ASSERT_TRUE(starts_at(0));
  syncs_.mark_unsynced(partition_);
  syncs_.hurry();
  EXPECT_FALSE(starts_at(1));
  syncs_.finish();
  EXPECT_TRUE(starts_at(2));
}

TEST_F(SyncSchedule, ASyncDoesNotCountForAReplicaThatWasDiscardedMeanwhile) {
  syncs_.hurry();
  ASSERT_TRUE(starts_at(0));
  syncs_.on_discarded(partition_);
  EXPECT_TRUE(syncs_.finish().empty());
}

}  // namespace
}  // namespace kv::sync_scheduler_test
