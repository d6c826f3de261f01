// A running cluster gets regions, and gives up a lost one.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "jepsen-style-tests/process/harness/plans.h"

namespace kv::e2e::region_changes_test {
namespace {

using testing::HasSubstr;

void succeed(const Kv& kv, const Arguments& arguments, const std::string& input = "") {
  const Result result = kv(arguments, input);
  EXPECT_EQ(result.code, 0) << result;
}

void lose(DirectCluster& cluster, const Arguments& lost, const Arguments& survivors) {
  for (const std::string& id : lost) cluster.kill(id);
  for (const std::string& survivor : survivors)
    for (const std::string& id : lost) cluster.await_unheard(survivor, id);
}

void expect_rejected(const Cluster& cluster, const std::string& id) {
  EXPECT_TRUE(eventually([&] { return cluster_seen_by(cluster, id)["generation"] == 1; }));
  EXPECT_THAT(cluster.log(id), HasSubstr("given up"));
  EXPECT_EQ(cluster.at(id)({"put", "late", "v", "--level", "one", "--timeout", "2s"}).code, 5);
}

TEST(RegionChanges, ARunningClusterGetsRegionsWithoutAStaleRead) {
  DirectCluster cluster({.root = "partitions = 8\n", .settings = kPatient, .with_redis = true});
  Records records = make_records("key-", 500);
  succeed(cluster.kv(), {"import", "-"}, to_tsv(records));
  ASSERT_EQ(cluster.redis("n1", {"INCR", "visits"}), "1\n");
  Arguments changes = {"--replicas", "6"};
  for (const char* member : {"n1=eu", "n2=eu", "n3=eu"})
    changes.insert(changes.end(), {"--region", member});
  for (const char* id : {"n4", "n5", "n6"}) {
    cluster.join(id, "n1", "", "us");
    changes.insert(changes.end(), {"--add", add(cluster, id)});
  }
  commit(cluster, "n1", plan(cluster, "n1", changes));

  std::size_t round = 0;
  EXPECT_TRUE(eventually([&] {
    ++round;
    const std::string key = "hot-" + std::to_string(round % 8);
    const std::string& writer = cluster.nodes()[round % 3].id;
    succeed(cluster.at(writer), {"put", key, records[key] = std::to_string(round)});
    EXPECT_EQ(cluster.redis(writer, {"INCR", "visits"}), std::to_string(round + 1) + "\n");
    for (const Node& node : cluster.nodes()) {
      const Result read = cluster.at(node.id)({"get", key, "--level", "quorum"});
      if (node.region == "us" && read.code == 5) continue;  // no member yet
      EXPECT_EQ(read.out, records[key]) << node.id << read;
    }
    return cluster_seen_by(cluster, "n1")["plan"]["state"] == "done";
  }));

  succeed(cluster.at("n1"), {"converged", "--wait"});
  // The file still names no regions.
  cluster.stop("n1");
  cluster.start("n1");
  EXPECT_EQ(cluster_seen_by(cluster, "n1")["members"][0]["region"], "eu");
  await_done(cluster, "n4");
  for (const char* id : {"n1", "n2", "n3"}) cluster.kill(id);
  EXPECT_EQ(difference(records, cluster.held_by("n4")), "");
  succeed(cluster.at("n4"), {"put", "alone", "us", "--level", "local"});
  EXPECT_EQ(cluster.at("n5").get("alone", "local"), "us");
}

TEST(RegionChanges, OneOfTwoIsGivenUpAndReturnsOnlyEmpty) {
  DirectCluster cluster({.nodes = 4,
                         .regions = {"eu", "eu", "us", "us"},
                         .root = "replicas = 4\npartitions = 4\n",
                         .with_redis = true});
  const Kv eu = cluster.at("n1");
  Records records = make_records("key-", 100);
  succeed(cluster.at("n3"), {"import", "-"}, to_tsv(records));
  succeed(eu, {"bucket", "create", "locks", "--policy", "strict"});
  succeed(cluster.at("n3"), {"--bucket", "locks", "put", "lock", "held", "--if-absent"});
  ASSERT_EQ(cluster.redis("n3", {"RPUSH", "jobs", "first"}), "1\n");
  succeed(eu, {"cluster", "pin", "redis0", "us"});
  succeed(eu, {"converged", "--wait"});
  const Result alive = eu({"cluster", "recover", "--without", "us"});
  EXPECT_NE(alive.code, 0);
  EXPECT_THAT(alive.err, HasSubstr("is not lost"));

  for (const char* id : {"n1", "n2"}) cluster.stop(id);
  succeed(cluster.at("n3"), {"put", "never-crossed", "v", "--level", "local"});
  for (const char* id : {"n3", "n4"}) cluster.kill(id);
  for (const char* id : {"n1", "n2"}) cluster.start(id);
  EXPECT_TRUE(eventually([&] { return eu({"put", "local", "v", "--level", "local"}).code == 0; }));
  records["local"] = "v";
  EXPECT_EQ(eu({"put", "quorum", "v", "--timeout", "2s"}).code, 5);
  EXPECT_THAT(eu({"cluster", "recover", "--without", "us", "--dry-run"}).err,
              HasSubstr("the pin of redis0 moves to eu"));
  EXPECT_EQ(cluster_seen_by(cluster, "n1")["generation"], 0);

  succeed(eu, {"cluster", "recover", "--without", "us"});
  await_done(cluster, "n1");
  succeed(eu, {"put", "quorum", records["quorum"] = "v"});
  EXPECT_EQ(eu({"--bucket", "locks", "get", "lock"}).out, "held");
  EXPECT_EQ(cluster.redis("n2", {"LPOP", "jobs"}), "first\n");

  for (const char* id : {"n3", "n4"}) cluster.start(id);
  for (const char* id : {"n3", "n4"}) expect_rejected(cluster, id);
  EXPECT_EQ(difference(records, cluster.held_by("n1")), "");

  for (const char* id : {"n3", "n4"}) cluster.wipe(id);
  for (const char* id : {"n3", "n4"}) cluster.start(id);
  commit(cluster, "n1",
         plan(cluster, "n1",
              {"--add", add(cluster, "n3"), "--add", add(cluster, "n4"), "--replicas", "4"}));
  await_done(cluster, "n1");
  succeed(eu, {"converged", "--wait"});
  EXPECT_EQ(difference(records, cluster.held_by("n3")), "");
  EXPECT_EQ(cluster_seen_by(cluster, "n1")["members"][3]["region"], "us");
}

TEST(RegionChanges, OneOfThreeIsGivenUpWhileQuorumGoesOn) {
  DirectCluster cluster({.nodes = 5,
                         .regions = {"eu", "eu", "us", "us", "asia"},
                         .root = "replicas = 5\npartitions = 4\n"});
  const Kv eu = cluster.at("n1");
  Records records = make_records("key-", 100);
  succeed(cluster.at("n3"), {"import", "-"}, to_tsv(records));
  lose(cluster, {"n3", "n4"}, {"n1", "n2", "n5"});
  succeed(eu, {"put", "before", records["before"] = "v"});
  EXPECT_EQ(eu({"put", "all", "v", "--level", "all", "--timeout", "2s"}).code, 5);

  succeed(eu, {"cluster", "recover", "--without", "us"});
  succeed(eu, {"put", "meanwhile", records["meanwhile"] = "v"});
  await_done(cluster, "n1");
  EXPECT_EQ(cluster_seen_by(cluster, "n1")["replicas"], 3);
  succeed(eu, {"put", "all", records["all"] = "v", "--level", "all"});

  cluster.start("n3");
  expect_rejected(cluster, "n3");
  succeed(eu, {"converged", "--wait"});
  EXPECT_EQ(difference(records, cluster.held_by("n5")), "");
}

}  // namespace
}  // namespace kv::e2e::region_changes_test
