#include "node/ring/quorum.h"

#include <gtest/gtest.h>

namespace kv::quorum_test {
namespace {

class QuorumOfThree : public testing::Test {
 protected:
  const Ring ring_ = Ring::make({{"n1", ""}, {"n2", ""}, {"n3", ""}, {"n4", ""}}, 4, 3).value();
  const Partition partition_{1};
  const std::vector<NodeIndex>& replicas_ = ring_.replicas(partition_);
};

TEST_F(QuorumOfThree, AReplicaCountsOnce) {
  for (Quorum quorum : {Quorum(ring_, partition_, Level::kQuorum),
                        Quorum::for_read(ring_, partition_, Level::kQuorum)}) {
    for (int i = 0; i < 2; ++i) quorum.acknowledge(replicas_[2]);
    EXPECT_FALSE(quorum.suffices());
    EXPECT_EQ(quorum.acks(), 1U);
    EXPECT_TRUE(quorum.has(replicas_[2]));
    EXPECT_FALSE(quorum.has(replicas_[0]));
    quorum.acknowledge(replicas_[0]);
    EXPECT_TRUE(quorum.suffices());
    quorum.acknowledge(replicas_[1]);
    EXPECT_EQ(quorum.acks(), 3U);
  }
}

TEST_F(QuorumOfThree, OnlyReplicasCountForAWrite) {
  const Quorum one(ring_, partition_, Level::kOne);
  EXPECT_FALSE(
      one.would_suffice([&](NodeIndex node) { return !ring_.is_replica(partition_, node); }));
  EXPECT_TRUE(one.would_suffice([&](NodeIndex node) { return node == replicas_[1]; }));
  EXPECT_FALSE(one.suffices());
}

TEST_F(QuorumOfThree, ForTheDiskOnlyDisksCount) {
  Quorum quorum(ring_, partition_, Level::kQuorum, Durability::kDisk);
  for (const NodeIndex node : replicas_) quorum.acknowledge(node);
  EXPECT_EQ(quorum.acks(), 0U);
  quorum.acknowledge(replicas_[1], Durability::kDisk);
  EXPECT_FALSE(quorum.suffices());
  quorum.acknowledge(replicas_[0], Durability::kDisk);
  EXPECT_TRUE(quorum.suffices());
}

TEST(Quorum, AnyTwoMeet) {
  for (std::size_t n = 1; n <= 7; ++n) {
    EXPECT_EQ(needed(Level::kOne, n), 1U);
    EXPECT_EQ(needed(Level::kAll, n), n);
    EXPECT_GT(2 * needed(Level::kQuorum, n), n);
    EXPECT_LE(2 * (needed(Level::kQuorum, n) - 1), n) << "no more than that takes";
  }
}

}  // namespace
}  // namespace kv::quorum_test
