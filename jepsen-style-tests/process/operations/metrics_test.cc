// What a node shows to whoever watches it over HTTP, and what is shipped to watch it with.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <regex>
#include <set>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "node/api/http/testing/http_client.h"

namespace kv::e2e::metrics_test {
namespace {

using testing::HasSubstr;

int port_of(const Node& node) {
  return std::stoi(node.metrics.substr(node.metrics.rfind(':') + 1));
}

HttpClient::Answer fetch(const Node& node, const std::string& path) {
  return HttpClient(port_of(node)).get(path);
}

TEST(Metrics, ANodeAnswersAlsoWhileTheOthersAreDown) {
  DirectCluster cluster({.with_metrics = true});
  const Node& n1 = cluster.node("n1");
  ASSERT_EQ(cluster.at("n1")({"put", "key", "value"}).code, 0);
  ASSERT_EQ(cluster.at("n1").get("key"), "value");
  const std::string page = fetch(n1, "/metrics").body;
  for (const char* line :
       {"dunlin_node_info{cluster=\"e2e\",node=\"n1\",", "dunlin_keys 1\n",
        "dunlin_requests_total{operation=\"put\",code=\"OK\"} 1\n",
        "dunlin_request_duration_seconds_count{operation=\"get\",level=\"quorum\"} 1\n",
        "dunlin_peer_alive{peer=\"n2\"} 1\n"})
    EXPECT_THAT(page, HasSubstr(line));

  cluster.kill("n2");
  cluster.stop("n3");
  EXPECT_TRUE(eventually([&] {
    return fetch(n1, "/metrics").body.find("dunlin_peer_alive{peer=\"n2\"} 0\n") !=
           std::string::npos;
  }));
  EXPECT_EQ(fetch(n1, "/alive").status, 200U);
  EXPECT_EQ(fetch(n1, "/ready").status, 200U);
  EXPECT_EQ(fetch(n1, "/other").status, 404U);
}

TEST(Metrics, BrowsersAreServedOnlyUnderTheNodesNames) {
  DirectCluster cluster(
      {.nodes = 1,
       .settings = "[server]\nstatus_page_hosts = [\"Dunlin.example.test\", \"*.ops.test\"]\n",
       .with_metrics = true});
  const Node& n1 = cluster.node("n1");
  Command named = cluster.command("n1");
  named.env = {{"DUNLIN_NODE_1_CLIENT", "n1.example.test:7101"},
               {"DUNLIN_NODE_1_LISTEN_CLIENT", n1.client}};
  cluster.stop("n1");
  const Process node(named);
  cluster.await_answer("n1");
  ASSERT_TRUE(eventually([&] { return fetch(n1, "/ready").status == 200; }));
  HttpClient client(port_of(n1));
  const std::string browser = "User-Agent: Mozilla/5.0\r\n";

  for (const char* host :
       {"127.0.0.1:7401", "192.0.2.7", "[::1]", "[2001:db8::7]:80", "localhost:1", "n1.localhost",
        "n1.example.test:7401", "dunlin.EXAMPLE.test.", "a.b.ops.test"})
    for (const char* path : {"/", "/status.json", "/metrics"})
      EXPECT_EQ(client.get_as(host, path, browser).status, 200U) << host << path;

  for (const char* host :
       {"other.test", "other.test:7401", "127.0.0.1.other.test", "localhost.other.test",
        "n1.example.test.other.test", "example.test", "ops.test", "devops.test", "[other.test]"}) {
    for (const char* path : {"/", "/status.json"})
      EXPECT_EQ(client.get_as(host, path).status, 403U) << host << path;
    EXPECT_EQ(client.get_as(host, "/metrics", browser).status, 403U) << host;
  }
  EXPECT_EQ(client.get_as("other.test", "/metrics", "Accept-Language:\r\n").status, 403U);
  EXPECT_THAT(client.get_as("other.test:7401", "/").body,
              testing::AllOf(HasSubstr("\"other.test\""), HasSubstr("status_page_hosts")));

  EXPECT_EQ(client.get_as("other.test", "/metrics", "User-Agent: Prometheus/2.42\r\n").status,
            200U);
  for (const char* probe : {"/alive", "/ready"})
    EXPECT_EQ(client.get_as("other.test", probe, browser).status, 200U) << probe;
  client.send("GET /status.json HTTP/1.0\r\n\r\n");
  EXPECT_EQ(client.read().status, 200U);
}

TEST(Metrics, ANodeThatHasLeftTheClusterIsNotReady) {
  const DirectCluster cluster({.nodes = 2, .with_metrics = true});
  const auto status_of = [&](const std::string& id) {
    return fetch(cluster.node(id), "/ready").status;
  };
  EXPECT_TRUE(eventually([&] { return status_of("n2") == 200; }));
  const Kv n1 = cluster.at("n1");
  const Result planned = n1({"cluster", "plan", "--remove", "n2", "-o", "json"});
  ASSERT_EQ(planned.code, 0) << planned;
  const std::string version = Json::parse(planned.out)["version"].dump();
  ASSERT_EQ(n1({"cluster", "commit", "--version", version}).code, 0);
  EXPECT_TRUE(eventually([&] { return status_of("n2") == 503; }));
  EXPECT_EQ(status_of("n1"), 200U);
}

// /ready and the health service of gRPC come to say the same.
bool becomes(const DirectCluster& cluster, const std::string& id, bool is_ready) {
  Command check = cluster.command(id);
  check.argv.emplace_back("--check-health");
  return eventually([&] {
    return fetch(cluster.node(id), "/ready").status == (is_ready ? 200U : 503U) &&
           run(check).code == (is_ready ? 0 : 1);
  });
}

TEST(Metrics, AnEmptiedNodeIsReadyOnceItReachesOneThatHasData) {
  DirectCluster cluster({.with_metrics = true});
  ASSERT_EQ(cluster.kv()({"put", "key", "value", "--level", "all"}).code, 0);
  cluster.stop("n3");
  cluster.wipe("n1");
  cluster.wipe("n2");
  cluster.start("n1");
  EXPECT_TRUE(becomes(cluster, "n1", false));
  EXPECT_THAT(fetch(cluster.node("n1"), "/ready").body, HasSubstr("lacks its data"));
  cluster.start("n2");
  ASSERT_TRUE(eventually([&] {
    return cluster.log("n1").find("connected to n2", cluster.log("n1").rfind("begins empty")) !=
           std::string::npos;
  }));
  EXPECT_EQ(fetch(cluster.node("n1"), "/ready").status, 503U) << "n2 is as empty";
  cluster.start("n3");
  EXPECT_TRUE(becomes(cluster, "n1", true));
  EXPECT_TRUE(eventually([&] { return cluster.at("n1").get("key", "one") == "value"; }));
}

TEST(Metrics, ANodeWhoseCertificateHasExpiredIsNotReady) {
  const TempDir dir;
  const std::string files = dir / "tls";
  const std::string tool = from_environment("KV_SOURCE_DIR") + "/scripts/dunlin-certificates";
  ASSERT_EQ(run({.argv = {tool, "--dir", files, "authority"}}).code, 0);
  ASSERT_EQ(run({.argv = {tool, "--dir", files, "--days", "1", "node", "n1", "127.0.0.1"}}).code,
            0);
  const DirectCluster cluster({.nodes = 1,
                               .settings = "[tls]\ncertificate = \"" + files +
                                           "/n1.crt\"\nkey = \"" + files +
                                           "/n1.key\"\nauthority = \"" + files + "/ca.crt\"\n",
                               .with_metrics = true,
                               .own_clocks = true});
  EXPECT_TRUE(becomes(cluster, "n1", true));
  cluster.set_clock("n1", 2 * 86'400);
  EXPECT_TRUE(becomes(cluster, "n1", false));
  EXPECT_THAT(fetch(cluster.node("n1"), "/ready").body, HasSubstr("certificate has expired"));
  EXPECT_EQ(fetch(cluster.node("n1"), "/alive").status, 200U);
  cluster.set_clock("n1", 0);
  EXPECT_TRUE(becomes(cluster, "n1", true));
}

TEST(Metrics, EveryNumberOfKvStatusIsOnThePage) {
  const DirectCluster cluster({.nodes = 1, .with_metrics = true});
  const std::string page = fetch(cluster.node("n1"), "/metrics").body;
  int numbers = 0;
  const Json status = cluster.status_of("n1").flatten();
  for (const auto& [name, value] : status.items()) {
    if (!value.is_number() || name == "/partitions_total") continue;  // dunlin_all_partitions
    // "/reads/hedges" is dunlin_reads_hedges_total, and "/uptime_ms" dunlin_uptime_seconds.
    std::string metric = std::regex_replace(
        std::regex_replace("dunlin" + name, std::regex("/"), "_"), std::regex("_ms$"), "_seconds");
    if (std::smatch of; std::regex_match(name, of, std::regex("/connections/(.*)/(plain|tls)")))
      metric = "dunlin_connections{port=\"" + of.str(1) + "\",tls=\"" +
               (of.str(2) == "tls" ? "true" : "false") + "\"} ";
    EXPECT_THAT(page, HasSubstr("\n" + metric)) << name;
    ++numbers;
  }
  EXPECT_GT(numbers, 30);
}

// By name; a histogram has three.
std::set<std::string> metrics_in(const std::string& text) {
  const std::regex name("dunlin_[a-z_]+");
  return {std::sregex_token_iterator(text.begin(), text.end(), name), {}};
}

TEST(Metrics, TheDashboardAndTheAlertsAskForMetricsThatExist) {
  const DirectCluster cluster(
      {.nodes = 2, .regions = {"eu", "us"}, .with_metrics = true, .with_redis = true});
  ASSERT_EQ(cluster.kv()({"put", "key", "value"}).code, 0);
  std::set<std::string> shown;
  for (const Node& node : cluster.nodes()) shown.merge(metrics_in(fetch(node, "/metrics").body));
  for (const char* file : {"grafana.json", "alerts.yml"}) {
    const std::string text = read_file(from_environment("KV_SOURCE_DIR") + "/docs/" + file);
    const std::set<std::string> asked = metrics_in(text);
    EXPECT_GT(asked.size(), 5U) << file;
    for (const std::string& metric : asked)
      EXPECT_TRUE(shown.contains(metric)) << file << ": " << metric;
  }
}

TEST(Metrics, ClientsAreServedAlsoIfThePortOfThePageIsTaken) {
  const DirectCluster taken({.nodes = 1, .with_metrics = true});
  const TempDir dir;
  const std::string client = reserve_address();
  write_file(dir / "config.toml", "cluster = \"e2e\"\n[[node]]\nid = \"n1\"\nclient = \"" + client +
                                      "\"\npeer = \"" + reserve_address() + "\"\nmetrics = \"" +
                                      taken.node("n1").metrics + "\"\n");
  Process node({.argv = {kvnode_binary(), "--config", dir / "config.toml", "--node", "n1",
                         "--data-dir", dir / "data"}});
  EXPECT_TRUE(eventually([&] { return Kv(client)({"put", "k", "v"}).code == 0; })) << node.err();
  EXPECT_THAT(node.err(), HasSubstr("cannot listen on " + taken.node("n1").metrics));
}

}  // namespace
}  // namespace kv::e2e::metrics_test
