#include "node/runtime/config/environment.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include "node/runtime/config/config.h"

namespace kv::environment_test {
namespace {

constexpr const char* kFile = R"(cluster = "c"
[[node]]
id = "n1"
client = "127.0.0.1:7101"
peer = "127.0.0.1:7201"
[log]
level = "warn"
)";

Config given(const std::vector<Variable>& variables) {
  const auto config = parse_config(kFile, "test.toml", false, variables);
  EXPECT_TRUE(config.ok()) << config.status().message();
  return config.ok() ? *config : Config{};
}

std::string refused(const Variable& variable) {
  return std::string(parse_config(kFile, "test.toml", false, {variable}).status().message());
}

TEST(Environment, CountsInsteadOfTheFile) {
  const Config config = given({{"DUNLIN_BUCKET_REPLICAS", "[1]"},
                               {"DUNLIN_CLUSTER", "2024"},
                               {"DUNLIN_LOG_LEVEL", "debug"},
                               {"DUNLIN_SERVER_SHARDS", "2"},
                               {"DUNLIN_STORAGE_BLOCK_CACHE_BYTES", "64MiB"},
                               {"DUNLIN_STORAGE_EXPECT_DATA", "true"}});
  EXPECT_EQ(config.bucket_replicas, std::set<std::uint32_t>{1});
  EXPECT_EQ(config.cluster, "2024") << "a name, though it looks like a number";
  EXPECT_EQ(config.log.level, log::Level::kDebug);
  EXPECT_EQ(config.server.shards, 2U);
  EXPECT_EQ(config.storage.block_cache_bytes, 64U << 20);
  EXPECT_TRUE(config.storage.expect_data);
}

TEST(Environment, ChangesAndAddsNodes) {
  const Config config = given({{"DUNLIN_NODE_1_REDIS", "127.0.0.1:7301"},
                               {"DUNLIN_NODE_2_CLIENT", "n2:7101"},
                               {"DUNLIN_NODE_2_ID", "n2"},
                               {"DUNLIN_NODE_2_PEER", "n2:7201"}});
  ASSERT_EQ(config.nodes.size(), 2U);
  EXPECT_EQ(config.nodes[0].client, "127.0.0.1:7101");
  EXPECT_EQ(config.nodes[0].redis, "127.0.0.1:7301");
  EXPECT_EQ(config.nodes[1].id, "n2");
  EXPECT_EQ(config.nodes[1].peer, "n2:7201");
}

TEST(Environment, ErrorsNameTheVariable) {
  EXPECT_EQ(refused({"DUNLIN_LOG_LEVEL", "loud"}),
            "DUNLIN_LOG_LEVEL: found log.level = \"loud\"; expected one of \"debug\", \"info\", "
            "\"warn\", \"error\"");
  EXPECT_EQ(refused({"DUNLIN_LOG_LEVL", "info"}),
            "DUNLIN_LOG_LEVL: found unknown key log.levl; expected level, if that is meant");
  EXPECT_THAT(refused({"DUNLIN_REPLICAS", "many"}), testing::StartsWith("DUNLIN_REPLICAS: found"));
  EXPECT_THAT(refused({"DUNLIN_NODE_2_ID", "n1"}),
              testing::AllOf(testing::HasSubstr("DUNLIN_NODE_2_ID: found node.id = \"n1\" again"),
                             testing::HasSubstr("line 3 has it")));
  EXPECT_THAT(refused({"DUNLIN_NODE_9999_ID", "n1"}), testing::HasSubstr("unknown key"));
}

TEST(Environment, LeavesOutWhatIsNoSetting) {
  for (const char* name :
       {"DUNLIN_LOG_LEVEL", "DUNLIN_DATA_DIR", "DUNLIN_SERVICE_HOST", "DUNLIN_PORT_7101_TCP_ADDR"})
    ASSERT_EQ(::setenv(name, "info", 1), 0);
  const auto variables = settings_in_environment({"DUNLIN_DATA_DIR"});
  ASSERT_EQ(variables.size(), 1U);
  EXPECT_EQ(variables[0].name, "DUNLIN_LOG_LEVEL");
  EXPECT_EQ(variables[0].value, "info");
}

}  // namespace
}  // namespace kv::environment_test
