// Nodes of each release beside nodes of this checkout, in one cluster: an upgrade replaces one node at a time, and the cluster
// serves meanwhile. The old programs come from scripts/released. --gtest_filter='*/OfCOMMIT' needs only that release.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <map>
#include <stdexcept>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::versions_test {
namespace {

using testing::HasSubstr;

const Arguments kLevels = {"one", "quorum", "all"};

// Its commit is the test's parameter.
constexpr const char* kFirst = "1ef0bbe";
constexpr const char* kWithRedis = "a3f1ca0";
constexpr const char* kWithSecurity = "5a5086d";  // TLS, users and strict keys
constexpr const char* kWithFormat2 = "71b360c";
constexpr const char* kWithFormat3 = "3ebd383";

// It is not built here, because that takes minutes.
std::string released_node(const std::string& commit) {
  const std::string script = from_environment("KV_SOURCE_DIR") + "/scripts/released";
  const Result found = run({.argv = {script, "--find", commit}});
  if (found.code != 0) throw std::runtime_error("run first: scripts/released " + commit);
  return found.out.substr(0, found.out.find('\n')) + "/kvnode";
}

std::string redis_cli(const Node& node, const Arguments& arguments) {
  Arguments command{"redis-cli", "-p", node.redis.substr(node.redis.rfind(':') + 1)};
  command.insert(command.end(), arguments.begin(), arguments.end());
  return run({.argv = command}).out;
}

void restart_as(DirectCluster& cluster, const std::string& id, const std::string& program) {
  cluster.stop(id);
  cluster.replace_program(id, program);
  cluster.start(id);
  cluster.await_connected();
}

void restart_all_as(DirectCluster& cluster, const std::string& program) {
  for (const Node& node : cluster.nodes()) restart_as(cluster, node.id, program);
  cluster.await_votes();
}

void await_format_2(const DirectCluster& cluster) {
  for (const Node& node : cluster.nodes())
    EXPECT_TRUE(eventually([&] {
      return cluster.at(node.id).json({"cluster", "status"})["voted_format"] == 2;
    }));
}

// The files of a data directory, but for RocksDB's text logs.
std::map<std::string, std::string> files_in(const std::string& directory) {
  std::map<std::string, std::string> files;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory))
    if (entry.is_regular_file() && !entry.path().filename().string().starts_with("LOG"))
      files[entry.path().string()] = read_file(entry.path());
  return files;
}

// One certificate for all nodes.
class Certificate {
 public:
  Certificate() {
    const std::string script = from_environment("KV_SOURCE_DIR") + "/scripts/dunlin-certificates";
    EXPECT_EQ(run({.argv = {script, "--dir", dir_.path(), "authority"}}).code, 0);
    EXPECT_EQ(run({.argv = {script, "--dir", dir_.path(), "node", "n1", "127.0.0.1"}}).code, 0);
  }

  std::string section(const std::string& required) const {
    return "[tls]\ncertificate = \"" + dir_ / "n1.crt" + "\"\nkey = \"" + dir_ / "n1.key" +
           "\"\nauthority = \"" + dir_ / "ca.crt" + "\"\nrequired = \"" + required + "\"\n";
  }

 private:
  TempDir dir_;
};

class Versions : public testing::TestWithParam<const char*> {
 protected:
  static int released_format() {
    if (GetParam() == std::string(kWithFormat3)) return 3;
    return GetParam() == std::string(kWithFormat2) ? 2 : 1;
  }
  static bool knows_redis() { return GetParam() != std::string(kFirst); }
  static bool knows_strict_keys() { return knows_redis() && GetParam() != std::string(kWithRedis); }

  // Everything that nodes say to each other, between nodes of both kinds: `name` tells its keys from those of other times.
  void exercise(DirectCluster& cluster, const std::string& name) {
    SCOPED_TRACE(name);
    cluster.await_connected();
    write_and_read(cluster, name);
    count(cluster, name);
    if (knows_redis()) serve_redis_clients(cluster, name);
    if (knows_strict_keys()) decide_strict_keys(cluster, name);
    // Each node is away in turn, so that both kinds catch up from both.
    for (const Node& node : cluster.nodes()) miss_and_catch_up(cluster, node.id, name);
    expect_equal(cluster);
  }

