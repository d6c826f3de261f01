// What a node refuses to start with, and says; and clusters of other shapes than three nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "jepsen-style-tests/process/harness/grpc_call.h"
#include "jepsen-style-tests/process/harness/idle_clients.h"

namespace kv::e2e::start_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

Result run_node(const std::string& config, const std::string& id, const std::string& data_dir) {
  return run({.argv = {kvnode_binary(), "--config", config, "--node", id, "--data-dir", data_dir}});
}

// The same cluster on other ports: what stops a second node must not be the port.
std::string config_elsewhere(const Cluster& cluster, const std::string& name = "e2e") {
  std::string text = "cluster = \"" + name + "\"\n";
  for (const Node& node : cluster.nodes())
    text += "[[node]]\nid = \"" + node.id + "\"\nclient = \"" + reserve_address() +
            "\"\npeer = \"" + reserve_address() + "\"\n";
  const std::string path = cluster.dir() / (name + "-elsewhere.toml");
  write_file(path, text);
  return path;
}

TEST(Start, ADataDirectoryIsForOneProcessOneNodeAndOneCluster) {
  DirectCluster cluster;
  ASSERT_EQ(cluster.kv()({"put", "key", "value", "--level", "all"}).code, 0);
  const std::string data = cluster.folder("n1") + "/data";
  const std::string elsewhere = config_elsewhere(cluster);
  const Result second = run_node(elsewhere, "n1", data);
  EXPECT_EQ(second.code, 1) << second;
  EXPECT_THAT(second.err, AllOf(HasSubstr(data), HasSubstr("in use"),
                                HasSubstr(std::to_string(cluster.process("n1").pid()))));
  EXPECT_EQ(cluster.at("n1").get("key", "one"), "value");

  cluster.stop("n1");
  const Result other_node = run_node(elsewhere, "n2", data);
  EXPECT_EQ(other_node.code, 1) << other_node;
  EXPECT_THAT(other_node.err, AllOf(HasSubstr(data), HasSubstr("n1"), HasSubstr("n2")));
  const Result other_cluster = run_node(config_elsewhere(cluster, "another"), "n1", data);
  EXPECT_EQ(other_cluster.code, 1) << other_cluster;
  EXPECT_THAT(other_cluster.err, AllOf(HasSubstr(data), HasSubstr("e2e"), HasSubstr("another")));

  // All that changed nothing.
  cluster.start("n1");
  EXPECT_EQ(cluster.at("n1").get("key", "one"), "value");
}

// The first may have come upon damage, and be about to end.
TEST(Start, ASecondStartDoesNotMoveADamagedDirectoryAwayFromTheFirst) {
  DirectCluster cluster;
  const std::string data = cluster.folder("n1") + "/data";
  write_file(data + "/DAMAGED", "a table\n");
  const Result second = run_node(config_elsewhere(cluster), "n1", data);
  EXPECT_EQ(second.code, 1) << second;
  EXPECT_THAT(second.err, AllOf(HasSubstr(data), HasSubstr("in use")));
  EXPECT_TRUE(std::filesystem::exists(data + "/CURRENT"));
  EXPECT_FALSE(std::filesystem::exists(data + ".damaged"));
}

// As a disk that is not mounted leaves it.
TEST(Start, AnEmptyDirectoryIsSaidLoudlyAndRefusedWhereDataIsExpected) {
  DirectCluster cluster({.settings = "[storage]\nexpect_data = false\n"});
  ASSERT_EQ(cluster.kv()({"put", "key", "value", "--level", "all"}).code, 0);
  EXPECT_THAT(cluster.log("n1"), AllOf(HasSubstr("begins empty"), HasSubstr("mounted")));
  std::string text = read_file(cluster.config());
  write_file(cluster.config(), text.replace(text.find("false"), 5, "true"));
  const std::string data = cluster.folder("n1") + "/data";
  cluster.wipe("n1");
  const Result refused = run_node(cluster.config(), "n1", data);
  EXPECT_EQ(refused.code, 1) << refused;
  EXPECT_THAT(refused.err, AllOf(HasSubstr("expect_data"), HasSubstr(data + "/BEGIN_EMPTY")));
  EXPECT_FALSE(std::filesystem::exists(data));
  std::filesystem::create_directory(data);
  write_file(data + "/BEGIN_EMPTY", "");
  cluster.start("n1");
  cluster.await_same_everywhere();
  EXPECT_EQ(cluster.at("n1").get("key", "one"), "value");
}

