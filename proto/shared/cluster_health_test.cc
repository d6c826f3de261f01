#include "proto/shared/cluster_health.h"

#include <gtest/gtest.h>

namespace kv::cluster_health_test {
namespace {

ClusterFacts cluster_of(std::size_t nodes) {
  ClusterFacts cluster;
  for (std::size_t i = 1; i <= nodes; ++i)
    cluster.nodes.push_back({.name = "n" + std::to_string(i), .disk_free_bytes = 5'000'000'000});
  return cluster;
}

void expect(const ClusterFacts& cluster, Severity severity, const std::string& sentence) {
  const ClusterHealth health = health_of(cluster);
  EXPECT_EQ(health.sentence, sentence);
  EXPECT_STREQ(name_of(health.severity), name_of(severity)) << sentence;
}

TEST(ClusterHealth, SaysHowManyCopiesAHealthyClusterHas) {
  expect(cluster_of(3), Severity::kHealthy, "healthy: 3 nodes, every key has 3 copies");
  expect(cluster_of(1), Severity::kHealthy, "healthy: 1 node, every key has 1 copy");
  expect(cluster_of(5), Severity::kHealthy, "healthy: 5 nodes, every key has 3 copies");
}

TEST(ClusterHealth, SaysWhatClientsNoticeOfUnreachableNodes) {
  ClusterFacts cluster = cluster_of(3);
  cluster.nodes[1].is_reachable = false;
  cluster.nodes[1].unreachable_ms = 299'000;
  expect(cluster, Severity::kWarning,
         "n2 has been unreachable for 4 min; every key still has 2 copies; reads and writes at ALL "
         "fail");
  cluster.nodes[0].is_reachable = false;
  expect(cluster, Severity::kCritical,
         "n1 and n2 are unreachable; every key still has 1 copy; reads and writes at QUORUM fail");
  cluster.nodes[2].is_reachable = false;
  expect(cluster, Severity::kCritical, "no node can be reached");
  expect({}, Severity::kCritical, "no node can be reached");
}

TEST(ClusterHealth, ClaimsNoMoreThanItKnowsWhereNodesHoldDifferentKeys) {
  ClusterFacts cluster = cluster_of(9);
  cluster.nodes[0].is_reachable = false;
  expect(cluster, Severity::kWarning,
         "n1 is unreachable; every key still has at least 2 copies; reads and writes at ALL fail "
         "for some keys");
  for (std::size_t i = 1; i < 5; ++i) cluster.nodes[i].is_reachable = false;
  expect(cluster, Severity::kCritical,
         "n1, n2 and 3 more are unreachable; some keys may have no copy that can be reached; reads "
         "and writes at QUORUM fail for some keys");
}

// n1 to n4 are in eu, n5 to n8 in us.
ClusterFacts two_regions() {
  ClusterFacts cluster = cluster_of(8);
  cluster.replicas = 6;
  for (std::size_t i = 0; i < 8; ++i) cluster.nodes[i].region = i < 4 ? "eu" : "us";
  return cluster;
}

TEST(ClusterHealth, NamesALostRegionOnceAndCountsOnlyItsReplicas) {
  ClusterFacts cluster = two_regions();
  for (std::size_t i = 4; i < 8; ++i) cluster.nodes[i].is_reachable = false;
  const std::string quorum = "; reads and writes at QUORUM fail for some keys";
  expect(cluster, Severity::kCritical,
         "region us is unreachable; every key still has at least 3 copies" + quorum);
  cluster.nodes[0].is_reachable = cluster.nodes[1].is_reachable = false;
  expect(
      cluster, Severity::kCritical,
      "region us is unreachable; n1 and n2 are unreachable; every key still has at least 1 copy" +
          quorum + "; reads and writes at LOCAL may fail in eu");
}

TEST(ClusterHealth, NamesALinkThatIsDownOrSlow) {
  ClusterFacts cluster = two_regions();
  cluster.lag_ms[{"eu", "us"}] = 400;
  expect(cluster, Severity::kHealthy, "healthy: 8 nodes in 2 regions, every key has 6 copies");
  cluster.nodes[0].cut_off_from = {"n5"};
  expect(cluster, Severity::kWarning, "n1 has no connection to n5");
  for (std::size_t i = 0; i < 4; ++i) cluster.nodes[i].cut_off_from = {"n5", "n6", "n7", "n8"};
  cluster.lag_ms[{"eu", "us"}] = 45'000;
  expect(cluster, Severity::kWarning,
         "the link between eu and us is down; region us lags 45 s behind eu");
}

TEST(ClusterHealth, AFullDiskTakesNoWrites) {
  ClusterFacts cluster = cluster_of(3);
  cluster.nodes[2].disk_free_bytes = 900'000'000;
  expect(cluster, Severity::kWarning, "disk of n3 is nearly full");
  cluster.nodes[2].disk_free_bytes = 0;
  expect(cluster, Severity::kWarning, "disk of n3 is full; writes at ALL fail");
  cluster.nodes[1].is_reachable = false;
  expect(cluster, Severity::kCritical,
         "n2 is unreachable; disk of n3 is full; every key still has 2 copies; writes at QUORUM "
         "fail");
}

TEST(ClusterHealth, DamagedReplicasAreNoCopies) {
  ClusterFacts cluster = cluster_of(3);
  cluster.nodes[0].replicas_damaged = 2;
  const std::string sentence =
      "n1 is rebuilding from other nodes; every key still has at least 2 copies; reads and writes "
      "at ALL fail for some keys";
  expect(cluster, Severity::kWarning, sentence);
  cluster.nodes[0].replicas_damaged = 0;
  cluster.nodes[0].replicas_filling = 2;
  expect(cluster, Severity::kWarning, sentence);
}

TEST(ClusterHealth, NamesWhoWaitsForASilentNodeBeforeItVotes) {
  ClusterFacts cluster = cluster_of(3);
  cluster.nodes[2].strict_waiting = 64;
  expect(cluster, Severity::kHealthy, "healthy: 3 nodes, every key has 3 copies");
  cluster.nodes[1].is_reachable = false;
  expect(cluster, Severity::kWarning,
         "n2 is unreachable; every key still has 2 copies; reads and writes at ALL fail; n3 cannot "
         "vote until n2 is back, so reads and writes of strict keys may fail, and so may a plan to "
         "remove n2: if the disk of n2 is lost, start it with an empty data directory");
}

TEST(ClusterHealth, AdvisesToGiveANodeUpOnlyWhileAMajorityCanVoteOnThat) {
  ClusterFacts cluster = cluster_of(5);
  cluster.nodes[0].strict_waiting = 64;
  cluster.nodes[1].is_reachable = false;
  EXPECT_EQ(advice_on_votes(cluster),
            "n1 cannot vote until n2 is back or given up, so reads and writes of strict keys may "
            "fail");
  cluster.nodes[2].is_reachable = false;
  EXPECT_EQ(advice_on_votes(cluster),
            "n1 cannot vote until n2 and n3 are back, so reads and writes of strict keys may fail, "
            "and so may a change of the members");
}

TEST(ClusterHealth, NamesWhoDoesNotVoteAboutTheMembersWhileNoMajorityDoes) {
  ClusterFacts cluster = cluster_of(5);
  cluster.nodes[0].is_membership_waiting = true;
  cluster.nodes[3].is_reachable = false;
  EXPECT_EQ(advice_on_votes(cluster), "");
  cluster.nodes[4].is_reachable = false;
  EXPECT_EQ(advice_on_votes(cluster),
            "n1 cannot vote until n4 and n5 are back, so a change of the members may fail");
}

TEST(ClusterHealth, AChangeOfMembersIsNoTrouble) {
  ClusterFacts cluster = cluster_of(4);
  cluster.nodes[3].replicas_filling = 12;
  cluster.partitions_moving = 12;
  cluster.joining = {"n4"};
  cluster.leaving = {"n1", "n2"};
  expect(cluster, Severity::kHealthy,
         "healthy: 4 nodes, every key has 3 copies; n4 is joining; n1 and n2 are leaving; 12 "
         "partitions are moving");
}

TEST(ClusterHealth, NamesANodeThatIsCutOffFromTheOthersOnce) {
  ClusterFacts cluster = cluster_of(3);
  cluster.nodes[0].cut_off_from = {"n2"};
  cluster.nodes[1].cut_off_from = {"n1", "n3"};
  cluster.nodes[2].cut_off_from = {"n2"};
  expect(cluster, Severity::kWarning, "n2 has no connection to n1 and n3");
}

TEST(ClusterHealth, NamesEveryOtherConcern) {
  ClusterFacts cluster = cluster_of(3);
  cluster.nodes[0].clock_skew_ms = -120;
  cluster.nodes[1].clock_skew_ms = 65'000;
  cluster.nodes[1].is_skewed = true;
  cluster.nodes[1].cut_off_from = {"n3"};
  cluster.nodes[2].lacks = 1'234'567;
  cluster.keys_different = 1;
  cluster.merges_broken = 4;
  cluster.lost_writes = 7;
  expect(cluster, Severity::kWarning,
         "n2 has no connection to n3; clock of n1 is 120 ms off; clock of n2 is 1 min off, so it "
         "orders no writes; n3 lacks 1234567 writes; 1 key differed between replicas; a merge "
         "function violates a law; 7 concurrent writes were lost in 24 h");
}

}  // namespace
}  // namespace kv::cluster_health_test