  void write_and_read(const DirectCluster& cluster, const std::string& name) {
    for (const Node& node : cluster.nodes()) {
      const Kv kv = cluster.at(node.id);
      for (const std::string& level : kLevels) {
        const std::string key = name + "-" + node.id + "-" + level;
        const Result put = kv({"put", key, "of " + key, "--level", level});
        ASSERT_EQ(put.code, 0) << key << ": " << put;
        expected_[key] = "of " + key;
        ASSERT_EQ(kv({"put", key + "-deleted", "x", "--level", level}).code, 0);
        const Result deleted = kv({"del", key + "-deleted", "--level", level});
        ASSERT_EQ(deleted.code, 0) << key << ": " << deleted;
      }
    }
    cluster.await_nothing_owed();
    for (const Node& node : cluster.nodes())
      for (const std::string& level : kLevels)
        for (const Node& writer : cluster.nodes())
          for (const std::string& written : kLevels) {
            const std::string key = name + "-" + writer.id + "-" + written;
            EXPECT_EQ(cluster.at(node.id).get(key, level), "of " + key)
                << "at " << node.id << ", " << level;
            EXPECT_EQ(cluster.at(node.id).get(key + "-deleted", level), "<absent>")
                << "at " << node.id;
          }
  }

  // An addition is sent again through every node under one request id, and counts once.
  void count(const DirectCluster& cluster, const std::string& name) {
    for (const Node& node : cluster.nodes()) {
      const Result added = cluster.at(node.id)(
          {"--bucket", "counter", "--level", "all", "incr", name, "5", "--request-id", name});
      ASSERT_EQ(added.code, 0) << added;
    }
    for (const Node& node : cluster.nodes())
      EXPECT_EQ(cluster.at(node.id)({"--bucket", "counter", "--level", "one", "get", name}).out,
                "5")
          << "at " << node.id;
  }

  // What clients of one node write, those of the others see.
  static void serve_redis_clients(const DirectCluster& cluster, const std::string& name) {
    int turn = 0;
    for (const Node& node : cluster.nodes()) {
      ++turn;
      EXPECT_EQ(redis_cli(node, {"INCRBY", name + ":n", "5"}), std::to_string(5 * turn) + "\n");
      EXPECT_EQ(redis_cli(node, {"RPUSH", name + ":l", node.id}), std::to_string(turn) + "\n");
      EXPECT_EQ(redis_cli(node, {"HSET", name + ":h", node.id, "x"}), "1\n");
      EXPECT_EQ(redis_cli(node, {"SET", name + ":lock", node.id, "NX"}), turn == 1 ? "OK\n" : "\n");
    }
    EXPECT_EQ(redis_cli(cluster.nodes().back(), {"DEL", name + ":lock"}), "1\n");
    cluster.await_nothing_owed();
    for (const Node& node : cluster.nodes()) {
      EXPECT_EQ(redis_cli(node, {"GET", name + ":n"}), "15\n") << "at " << node.id;
      EXPECT_EQ(redis_cli(node, {"LRANGE", name + ":l", "0", "-1"}), "n1\nn2\nn3\n")
          << "at " << node.id;
      EXPECT_EQ(redis_cli(node, {"HLEN", name + ":h"}), "3\n") << "at " << node.id;
      EXPECT_EQ(redis_cli(node, {"EXISTS", name + ":lock"}), "0\n") << "at " << node.id;
    }
  }

  // Each node proposes in turn, and sees what the others decided.
  static void decide_strict_keys(const DirectCluster& cluster, const std::string& name) {
    int turn = 0;
    for (const Node& node : cluster.nodes()) {
      ++turn;
      const Kv kv = cluster.at(node.id);
      const Result added = kv({"--bucket", "strict", "incr", name});
      EXPECT_EQ(added.out, std::to_string(turn) + "\n") << added;
      const Result put = kv({"--bucket", "strict", "put", name + "-seat", node.id, "--if-absent"});
      EXPECT_EQ(put.code, turn == 1 ? 0 : 8) << put;
      EXPECT_EQ(kv({"--bucket", "strict", "get", name + "-seat"}).out, "n1");
    }
  }

  void miss_and_catch_up(DirectCluster& cluster, const std::string& id, const std::string& name) {
    cluster.stop(id);
    const Kv others = cluster.at(id == "n1" ? "n2" : "n1");
    const Records missed = make_records(name + "-without-" + id + "-", 300);
    ASSERT_TRUE(eventually([&] { return others({"import", "-"}, to_tsv(missed)).code == 0; }));
    for (const auto& [key, value] : missed) expected_[key] = value;
    const std::string gone = expected_.begin()->first;
    ASSERT_EQ(others({"del", gone}).code, 0);
    expected_.erase(gone);
    cluster.start(id);
    cluster.await_connected();
    cluster.await_nothing_owed();
    EXPECT_EQ(difference(expected_, cluster.held_by(id)), "") << id << " has not caught up";
  }

  // By content, and by the nodes' own clocks.
  void expect_equal(const DirectCluster& cluster) {
    const Result equal = cluster.kv()({"converged", "--wait", "--timeout", "60s"});
    EXPECT_EQ(equal.code, 0) << equal;
    for (const Node& node : cluster.nodes())
      EXPECT_EQ(difference(expected_, cluster.held_by(node.id)), "") << "at " << node.id;
  }