TEST(Start, ADamagedDirectoryStaysWhereItIsIfItMayHoldTheOnlyReplicaOfSomeKeys) {
  DirectCluster cluster({.root = "bucket_replicas = [1]\n"});
  const std::string data = cluster.damage_manifest("n2");
  const Result refused = run_node(cluster.config(), "n2", data);
  EXPECT_EQ(refused.code, 1) << refused;
  EXPECT_THAT(refused.err, HasSubstr("restore a backup"));
  EXPECT_FALSE(std::filesystem::exists(data + ".damaged"));
}

TEST(Start, MistakesInTheConfigurationAreNamedWithTheirLines) {
  const TempDir dir;
  const std::string config = dir / "bad.toml";
  write_file(config,
             "cluster = \"e2e\"\npartitions = 100\n[[node]]\nid = \"n1\"\nclient = \"nowhere\"\n"
             "peer = \"127.0.0.1:7201\"\n[storage]\nsync_intervall_ms = 5\n");
  const Result result = run_node(config, "n1", dir / "data");
  EXPECT_EQ(result.code, 2) << result;
  EXPECT_THAT(result.err, AllOf(HasSubstr(config + ":2: "), HasSubstr("a power of two"),
                                HasSubstr(config + ":5: "), HasSubstr("host:port"),
                                HasSubstr(config + ":8: "), HasSubstr("sync_interval_ms")));
  EXPECT_FALSE(std::filesystem::exists(dir.path() / "data"));
  const Result absent = run_node(dir / "absent.toml", "n1", dir / "data");
  EXPECT_EQ(absent.code, 2) << absent;
  EXPECT_THAT(absent.err, HasSubstr("absent.toml"));
}

TEST(Start, WrongFlagsAreUsageErrors) {
  const TempDir dir;
  const std::string config = dir / "good.toml";
  write_file(config, "cluster = \"e2e\"\n[[node]]\nid = \"n1\"\nclient = \"" + reserve_address() +
                         "\"\npeer = \"" + reserve_address() + "\"\n");
  const std::string several = dir / "several.toml";
  write_file(several,
             "cluster = \"e2e\"\n[[node]]\nid = \"n1\"\nclient = \"127.0.0.1:1\"\n"
             "peer = \"127.0.0.1:2\"\n[[node]]\nid = \"n2\"\nclient = \"127.0.0.1:3\"\n"
             "peer = \"127.0.0.1:4\"\n");
  const std::vector<std::pair<Arguments, std::string>> mistakes = {
      {{}, "--config"},
      {{"--config", config}, "--data-dir"},
      {{"--config", several, "--data-dir", dir / "data"}, "--node n1"},
      {{"--config", config, "--node", "n1"}, "--data-dir"},
      {{"--config", config, "--node", "n9", "--data-dir", dir / "data"}, "n9"},
      {{"--config", config, "--node", "n1", "--data-dir", dir / "data", "--peer-address", "n7=x:1"},
       "one of n1"},
      {{"--config", config, "--node", "n1", "--data-dir", dir / "data", "--peer-address", "n1"},
       "ID=HOST:PORT"},
      {{"--config", config, "--node", "n1", "--data-dir", dir / "data", "--peer-address",
        "n1=nowhere"},
       "PORT is 1 to 65535; not \"nowhere\""},
      {{"--config", config, "--node", "n1", "--data-dir", dir / "data", "--peer-address",
        "n1=127.0.0.1:70000"},
       "PORT is 1 to 65535; not \"127.0.0.1:70000\""},
      {{"--config", config, "--colour"}, "--colour"}};
  for (const auto& [arguments, text] : mistakes) {
    Command command{.argv = {kvnode_binary()}};
    command.argv.insert(command.argv.end(), arguments.begin(), arguments.end());
    const Result result = run(command);
    EXPECT_EQ(result.code, 2) << result;
    EXPECT_THAT(result.err, HasSubstr(text));
  }
  EXPECT_FALSE(std::filesystem::exists(dir.path() / "data"));
  const Result listed = run({.argv = {kvnode_binary(), "--config", config, "--list-nodes"}});
  EXPECT_EQ(listed.code, 0) << listed;
  EXPECT_THAT(listed.out, testing::MatchesRegex("n1\t127.0.0.1:[0-9]+\t127.0.0.1:[0-9]+\t-\n"));
}

