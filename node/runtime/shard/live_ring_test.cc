#include "node/runtime/shard/live_ring.h"

#include <gtest/gtest.h>

#include "node/ring/plan.h"

namespace kv::live_ring_test {
namespace {

Ring two_nodes() { return Ring::make({{"n1", ""}, {"n2", ""}}, 4, 2).value(); }

Topology with(const Topology& now, const std::string& id) {
  return planned(now, {.adds = {{.id = id, .zone = ""}}}).value();
}

TEST(LiveRingTest, PeersAreMetByWhatEveryShardShows) {
  LiveRing live(two_nodes(), 2);
  const auto second = live.accept(with(live.latest().topology(), "n3"));
  ASSERT_NE(second, nullptr);
  EXPECT_EQ(second->version(), 2);
  EXPECT_EQ(live.latest().version(), 2);
  EXPECT_EQ(live.accept(live.latest().topology()), nullptr) << "it has been told";
  EXPECT_FALSE(live.on_shown(0, 2));
  EXPECT_EQ(live.shown().version(), 1);
  EXPECT_TRUE(live.on_shown(1, 2));
  EXPECT_EQ(live.shown().version(), 2);
  EXPECT_FALSE(live.on_shown(1, 2));
}

TEST(LiveRingTest, AShardMaySkipVersions) {
  LiveRing live(two_nodes(), 2);
  live.accept(with(live.latest().topology(), "n3"));
  live.accept(with(live.latest().topology(), "n4"));
  EXPECT_FALSE(live.on_shown(0, 3));
  EXPECT_TRUE(live.on_shown(1, 2));
  EXPECT_EQ(live.shown().version(), 2);
  EXPECT_TRUE(live.on_shown(1, 3));
  EXPECT_EQ(live.shown().version(), 3);
}

}  // namespace
}  // namespace kv::live_ring_test