  // The node is stopped afterwards, and runs this checkout's program at its next start.
  void expect_directory_is_rejected(DirectCluster& cluster, const std::string& id) const {
    cluster.stop(id);
    const auto before = files_in(cluster.folder(id) + "/data");
    cluster.replace_program(id, released_);
    const Result started = run(cluster.command(id));
    cluster.replace_program(id, kvnode_binary());
    EXPECT_EQ(started.code, 1) << started;
    EXPECT_THAT(started.err + cluster.log(id),
                HasSubstr(released_format() >= 2 ? "has disk format 4"
                                                 : "not a data directory of this release"));
    EXPECT_TRUE(files_in(cluster.folder(id) + "/data") == before) << "it has been changed";
  }

  const std::string released_ = released_node(GetParam());
  Records expected_;  // what the default bucket holds
};

// For releases that know neither TLS, users nor strict keys, and for those that do.
class VersionsBeforeSecurity : public Versions {};
class VersionsWithSecurity : public Versions {};
// For releases that know only disk format 1, for those of them that have users, and for those that know format 2.
class VersionsBeforeFormat2 : public Versions {};
class VersionsWithSecurityBeforeFormat2 : public Versions {};
class VersionsWithFormat2 : public Versions {};
class VersionsWithFormat3 : public Versions {};

TEST_P(Versions, AClusterIsUpgradedNodeByNodeAndServesMeanwhile) {
  DirectCluster cluster({.settings = kPatient, .with_redis = knows_redis(), .program = released_});
  ASSERT_EQ(cluster.at("n1")({"bucket", "create", "counter", "--policy", "counter"}).code, 0);
  if (knows_strict_keys()) {
    ASSERT_EQ(cluster.at("n1")({"bucket", "create", "strict", "--policy", "strict"}).code, 0);
    decide_strict_keys(cluster, "before");
  }
  const Records before = make_records("before-", 300);
  ASSERT_EQ(cluster.kv()({"import", "-", "--level", "all"}, to_tsv(before)).code, 0);
  expected_ = before;
  for (const std::string id : {"n3", "n2", "n1"}) {
    restart_as(cluster, id, kvnode_binary());
    exercise(cluster, "upgraded-" + id);
    if (knows_redis()) continue;
    // What older nodes do not know is not made while there are some.
    const Result made = cluster.at(id)({"bucket", "create", "redis0", "--policy", "redis"});
    EXPECT_EQ(made.code == 0, id == "n1") << made;
    if (id != "n1") {
      EXPECT_NE(made.err.find("upgrade all nodes first"), std::string::npos) << made;
    }
  }
}

TEST_P(VersionsBeforeFormat2, AClusterWideWatchFindsTheNewerNode) {
  DirectCluster cluster({.settings = kPatient, .program = released_});
  const Arguments watch{"watch", "--cluster", "--prefix", "k", "-o", "json"};
  const Result rejected = cluster.kv()(watch);
  EXPECT_NE(rejected.err.find("without cluster-wide watches"), std::string::npos) << rejected;
  restart_as(cluster, "n3", kvnode_binary());
  const Process watcher(cluster.kv().command(watch));
  ASSERT_TRUE(eventually([&] { return !watcher.out().empty(); })) << watcher.err();
  ASSERT_EQ(cluster.at("n1")({"put", "k", "by an older node"}).code, 0);
  EXPECT_TRUE(eventually([&] { return watcher.out().find("by an older") != std::string::npos; }));
}

// What a node lacks altogether comes to it as pages, in both directions.
TEST_P(Versions, AWipedNodeIsRefilledByNodesOfTheOtherVersion) {
  DirectCluster cluster({.settings = kPatient, .program = released_});
  restart_as(cluster, "n3", kvnode_binary());
  expected_ = make_records("kept-", 1000);
  ASSERT_EQ(cluster.kv()({"import", "-", "--level", "all"}, to_tsv(expected_)).code, 0);
  for (const std::string wiped : {"n3", "n1"}) {
    cluster.stop("n2");  // only a node of the other version can refill it
    cluster.wipe(wiped);
    cluster.start(wiped);
    EXPECT_TRUE(eventually([&] { return cluster.status_of(wiped).at("keys") >= expected_.size(); }))
        << wiped << " is not refilled: " << cluster.status_of(wiped);
    cluster.start("n2");
    cluster.await_connected();
    cluster.await_nothing_owed();
  }
  expect_equal(cluster);
}

