// --region and --level local.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/cli/commands/testing/cli_fixture.h"
#include "client/testing/fake_cluster.h"

namespace kv::cli::region_test {
namespace {

class CliInRegions : public CliTest {
 protected:
  CliInRegions() { set_environment("KV_ENDPOINTS", eu().address()); }
  client::testing::FakeNode& eu() { return cluster_.node(0); }
  client::testing::FakeNode& us() { return cluster_.node(1); }

  client::testing::FakeCluster cluster_{std::vector<std::string>{"eu", "us"}};
};

TEST_F(CliInRegions, APlainPutNamesNoLevelAndAnExportNamesQuorum) {
  ASSERT_EQ(run({"put", "k", "v"}).code, 0);
  EXPECT_EQ(eu().last_put().level(), v1::LEVEL_UNSPECIFIED);
  ASSERT_EQ(run({"put", "k", "v", "--level", "local"}).code, 0);
  EXPECT_EQ(eu().last_put().level(), v1::LEVEL_LOCAL);
  ASSERT_EQ(run({"export"}).code, 0);
  EXPECT_EQ(eu().last_scan().level(), v1::LEVEL_QUORUM);
}

TEST_F(CliInRegions, FlagEnvironmentAndShellChooseTheRegion) {
  ASSERT_EQ(run({"put", "k", "v", "--region", "us"}).code, 0);
  ASSERT_EQ(run({"shell", "--region", "us"}, "LEVEL local\nput k v\n").code, 0);
  EXPECT_EQ(us().last_put().level(), v1::LEVEL_LOCAL);
  set_environment("KV_REGION", "us");
  ASSERT_EQ(run({"put", "k", "v"}).code, 0);
  EXPECT_EQ(us().calls("Put"), 3);
  EXPECT_EQ(eu().calls("Put"), 0);
}

TEST_F(CliInRegions, AnUnknownRegionIsBadInput) {
  const CliResult result = run({"put", "k", "v", "--region", "asia"});
  EXPECT_EQ(result.code, 2);
  EXPECT_THAT(result.err, ::testing::HasSubstr("use one of eu, us"));
  EXPECT_EQ(cluster_.store().writes(), 0U);
}

TEST_F(CliInRegions, WaitAtLocalCountsTheClientsRegion) {
  v1::HoldsResponse holds;
  holds.set_id("n2");
  holds.add_held();
  us().set_holds(holds);
  holds.set_id("n1");
  holds.mutable_held(0)->set_applied(true);
  for (const char* id : {"n1", "n2"}) holds.mutable_held(0)->add_replicas(id);
  eu().set_holds(holds);
  EXPECT_EQ(run({"wait", "0000000000abcdef:1", "--level", "local", "--timeout", "20s"}).code, 0);
  EXPECT_EQ(
      run({"wait", "0000000000abcdef:1", "--level", "local", "--region", "us", "--timeout", "3s"})
          .code,
      9);
}

}  // namespace
}  // namespace kv::cli::region_test
