// Two regions behind a slow link, as docs/regions.md starts them with scripts/cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::two_regions_test {
namespace {

using testing::HasSubstr;

class TwoRegions : public testing::Test {
 protected:
  // What eu says of us.
  Json link() const {
    return cluster_.at("n1").json({"status"}).at("regions").at(0).at("links").at(0);
  }

  void converge() const {
    const Result result = cluster_.kv()({"converged", "--wait"});
    EXPECT_EQ(result.code, 0) << result;
  }

  ScriptCluster cluster_{{.nodes = 4,
                          .regions = {"eu", "eu", "us", "us"},
                          .default_level = "local",
                          .root = "replicas = 4\npartitions = 4\n",
                          .with_redis = true}};
};

TEST_F(TwoRegions, BothWriteWhileTheLinkIsCutAndMergeAfterwards) {
  const Result slowed = cluster_.script({"up", "--delay", "150ms"});
  ASSERT_EQ(slowed.code, 0) << slowed;
  if (read_file(cluster_.dir() / "cluster/network") == "netns\n" &&
      std::filesystem::exists("/dev/net/tun")) {
    EXPECT_TRUE(eventually([&] { return link().at("round_trip_ms") >= 150; })) << slowed << link();
  }
  cluster_.await_connected();
  ASSERT_EQ(cluster_.redis("n1", {"INCR", "visits"}), "1\n");
  converge();
  EXPECT_THAT(cluster_.kv()({"status"}).out, HasSubstr("healthy: 4 nodes in 2 regions"));

  ASSERT_EQ(cluster_.script({"partition", "eu/us"}).code, 0);
  for (const char* eu : {"n1", "n2"})
    for (const char* us : {"n3", "n4"}) {
      cluster_.await_unheard(eu, us);
      cluster_.await_unheard(us, eu);
    }
  EXPECT_EQ(cluster_.redis("n2", {"INCRBY", "visits", "10"}), "11\n");
  EXPECT_EQ(cluster_.redis("n4", {"INCRBY", "visits", "5"}), "6\n");
  EXPECT_EQ(cluster_.at("n1")({"put", "from", "eu"}).code, 0);
  EXPECT_EQ(cluster_.at("n3")({"put", "and", "us"}).code, 0);
  EXPECT_EQ(cluster_.at("n1")({"put", "all", "agree", "--level", "quorum"}).code, 5);
  EXPECT_TRUE(eventually([&] { return link().at("lag_ms") >= 1000; })) << link();
  EXPECT_EQ(link().at("nodes_alive"), 0);
  EXPECT_THAT(cluster_.kv()({"status"}).out, HasSubstr("the link between eu and us is down"));

  ASSERT_EQ(cluster_.script({"heal"}).code, 0);
  converge();
  for (const Node& node : cluster_.nodes()) {
    EXPECT_EQ(cluster_.redis(node.id, {"GET", "visits"}), "16\n") << node.id;
    EXPECT_EQ(cluster_.at(node.id).get("from", "one") + cluster_.at(node.id).get("and", "one"),
              "euus");
  }
  EXPECT_TRUE(eventually([&] { return link().at("lag_ms") == 0; })) << link();
  EXPECT_GT(link().at("bytes_sent"), 0);
}

TEST(RegionsOfTheScript, MistakesAreNamedAndMakeNothing) {
  const TempDir dir;
  const std::vector<std::pair<Arguments, std::string>> mistakes = {
      {{"up", "--regions", "eu"}, "two or three names"},
      {{"up", "--regions", "eu,eu"}, "twice"},
      {{"up", "--regions", "eu,us", "--delay", "150"}, "as in 150ms"},
      {{"up", "--regions", "eu,us", "--bandwidth", "10MB"}, "10mbit"},
      {{"up", "--regions", "eu,us", "--config", "any.toml"}, "leave out"},
      {{"heal", "--delay", "1s"}, "go with up"}};
  for (auto [arguments, text] : mistakes) {
    arguments.insert(arguments.begin(), from_environment("KV_SOURCE_DIR") + "/scripts/cluster");
    arguments.insert(arguments.end(), {"--dir", dir / "none"});
    const Result result = run({.argv = arguments});
    EXPECT_EQ(result.code, 2) << result;
    EXPECT_THAT(result.err, HasSubstr(text));
  }
  EXPECT_FALSE(std::filesystem::exists(dir / "none"));
}

}  // namespace
}  // namespace kv::e2e::two_regions_test