TEST_P(VersionsBeforeFormat2, AClusterCanGoBackUntilItsDiskFormatIsUpgraded) {
  DirectCluster cluster({.program = released_});
  const Arguments upgrade = {"cluster", "upgrade", "--timeout", "5s"};
  expected_ = make_records("kept-", 100);
  ASSERT_EQ(cluster.kv()({"import", "-", "--level", "all"}, to_tsv(expected_)).code, 0);
  restart_as(cluster, "n1", kvnode_binary());
  EXPECT_THAT(cluster.at("n1")(upgrade).err, HasSubstr("run an older release: n2, n3"));
  const Result at_older = cluster.at("n2")(upgrade);
  EXPECT_EQ(at_older.code, GetParam() == std::string(kFirst) ? 3 : 5)
      << at_older;  // 3: no such call
  EXPECT_THAT(at_older.err, HasSubstr("older"));

  restart_all_as(cluster, kvnode_binary());
  cluster.wipe("n3");
  cluster.await_unheard("n1", "n3");
  const Result while_down = cluster.at("n1")(upgrade);
  EXPECT_EQ(while_down.code, 5) << while_down;
  EXPECT_THAT(while_down.err, HasSubstr("cannot reach: n3"));
  cluster.start("n3");
  cluster.await_votes();
  expect_equal(cluster);
  EXPECT_EQ(cluster.status_of("n3")["disk_format"], 1) << "a rebuilt node follows the others";
  EXPECT_EQ(cluster.at("n3").json({"cluster", "status"})["format"], 1);
  restart_as(cluster, "n3", released_);
  restart_as(cluster, "n3", kvnode_binary());
  cluster.await_votes();

  for (const std::string id : {"n1", "n2"}) {
    const Json upgraded = cluster.at(id).json({"cluster", "upgrade"});
    EXPECT_EQ(upgraded["format"], 4) << upgraded;
    EXPECT_EQ(upgraded["voted_format"], 4);
    EXPECT_EQ(upgraded["version"], 2) << "only the first changes anything";
  }
  cluster.await_votes();
  for (const Node& node : cluster.nodes()) EXPECT_EQ(cluster.status_of(node.id)["disk_format"], 4);
  expect_directory_is_rejected(cluster, "n3");

  // With an empty directory it starts, but stays outside until it is upgraded.
  cluster.wipe("n3");
  cluster.replace_program("n3", released_);
  cluster.start("n3");
  EXPECT_TRUE(eventually([&] {
    return cluster.log("n1").find(
               "rejected a peer: n3 runs a release that does not know the cluster's disk format "
               "4") != std::string::npos;
  }));
  EXPECT_EQ(cluster.at("n1")({"put", "k", "v", "--level", "all", "--timeout", "2s"}).code, 5);
  restart_as(cluster, "n3", kvnode_binary());
  cluster.await_votes();
  expect_equal(cluster);
  EXPECT_EQ(cluster.status_of("n3")["disk_format"], 4);
}

TEST_P(Versions, ANewClusterVotesOnTheLatestDiskFormatByItself) {
  for (const std::size_t nodes : {1U, 3U}) {
    DirectCluster cluster({.nodes = nodes});
    const Json state = cluster.kv().json({"cluster", "status"});
    EXPECT_EQ(state["voted_format"], 4);
    EXPECT_EQ(state["version"], nodes == 1 ? 1 : 2);
    expect_directory_is_rejected(cluster, "n1");
  }
}

// The others start first, so their directories get the latest format.
TEST_P(Versions, ANewClusterWithAnOlderMemberWaitsForTheOperator) {
  DirectCluster cluster({.settings = kPatient, .program = released_});
  for (const Node& node : cluster.nodes()) cluster.wipe(node.id);
  for (const std::string id : {"n1", "n2"}) cluster.replace_program(id, kvnode_binary());
  for (const Node& node : cluster.nodes()) cluster.start(node.id);
  EXPECT_EQ(cluster.status_of("n1")["disk_format"], 4);
  expected_ = make_records("mixed-", 100);
  ASSERT_TRUE(eventually([&] {
    return cluster.at("n3")({"import", "-", "--level", "all"}, to_tsv(expected_)).code == 0;
  }));
  expect_equal(cluster);

  restart_as(cluster, "n3", kvnode_binary());
  cluster.await_votes();
  expect_equal(cluster);
  EXPECT_TRUE(eventually([&] {
    return cluster.at("n1").json({"cluster", "status"})["voted_format"] == released_format();
  }));
  restart_as(cluster, "n3", released_);
  expect_equal(cluster);
}

