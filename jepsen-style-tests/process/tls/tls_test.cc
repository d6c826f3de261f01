// Nodes with certificates. What real clients do with them is in the programs beside this file.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <cstdlib>
#include <memory>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::tls_test {
namespace {

using testing::HasSubstr;

std::string source(const std::string& path) {
  return from_environment("KV_SOURCE_DIR") + "/" + path;
}

class Tls : public testing::Test {
 protected:
  static void SetUpTestSuite() { dir_ = std::make_unique<TempDir>(); }
  static void TearDownTestSuite() { dir_.reset(); }
  void SetUp() override {
    if (std::filesystem::exists(*dir_ / "live")) return;
    const Result prepared = shell("\"$HERE/prepare.sh\"");
    ASSERT_EQ(prepared.code, 0) << prepared;
  }

  // In the folder of the certificates.
  static Result shell(const std::string& command, const Json& node = {}) {
    const std::string here = source("jepsen-style-tests/process/tls");
    return run({.argv = {"/bin/bash", "-c", "cd \"$0\" && exec " + command, dir_->path()},
                .env = {{"HERE", here},
                        {"PYTHONPATH", here},
                        {"KV", std::filesystem::absolute(kv_binary())},
                        {"NODE_PATH", "node_modules"},
                        {"NODE", node.dump()},
                        {"GRPC_DNS_RESOLVER", "native"}}},
               std::chrono::minutes(4));
  }

  static Result with_n1(const DirectCluster& cluster, const std::string& command) {
    const Node& node = cluster.node("n1");
    return shell(command, {{"client", node.client},
                           {"peer", node.peer},
                           {"redis", node.redis},
                           {"metrics", node.metrics},
                           {"pid", cluster.process("n1").pid()},
                           {"config", cluster.config()},
                           {"log", cluster.folder("n1") + "/log"}});
  }

  static std::string section(const std::string& required, const std::string& folder = "live") {
    const std::string in = *dir_ / folder;
    return "[tls]\ncertificate = \"" + in + "/n1.crt\"\nkey = \"" + in +
           "/n1.key\"\nauthority = \"" + in + "/ca.crt\"\nrequired = \"" + required + "\"\n";
  }

  static ClusterOptions secured(std::size_t nodes) {
    return {.nodes = nodes,
            .settings = kPatient + section("nodes"),
            .with_metrics = true,
            .with_redis = true};
  }

  static void expect_python(const DirectCluster& cluster, const std::string& modules) {
    const Result result = with_n1(cluster, "/usr/bin/python3 -B -m unittest " + modules);
    EXPECT_EQ(result.code, 0) << result.err;
  }

  static void configure(const Cluster& cluster, const std::string& tls) {
    const std::string text = read_file(cluster.config());
    write_file(cluster.config(), text.substr(0, text.find("[tls]")) + tls);
  }

  static void await_log(const Cluster& cluster, const std::string& id, const std::string& words,
                        std::size_t since = 0) {
    EXPECT_TRUE(eventually([&] { return cluster.log(id).find(words, since) != std::string::npos; }))
        << id << ": " << words;
  }

  static void reload(const DirectCluster& cluster, const std::string& id,
                     const std::string& answer) {
    const std::size_t since = cluster.log(id).size();
    cluster.process(id).signal(SIGHUP);
    await_log(cluster, id, answer, since);
  }

  static void require(const DirectCluster& cluster, const std::string& what) {
    configure(cluster, section(what));
    for (const Node& node : cluster.nodes())
      reload(cluster, node.id, "TLS is required for: " + what);
  }

  static void restart(DirectCluster& cluster, const std::string& id, const std::string& tls) {
    configure(cluster, tls);
    cluster.stop(id);
    cluster.start(id);
  }

  static void expect_whole(const Cluster& cluster) {
    cluster.await_connected();
    for (const Node& node : cluster.nodes()) {
      const Result put = cluster.at(node.id)({"put", node.id, "value", "--level", "all"});
      EXPECT_EQ(put.code, 0) << put;
    }
  }

