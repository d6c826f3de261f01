#include <gmock/gmock.h>

#include "client/cli/commands/testing/cli_fixture.h"
#include "client/testing/fake_node.h"

namespace kv::cli::top_command_test {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

v1::StatusResponse status() {
  v1::StatusResponse status;
  status.set_id("n1");
  status.set_clock_skew_ms(-3);
  auto* peer = status.add_peers();
  peer->set_id("n2");
  peer->set_debt_dots(1234);
  peer->set_debt_age_ms(2000);
  return status;
}

// A node whose counts grow each time it is asked.
class TopTest : public CliTest {
 protected:
  TopTest() {
    node_.set_hook(
        [this](const std::string& method, grpc::ServerContext&) -> std::optional<grpc::Status> {
          if (method != "Status") return std::nullopt;
          v1::StatusResponse now = status();
          ++looks_;
          for (const std::uint64_t bound : {500U, 1000U})
            now.mutable_requests()->add_bounds_us(bound);
          for (const std::uint64_t each : {0, 100 * looks_, 0})
            now.mutable_requests()->add_reads(static_cast<std::uint64_t>(each));
          for (const std::uint64_t each : {0, 0, 0})
            now.mutable_requests()->add_writes(static_cast<std::uint64_t>(each));
          now.mutable_requests()->add_redis(static_cast<std::uint64_t>(50 * looks_));
          node_.set_status(now);
          return std::nullopt;
        });
  }

  client::testing::FakeNode node_;
  int looks_ = 0;
};

TEST_F(TopTest, ShowsWhatHasHappenedBetweenTwoLooks) {
  const CliResult top = run(
      {"--endpoints", node_.address(), "top", "--interval", "100ms", "--count", "2", "-o", "json"});
  ASSERT_EQ(top.code, 0) << top.err;
  std::istringstream lines(top.out);
  int looks = 0;
  for (std::string line; std::getline(lines, line); ++looks) {
    const auto node = nlohmann::json::parse(line)["nodes"][0];
    EXPECT_EQ(node["id"], "n1");
    EXPECT_GT(node["reads_per_s"], 0);
    EXPECT_LE(node["reads_per_s"], 1000) << "100 in at least 100 ms";
    EXPECT_EQ(node["writes_per_s"], 0);
    EXPECT_GT(node["redis_per_s"], 0);
    EXPECT_EQ(node["p99_us"], 1000);
    EXPECT_EQ(node["owed_dots"], 1234);
    EXPECT_EQ(node["clock_skew_ms"], -3);
  }
  EXPECT_EQ(looks, 2);
}

TEST_F(TopTest, DrawsInPlaceOnATerminal) {
  out_is_terminal_ = true;
  const CliResult top =
      run({"--endpoints", node_.address(), "top", "--interval", "100ms", "--count", "1"});
  EXPECT_THAT(top.out, HasSubstr("\x1b[H\x1b[J"));
  EXPECT_THAT(top.out,
              ContainsRegex("n1 +alive +[0-9]+ +0 +[0-9]+ +<1 ms +<1 ms +1,234 +2.0 s +-3 ms"));
}

TEST_F(TopTest, RefusesToLookAllTheTime) {
  EXPECT_EQ(run({"--endpoints", node_.address(), "top", "--interval", "1ms"}).code, 2);
}

}  // namespace
}  // namespace kv::cli::top_command_test