TEST(Start, TheOnlyNodeOfAFileNeedsNoFlag) {
  const TempDir dir;
  const std::string config = dir / "config.toml";
  const std::string client = reserve_address();
  write_file(config, "cluster = \"e2e\"\n[[node]]\nid = \"only\"\nclient = \"" + client +
                         "\"\npeer = \"" + reserve_address() + "\"\n");
  Process node({.argv = {kvnode_binary(), "--config", config, "--data-dir", dir / "data"}});
  EXPECT_TRUE(eventually([&] { return Kv(client)({"put", "k", "v"}).code == 0; })) << node.err();
}

TEST(Start, APortInUseIsNamed) {
  const DirectCluster cluster({.nodes = 1});
  const Node& taken = cluster.nodes().front();
  for (const bool client_taken : {true, false}) {
    const TempDir dir;
    const std::string config = dir / "config.toml";
    const std::string client = client_taken ? taken.client : reserve_address();
    const std::string peer = client_taken ? reserve_address() : taken.peer;
    write_file(config, "cluster = \"e2e\"\n[[node]]\nid = \"n1\"\nclient = \"" + client +
                           "\"\npeer = \"" + peer + "\"\n");
    const Result result = run_node(config, "n1", dir / "data");
    EXPECT_EQ(result.code, 1) << result;
    EXPECT_THAT(result.err, HasSubstr("cannot listen on " + (client_taken ? client : peer)));
    EXPECT_THAT(result.err, testing::Not(HasSubstr(".cc:"))) << "and not by gRPC, too: " << result;
  }
}

// The member that it asks may be starting, so the node waits for it.
TEST(Start, ANodeThatIsStartingStopsWhenItIsTold) {
  const TempDir dir;
  const std::string data = dir / "data";
  Process node({.argv = {kvnode_binary(), "--node", "n4", "--join", reserve_address(),
                         "--client-address", reserve_address(), "--peer-address",
                         "n4=" + reserve_address(), "--data-dir", data}});
  ASSERT_TRUE(eventually([&] { return std::filesystem::exists(data + "/BOOT"); })) << node.err();
  node.signal(SIGTERM);
  const auto stopped = node.wait();
  ASSERT_TRUE(stopped.has_value());
  EXPECT_EQ(stopped->code, 0) << *stopped;
  EXPECT_THAT(stopped->err, HasSubstr("stopped while it was starting"));
}

// `limits`: of open files, soft and hard.
Command with_open_files(const DirectCluster& cluster, const std::string& limits) {
  Command command = cluster.command("n1");
  command.argv.insert(command.argv.begin(), {"/usr/bin/prlimit", "--nofile=" + limits});
  return command;
}

TEST(OpenFiles, ANodeTakesAsManyAsItMayHave) {
  DirectCluster cluster({.nodes = 1});
  cluster.stop("n1");
  Process node(with_open_files(cluster, "200:2000"));
  cluster.await_answer("n1");
  const IdleClients idle(cluster.node("n1").client, 400);
  EXPECT_EQ(cluster.kv()({"put", "k", "v"}).code, 0);
  EXPECT_EQ(cluster.kv().get("k"), "v");
}

