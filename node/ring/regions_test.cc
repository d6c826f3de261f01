// Replicas and voters by region, and the topologies that follow the loss of one.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "node/ring/pins.h"
#include "node/ring/recovery.h"
#include "node/ring/ring.h"
#include "node/ring/testing/changes.h"
#include "node/ring/topology_codec.h"

namespace kv::regions_test {
namespace {

using ByRegion = std::map<std::string, std::size_t>;

// Nodes are named "eu0", "eu1", and take turns in three zones of the same names in each region.
Topology regional(const ByRegion& sizes, std::uint32_t replicas) {
  std::vector<RingNode> nodes;
  for (const auto& [region, size] : sizes)
    for (std::size_t i = 0; i < size; ++i)
      nodes.push_back({region + std::to_string(i), std::to_string(i % 3), region});
  return Ring::make(nodes, 64, replicas)->topology();
}

// The different ways in which partitions are spread.
std::set<ByRegion> spreads_of(const Topology& topology) {
  std::set<ByRegion> all;
  for (std::size_t partition = 0; partition < topology.partitions; ++partition) {
    ByRegion spread;
    for (const auto place : topology.replicas[partition]) ++spread[topology.members[place].region];
    all.insert(spread);
  }
  return all;
}

auto is_spread(const ByRegion& shares) { return testing::ElementsAre(shares); }

TEST(Regions, GetEvenSharesAsFarAsTheyHaveNodes) {
  EXPECT_THAT(spreads_of(regional({{"eu", 9}, {"us", 3}}, 6)), is_spread({{"eu", 3}, {"us", 3}}));
  EXPECT_THAT(spreads_of(regional({{"eu", 3}, {"us", 4}}, 5)), is_spread({{"eu", 2}, {"us", 3}}));
  EXPECT_THAT(spreads_of(regional({{"ap", 1}, {"eu", 5}, {"us", 4}}, 7)),
              is_spread({{"ap", 1}, {"eu", 3}, {"us", 3}}));
  EXPECT_THAT(spreads_of(regional({{"ap", 4}, {"eu", 5}, {"us", 3}}, 9)),
              is_spread({{"ap", 3}, {"eu", 3}, {"us", 3}}));
  EXPECT_THAT(spreads_of(regional({{"ap", 1}, {"eu", 2}, {"us", 2}}, 2)),
              is_spread({{"eu", 1}, {"us", 1}}));
}

TEST(Regions, UseAllTheirZonesAndLoadTheirNodesAlike) {
  const Topology topology = regional({{"eu", 6}, {"us", 6}}, 6);
  std::vector<int> held(12);
  ByRegion first;
  for (std::size_t partition = 0; partition < topology.partitions; ++partition) {
    std::set<std::string> zones;
    for (const auto place : topology.replicas[partition]) {
      zones.insert(topology.members[place].region + topology.members[place].zone);
      ++held[place];
    }
    EXPECT_EQ(zones.size(), 6U);
    ++first[topology.members[topology.replicas[partition].front()].region];
  }
  for (const int each : held) EXPECT_NEAR(each, 32, 1);
  EXPECT_EQ(first, (ByRegion{{"eu", 32}, {"us", 32}}));
}

TEST(Regions, ANodeThatJoinsOneMovesNothingInAnother) {
  const Topology before = regional({{"eu", 5}, {"us", 5}}, 6);
  const Topology after = changed(before, {.adds = {{.id = "us5", .zone = "2", .region = "us"}}});
  const auto held_in = [](const Topology& topology, const std::string& region) {
    std::set<std::pair<std::size_t, std::string>> held;
    for (std::size_t partition = 0; partition < topology.partitions; ++partition)
      for (const auto place : topology.replicas[partition])
        if (topology.members[place].region == region)
          held.emplace(partition, topology.members[place].id);
    return held;
  };
  EXPECT_EQ(held_in(after, "eu"), held_in(before, "eu"));
  EXPECT_NE(held_in(after, "us"), held_in(before, "us"));
}

TEST(Regions, ShareTheVoters) {
  ByRegion voters;
  for (const Member& member : regional({{"ap", 3}, {"eu", 12}, {"us", 4}}, 6).members)
    voters[member.region] += member.votes ? 1 : 0;
  EXPECT_EQ(voters, (ByRegion{{"ap", 3}, {"eu", 3}, {"us", 3}}));
}

TEST(Regions, ComeToAClusterByAPlanThatNamesAllMembers) {
  const Topology before = upgraded(regional({{"", 4}}, 2));
  EXPECT_FALSE(planned(before, {.regions = {{"0", "eu"}}}).ok());
  const RegionsById all{{"0", "eu"}, {"1", "eu"}, {"2", "us"}, {"3", "us"}};
  EXPECT_THAT(spreads_of(changed(before, {.regions = all})), is_spread({{"eu", 1}, {"us", 1}}));
}

TEST(Regions, ThoseThatAreLeftKeepTheirReplicasAndTakeThePins) {
  const Topology before = *pinned(regional({{"ap", 1}, {"eu", 3}, {"us", 3}}, 7), {"jobs", "us"});
  const Topology after = moved(recovered(before, {"us"}, false, 0).value());
  EXPECT_THAT(spreads_of(after), is_spread({{"ap", 1}, {"eu", 3}}));
  EXPECT_EQ(after.pins.at("jobs").region, "eu");
  EXPECT_EQ(decode_topology(encode_topology(after)).value(), after);
  EXPECT_FALSE(recovered(after, {"us"}, false, 0).ok());
  EXPECT_FALSE(recovered(after, {"ap", "eu"}, false, 0).ok());
}

}  // namespace
}  // namespace kv::regions_test
