#include "node/redis/executor/key_locks.h"

#include <gtest/gtest.h>

#include "node/redis/scripts.h"

namespace kv::key_locks_test {
namespace {

class KeyLocksTest : public testing::Test {
 protected:
  KeyLocksTest() { locks_.lock(holder_, keys_); }

  static CommandTask task(redis::Args args, std::string database = "redis0") {
    return CommandTask({1, Partition{0}, std::move(database), std::move(args), kNever});
  }

  CommandTask holder_ = task({"SADD", "a", "member"});
  const std::set<std::string> keys_{"a"};
  KeyLocks locks_;
};

TEST_F(KeyLocksTest, AHolderBlocksOnlyOtherCommandsOnItsKeys) {
  EXPECT_TRUE(locks_.blocks(task({"GET", "a"}), false));
  EXPECT_FALSE(locks_.blocks(task({"SET", "b", "a"}), false));
  EXPECT_FALSE(locks_.blocks(task({"GET", "a"}, "redis1"), false));
  EXPECT_FALSE(locks_.blocks(holder_, false));
  EXPECT_TRUE(locks_.is_locked(Partition{0}, "redis0", "a"));
  locks_.unlock(holder_);
  EXPECT_FALSE(locks_.is_locked(Partition{0}, "redis0", "a"));
}

TEST_F(KeyLocksTest, ScriptsAndLongCommandsWaitOnlyOnceTheHolderHasDoneAPart) {
  for (const bool has_written : {false, true}) {
    holder_.progress.must_end = has_written;
    EXPECT_EQ(locks_.blocks(task({redis::kEval, "b", "return 1", "0"}), false), has_written);
    EXPECT_EQ(locks_.blocks(task({"SMEMBERS", "a"}), true), has_written);
    EXPECT_EQ(locks_.is_writing_parts(Partition{0}), has_written);
    EXPECT_FALSE(locks_.is_writing_parts(Partition{1}));
  }
}

TEST_F(KeyLocksTest, AHolderKeepsGarbageCollectionOfItsPartitionAtItsOwnTime) {
  holder_.progress.wall = WallMs{5};
  EXPECT_EQ(locks_.oldest_time(Partition{0}, WallMs{9}).ms, 5);
  EXPECT_EQ(locks_.oldest_time(Partition{1}, WallMs{9}).ms, 9);
}

}  // namespace
}  // namespace kv::key_locks_test