// Runs single operations, batches, a scan and concurrent callers with that `kv`. Returns the report
// of `kv bench`.
Json exercise_client(const DirectCluster& cluster, const std::string& program) {
  const auto kv = [&](const Arguments& arguments, const std::string& input = "") {
    Command command = cluster.kv().command(arguments);
    command.argv.front() = program;
    command.input = input;
    const Result result = run(command);
    EXPECT_EQ(result.code, 0) << result;
    return result.out;
  };
  const Records records = make_records("key-", 300);
  kv({"import", "-"}, to_tsv(records));
  kv({"put", "single", "value"});
  EXPECT_EQ(kv({"get", "single"}), "value");
  kv({"del", "single"});
  EXPECT_EQ(difference(records, parse_json_lines(kv({"export"}))), "");
  for (const std::string policy : {"counter", "strict"}) {
    kv({"bucket", "create", policy, "--policy", policy});
    for (int i = 0; i < 2; ++i) kv({"--bucket", policy, "incr", "n", "5", "--request-id", "once"});
    EXPECT_EQ(kv({"--bucket", policy, "get", "n"}), "5");
  }
  return Json::parse(kv({"bench", "f", "--records", "100", "--callers", "8", "--warmup", "0",
                         "--seconds", "2", "-o", "json"}));
}

TEST_P(VersionsWithFormat2, ItsClientWorksWithNewNodes) {
  const DirectCluster cluster({.settings = kPatient});
  cluster.await_votes();
  const std::string old_kv = std::filesystem::path(released_).replace_filename("kv");
  EXPECT_GT(exercise_client(cluster, old_kv).at("operations"), 0);
}

TEST_P(VersionsWithFormat2, ANewClientUsesStreamsOnlyWhereNodesOfferThem) {
  DirectCluster cluster({.settings = kPatient, .program = released_});
  cluster.await_votes();
  const Json old_nodes = exercise_client(cluster, kv_binary());
  EXPECT_GT(old_nodes.at("operations"), 0);
  EXPECT_EQ(old_nodes.at("streamed"), 0);
  restart_as(cluster, "n1", kvnode_binary());
  const Json mixed =
      cluster.kv().json({"bench", "mixed", "--records", "100", "--warmup", "0", "--seconds", "2"});
  EXPECT_EQ(mixed.at("errors"), 0);
  EXPECT_GT(mixed.at("streamed"), 0);
  EXPECT_LT(mixed.at("streamed"), mixed.at("operations"));
}

TEST_P(VersionsWithFormat2, Format3NeedsEveryNodeAndThenKeepsThisReleaseOut) {
  DirectCluster cluster({.settings = kPatient, .with_redis = true, .program = released_});
  await_format_2(cluster);
  serve_redis_clients(cluster, "before");
  // An older primary cannot execute DBSIZE within a transaction, which must still run exactly once.
  int stage = 0;
  const auto run_transactions = [&] {
    const std::string key = "stage-" + std::to_string(++stage);
    int count = 0;
    for (const Node& node : cluster.nodes())
      EXPECT_THAT(run({.argv = {"redis-cli", "-p", node.redis.substr(node.redis.rfind(':') + 1)},
                       .input = "MULTI\nINCR " + key + "\nDBSIZE\nEXEC\n"})
                      .out,
                  testing::EndsWith("QUEUED\n" + std::to_string(++count) + "\n" +
                                    std::to_string(3 + stage) + "\n"));
  };
  // Each call sends a new request id, and repeats those of all earlier releases and formats.
  ASSERT_EQ(cluster.at("n1")({"bucket", "create", "retried", "--policy", "counter"}).code, 0);
  int requests = 0;
  const auto repeat_requests = [&] {
    ++requests;
    for (int i = 0; i < requests; ++i)
      for (const Node& node : cluster.nodes())
        EXPECT_EQ(cluster
                      .at(node.id)(
                          {"--bucket", "retried", "incr", "n", "--request-id", std::to_string(i)})
                      .code,
                  0);
    EXPECT_EQ(cluster.at("n1")({"--bucket", "retried", "get", "n"}).out, std::to_string(requests));
  };
  repeat_requests();
  for (const std::string id : {"n1", "n2"}) {
    restart_as(cluster, id, kvnode_binary());
    run_transactions();
    repeat_requests();
  }
  EXPECT_THAT(cluster.at("n1")({"cluster", "upgrade"}).err, HasSubstr("run an older release: n3"));
  EXPECT_THAT(cluster.at("n3")({"cluster", "upgrade"}).err, HasSubstr("formats only up to 2"));

  restart_as(cluster, "n3", kvnode_binary());
  cluster.await_votes();
  EXPECT_EQ(cluster.at("n3").json({"cluster", "status"})["voted_format"], 2);
  ASSERT_EQ(cluster.at("n3").json({"cluster", "upgrade"})["voted_format"], 4);
  cluster.await_votes();
  run_transactions();
  repeat_requests();
  repeat_requests();
  serve_redis_clients(cluster, "after");
  EXPECT_EQ(redis_cli(cluster.node("n2"), {"INCR", "before:n"}), "16\n");
  expect_equal(cluster);
  expect_directory_is_rejected(cluster, "n2");
}

