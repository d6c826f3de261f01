#include "node/api/resp/cluster/slot_map.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "node/api/resp/cluster/slot_owners.h"
#include "node/service/testing/shards_in_memory.h"
#include "proto/shared/hash_slot.h"

namespace kv::slot_map_test {
namespace {

constexpr std::uint16_t kMasters = 5;
constexpr unsigned kAllMasters = (1U << kMasters) - 1;

Ring ring_of_masters(std::uint32_t partitions) {
  std::vector<RingNode> nodes;
  nodes.reserve(kMasters);
  for (int i = 0; i < kMasters; ++i) nodes.push_back({"n" + std::to_string(i), ""});
  return Ring::make(nodes, partitions, 3).value();
}

// Returns the map of node `self`, which reaches the nodes whose bits are set in `reachable`.
SlotMap slot_map_at(const Ring& ring, std::uint16_t self, unsigned reachable) {
  std::vector<SlotMap::Node> nodes;
  nodes.reserve(kMasters);
  for (std::uint16_t i = 0; i < kMasters; ++i)
    nodes.push_back({ring.node_id(NodeIndex{i}), "host", 7000 + i, i == self,
                     i == self || (reachable >> i & 1U) != 0});
  return {ring, nodes};
}

TEST(SlotMapTest, EverySlotIsListedOnceWithTheReachableOwnerOfItsPartition) {
  for (const std::uint32_t partitions : {1U, 64U, 1024U}) {
    const Ring ring = ring_of_masters(partitions);
    for (const unsigned reachable : {0U, 6U, kAllMasters}) {
      const SlotMap map = slot_map_at(ring, 0, reachable);
      std::int64_t next = 0;
      for (const SlotMap::Range& range : map.ranges()) {
        ASSERT_EQ(range.first, next);
        ASSERT_TRUE(map.nodes()[range.owner].is_reachable);
        for (; next <= range.last; ++next) {
          const Partition holder =
              ring.partition_of(KeyPlacement{static_cast<std::uint64_t>(next), true});
          ASSERT_EQ(map.owner(holder.value).name, map.nodes()[range.owner].name);
        }
      }
      EXPECT_EQ(next, kHashSlots);
    }
  }
}

TEST(SlotMapTest, RedirectionsLeadOnlyTowardsTheFrontOfThePreferenceList) {
  const Ring ring = ring_of_masters(16);
  for (std::uint16_t self = 0; self < kMasters; ++self)
    for (unsigned reachable = 0; reachable <= kAllMasters; ++reachable) {
      const SlotMap map = slot_map_at(ring, self, reachable);
      for (std::uint16_t partition = 0; partition < 16; ++partition) {
        if (map.owner(partition).is_self || !map.is_at_replica(partition)) continue;
        const auto& replicas = ring.replicas(Partition{partition});
        ASSERT_LT(std::ranges::find(replicas, ring.find(map.owner(partition).name).value()),
                  std::ranges::find(replicas, NodeIndex{self}));
      }
    }
}

TEST(SlotOwnersTest, ANodeRedirectsOnlyToAReplicaThatHasOwnedTheSlotForAWhile) {
  const Ring ring = ring_of_masters(1);
  const std::vector<NodeIndex>& replicas = ring.replicas(Partition{0});
  std::uint16_t self = 0;
  while (ring.is_replica(Partition{0}, NodeIndex{self})) ++self;
  const ShardsInMemory node;
  SlotOwners owners(node.operations().buckets());
  Instant now;
  unsigned reachable = kAllMasters;
  const auto redirection_after = [&](std::int64_t ms) {
    now = after_ms(now, ms);
    owners.update(slot_map_at(ring, self, reachable), now);
    return owners.redirection(0).value_or("none");
  };
  std::set<std::uint64_t> epochs;
  for (const NodeIndex owner : replicas) {
    EXPECT_EQ(redirection_after(1), "none");
    epochs.insert(owners.epoch());
    EXPECT_EQ(redirection_after(SlotOwners::kSettleMs - 1), "none");
    EXPECT_EQ(redirection_after(1), "host:" + std::to_string(7000 + owner.value));
    epochs.insert(owners.epoch());
    reachable &= ~(1U << owner.value);
  }
  EXPECT_EQ(epochs.size(), replicas.size());
  EXPECT_EQ(redirection_after(1), "none");
  EXPECT_EQ(redirection_after(SlotOwners::kSettleMs), "none") << "no replica is left";
}

}  // namespace
}  // namespace kv::slot_map_test
