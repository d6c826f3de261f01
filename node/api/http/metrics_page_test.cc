#include "node/api/http/metrics_page.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_split.h"

namespace kv::metrics_page_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

std::vector<std::string> lines_of(const std::string& page) { return absl::StrSplit(page, '\n'); }

TEST(MetricsPage, ShowsEveryNumberOfTheStatusUnderItsName) {
  v1::StatusResponse status;
  status.set_cluster("shop");
  status.set_id("n1");
  status.set_version("1.2.3");
  status.set_incarnation(77);
  status.set_keys(60123);
  status.set_partitions_total(64);
  status.set_uptime_ms(1500);
  status.set_skewed(true);
  status.set_clock_skew_ms(-2);
  status.set_replicas_discarded(4);
  status.mutable_reads()->set_hedges(8);
  auto* database = status.add_databases();
  database->set_name("redis0");
  database->set_used_bytes(900);
  database->set_evicted_keys(3);
  auto* use = status.add_memory_uses();
  use->set_kind("messages");
  use->set_bytes(512);
  auto* task = status.add_maintenance_tasks();
  task->set_name("expired_keys");
  task->set_backlog(7);
  for (const char* id : {"n2", "n3"}) {
    auto* peer = status.add_peers();
    peer->set_id(id);
    peer->set_alive(peer->id() == "n2");
    peer->set_debt_age_ms(12'400);
  }
  const std::string page = metrics_page(status, {}, 4096);
  EXPECT_THAT(lines_of(page),
              testing::IsSupersetOf(
                  {"dunlin_node_info{cluster=\"shop\",node=\"n1\",version=\"1.2.3\"} 1",
                   "dunlin_keys 60123", "dunlin_all_partitions 64", "dunlin_uptime_seconds 1.5",
                   "dunlin_skewed 1", "dunlin_clock_skew_seconds -0.002",
                   "dunlin_replicas_discarded_total 4", "dunlin_reads_hedges_total 8",
                   "dunlin_memory_limit_bytes 4096", "dunlin_scrub_passes_total 0",
                   "# TYPE dunlin_scrub_passes_total counter", "# TYPE dunlin_peer_alive gauge",
                   "dunlin_peer_alive{peer=\"n2\"} 1", "dunlin_peer_alive{peer=\"n3\"} 0",
                   "dunlin_peer_debt_age_seconds{peer=\"n3\"} 12.4"}));
  EXPECT_THAT(page,
              AllOf(HasSubstr("\ndunlin_database_used_bytes{database=\"redis0\"} 900\n"),
                    HasSubstr("\ndunlin_database_evicted_keys_total{database=\"redis0\"} 3\n")));
  EXPECT_THAT(page, HasSubstr("\ndunlin_memory_charged_bytes{kind=\"messages\"} 512\n"));
  EXPECT_THAT(page, HasSubstr("\ndunlin_maintenance_backlog{task=\"expired_keys\"} 7\n"));
  EXPECT_THAT(page, Not(HasSubstr("incarnation")));
  EXPECT_THAT(page, Not(HasSubstr("\ndunlin_certificate_expires"))) << "it has none";
}

TEST(MetricsPage, LabelsOtherRegionsAndTheirNodes) {
  v1::StatusResponse status;
  status.set_region("eu");
  for (const std::string region : {"eu", "us"}) {
    auto* member = status.add_members();
    member->set_id(region + "2");
    member->set_region(region);
    status.add_peers()->set_id(member->id());
  }
  auto* us = status.add_regions();
  us->set_name("us");
  us->set_lag_ms(1500);
  us->set_bytes_sent(9);
  const std::string page = metrics_page(status, {});
  EXPECT_THAT(
      lines_of(page),
      testing::IsSupersetOf({R"(dunlin_node_info{cluster="",node="",version="",local="eu"} 1)",
                             R"(dunlin_region_lag_seconds{local="eu",remote="us"} 1.5)",
                             R"(dunlin_region_bytes_sent_total{local="eu",remote="us"} 9)",
                             R"(dunlin_peer_alive{peer="eu2"} 0)",
                             R"(dunlin_peer_alive{peer="us2",remote="us"} 0)"}));
  EXPECT_THAT(page, Not(HasSubstr("\ndunlin_region_full_transfer_in"))) << "nothing is written";
  EXPECT_THAT(metrics_page({}, {}), Not(HasSubstr("dunlin_region_")));
}

TEST(MetricsPage, ExplainsEachMetricWithTheCommentOfItsField) {
  v1::StatusResponse status;
  status.add_regions()->set_name("us");
  status.add_peers()->set_id("n2");
  const std::string page = metrics_page(status, {});
  EXPECT_THAT(page, HasSubstr("# HELP dunlin_scrub_passes_total complete passes through all "
                              "partitions here\n"));
  for (const std::string& line : lines_of(page)) {
    if (!line.starts_with("# HELP ")) continue;
    const std::vector<std::string> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
    EXPECT_GT(words.size(), 3U) << "the field in admin.proto has no comment: " << line;
  }
}

TEST(MetricsPage, ShowsHowRequestsEndedAndHowLongTheyTook) {
  RequestMeter requests;
  requests.count(RequestKind::kPut, Level::kQuorum, 0, 2'000);
  requests.count(RequestKind::kPut, Level::kQuorum, 14, 2'000'000);
  const std::string page = metrics_page({}, requests);
  const std::string labels = "{operation=\"put\",level=\"quorum\"";
  EXPECT_THAT(lines_of(page),
              testing::IsSupersetOf(
                  {std::string("dunlin_requests_total{operation=\"put\",code=\"OK\"} 1"),
                   std::string("dunlin_requests_total{operation=\"put\",code=\"UNAVAILABLE\"} 1"),
                   std::string("dunlin_requests_total{operation=\"get\",code=\"UNAVAILABLE\"} 0"),
                   "dunlin_request_duration_seconds_count" + labels + "} 2",
                   "dunlin_request_duration_seconds_sum" + labels + "} 2.002",
                   "dunlin_request_duration_seconds_bucket" + labels + ",le=\"0.001\"} 0",
                   "dunlin_request_duration_seconds_bucket" + labels + ",le=\"0.0025\"} 1",
                   "dunlin_request_duration_seconds_bucket" + labels + ",le=\"+Inf\"} 2"}));
  EXPECT_THAT(page, Not(HasSubstr("level=\"one\""))) << "nobody has asked for it yet";
}

}  // namespace
}  // namespace kv::metrics_page_test
