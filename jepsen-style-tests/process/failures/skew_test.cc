// A node whose wall clock is off from the majority's: what it refuses, what it forwards, how it says so, and that TTLs hold.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::skew_test {
namespace {

using testing::AllOf;
using testing::Ge;
using testing::Le;

constexpr int kAheadMs = 20'000;

ClusterOptions with_clocks(std::size_t nodes) {
  ClusterOptions options;
  options.nodes = nodes;
  options.own_clocks = true;
  return options;
}

std::string state_of(const Cluster& cluster, const std::string& id) {
  const Json status = cluster.status_of(id);
  return status.is_object() ? status.value("state", "") : "unreachable";
}

bool becomes(const Cluster& cluster, const std::string& id, const std::string& state) {
  return eventually([&] { return state_of(cluster, id) == state; });
}

std::int64_t skew_of(const Cluster& cluster, const std::string& id) {
  return cluster.status_of(id).at("clock_skew_ms").get<std::int64_t>();
}

TEST(Skew, ANodeWhoseClockIsOffHasAnotherOrderItsWritesOrRefusesThem) {
  DirectCluster cluster(with_clocks(3));
  const Kv n3 = cluster.at("n3");
  EXPECT_EQ(n3.json({"put", "k", "before"}).at("coordinator"), "n3") << "a replica writes itself";
  ASSERT_EQ(n3({"bucket", "create", "carts", "--policy", "siblings"}).code, 0);

  cluster.set_clock("n3", kAheadMs / 1000);
  ASSERT_TRUE(becomes(cluster, "n3", "skewed")) << cluster.at("n3")({"status"});
  EXPECT_THAT(skew_of(cluster, "n3"), AllOf(Ge(kAheadMs - 5000), Le(kAheadMs + 5000)));
  EXPECT_EQ(state_of(cluster, "n1"), "alive");
  EXPECT_NE(n3.json({"put", "k", "through another"}).at("coordinator"), "n3");
  EXPECT_EQ(cluster.at("n1").get("k"), "through another");
  EXPECT_EQ(n3.json({"--bucket", "carts", "put", "k", "v"}).at("coordinator"), "n3")
      << "siblings are ordered by no clock";
  ASSERT_TRUE(eventually([&] { return n3.get("k", "one") == "through another"; }));

  // With nobody to forward to it refuses, and says what to do; a client goes to another node.
  cluster.stop("n1");
  cluster.stop("n2");
  ASSERT_TRUE(eventually([&] {
    const Result put = n3({"put", "k", "poison", "--level", "one"});
    return put.code == 5 && put.err.find("wall clock is") != std::string::npos;
  }));
  EXPECT_EQ(n3.get("k", "one"), "through another");
  EXPECT_EQ(n3({"--bucket", "carts", "put", "k2", "v", "--level", "one"}).code, 0);
  EXPECT_TRUE(eventually([&] {
    return cluster.log("n3").find("it orders no writes until its clock is set") !=
           std::string::npos;
  })) << cluster.log("n3");

  cluster.set_clock("n3", 0);
  ASSERT_TRUE(becomes(cluster, "n3", "alive"));
  EXPECT_EQ(n3({"put", "k", "after", "--level", "one"}).code, 0);
  cluster.start("n1");
  cluster.start("n2");
  cluster.await_connected();
  ASSERT_EQ(n3({"converged", "--wait", "--timeout", "20s"}).code, 0);
  EXPECT_EQ(cluster.at("n1")({"put", "k", "last", "--level", "all"}).code, 0);
  EXPECT_EQ(cluster.at("n2").get("k"), "last") << "no wrong time is left to win";
}

constexpr int kEightHoursS = 8 * 3600;

// Returns the remaining TTL of a key at n1, in minutes, rounded up; -1 if the key has no value.
std::int64_t minutes_left(const Cluster& cluster, const std::string& bucket,
                          const std::string& key) {
  const Result ttl =
      cluster.at("n1")({"--bucket", bucket, "ttl", key, "--level", "all", "-o", "json"});
  return ttl.code == 0 ? (Json::parse(ttl.out).at("ttl_ms").get<std::int64_t>() + 59'999) / 60'000
                       : -1;
}

TEST(Skew, AFastClockHidesNothingFromReadsScansBackupsAndWatches) {
  DirectCluster cluster(with_clocks(3));
  const Kv n3 = cluster.at("n3");
  const Records live = make_records("live", 20);
  for (const auto& [key, value] : live)
    ASSERT_EQ(cluster.at("n1")({"put", key, value, "--ttl", "1h", "--level", "all"}).code, 0);
  const Process watcher(n3.command({"watch", "--cluster", "--prefix", "", "-o", "json"}));
  ASSERT_TRUE(eventually([&] { return !watcher.out().empty(); })) << watcher.err();

  cluster.set_clock("n3", kEightHoursS);
  ASSERT_TRUE(becomes(cluster, "n3", "skewed"));
  // Its expiry is reported after any that the jump could have caused.
  ASSERT_EQ(n3({"put", "brief", "v", "--ttl", "1s", "--level", "all"}).code, 0);
  ASSERT_TRUE(eventually([&] {
    return watcher.out().find("\"deleted\":true") != std::string::npos;
  })) << watcher.out();
  EXPECT_THAT(watcher.out(), testing::Not(testing::HasSubstr("\"live")));
  EXPECT_EQ(n3.get(live.begin()->first, "one"), live.begin()->second);
  EXPECT_EQ(difference(live, cluster.held_by("n3")), "");
  ASSERT_EQ(n3({"backup", cluster.dir() / "backups"}).code, 0);

  cluster.set_clock("n3", 0);
  ASSERT_TRUE(becomes(cluster, "n3", "alive"));
  for (const auto& [key, value] : live) EXPECT_EQ(cluster.at("n1").get(key, "all"), value);
  const DirectCluster restored({.nodes = 1});
  ASSERT_EQ(restored.kv()({"restore", cluster.dir() / "backups"}).code, 0);
  EXPECT_EQ(difference(live, restored.held_by("n1")), "");
}

TEST(Skew, ANodeThatStartsWithAWrongClockGivesEveryTtlItsLength) {
  DirectCluster cluster(with_clocks(3));
  const Arguments policies = {"lww", "register", "siblings", "fww"};
  for (const std::string& policy : policies)
    ASSERT_EQ(
        cluster.at("n1")({"bucket", "create", policy, "--policy", policy, "--ttl", "30m"}).code, 0);
  for (const int error_s : {-kEightHoursS, kEightHoursS}) {
    cluster.stop("n3");
    cluster.set_clock("n3", error_s);
    cluster.start("n3");
    const std::string key = std::to_string(error_s + kEightHoursS);
    for (const std::string& policy : policies)
      ASSERT_TRUE(eventually([&] {
        return cluster.at("n3")({"--bucket", policy, "put", key, "v"}).code == 0;
      }));
    ASSERT_TRUE(eventually([&] { return cluster.at("n1").get("none", "all") == "<absent>"; }));
    for (const std::string& policy : policies)
      EXPECT_THAT(minutes_left(cluster, policy, key), AllOf(Ge(20), Le(31)))
          << policy << " " << error_s;
  }
}

TEST(Skew, OfTwoNodesNeitherIsRefusedAndTheDifferenceShows) {
  DirectCluster cluster(with_clocks(2));
  cluster.set_clock("n2", kAheadMs / 1000);
  const auto seen_by = [&](const std::string& id) {
    const Json status = cluster.status_of(id);
    if (!status.contains("peers")) return std::int64_t{0};
    return status.at("peers").at(0).at("clock_skew_ms").get<std::int64_t>();
  };
  ASSERT_TRUE(eventually([&] { return seen_by("n1") > kAheadMs / 2; }));
  ASSERT_TRUE(eventually([&] { return seen_by("n2") < -kAheadMs / 2; }));
  for (const char* id : {"n1", "n2"}) {
    EXPECT_EQ(state_of(cluster, id), "alive");
    EXPECT_EQ(cluster.at(id).json({"put", "k", id}).at("coordinator"), id);
  }
}

}  // namespace
}  // namespace kv::e2e::skew_test