// Files that it inherits stand for tables: there are more of them than all clients together may have.
TEST(OpenFiles, ClientsAreServedHoweverManyTablesAreOpen) {
  DirectCluster cluster({.nodes = 1, .with_redis = true});
  cluster.stop("n1");
  Command command = with_open_files(cluster, "300:300");
  command.argv.insert(
      command.argv.begin(),
      {"/bin/bash", "-c",
       "for i in {10..110}; do eval \"exec $i</dev/null\"; done; exec \"$0\" \"$@\""});
  Process node(command);
  cluster.await_answer("n1");
  EXPECT_EQ(cluster.kv()({"put", "k", "v"}).code, 0);
  const IdleClients redis(cluster.node("n1").redis, 1);
  ASSERT_EQ(::send(redis.last(), "PING\r\n", 6, MSG_NOSIGNAL), 6);
  std::string answer(100, '\0');
  answer.resize(std::max<ssize_t>(0, ::recv(redis.last(), answer.data(), answer.size(), 0)));
  EXPECT_EQ(answer, "+PONG\r\n");
}

TEST(OpenFiles, IdleClientsTakeNoneFromTheStorageAndOthersAreServedAfterThem) {
  DirectCluster cluster({.nodes = 1, .with_redis = true});
  cluster.stop("n1");
  Process node(with_open_files(cluster, "300:300"));
  cluster.await_answer("n1");
  {
    const IdleClients idle(cluster.node("n1").client, 400);
    EXPECT_TRUE(eventually(
        [&] { return cluster.log("n1").find("new clients are rejected") != std::string::npos; }));
  }
  EXPECT_TRUE(eventually([&] { return cluster.kv()({"put", "k", "v"}).code == 0; }));
  {
    const IdleClients idle(cluster.node("n1").redis, 400);
    std::string answer(100, '\0');
    answer.resize(std::max<ssize_t>(0, ::recv(idle.last(), answer.data(), answer.size(), 0)));
    EXPECT_EQ(answer, "-ERR max number of clients reached\r\n");
  }
  EXPECT_TRUE(eventually([&] { return cluster.kv().get("k") == "v"; }));
  EXPECT_TRUE(node.is_running());
}

TEST(OpenFiles, SilenceAtThePeerPortTakesNoneFromTheStorageAndKeepsNoNodeOut) {
  DirectCluster cluster({.nodes = 2});
  cluster.stop("n2");
  cluster.stop("n1");
  Process node(with_open_files(cluster, "300:300"));
  cluster.await_answer("n1");
  const IdleClients idle(cluster.node("n1").peer, 600);
  cluster.start("n2");
  // n2's connection has come after all of them.
  const auto peer_of_n2 = [&] { return cluster.status_of("n2").at("peers").at(0); };
  ASSERT_TRUE(eventually([&] { return peer_of_n2().at("alive") == true; }));
  const std::filesystem::directory_iterator open("/proc/" + std::to_string(node.pid()) + "/fd");
  EXPECT_LT(std::distance(open, {}), 200);
  EXPECT_TRUE(eventually([&] {
    return cluster.at("n2")({"put", "k", "v", "--level", "all"}).code == 0;
  }));
}

