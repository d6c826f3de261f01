#include "node/coordinator/confirmations.h"

#include <gtest/gtest.h>

namespace kv {
namespace {

using Confirmed = std::vector<Confirmations::Confirmed>;
constexpr Actor kActor{7};
constexpr Partition kHere{1};
const std::vector<NodeIndex> kOthers{NodeIndex{1}, NodeIndex{2}};

class Confirmations3 : public testing::Test {
 protected:
  void add(std::uint64_t command, const Clock& dots, Level level, Instant deadline) {
    waiting_.add(command, kHere, dots, NodeIndex{0}, kOthers, level, deadline);
  }

  const Ring ring_ = Ring::make({{"n1", ""}, {"n2", ""}, {"n3", ""}}, 4, 3).value();
  Confirmations waiting_{ring_};
};

TEST_F(Confirmations3, ACommandIsConfirmedByWhoHasAllOfItsDots) {
  add(5, {{kActor, 3}, {kActor, 4}}, Level::kQuorum, Instant{100});
  EXPECT_TRUE(waiting_.confirm(NodeIndex{1}, kHere, {{kActor, 3}}).empty());
  EXPECT_TRUE(waiting_.confirm(NodeIndex{2}, kHere, {{kActor, 4}}).empty());
  EXPECT_TRUE(waiting_.confirm(NodeIndex{2}, Partition{2}, {{kActor, 3}}).empty());
  EXPECT_EQ(waiting_.confirm(NodeIndex{1}, kHere, {{kActor, 4}}), (Confirmed{{5, 2}}));
  EXPECT_EQ(waiting_.size(), 0U);
}

TEST_F(Confirmations3, AReplicaCountsOnce) {
  add(5, {{kActor, 3}}, Level::kAll, Instant{100});
  for (int i = 0; i < 2; ++i)
    EXPECT_TRUE(waiting_.confirm(NodeIndex{1}, kHere, {{kActor, 3}}).empty());
  EXPECT_EQ(waiting_.confirm(NodeIndex{2}, kHere, {{kActor, 3}}).size(), 1U);
}

TEST_F(Confirmations3, ForTheDiskOnlyDisksCountThisNodesToo) {
  const Clock dots{{kActor, 3}};
  waiting_.add(5, kHere, dots, NodeIndex{0}, kOthers, Level::kQuorum, Instant{100},
               Durability::kDisk);
  for (const NodeIndex other : kOthers) EXPECT_TRUE(waiting_.confirm(other, kHere, dots).empty());
  EXPECT_TRUE(waiting_.confirm(NodeIndex{1}, kHere, dots, true).empty());
  EXPECT_EQ(waiting_.confirm(NodeIndex{0}, kHere, dots, true), (Confirmed{{5, 2}}));
}

TEST_F(Confirmations3, WhatIsNotConfirmedInTimeExpires) {
  add(5, {{kActor, 3}}, Level::kQuorum, Instant{100});
  add(6, {{kActor, 4}}, Level::kQuorum, Instant{50});
  EXPECT_EQ(waiting_.next_deadline(), Instant{50});
  EXPECT_EQ(waiting_.take_expired(Instant{99}), std::vector<std::uint64_t>{6});
  EXPECT_EQ(waiting_.confirm(NodeIndex{1}, kHere, {{kActor, 3}, {kActor, 4}}), (Confirmed{{5, 2}}));
  EXPECT_EQ(waiting_.next_deadline(), kNever);
}

}  // namespace
}  // namespace kv