// Before the vote, this checkout stores nothing that these releases cannot read.
TEST_P(VersionsWithFormat2, AClusterGoesBackNodeByNodeBeforeTheVote) {
  DirectCluster cluster({.settings = kPatient, .with_redis = true, .program = released_});
  await_format_2(cluster);
  restart_all_as(cluster, kvnode_binary());
  ASSERT_EQ(cluster.kv().json({"cluster", "status"})["voted_format"], 2);
  ASSERT_EQ(redis_cli(cluster.node("n1"),
                      {"HSETEX", "hash", "EXAT", "4000000000", "FIELDS", "1", "f", "v"}),
            "1\n");
  write_and_read(cluster, "before");
  for (const Node& node : cluster.nodes()) {
    restart_as(cluster, node.id, released_);
    write_and_read(cluster, "back-" + node.id);
    serve_redis_clients(cluster, "back-" + node.id);
    EXPECT_EQ(redis_cli(node, {"HEXPIRETIME", "hash", "FIELDS", "1", "f"}), "4000000000\n");
  }
  expect_equal(cluster);
}

// Format 2 stores times to live, large strings and the end of a database in other forms.
TEST_P(VersionsWithSecurityBeforeFormat2, RedisDataStaysTheSameAcrossTheVoteAndCanBeChanged) {
  DirectCluster cluster({.settings = kPatient, .with_redis = true, .program = released_});
  const auto replies = [&](const std::string& id, const std::string& commands) {
    const std::string& address = cluster.node(id).redis;
    std::string out = run({.argv = {"redis-cli", "-p", address.substr(address.rfind(':') + 1)},
                           .input = commands + "\n"})
                          .out;
    std::replace(out.begin(), out.end(), '\n', ' ');
    return out;
  };
  const auto expect_everywhere = [&](const std::string& commands, const std::string& expected) {
    cluster.await_nothing_owed();
    for (const Node& node : cluster.nodes())
      EXPECT_EQ(replies(node.id, "READONLY\n" + commands), "OK " + expected) << "at " << node.id;
  };
  // 4,000,000,000 is a time in the year 2096.
  ASSERT_EQ(replies("n1",
                    "SET kept a EXAT 4000000000\nSET replaced b EXAT 4000000000\n"
                    "SET persisted c EXAT 4000000000\nSET count 5 EXAT 4000000000\n"
                    "SET ending d EXAT 4000000000\nSETBIT bits 7 1\nSETBIT bits 4000000 1\n"
                    "EXPIREAT bits 4000000001\nSELECT 1\nSET flushed e EXAT 4000000000\n"
                    "SETBIT flushed-bits 4000000 1"),
            "OK OK OK OK OK 0 0 1 OK OK 0 ");
  cluster.await_nothing_owed();
  restart_all_as(cluster, kvnode_binary());
  const std::string field_ttl = "HSETEX hash EXAT 4000000000 FIELDS 1 f v";
  EXPECT_NE(replies("n1", field_ttl).find("kv cluster upgrade"), std::string::npos);
  ASSERT_EQ(cluster.at("n1").json({"cluster", "upgrade"})["voted_format"], 4);
  cluster.await_votes();
  EXPECT_EQ(replies("n1", "EXISTS hash\n" + field_ttl), "0 1 ");
  expect_everywhere("HEXPIRETIME hash FIELDS 1 f", "4000000000 ");
  expect_everywhere(
      "MGET kept replaced persisted count ending\nEXPIRETIME kept\nBITCOUNT bits\nSTRLEN bits\n"
      "GETBIT bits 4000000\nEXPIRETIME bits\nSELECT 1\nDBSIZE",
      "a b c 5 d 4000000000 2 500001 1 4000000001 OK 2 ");

  ASSERT_EQ(replies("n2",
                    "SET replaced f EXAT 4000000002\nSET kept g KEEPTTL\nPERSIST persisted\n"
                    "INCR count\nSET ending h PX 1\nSETBIT bits 7 0\nSETBIT bits 2000000 1\n"
                    "SETBIT bits 6000000 1\nSELECT 1\nFLUSHDB\nSETBIT flushed-bits 9 1"),
            "OK OK 1 6 OK 1 0 0 OK OK 0 ");
  EXPECT_TRUE(eventually([&] { return replies("n2", "EXISTS ending") == "0 "; }));
  const auto expect_changed = [&] {
    expect_everywhere(
        "MGET kept replaced persisted count\nEXPIRETIME kept\nEXPIRETIME replaced\n"
        "EXPIRETIME persisted\nEXPIRETIME count\nEXISTS ending\nBITCOUNT bits\nBITPOS bits 1\n"
        "STRLEN bits\nEXPIRETIME bits\nSELECT 1\nKEYS *\nSTRLEN flushed-bits",
        "g f c 6 4000000000 4000000002 -1 4000000000 0 3 2000000 750001 4000000001 OK "
        "flushed-bits 2 ");
  };
  expect_changed();

  // Old and new forms reach an empty directory, and are read from the disk.
  cluster.wipe("n3");
  cluster.start("n3");
  cluster.await_votes();
  restart_all_as(cluster, kvnode_binary());
  expect_changed();
}