  static inline std::unique_ptr<TempDir> dir_;
};

TEST_F(Tls, PortsClientsAndReplacedFiles) {
  const DirectCluster cluster(secured(3));
  configure(cluster, section("nothing"));
  reload(cluster, "n1", "TLS is required for: nothing");
  expect_python(cluster, "ports clients replacing fleet");
  EXPECT_THAT(cluster.process("n1").err(), testing::Not(HasSubstr("Handshake failed")));
}

TEST_F(Tls, AnIntermediateCaAdmitsOnlyItsOwnCertificates) {
  const DirectCluster cluster(secured(1));
  expect_python(cluster, "intermediates");
}

TEST_F(Tls, NodesNeedNoRoot) {
  ClusterOptions options = secured(2);
  options.settings = kPatient + section("nodes", "ours");
  DirectCluster cluster(options);
  expect_whole(cluster);
  // They ask each other for the page by gRPC.
  EXPECT_TRUE(eventually([&] {
    const Result page = with_n1(
        cluster,
        "/usr/bin/python3 -B -c 'from under_test import page; print(page(\"/status.json\"))'");
    const Json shown = Json::parse(page.out, nullptr, false);
    return shown.is_object() && shown.at("nodes").at(1).value("state", "") == "up";
  }));

  Command check = cluster.command("n1");
  check.argv.emplace_back("--check-health");
  configure(cluster, section("everything", "ours"));
  EXPECT_EQ(run(check).code, 0);
  configure(cluster, section("everything", "theirs"));
  EXPECT_EQ(run(check).code, 1);

  restart(cluster, "n2", section("nothing", "theirs"));
  await_log(cluster, "n1", cluster.node("n2").peer + ": its certificate is not valid");
}

TEST_F(Tls, TheNodeChoosesAFastGroup) {
  const DirectCluster cluster(secured(1));
  expect_python(cluster, "groups");
}

TEST_F(Tls, WhatIsOpenWhenLoginsAreRequired) {
  const DirectCluster cluster(secured(1));
  const std::map<std::string, std::string> as_node = {{"KV_TLS_AUTHORITY", *dir_ / "ca.crt"},
                                                      {"KV_TLS_CERTIFICATE", *dir_ / "n1.crt"},
                                                      {"KV_TLS_KEY", *dir_ / "n1.key"}};
  for (const Arguments& command :
       {Arguments{"user", "add", "ada", "--admin", "--new-password-file", "-"},
        Arguments{"login", "required"}}) {
    const Result result = cluster.kv()(command, "a long secret\n", as_node);
    ASSERT_EQ(result.code, 0) << result;
  }
  expect_python(cluster, "logins");
}

TEST_F(Tls, ClientsInNodeJs) {
  if (std::getenv("KV_NO_NODEJS") != nullptr) return;  // scripts/test reports that
  const Result installed = shell(
      "npm install --prefix . --prefer-offline --no-audit --no-fund ioredis@6 @grpc/grpc-js@1 "
      "@grpc/proto-loader@0.7");
  ASSERT_EQ(installed.code, 0) << installed;
  const DirectCluster cluster(secured(1));
  require(cluster, "everything");
  const Result result = with_n1(cluster, "node \"$HERE/clients.js\"");
  EXPECT_EQ(result.out, "localhost\n127.0.0.1\n") << result;
}

TEST_F(Tls, ThereAndBackWithOneRoundOfRestartsEach) {
  DirectCluster cluster({.nodes = 2, .with_redis = true});
  const Result early =
      shell("redis-cli --cacert ca.crt -u rediss://" + cluster.node("n1").redis + " PING");
  EXPECT_NE(early.code, 0);
  await_log(cluster, "n1", "this node has no section [tls]");
  configure(cluster, section("nothing"));
  reload(cluster, "n1", "it takes a restart to turn TLS on");

  restart(cluster, "n1", section("nothing"));
  expect_whole(cluster);
  configure(cluster, section("nodes"));
  reload(cluster, "n1", "would cut off n2");
  restart(cluster, "n2", section("nothing"));
  expect_whole(cluster);

  require(cluster, "everything");
  EXPECT_NE(cluster.kv()({"get", "n1", "--timeout", "200ms"}).code, 0);
  Command check = cluster.command("n1");
  check.argv.emplace_back("--check-health");
  const Result health = run(check);
  EXPECT_EQ(health.code, 0) << health;
  configure(cluster, section("everything", "strange"));
  EXPECT_EQ(run(check).code, 1);

  require(cluster, "nothing");
  for (const Node& node : cluster.nodes()) {
    restart(cluster, node.id, "");
    expect_whole(cluster);
  }
}

TEST_F(Tls, ANodeWithoutTheRightCertificateStaysOutside) {
  DirectCluster cluster(secured(2));
  restart(cluster, "n2", "");
  await_log(cluster, "n1", "it does not answer with TLS, which this node requires");
  await_log(cluster, "n2", "the node there requires TLS");
  EXPECT_NE(cluster.at("n1")({"put", "key", "value", "--level", "all", "--timeout", "200ms"}).code,
            0);
  restart(cluster, "n2", section("nothing", "strange"));
  await_log(cluster, "n1", cluster.node("n2").peer + ": its certificate is not valid");
}

TEST_F(Tls, ANodeIsNotHealthyUntilItKnowsTheUsers) {
  DirectCluster cluster(secured(2));
  ASSERT_TRUE(eventually([&] {
    return cluster.kv()({"put", "key", "value", "--level", "all"}).code == 0;
  }));
  cluster.stop("n2");
  cluster.wipe("n1");
  cluster.start("n1");
  Command check = cluster.command("n1");
  check.argv.emplace_back("--check-health");
  EXPECT_THAT(run(check).err, HasSubstr("serves no clients"));
  cluster.start("n2");
  EXPECT_TRUE(eventually([&] { return run(check).code == 0; }));
}

TEST_F(Tls, ANodeJoinsWithoutAFile) {
  const DirectCluster cluster(secured(1));
  const Process joining(
      {.argv = {kvnode_binary(), "--node", "n2", "--data-dir", cluster.folder("n2"), "--join",
                cluster.node("n1").peer, "--client-address", reserve_address(), "--peer-address",
                "n2=" + reserve_address()},
       .env = {{"DUNLIN_TLS_CERTIFICATE", *dir_ / "n1.crt"},
               {"DUNLIN_TLS_KEY", *dir_ / "n1.key"},
               {"DUNLIN_TLS_AUTHORITY", *dir_ / "ca.crt"},
               {"DUNLIN_TLS_REQUIRED", "nodes"}}});
  EXPECT_TRUE(eventually([&] {
    return joining.err().find("node n2 of cluster e2e serves") != std::string::npos;
  })) << joining.err();
}

TEST_F(Tls, ANodeDoesNotStartWithoutItsFiles) {
  DirectCluster cluster({.nodes = 1});
  cluster.wipe("n1");
  configure(cluster, "[tls]\nrequired = \"nodes\"\n");
  EXPECT_THAT(run(cluster.command("n1")).err,
              HasSubstr("[tls] without certificate, key, authority"));
  configure(cluster, section("nothing", "nowhere"));
  EXPECT_THAT(run(cluster.command("n1")).err, HasSubstr("cannot read " + *dir_ / "nowhere/n1.crt"));
  EXPECT_FALSE(std::filesystem::exists(cluster.folder("n1") + "/data"));
}

TEST_F(Tls, TheScriptChangesNothingAfterAMistake) {
  const auto script = [](const std::string& arguments) {
    return shell("\"$KV_SOURCE_DIR/scripts/dunlin-certificates\" --dir strange " + arguments).code;
  };
  const auto files = [] { return shell("grep -r '' strange").out; };
  const std::string before = files();
  for (const char* misuse : {"", "user node", "--force user ca", "user a/CN=node", "node n2",
                             "node n2 host:7101", "--days 0 user bob"})
    EXPECT_EQ(script(misuse), 2) << misuse;
  for (const char* refused : {"--force authority", "node n1 host", "--force node n1 1.2.3.400"})
    EXPECT_EQ(script(refused), 1) << refused;
  EXPECT_EQ(files(), before);
  EXPECT_EQ(script("--force node n1 127.0.0.1 ::1"), 0);
  EXPECT_NE(files(), before);
  EXPECT_EQ(shell("stat -c %a strange/n1.key").out, "600\n");
}

}  // namespace
}  // namespace kv::e2e::tls_test
