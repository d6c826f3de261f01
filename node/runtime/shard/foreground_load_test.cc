#include "node/runtime/shard/foreground_load.h"

#include <gtest/gtest.h>

namespace kv::foreground_load_test {
namespace {

Instant at_ms(std::int64_t ms) { return after_ms(Instant{}, ms); }

TEST(ForegroundLoad, ANodeIsBusyWhileRequestsComeOften) {
  ForegroundLoad load;
  load.count_requests(99);
  EXPECT_FALSE(load.is_node_busy(at_ms(1000)));
  load.count_requests(100);
  EXPECT_TRUE(load.is_node_busy(at_ms(2000)));
  EXPECT_TRUE(load.is_cluster_busy(at_ms(2100))) << "too soon to measure again";
  EXPECT_FALSE(load.is_cluster_busy(at_ms(2200)));
}

TEST(ForegroundLoad, ABusyPeerCountsForAWhileAndIsNotPassedOn) {
  ForegroundLoad load;
  load.note_busy_peer(at_ms(1000));
  EXPECT_TRUE(load.is_cluster_busy(at_ms(1999)));
  EXPECT_FALSE(load.is_node_busy(at_ms(1999)));
  EXPECT_FALSE(load.is_cluster_busy(at_ms(2000)));
}

}  // namespace
}  // namespace kv::foreground_load_test