TEST_P(VersionsBeforeSecurity, ANodeThatWasDownWhenAStrictBucketWasMadeCannotMakeItAnew) {
  DirectCluster cluster({.settings = kPatient, .with_redis = knows_redis(), .program = released_});
  restart_all_as(cluster, kvnode_binary());
  const auto next_at = [&](const std::string& id) {
    return cluster.at(id)({"--bucket", "redis0", "incr", "invoice"}).out;
  };
  cluster.stop("n3");
  cluster.await_unheard("n1", "n3");
  ASSERT_EQ(cluster.at("n1")({"bucket", "create", "redis0", "--policy", "strict"}).code, 0);
  EXPECT_EQ(next_at("n1"), "1\n");

  restart_as(cluster, "n3", released_);
  if (knows_redis()) {
    EXPECT_THAT(redis_cli(cluster.node("n3"), {"INCR", "invoice"}),
                testing::StartsWith("TRYAGAIN"));
  }
  EXPECT_NE(cluster.at("n3")({"bucket", "create", "redis0", "--policy", "lww"}).code, 0);
  EXPECT_EQ(next_at("n2"), "2\n");

  restart_as(cluster, "n3", kvnode_binary());
  EXPECT_EQ(cluster.kv()({"converged", "--wait", "--timeout", "60s"}).code, 0);
  EXPECT_EQ(next_at("n3"), "3\n");
}

TEST_P(VersionsBeforeSecurity, UsersAreNotMadeAndThoseThatExistSurvive) {
  DirectCluster cluster({.nodes = 2, .program = released_});
  restart_all_as(cluster, kvnode_binary());
  const auto add = [&](const std::string& name) {
    return cluster.at("n1")({"user", "add", name, "--no-password", "--level", "all"});
  };
  ASSERT_EQ(add("ada").code, 0);
  restart_as(cluster, "n2", released_);
  EXPECT_THAT(add("bo").err, HasSubstr("n2 runs an older version"));
  EXPECT_EQ(cluster.at("n1")({"user", "set", "ada", "--read", "carts", "--level", "all"}).code, 0);
  restart_as(cluster, "n2", kvnode_binary());
  EXPECT_THAT(cluster.at("n2")({"user", "ls", "--level", "one"}).out, HasSubstr("carts"));
}

TEST_P(VersionsBeforeSecurity, ANewNodeOffersTlsButDoesNotRequireIt) {
  const Certificate certificate;
  DirectCluster cluster({.nodes = 2, .program = released_});
  const std::string plain = read_file(cluster.config());
  write_file(cluster.config(), plain + certificate.section("nothing"));
  restart_as(cluster, "n1", kvnode_binary());
  for (const Node& node : cluster.nodes()) {
    const Result put = cluster.at(node.id)({"put", node.id, "value", "--level", "all"});
    EXPECT_EQ(put.code, 0) << put;
  }
  write_file(cluster.config(), plain + certificate.section("nodes"));
  cluster.process("n1").signal(SIGHUP);
  EXPECT_TRUE(
      eventually([&] { return cluster.log("n1").find("would cut off n2") != std::string::npos; }));
}

TEST_P(VersionsWithSecurity, NodesSpeakTlsAndEnforceTheUsersThatTheOtherMade) {
  const Certificate certificate;
  DirectCluster cluster(
      {.nodes = 2, .settings = kPatient + certificate.section("nodes"), .program = released_});
  restart_as(cluster, "n1", kvnode_binary());
  for (const std::string maker : {"n1", "n2"}) {
    const std::string user = "of-" + maker;
    const Result added = cluster.at(maker)({"user", "add", user, "--write", "default/" + user,
                                            "--new-password-file", "-", "--level", "all"},
                                           "a long secret\n");
    ASSERT_EQ(added.code, 0) << added;
    const auto put = [&](const std::string& key, const std::string& password) {
      return cluster.at(maker == "n1" ? "n2" : "n1")(
          {"put", key, "value", "--level", "all"}, "",
          {{"KV_USER", user}, {"KV_PASSWORD", password}});
    };
    const Result allowed = put(user, "a long secret");
    EXPECT_EQ(allowed.code, 0) << allowed;
    EXPECT_EQ(put("other", "a long secret").code, 4);
    EXPECT_EQ(put(user, "a wrong secret").code, 4);
  }
}

