// Nodes of each release beside nodes of this checkout, in one cluster: an upgrade replaces one node at a time, and the cluster
// serves meanwhile. The old programs come from scripts/released.
#include <gtest/gtest.h>

#include <cstdlib>
#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e {
namespace {

const Arguments kLevels = {"one", "quorum", "all"};

// Its commit is the test's parameter.
constexpr const char* kFirst = "1ef0bbe";
constexpr const char* kWithRedis = "a3f1ca0";

// Empty where it was not built. It is not built here, because that takes minutes.
std::string released_node(const std::string& commit) {
  const std::string script = from_environment("KV_SOURCE_DIR") + "/scripts/released";
  std::istringstream folders(run({.argv = {script, "--find"}}).out);
  for (std::string folder; std::getline(folders, folder);)
    if (folder.find("released-" + commit) != std::string::npos) return folder + "/kvnode";
  return "";
}

class Versions : public testing::TestWithParam<const char*> {
 protected:
  // Whether the release is here. scripts/test says in the environment that it cannot be built, and reports that itself.
  bool has_release() {
    released_ = released_node(GetParam());
    if (released_.empty() && std::getenv("KV_NO_RELEASED") == nullptr)
      ADD_FAILURE() << "the releases are not built: run scripts/released, then this test again";
    return !released_.empty();
  }
  static bool knows_redis() { return GetParam() != std::string(kFirst); }

  // Everything that nodes say to each other, between nodes of both kinds: `name` tells its keys from those of other times.
  void exercise(DirectCluster& cluster, const std::string& name) {
    SCOPED_TRACE(name);
    cluster.await_connected();
    write_and_read(cluster, name);
    count(cluster, name);
    if (knows_redis()) serve_redis_clients(cluster, name);
    // Each node is away in turn, so that both kinds catch up from both.
    for (const Node& node : cluster.nodes()) miss_and_catch_up(cluster, node.id, name);
    expect_equal(cluster);
  }

  void write_and_read(const DirectCluster& cluster, const std::string& name) {
    for (const Node& node : cluster.nodes()) {
      const Kv kv = cluster.at(node.id);
      for (const std::string& level : kLevels) {
        const std::string key = name + "-" + node.id + "-" + level;
        const Result put = kv({"put", key, "of " + key, "--level", level});
        ASSERT_EQ(put.code, 0) << key << ": " << put;
        expected_[key] = "of " + key;
        ASSERT_EQ(kv({"put", key + "-deleted", "x", "--level", level}).code, 0);
        const Result deleted = kv({"del", key + "-deleted", "--level", level});
        ASSERT_EQ(deleted.code, 0) << key << ": " << deleted;
      }
    }
    cluster.await_nothing_owed();
    for (const Node& node : cluster.nodes())
      for (const std::string& level : kLevels)
        for (const Node& writer : cluster.nodes())
          for (const std::string& written : kLevels) {
            const std::string key = name + "-" + writer.id + "-" + written;
            EXPECT_EQ(cluster.at(node.id).get(key, level), "of " + key)
                << "at " << node.id << ", " << level;
            EXPECT_EQ(cluster.at(node.id).get(key + "-deleted", level), "<absent>")
                << "at " << node.id;
          }
  }

  // An addition is sent again through every node under one request id, and counts once.
  void count(const DirectCluster& cluster, const std::string& name) {
    for (const Node& node : cluster.nodes()) {
      const Result added = cluster.at(node.id)(
          {"--bucket", "counter", "--level", "all", "incr", name, "5", "--request-id", name});
      ASSERT_EQ(added.code, 0) << added;
    }
    for (const Node& node : cluster.nodes())
      EXPECT_EQ(cluster.at(node.id)({"--bucket", "counter", "--level", "one", "get", name}).out,
                "5")
          << "at " << node.id;
  }

  // What clients of one node write, those of the others see.
  static void serve_redis_clients(const DirectCluster& cluster, const std::string& name) {
    const auto cli = [&](const Node& node, Arguments arguments) {
      const std::string port = node.redis.substr(node.redis.rfind(':') + 1);
      Arguments command{"redis-cli", "-p", port};
      command.insert(command.end(), arguments.begin(), arguments.end());
      return run({.argv = command}).out;
    };
    int turn = 0;
    for (const Node& node : cluster.nodes()) {
      ++turn;
      EXPECT_EQ(cli(node, {"INCRBY", name + ":n", "5"}), std::to_string(5 * turn) + "\n");
      EXPECT_EQ(cli(node, {"RPUSH", name + ":l", node.id}), std::to_string(turn) + "\n");
      EXPECT_EQ(cli(node, {"HSET", name + ":h", node.id, "x"}), "1\n");
      EXPECT_EQ(cli(node, {"SET", name + ":lock", node.id, "NX"}), turn == 1 ? "OK\n" : "\n");
    }
    EXPECT_EQ(cli(cluster.nodes().back(), {"DEL", name + ":lock"}), "1\n");
    cluster.await_nothing_owed();
    for (const Node& node : cluster.nodes()) {
      EXPECT_EQ(cli(node, {"GET", name + ":n"}), "15\n") << "at " << node.id;
      EXPECT_EQ(cli(node, {"LRANGE", name + ":l", "0", "-1"}), "n1\nn2\nn3\n") << "at " << node.id;
      EXPECT_EQ(cli(node, {"HLEN", name + ":h"}), "3\n") << "at " << node.id;
      EXPECT_EQ(cli(node, {"EXISTS", name + ":lock"}), "0\n") << "at " << node.id;
    }
  }

