// Both kinds of client stay in their region, leave it when they must, and come back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>

#include "client/testing/clients.h"
#include "client/testing/fake_cluster.h"
#include "kv/client.h"

namespace kv::client::regions_test {
namespace {

enum class MadeBy { kCreate, kConnect };

// n1 and n3 are in eu, n2 and n4 in us: the next in order is always in the other region.
class ClientInRegions : public ::testing::TestWithParam<MadeBy> {
 protected:
  absl::StatusOr<std::unique_ptr<Client>> make(const std::vector<std::string>& addresses,
                                               const std::string& region = "") {
    if (GetParam() == MadeBy::kCreate)
      return Client::create({.endpoints = addresses, .region = region});
    return Client::connect(addresses,
                           {.timeout = testing::kPatience, .repetitions = 1, .region = region});
  }

  // Which region serves a get.
  std::string served_by(Client& client, Level level = Level::kDefault) {
    const int before = served_in_us_;
    const auto got = client.get("k", {.level = level, .timeout = testing::kPatience});
    if (!got.ok()) return got.failure().message;
    return served_in_us_ > before ? "us" : "eu";
  }

  void set_down(std::size_t node, bool is_down) {
    cluster_.node(node).set_well(!is_down);
    is_down_.at(node) = is_down;
  }

  ClientInRegions() {
    for (std::size_t node = 0; node < is_down_.size(); ++node)
      cluster_.node(node).set_hook(
          [this, node](const std::string& method,
                       grpc::ServerContext&) -> std::optional<grpc::Status> {
            if (is_down_.at(node)) return grpc::Status(grpc::StatusCode::UNAVAILABLE, "down");
            if (method != "Get") return std::nullopt;
            if (node % 2 == 0 && eu_rejects_)
              return testing::packed(testing::failure(grpc::StatusCode::UNAVAILABLE, "too few"));
            if (node % 2 == 1) ++served_in_us_;
            return std::nullopt;
          });
  }

  std::array<std::atomic<bool>, 4> is_down_{};
  std::atomic<bool> eu_rejects_ = false;
  std::atomic<int> served_in_us_ = 0;
  testing::FakeCluster cluster_{std::vector<std::string>{"eu", "us", "eu", "us"}};
};

TEST_P(ClientInRegions, StaysWithTheFirstNodeThatAnswersAndComesBack) {
  const auto client = make(cluster_.addresses()).value();
  for (int i = 0; i < 20; ++i) ASSERT_EQ(served_by(*client), "eu");
  set_down(0, true);
  for (int i = 0; i < 20; ++i) ASSERT_EQ(served_by(*client), "eu");

  const auto ends_up_in = [&](const std::string& region) {
    const auto end = std::chrono::steady_clock::now() + testing::kPatience;
    while (served_by(*client) != region && std::chrono::steady_clock::now() < end)
      testing::pause_before_next_look();
    return served_by(*client) == region;
  };
  set_down(2, true);
  EXPECT_TRUE(ends_up_in("us"));
  set_down(0, false);
  EXPECT_TRUE(ends_up_in("eu"));
}

TEST_P(ClientInRegions, FindsANamedRegionThroughAnother) {
  const auto client = make({cluster_.node(0).address()}, "us").value();
  for (int i = 0; i < 20; ++i) ASSERT_EQ(served_by(*client), "us");
}

TEST_P(ClientInRegions, ARejectedRequestDoesNotTakeLaterOnesAway) {
  const auto client = make(cluster_.addresses(), "eu").value();
  // connect() does not wait for other regions.
  const auto end = std::chrono::steady_clock::now() + testing::kPatience;
  while (!std::ranges::all_of(client->counters().nodes, &ClientCounters::Node::is_well) &&
         std::chrono::steady_clock::now() < end)
    testing::pause_before_next_look();
  eu_rejects_ = true;
  EXPECT_EQ(served_by(*client), "us");
  eu_rejects_ = false;
  EXPECT_EQ(served_by(*client), "eu");
}

TEST_P(ClientInRegions, RejectsARegionThatTheClusterLacks) {
  const auto client = make(cluster_.addresses(), "asia");
  EXPECT_EQ(client.ok() ? served_by(**client) : std::string(client.status().message()),
            "the cluster has no region \"asia\"; use one of eu, us");
}

TEST_P(ClientInRegions, ARegionDoesNoHarmWhereThereAreNone) {
  testing::FakeCluster plain;
  EXPECT_TRUE(make(plain.addresses(), "eu").value()->get("k").ok());
}

INSTANTIATE_TEST_SUITE_P(Each, ClientInRegions,
                         ::testing::Values(MadeBy::kCreate, MadeBy::kConnect));

TEST(ClientWithoutRegions, AsksForNoMembersAndNamesNoLevel) {
  testing::FakeCluster cluster;
  const auto client = testing::client_of(cluster.addresses());
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(client->put("k", "v").ok());
  EXPECT_EQ(cluster.node(0).calls(), 3);
  EXPECT_EQ(cluster.node(0).last_put().level(), v1::LEVEL_UNSPECIFIED);
}

}  // namespace
}  // namespace kv::client::regions_test
