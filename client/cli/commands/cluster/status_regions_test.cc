// kv status of a cluster with regions, against fake nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "client/cli/commands/testing/cli_fixture.h"
#include "client/testing/fake_node.h"
#include "client/testing/sockets.h"

namespace kv::cli::status_regions_test {
namespace {

// b and c are in eu, a is in us. Each is far from knowing what the other region has.
class StatusOfRegions : public CliTest {
 protected:
  v1::StatusResponse status_of(const std::string& id, bool is_cut) const {
    v1::StatusResponse status;
    status.set_id(id);
    status.set_n(3);
    status.set_region(id == "a" ? "us" : "eu");
    const std::array<std::string, 3> addresses = {is_cut ? dead_.address() : a_.address(),
                                                  b_.address(), c_.address()};
    for (std::size_t i = 0; i < addresses.size(); ++i) {
      auto* member = status.add_members();
      member->set_id(std::string("abc").substr(i, 1));
      member->set_client_address(addresses.at(i));
      member->set_region(i == 0 ? "us" : "eu");
      if (member->id() == id) continue;
      const bool far = member->region() != status.region();
      auto* peer = status.add_peers();
      peer->set_id(member->id());
      peer->set_alive(!(far && is_cut));
      peer->set_debt_dots(far ? 500'000 : 0);
      peer->set_debt_age_ms(far ? 9'000 : 0);
    }
    auto* other = status.add_regions();
    other->set_name(id == "a" ? "eu" : "us");
    other->set_nodes(id == "a" ? 2 : 1);
    other->set_nodes_alive(is_cut ? 0 : other->nodes());
    other->set_lag_ms(is_cut ? 42'000 : id == "b" ? 300 : 100);
    other->set_round_trip_ms(is_cut ? 0 : id == "b" ? 160 : 150);
    other->set_bytes_sent(1024);
    other->set_bytes_received(10);
    if (id == "c") other->set_full_transfer_in_ms(125'000);
    return status;
  }

  CliResult status(bool is_cut, const std::string& output) {
    a_.set_status(status_of("a", is_cut));
    b_.set_status(status_of("b", is_cut));
    c_.set_status(status_of("c", is_cut));
    return run({"--endpoints", b_.address(), "status", "-o", output});
  }

  client::testing::FakeNode a_;
  client::testing::FakeNode b_;
  client::testing::FakeNode c_;
  client::testing::RefusingPort dead_;
};

TEST_F(StatusOfRegions, GroupsNodesAndCallsNoHealthyFarNodeLagging) {
  const std::string out = status(false, "table").out;
  EXPECT_THAT(out,
              ::testing::StartsWith("healthy: 3 nodes in 2 regions, every key has 3 copies\n"));
  EXPECT_THAT(out, ::testing::ContainsRegex("\neu +b .*c ok; us ok\neu +c .*\nus +a .*eu ok\n"));
  EXPECT_THAT(out, ::testing::Not(::testing::HasSubstr("500,000")));
  EXPECT_THAT(out,
              ::testing::ContainsRegex("\neu +us +1/1 +0.3 s +150 ms +2.0 KiB +20 B +in 2m05s\n"
                                       "us +eu +2/2 +0.1 s +150 ms +1.0 KiB +10 B +-\n"));
}

TEST_F(StatusOfRegions, ShowsTheLagFromOneSideOfACut) {
  const CliResult table = status(true, "table");
  EXPECT_EQ(table.code, 0);
  EXPECT_THAT(table.out, ::testing::StartsWith("region us is unreachable;"));
  EXPECT_THAT(table.out,
              ::testing::ContainsRegex("c ok; us unreachable\n.*\nus +a .* unreachable\n"));
  EXPECT_THAT(table.out, ::testing::ContainsRegex("\neu +us +0/1 +42.0 s +- "));

  const nlohmann::json json = status(true, "json").json();
  EXPECT_EQ(json.at("regions"), nlohmann::json::parse(R"([
      {"name": "eu", "nodes": ["b", "c"], "links": [
        {"name": "us", "nodes": 1, "nodes_alive": 0, "lag_ms": 42000, "round_trip_ms": 0,
         "bytes_sent": 2048, "bytes_received": 20, "full_transfer_in_ms": 125000}]},
      {"name": "us", "nodes": ["a"], "links": []}])"));
  EXPECT_EQ(json.at("nodes").at(0).at("region"), "us") << "it did not answer";
  EXPECT_EQ(json.at("nodes").at(1).at("regions").at(0).at("bytes_sent"), 1024);
  EXPECT_EQ(json.at("nodes").at(1).at("peers").at(0).at("region"), "us");
}

TEST_F(StatusOfRegions, SaysNothingOfThemInAClusterWithout) {
  v1::StatusResponse plain;
  plain.set_id("b");
  b_.set_status(plain);
  for (const char* output : {"table", "json"})
    EXPECT_THAT(run({"--endpoints", b_.address(), "status", "-o", output}).out,
                ::testing::Not(::testing::ContainsRegex("region|REGION|FROM")));
}

}  // namespace
}  // namespace kv::cli::status_regions_test