TEST_P(VersionsWithSecurityBeforeFormat2, ChannelsAreRejectedUntilNoNodeCanIgnoreThem) {
  DirectCluster cluster({.nodes = 2, .settings = kPatient, .program = released_});
  restart_as(cluster, "n1", kvnode_binary());
  const Arguments add = {"user", "add", "ada", "--read", "*", "--channel", "a:*", "--no-password"};
  for (const Node& node : cluster.nodes())
    EXPECT_THAT(cluster.at(node.id)(add).err, HasSubstr("run `kv cluster upgrade`")) << node.id;
  EXPECT_THAT(cluster.at("n1")({"user", "ls"}).out, testing::Not(HasSubstr("ada")));
  restart_as(cluster, "n2", kvnode_binary());
  cluster.await_votes();
  ASSERT_EQ(cluster.at("n1").json({"cluster", "upgrade"})["voted_format"], 4);
  EXPECT_THAT(cluster.at("n1")(add).err, HasSubstr("ok ada: read *, channel a:*"));
}

// The nodes that are not upgraded yet erase by their own clocks, which are right here.
TEST_P(VersionsWithFormat3, AWrongClockAtAnUpgradedNodeLosesNothingDuringARollingUpgrade) {
  constexpr int kEightHoursS = 8 * 3600;
  DirectCluster cluster({.own_clocks = true, .program = released_});
  cluster.await_connected();
  const Arguments create = {"bucket", "create", "logins", "--policy", "register", "--ttl", "1h"};
  ASSERT_EQ(cluster.at("n1")(create).code, 0);
  Records written;
  const auto write_and_check = [&](const std::string& name) {
    for (const Node& node : cluster.nodes()) {
      const std::string key = name + "-" + node.id;
      const Kv kv = cluster.at(node.id);
      ASSERT_EQ(kv({"put", key, key, "--ttl", "1h", "--level", "all"}).code, 0) << key;
      ASSERT_EQ(kv({"--bucket", "logins", "put", key, key, "--level", "all"}).code, 0) << key;
      written[key] = key;
    }
    for (const Node& node : cluster.nodes())
      for (const auto& [key, value] : written) {
        const Kv kv = cluster.at(node.id);
        EXPECT_EQ(kv.get(key, "all"), value) << "at " << node.id;
        EXPECT_EQ(kv({"--bucket", "logins", "get", key, "--level", "all"}).out, value)
            << "at " << node.id;
      }
  };
  write_and_check("before");
  int error_s = kEightHoursS;
  for (const Node& node : cluster.nodes()) {
    // restart_as() would wait for a cluster without a skewed node.
    cluster.stop(node.id);
    cluster.replace_program(node.id, kvnode_binary());
    cluster.start(node.id);
    for (const Node& each : cluster.nodes())
      ASSERT_TRUE(eventually([&] { return cluster.at(each.id).get("none", "all") == "<absent>"; }));
    cluster.set_clock("n1", error_s);
    ASSERT_TRUE(eventually([&] {
      return cluster.status_of("n1").value("clock_skew_ms", std::int64_t{0}) / error_s > 900;
    }));
    write_and_check("with-" + node.id);
    error_s = -error_s;
  }
  cluster.set_clock("n1", 0);
  ASSERT_TRUE(eventually([&] { return cluster.status_of("n1").value("state", "") == "alive"; }));
  cluster.await_votes();
  ASSERT_EQ(cluster.at("n1").json({"cluster", "upgrade"})["voted_format"], 4);
  write_and_check("after");
}

std::string name_of(const testing::TestParamInfo<const char*>& release) {
  return "Of" + std::string(release.param);
}

INSTANTIATE_TEST_SUITE_P(Releases, Versions,
                         testing::Values(kFirst, kWithRedis, kWithSecurity, kWithFormat2,
                                         kWithFormat3),
                         name_of);
INSTANTIATE_TEST_SUITE_P(Releases, VersionsBeforeFormat2,
                         testing::Values(kFirst, kWithRedis, kWithSecurity), name_of);
INSTANTIATE_TEST_SUITE_P(Releases, VersionsBeforeSecurity, testing::Values(kFirst, kWithRedis),
                         name_of);
INSTANTIATE_TEST_SUITE_P(Releases, VersionsWithSecurity,
                         testing::Values(kWithSecurity, kWithFormat2, kWithFormat3), name_of);
INSTANTIATE_TEST_SUITE_P(Releases, VersionsWithSecurityBeforeFormat2,
                         testing::Values(kWithSecurity), name_of);
INSTANTIATE_TEST_SUITE_P(Releases, VersionsWithFormat2, testing::Values(kWithFormat2), name_of);
INSTANTIATE_TEST_SUITE_P(Releases, VersionsWithFormat3, testing::Values(kWithFormat3), name_of);

}  // namespace
}  // namespace kv::e2e::versions_test
