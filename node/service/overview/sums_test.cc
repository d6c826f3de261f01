#include "node/service/overview/sums.h"

#include <gtest/gtest.h>

#include <string>

namespace kv::sums_test {
namespace {

v1::ClusterOverview::Node& add_node(v1::ClusterOverview& cluster, const std::string& id,
                                    const std::string& state = "up") {
  auto* node = cluster.add_nodes();
  node->set_id(id);
  node->set_state(state);
  return *node;
}

void add_contents(v1::ClusterOverview::Node& node, std::uint64_t keys) {
  auto* contents = node.mutable_overview()->add_contents();
  contents->set_bucket("carts");
  contents->set_keys(keys);
}

void add_lost(v1::ClusterOverview::Node& node, std::uint64_t counter, std::int64_t noted_ms) {
  auto* lost = node.mutable_overview()->add_lost();
  lost->set_bucket("carts");
  lost->mutable_dot()->set_counter(counter);
  lost->set_noted_ms(noted_ms);
}

TEST(Sums, WhatSeveralNodesTellOfOneLostWriteCountsOnce) {
  v1::ClusterOverview cluster;
  add_lost(add_node(cluster, "n1"), 1, 100);
  auto& n2 = add_node(cluster, "n2");
  add_lost(n2, 1, 110);
  add_lost(n2, 2, 105);
  add_sums(&cluster);
  ASSERT_EQ(cluster.lost_size(), 1);
  EXPECT_EQ(cluster.lost(0).writes(), 2U);
  EXPECT_EQ(cluster.lost(0).last_ms(), 110);
}

TEST(Sums, KeysOfANodeThatIsDownAreCountedByAnother) {
  v1::ClusterOverview cluster;
  add_contents(add_node(cluster, "n1"), 5);
  add_contents(add_node(cluster, "n2"), 6);
  add_contents(add_node(cluster, "n3", "down"), 7);
  add_sums(&cluster);
  ASSERT_EQ(cluster.contents_size(), 1);
  EXPECT_EQ(cluster.contents(0).keys(), 11U);
}

TEST(Sums, RequestsOfOneSpanAreAddedByTheirTimes) {
  v1::ClusterOverview cluster;
  for (const char* id : {"n1", "n2"}) {
    auto* activity = add_node(cluster, id).mutable_overview()->add_activity();
    activity->set_began_ms(5000);
    activity->add_reads(1);
    activity->add_reads(2);
  }
  add_node(cluster, "n3").mutable_overview()->add_activity()->set_began_ms(10'000);
  add_sums(&cluster);
  ASSERT_EQ(cluster.activity_size(), 2);
  EXPECT_EQ(cluster.activity(0).began_ms(), 5000);
  EXPECT_EQ(cluster.activity(0).reads(0), 2U);
  EXPECT_EQ(cluster.activity(0).reads(1), 4U);
}

TEST(Sums, ANodeLacksTheMostThatAnyOtherSays) {
  v1::ClusterOverview cluster;
  for (const int dots : {7, 9, 8}) {
    auto* peer = add_node(cluster, "n" + std::to_string(dots))
                     .mutable_overview()
                     ->mutable_status()
                     ->add_peers();
    peer->set_id("behind");
    peer->set_debt_dots(static_cast<std::uint64_t>(dots));
  }
  add_node(cluster, "behind", "down");
  add_sums(&cluster);
  EXPECT_EQ(cluster.nodes(3).lacks_writes(), 9U);
  EXPECT_EQ(cluster.nodes(0).lacks_writes(), 0U);
}

TEST(Sums, TheSentenceKnowsWhatTheOthersSayOfANodeThatIsDown) {
  v1::ClusterOverview cluster;
  cluster.set_self("n1");
  cluster.mutable_cluster()->set_is_member(true);
  cluster.mutable_cluster()->set_replicas(3);
  for (const char* id : {"n1", "n2"}) {
    auto* status = add_node(cluster, id).mutable_overview()->mutable_status();
    status->set_disk_free_bytes(5'000'000'000);
    auto* peer = status->add_peers();
    peer->set_id("n3");
    peer->set_unreachable_ms(id == std::string("n1") ? 1000 : 240'000);  // n1 has just started
  }
  add_node(cluster, "n3", "down");
  add_sums(&cluster);
  EXPECT_EQ(cluster.severity(), "warning");
  EXPECT_EQ(cluster.health().substr(0, cluster.health().find(';')),
            "n3 has been unreachable for 4 min");
}

TEST(Sums, ANodeThatHasLeftSaysSo) {
  v1::ClusterOverview cluster;
  cluster.set_self("n1");
  add_node(cluster, "n1");
  add_sums(&cluster);
  EXPECT_EQ(cluster.health(), "n1 is not a member of the cluster: look at the page of one that is");
}

}  // namespace
}  // namespace kv::sums_test