  void miss_and_catch_up(DirectCluster& cluster, const std::string& id, const std::string& name) {
    cluster.stop(id);
    const Kv others = cluster.at(id == "n1" ? "n2" : "n1");
    const Records missed = make_records(name + "-without-" + id + "-", 300);
    ASSERT_TRUE(eventually([&] { return others({"import", "-"}, to_tsv(missed)).code == 0; }));
    for (const auto& [key, value] : missed) expected_[key] = value;
    const std::string gone = expected_.begin()->first;
    ASSERT_EQ(others({"del", gone}).code, 0);
    expected_.erase(gone);
    cluster.start(id);
    cluster.await_connected();
    cluster.await_nothing_owed();
    EXPECT_EQ(difference(expected_, cluster.held_by(id)), "") << id << " has not caught up";
  }

  // By content, and by the nodes' own clocks.
  void expect_equal(const DirectCluster& cluster) {
    const Result equal = cluster.kv()({"converged", "--wait", "--timeout", "60s"});
    EXPECT_EQ(equal.code, 0) << equal;
    for (const Node& node : cluster.nodes())
      EXPECT_EQ(difference(expected_, cluster.held_by(node.id)), "") << "at " << node.id;
  }

  std::string released_;
  Records expected_;  // what the default bucket holds
};

TEST_P(Versions, AClusterIsUpgradedNodeByNodeAndServesMeanwhile) {
  if (!has_release()) return;
  DirectCluster cluster({.settings = kPatient, .with_redis = knows_redis(), .program = released_});
  ASSERT_EQ(cluster.at("n1")({"bucket", "create", "counter", "--policy", "counter"}).code, 0);
  const Records before = make_records("before-", 300);
  ASSERT_EQ(cluster.kv()({"import", "-", "--level", "all"}, to_tsv(before)).code, 0);
  expected_ = before;
  for (const std::string id : {"n3", "n2", "n1"}) {
    cluster.stop(id);
    cluster.replace_program(id, kvnode_binary());
    cluster.start(id);
    exercise(cluster, "upgraded-" + id);
    if (knows_redis()) continue;
    // What older nodes do not know is not made while there are some.
    const Result made = cluster.at(id)({"bucket", "create", "redis0", "--policy", "redis"});
    EXPECT_EQ(made.code == 0, id == "n1") << made;
    if (id != "n1") {
      EXPECT_NE(made.err.find("upgrade all nodes first"), std::string::npos) << made;
    }
  }
}

// What a node lacks altogether comes to it as pages, in both directions.
TEST_P(Versions, AWipedNodeIsRefilledByNodesOfTheOtherVersion) {
  if (!has_release()) return;
  DirectCluster cluster({.settings = kPatient, .program = released_});
  cluster.stop("n3");
  cluster.replace_program("n3", kvnode_binary());
  cluster.start("n3");
  cluster.await_connected();
  expected_ = make_records("kept-", 1000);
  ASSERT_EQ(cluster.kv()({"import", "-", "--level", "all"}, to_tsv(expected_)).code, 0);
  for (const std::string wiped : {"n3", "n1"}) {
    cluster.stop("n2");  // only a node of the other version can refill it
    cluster.wipe(wiped);
    cluster.start(wiped);
    EXPECT_TRUE(eventually([&] { return cluster.status_of(wiped).at("keys") >= expected_.size(); }))
        << wiped << " is not refilled: " << cluster.status_of(wiped);
    cluster.start("n2");
    cluster.await_connected();
    cluster.await_nothing_owed();
  }
  expect_equal(cluster);
}

TEST_P(Versions, ANodeThatWasDownWhenAStrictBucketWasMadeCannotMakeItAnew) {
  if (!has_release()) return;
  DirectCluster cluster({.settings = kPatient, .with_redis = knows_redis()});
  const auto restart_n3 = [&](const std::string& program) {
    cluster.replace_program("n3", program);
    cluster.start("n3");
    cluster.await_connected();
  };
  const auto next_at = [&](const std::string& id) {
    return cluster.at(id)({"--bucket", "redis0", "incr", "invoice"}).out;
  };
  cluster.stop("n3");
  cluster.await_unheard("n1", "n3");
  ASSERT_EQ(cluster.at("n1")({"bucket", "create", "redis0", "--policy", "strict"}).code, 0);
  EXPECT_EQ(next_at("n1"), "1\n");

  restart_n3(released_);
  if (knows_redis()) {
    const std::string& address = cluster.node("n3").redis;
    const Result counted = run(
        {.argv = {"redis-cli", "-p", address.substr(address.rfind(':') + 1), "INCR", "invoice"}});
    EXPECT_TRUE(counted.out.starts_with("TRYAGAIN")) << counted;
  }
  EXPECT_NE(cluster.at("n3")({"bucket", "create", "redis0", "--policy", "lww"}).code, 0);
  EXPECT_EQ(next_at("n2"), "2\n");

  cluster.stop("n3");
  restart_n3(kvnode_binary());
  EXPECT_EQ(cluster.kv()({"converged", "--wait", "--timeout", "60s"}).code, 0);
  EXPECT_EQ(next_at("n3"), "3\n");
}

INSTANTIATE_TEST_SUITE_P(Releases, Versions, testing::Values(kFirst, kWithRedis),
                         [](const auto& each) { return "Of" + std::string(each.param); });

}  // namespace
}  // namespace kv::e2e
