#include "node/core/topology/topology_fence.h"

#include <gtest/gtest.h>

namespace kv::topology_fence_test {
namespace {

class FenceAtVersionOne : public testing::Test {
 protected:
  bool holds(std::uint16_t from, MessageBody body, std::uint64_t version) {
    FromPeer event{NodeIndex{from}, {Partition{0}, std::move(body), version}};
    return fence_.hold_message(event);
  }

  const Ring ring_{Ring::make({{"n1", ""}, {"n2", ""}, {"n3", ""}}, 1, 3).value()};
  const Replicas replicas_{};
  TopologyFence fence_{ring_, replicas_};
};

TEST_F(FenceAtVersionOne, HoldsLaterMessagesWhileTheirSenderIsConnected) {
  EXPECT_FALSE(holds(1, Probe{}, 1));
  EXPECT_TRUE(holds(1, Probe{}, 2));
  EXPECT_TRUE(holds(2, Probe{}, 2));
  fence_.on_peer_down(NodeIndex{1});
  const std::vector<FromPeer> held = fence_.take_messages();
  ASSERT_EQ(held.size(), 1U);
  EXPECT_EQ(held[0].from, NodeIndex{2});
}

TEST_F(FenceAtVersionOne, LetsAReadReplyOfOnlyTheNextVersionPass) {
  EXPECT_FALSE(holds(1, ReadReply{}, 2));
  EXPECT_TRUE(holds(1, ReadReply{}, 3));
}

}  // namespace
}  // namespace kv::topology_fence_test
