#include "node/runtime/config/peers.h"

#include <gtest/gtest.h>

namespace kv::config_peers_test {
namespace {

Config config_of_peers(const std::string& hosts, const std::string& self) {
  return parse_config("cluster = \"shop\"", "file", false, sections_of_peers(hosts, self).value())
      .value();
}

TEST(Peers, AreNodesAtTheStandardPorts) {
  EXPECT_EQ(list_nodes(config_of_peers("a.eu, b", "b")),
            "a\ta.eu:7101\ta.eu:7201\t-\nb\tb:7101\tb:7201\t-\n");
}

TEST(Peers, ANodeThatIsNotAmongThemIsInTheDomainOfTheFirst) {
  EXPECT_EQ(config_of_peers("a.eu.svc,b.us.svc", "c").nodes.at(2).peer, "c.eu.svc:7201");
}

TEST(Peers, AreRejectedUnlessEachNamesOneNode) {
  for (const char* hosts : {"", "a,", "a:7201", "a.eu:7201", "10.0.0.1", "[::1]", "a.eu,a.us"})
    EXPECT_FALSE(sections_of_peers(hosts, "a").ok()) << hosts;
  for (const char* self : {"", "a.eu"}) EXPECT_FALSE(sections_of_peers("a.eu", self).ok()) << self;
}

TEST(Peers, OpenTheRedisPortOnlyWithAuthentication) {
  Config config = config_of_peers("a", "a");
  listen_on_all_addresses(false, config);
  EXPECT_EQ(config.nodes[0].listen_peer, "0.0.0.0:7201");
  EXPECT_EQ(config.nodes[0].redis, "");
  config.server.redis_password_file = "password";
  config.nodes[0].metrics = "127.0.0.1:9000";
  listen_on_all_addresses(true, config);
  EXPECT_EQ(config.nodes[0].listen_peer, "[::]:7201");
  EXPECT_EQ(config.nodes[0].redis, "[::]:6379");
  EXPECT_EQ(config.nodes[0].metrics, "127.0.0.1:9000");
}

}  // namespace
}  // namespace kv::config_peers_test
