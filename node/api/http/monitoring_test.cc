#include "node/api/http/monitoring.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/api/http/testing/http_client.h"

namespace kv::monitoring_test {
namespace {

using testing::HasSubstr;

ClusterView::Sources one_node() {
  return {.self = "n1",
          .cluster =
              [] {
                v1::ClusterResponse cluster;
                cluster.set_cluster("<b>shop</b>");
                return cluster;
              },
          .peers = [] { return std::vector<ClusterView::Peer>(); },
          .ask = [](const std::string&, const auto& done) { done({"up"}); },
          .list_buckets = [](const auto& done) { done({}); }};
}

TEST(Monitoring, SaysHowFarTheNodeIs) {
  using Obstacle = Monitoring::Obstacle;
  std::atomic<Obstacle> obstacle = Obstacle::kNone;
  const RequestMeter requests;
  ClusterView cluster(one_node());
  Monitoring monitoring(
      [](const auto& done) {
        done([] {
          v1::StatusResponse status;
          status.set_keys(7);
          return status;
        });
      },
      requests, cluster);
  monitoring.set_obstacle([&] { return obstacle.load(); });
  ASSERT_TRUE(monitoring.start("127.0.0.1:0", "").ok());
  HttpClient client(monitoring.port());

  EXPECT_EQ(client.get("/alive").status, 200U);
  for (const char* page : {"/ready", "/metrics"}) {
    const auto answer = client.get(page);
    EXPECT_EQ(answer.status, 503U) << page;
    EXPECT_THAT(answer.body, HasSubstr("is starting")) << page;
  }
  monitoring.enter(Monitoring::Stage::kServing);
  EXPECT_EQ(client.get("/ready").status, 200U);
  EXPECT_THAT(client.get("/metrics").body, HasSubstr("\ndunlin_keys 7\n"));

  obstacle = Obstacle::kNoMember;
  const auto removed = client.get("/ready");
  EXPECT_EQ(removed.status, 503U);
  EXPECT_THAT(removed.body, HasSubstr("not a member of the cluster"));
  obstacle = Obstacle::kNone;
  EXPECT_EQ(client.get("/ready").status, 200U);

  monitoring.enter(Monitoring::Stage::kStopping);
  EXPECT_EQ(client.get("/alive").status, 200U);
  EXPECT_EQ(client.get("/metrics").status, 200U);
  const auto stopping = client.get("/ready");
  EXPECT_EQ(stopping.status, 503U);
  EXPECT_THAT(stopping.body, HasSubstr("is stopping"));
}

TEST(Monitoring, ThePageOfTheClusterMayConnectToItsNodeAlone) {
  const RequestMeter requests;
  ClusterView cluster(one_node());
  Monitoring monitoring([](const auto&) {}, requests, cluster);
  ASSERT_TRUE(monitoring.start("127.0.0.1:0", "").ok());
  HttpClient client(monitoring.port());

  const auto page = client.get("/");
  EXPECT_EQ(page.status, 200U);
  EXPECT_THAT(page.policy,
              testing::StartsWith("default-src 'none'; connect-src 'self'; script-src 'nonce-"));
  const std::size_t at = page.policy.find("'nonce-") + 7;
  const std::string word = page.policy.substr(at, page.policy.find('\'', at) - at);
  EXPECT_THAT(page.body, HasSubstr("<script nonce=\"" + word + "\">"));
  EXPECT_THAT(client.get("/").body, Not(HasSubstr(word))) << "it is another one each time";

  EXPECT_EQ(client.get("/status.json").status, 503U);
  monitoring.enter(Monitoring::Stage::kServing);
  const auto status = client.get("/status.json");
  EXPECT_EQ(status.status, 200U);
  EXPECT_THAT(status.body, HasSubstr("\"self\":\"n1\""));
  EXPECT_THAT(status.body, Not(HasSubstr("<b>")));
  EXPECT_EQ(status.policy, "default-src 'none'");
}

}  // namespace
}  // namespace kv::monitoring_test