TEST(OpenFiles, AGrpcClientThatMistookThePeerPortDoesNotStay) {
  DirectCluster cluster({.nodes = 1});
  const IdleClients idle(cluster.node("n1").peer, 1);
  using std::string_view_literals::operator""sv;
  // The preface of HTTP/2, empty settings, and the acknowledgement of the node's.
  constexpr auto kHello = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0\0\0\0\4\1\0\0\0\0"sv;
  ASSERT_EQ(::send(idle.last(), kHello.data(), kHello.size(), MSG_NOSIGNAL), std::ssize(kHello));
  const timeval patience{.tv_sec = 90, .tv_usec = 0};
  ::setsockopt(idle.last(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  char byte = 0;
  ssize_t got = ::recv(idle.last(), &byte, 1, 0);
  EXPECT_EQ(got, 1) << "gRPC has the connection";
  while (got == 1) got = ::recv(idle.last(), &byte, 1, 0);
  EXPECT_EQ(got, 0) << "the node ends it";
}

// As behind the address translation of a container or a cloud. 192.0.2.1 is kept for examples (RFC 5737): no machine has it.
TEST(Start, ANodeListensWhereItsConfigurationSays) {
  const TempDir dir;
  const std::string config = dir / "config.toml";
  const std::string text =
      "cluster = \"e2e\"\n[[node]]\nid = \"n1\"\nclient = \"192.0.2.1:7101\"\n"
      "peer = \"192.0.2.1:7201\"\n";
  write_file(config, text);
  const Result refused = run_node(config, "n1", dir / "data");
  EXPECT_EQ(refused.code, 1) << refused;
  EXPECT_THAT(refused.err, AllOf(HasSubstr("this machine has no address 192.0.2.1"),
                                 HasSubstr("listen_peer"), testing::Not(HasSubstr("the port"))));

  const std::string client = reserve_address();
  write_file(config, text + "listen_client = \"" + client + "\"\nlisten_peer = \"" +
                         reserve_address() + "\"\n");
  Process node(
      {.argv = {kvnode_binary(), "--config", config, "--node", "n1", "--data-dir", dir / "data"}});
  EXPECT_TRUE(eventually([&] { return Kv(client)({"put", "k", "v"}).code == 0; })) << node.err();
}

TEST(Start, LogRotationLeavesTheNodeRunningAndTheNewFileInUse) {
  const TempDir dir;
  const std::string config = dir / "config.toml";
  const std::string client = reserve_address();
  write_file(config, "cluster = \"e2e\"\n[[node]]\nid = \"n1\"\nclient = \"" + client +
                         "\"\npeer = \"" + reserve_address() + "\"\n");
  const std::string log = dir / "log";
  const Command logs_to_a_file{.argv = {kvnode_binary(), "--config", config, "--node", "n1",
                                        "--data-dir", dir / "data", "--log-file", log}};
  Process node(logs_to_a_file);
  ASSERT_TRUE(eventually([&] { return Kv(client)({"put", "k", "v"}).code == 0; }));
  std::filesystem::rename(log, log + ".1");
  node.signal(SIGHUP);
  EXPECT_TRUE(eventually([&] { return std::filesystem::exists(log); }));
  EXPECT_EQ(Kv(client).get("k"), "v");
  node.signal(SIGTERM);
  const auto stopped = node.wait();
  ASSERT_TRUE(stopped.has_value());
  EXPECT_EQ(stopped->code, 0);
  EXPECT_THAT(read_file(log), HasSubstr("stopped cleanly"));
  EXPECT_THAT(read_file(log + ".1"), testing::Not(HasSubstr("stopped cleanly")));
}

// Under the usual umask.
class Modes : public testing::Test {
 protected:
  ~Modes() override { ::umask(before_); }

  // In the node's folder.
  std::string shell(const std::string& command) const {
    const Result result =
        run({.argv = {"/bin/sh", "-ec", "cd \"$0\"; " + command, cluster_.folder("n1")}});
    EXPECT_EQ(result.code, 0) << result;
    return result.out;
  }

  const mode_t before_ = ::umask(022);
  DirectCluster cluster_{{.nodes = 1}};
};

TEST_F(Modes, NewDataIsForTheNodesUserAndTheLogForAll) {
  ASSERT_EQ(cluster_.kv()({"put", "key", "value"}).code, 0);
  cluster_.stop("n1");
  cluster_.start("n1");
  EXPECT_EQ(shell("find data -printf '%y %m\\n' | sort -u"), "d 700\nf 600\n");
  EXPECT_EQ(shell("stat -c %a log; mv log log.1"), "644\n");
  cluster_.process("n1").signal(SIGHUP);
  EXPECT_TRUE(eventually([&] { return shell("find . -name log -printf %m") == "644"; }));
}

TEST_F(Modes, DataOfAnEarlierReleaseIsClosedToOthersAndIsNotTakenForACopy) {
  shell("chmod 644 data/BOOT");  // the next commit hides that
  ASSERT_EQ(cluster_.kv()({"put", "key", "value"}).code, 0);
  cluster_.stop("n1");
  shell(
      "cp -r data data.damaged; cp -r data.damaged data/damaged; rm log; "
      "find data data.damaged ! -name BOOT -exec chmod go+rX {} +");
  cluster_.start("n1");
  EXPECT_EQ(cluster_.kv().get("key"), "value");
  EXPECT_EQ(shell("find data data.damaged ! -name BOOT -printf '%y %m\\n' | sort -u"),
            "d 750\nf 640\n");
  EXPECT_THAT(cluster_.log("n1"), testing::Not(HasSubstr("taking new actors")));
}

TEST_F(Modes, WhatIsNotTheNodesStaysAsItIs) {
  cluster_.stop("n1");
  shell(
      "mkdir data/other; touch data/README data/other/1.log data/mail.log; chmod 755 data; chmod "
      "644 data/MANIFEST-* data/[0-9]*");
  cluster_.start("n1");
  EXPECT_EQ(shell("find data -perm -o=r | LC_ALL=C sort"),
            "data\ndata/README\ndata/mail.log\ndata/other\ndata/other/1.log\n");
}

TEST_F(Modes, ABackupWithUsersIsClosedToOthers) {
  const auto mode_of_backup = [&] {
    return shell("rm -f backup; '" + std::filesystem::absolute(kv_binary()).string() +
                 "' --endpoints " + cluster_.node("n1").client +
                 " --timeout 30s export --all > backup; stat -c %a backup");
  };
  EXPECT_EQ(mode_of_backup(), "644\n");
  const Result added = cluster_.kv()({"user", "add", "ada", "--admin", "--new-password-file", "-"},
                                     "a long secret\n");
  ASSERT_EQ(added.code, 0) << added;
  EXPECT_EQ(mode_of_backup(), "640\n");
}

TEST(Start, ANodeOutlivesTheReaderOfItsLog) {
  const TempDir dir;
  const std::string config = dir / "config.toml";
  const std::string client = reserve_address();
  write_file(config, "cluster = \"e2e\"\n[[node]]\nid = \"n1\"\nclient = \"" + client +
                         "\"\npeer = \"" + reserve_address() + "\"\n");
  // The reader has ended before the node writes its first line.
  Process node(
      {.argv = {"bash", "-c", "exec 2> >(true); wait $!; exec env --default-signal=PIPE \"$@\"",
                "bash", kvnode_binary(), "--config", config, "--data-dir", dir / "data"}});
  ASSERT_TRUE(eventually([&] {
    return !node.is_running() || Kv(client)({"put", "k", "v"}).code == 0;
  }));
  node.signal(SIGTERM);
  EXPECT_EQ(node.wait().value().code, 0);
}

TEST(Start, BothProgramsAndEachNodeSayTheirVersion) {
  const Result kv = run({.argv = {kv_binary(), "--version"}});
  const Result kvnode = run({.argv = {kvnode_binary(), "--version"}});
  EXPECT_EQ(kvnode.code, 0) << kvnode;
  EXPECT_THAT(kvnode.out, testing::MatchesRegex("kvnode [0-9]+[.][0-9]+[.][0-9]+ "
                                                "[(]commit ([0-9a-f]{7}(-dirty)?|unknown)[)]\n"));
  EXPECT_EQ("kvnode" + kv.out.substr(2), kvnode.out);
  const DirectCluster cluster({.nodes = 1});
  const Json status = cluster.status_of("n1");
  EXPECT_EQ("kvnode " + status.at("version").get<std::string>() + " (commit " +
                status.at("commit").get<std::string>() + ")\n",
            kvnode.out);
}

TEST(Shapes, OneNodeServesEveryLevel) {
  const DirectCluster cluster({.nodes = 1});
  for (const std::string level : {"one", "quorum", "all"}) {
    const Json put = cluster.kv().json({"put", level, "v", "--level", level});
    EXPECT_EQ(put.at("acks"), 1);
    EXPECT_EQ(cluster.kv().get(level, level), "v");
    EXPECT_EQ(cluster.kv()({"del", level, "--level", level}).code, 0);
    EXPECT_EQ(cluster.kv().get(level, level), "<absent>");
  }
}

// Three replicas, one in each zone; a node that is no replica forwards.
TEST(Shapes, FiveNodesInThreeZonesServeEveryKeyFromAnyNode) {
  DirectCluster cluster({.nodes = 5, .zones = {"a", "a", "b", "b", "c"}, .settings = kPatient});
  const std::map<std::string, std::string> zone_of = {
      {"n1", "a"}, {"n2", "a"}, {"n3", "b"}, {"n4", "b"}, {"n5", "c"}};
  int forwarded = 0;
  for (const Node& node : cluster.nodes()) {
    for (int i = 0; i < 4; ++i) {
      const std::string key = node.id + "-" + std::to_string(i);
      const Json put = cluster.at(node.id).json({"put", key, "v of " + key, "--level", "all"});
      EXPECT_EQ(put.at("acks"), 3);
      if (put.at("coordinator") != node.id) ++forwarded;
    }
  }
  EXPECT_GT(forwarded, 0);
  for (const Node& node : cluster.nodes()) {
    for (const Node& writer : cluster.nodes())
      EXPECT_EQ(cluster.at(node.id).get(writer.id + "-0"), "v of " + writer.id + "-0");
    const Json get = cluster.at(node.id).json({"get", node.id + "-1", "--level", "all"});
    std::set<std::string> zones;
    for (const Json& replica : get.at("replicas"))
      zones.insert(zone_of.at(replica.get<std::string>()));
    EXPECT_EQ(zones.size(), 3u) << get;
    EXPECT_EQ(get.at("replicas").size(), 3u);
    const Result all = cluster.at(node.id)({"scan"});
    EXPECT_EQ(std::count(all.out.begin(), all.out.end(), '\n'), 20) << node.id;
  }
  // A whole zone may be gone.
  cluster.kill("n3");
  cluster.kill("n4");
  for (const std::string id : {"n1", "n2", "n5"}) {
    EXPECT_TRUE(eventually([&] { return cluster.at(id).get("n3-2") == "v of n3-2"; })) << id;
    EXPECT_TRUE(eventually([&] {
      return cluster.at(id)({"put", "zone-b-is-gone", id}).code == 0;
    })) << id;
  }
}

TEST(Shapes, BucketsHaveTheirOwnNumbersOfReplicas) {
  DirectCluster cluster({.root = "bucket_replicas = [1, 2]\n", .settings = kPatient});
  const std::map<std::string, std::size_t> replicas = {{"one", 1}, {"two", 2}, {"three", 3}};
  for (const auto& [bucket, n] : replicas)
    ASSERT_EQ(
        cluster.kv()({"bucket", "create", bucket, "--policy", "lww", "--n", std::to_string(n)})
            .code,
        0);
  const Result refused = cluster.kv()({"bucket", "create", "b", "--policy", "lww", "--n", "4"});
  EXPECT_EQ(refused.code, 2);
  EXPECT_THAT(refused.err, HasSubstr("a bucket has 1 or 2 or 3"));
  constexpr int kKeys = 12;
  for (const auto& [bucket, n] : replicas)
    for (int i = 0; i < kKeys; ++i) {
      const Json put =
          cluster.at("n" + std::to_string(1 + i % 3))
              .json({"--bucket", bucket, "put", "k" + std::to_string(i), bucket, "--level", "all"});
      EXPECT_EQ(put.at("acks"), n) << bucket;
    }
  EXPECT_EQ(cluster.kv()({"converged", "--wait", "--timeout", "20s"}).code, 0);
  cluster.kill("n2");
  cluster.start("n2");
  cluster.await_connected();
  std::map<std::string, std::set<std::string>> holders;
  for (const Node& node : cluster.nodes())
    for (const auto& [bucket, n] : replicas) {
      for (int i = 0; i < kKeys; ++i) {
        const Json get = cluster.at(node.id).json(
            {"--bucket", bucket, "get", "k" + std::to_string(i), "--level", "all"});
        EXPECT_EQ(get.at("values").at(0), bucket);
        EXPECT_EQ(get.at("replicas").size(), n);
        for (const Json& replica : get.at("replicas"))
          holders[bucket].insert(replica.get<std::string>());
      }
      const Result all = cluster.at(node.id)({"--bucket", bucket, "scan"});
      EXPECT_EQ(std::count(all.out.begin(), all.out.end(), '\n'), kKeys) << all;
    }
  for (const auto& [bucket, ids] : holders)
    EXPECT_EQ(ids.size(), 3U) << bucket << " is spread over all";
}

TEST(Shapes, TwoShardsDoWhatOneDoes) {
  DirectCluster cluster({.settings = std::string(kPatient) + "[server]\nshards = 2\n"});
  const Records records = make_records("sharded-", 500);
  const Result imported = cluster.at("n1")({"import", "-"}, to_tsv(records));
  EXPECT_EQ(imported.code, 0) << imported;
  cluster.await_nothing_owed();
  for (const Node& node : cluster.nodes())
    EXPECT_EQ(difference(records, cluster.held_by(node.id)), "") << node.id;
  EXPECT_EQ(cluster.status_of("n2").at("keys"), 500);
  cluster.kill("n1");
  cluster.start("n1");
  EXPECT_EQ(difference(records, cluster.held_by("n1")), "");
  cluster.await_connected();
  EXPECT_EQ(cluster.at("n1")({"put", "sharded-00000", "again", "--level", "all"}).code, 0);
  EXPECT_EQ(cluster.at("n3").get("sharded-00000", "one"), "again");
}

// The number of shards is no property of the data: it may change between starts.
TEST(Shapes, TheNumberOfShardsMayChange) {
  DirectCluster cluster({.nodes = 1});
  const Records records = make_records("moved-", 200);
  ASSERT_EQ(cluster.kv()({"import", "-"}, to_tsv(records)).code, 0);
  for (const std::string shards : {"4", "1"}) {
    cluster.stop("n1");
    const std::string text = read_file(cluster.config());
    write_file(cluster.config(),
               text.substr(0, text.find("[server]")) + "[server]\nshards = " + shards + "\n");
    cluster.start("n1");
    EXPECT_EQ(difference(records, cluster.held_by("n1")), "") << shards << " shards";
    EXPECT_EQ(cluster.kv()({"put", "moved-00000", records.at("moved-00000")}).code, 0);
  }
}

// Started by hand, without what ctest sets, these tests fail and leave no folder behind.
TEST(Harness, LeavesNothingBehindWhereItCannotStart) {
  const TempDir dir;
  const std::string self = std::filesystem::read_symlink("/proc/self/exe");
  const Result result = run({.argv = {"/usr/bin/env", "-u", "KV_SOURCE_DIR", "TMPDIR=" + (dir / ""),
                                      self, "--gtest_filter=Start.WrongFlagsAreUsageErrors"}});
  EXPECT_EQ(result.code, 1) << result;
  EXPECT_THAT(result.out, HasSubstr("KV_SOURCE_DIR is not set"));
  EXPECT_TRUE(std::filesystem::is_empty(dir.path()));
}

TEST(Services, HealthAndReflectionAreOn) {
  const DirectCluster cluster({.nodes = 1});
  const std::string address = cluster.nodes().front().client;
  // grpc.health.v1: an empty request asks for the whole server; field 1 of the answer, 1 is
  // SERVING.
  EXPECT_EQ(grpc_call(address, "/grpc.health.v1.Health/Check", ""), "\x08\x01");
  // Reflection: field 7, list_services.
  const std::string services =
      grpc_call(address, "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
                std::string("\x3a\x00", 2));
  for (const std::string name : {"kv.v1.KeyValue", "kv.v1.Admin", "grpc.health.v1.Health"})
    EXPECT_THAT(services, HasSubstr(name));
}

}  // namespace
}  // namespace kv::e2e::start_test
