// A configuration that names more nodes than before.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "jepsen-style-tests/process/harness/plans.h"

namespace kv::e2e::growth_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

TEST(Growth, ANodeBecomesThreeAndOneOfThemIsReplacedWhileClientsWrite) {
  DirectCluster cluster({.nodes = 1});
  Records records = make_records("key-", 300);
  ASSERT_EQ(cluster.kv()({"import", "-"}, to_tsv(records)).code, 0);
  cluster.join("n2", "n1");
  cluster.join("n3", "n1");
  const std::uint64_t planned =
      plan(cluster, "n1", {"--add", add(cluster, "n2"), "--add", add(cluster, "n3")});
  EXPECT_EQ(cluster_seen_by(cluster, "n1")["plan"]["state"], "planned") << "nothing moves yet";
  EXPECT_EQ(cluster.at("n1")({"cluster", "commit", "--version", "1"}).code, 8) << "a wrong version";
  commit(cluster, "n1", planned);
  for (int i = 0; i < 50; ++i) {
    const std::string key = "meanwhile-" + std::to_string(i);
    ASSERT_EQ(cluster.at("n1")({"put", key, "v"}).code, 0);
    records[key] = "v";
  }
  await_done(cluster, "n1");
  ASSERT_EQ(cluster.at("n1")({"converged", "--wait", "--timeout", "30s"}).code, 0);
  EXPECT_EQ(difference(records, cluster.held_by("n3")), "");

  cluster.await_votes();
  cluster.kill("n3");
  cluster.await_unheard("n2", "n3");
  cluster.join("n4", "n2");
  const std::uint64_t replaced =
      plan(cluster, "n2", {"--add", add(cluster, "n4"), "--remove", "n3"});
  commit(cluster, "n2", replaced, {"--lost", "n3"});
  await_done(cluster, "n1");
  ASSERT_EQ(cluster.at("n1")({"converged", "--wait", "--timeout", "30s"}).code, 0);
  EXPECT_EQ(difference(records, cluster.held_by("n4")), "");

  // It comes back with its disk, and hears that it is no member.
  cluster.start("n3");
  EXPECT_TRUE(eventually([&] {
    return cluster_seen_by(cluster, "n3")["version"] == cluster_seen_by(cluster, "n1")["version"];
  }));
  EXPECT_EQ(cluster.at("n3")({"put", "key", "v", "--timeout", "2s"}).code, 5);
  // It reaches nobody any more, so the members are asked who is there.
  const Kv both(cluster.node("n3").client + "," + cluster.node("n1").client);
  EXPECT_THAT(both({"cluster", "status"}).out,
              testing::AllOf(HasSubstr("n4"), testing::Not(HasSubstr("unreachable"))));
  EXPECT_EQ(difference(records, cluster.held_by("n1")), "");

  // Restarted with what they know by now.
  for (const char* id : {"n4", "n1", "n2"}) {
    EXPECT_EQ(cluster.kv()({"cluster", "safe-to-stop", id, "--timeout", "30s"}).code, 0) << id;
    cluster.stop(id);
    cluster.start(id);
  }
  EXPECT_EQ(difference(records, cluster.held_by("n4")), "");
}

// n2 dies while n4 takes its place. Then a machine with another address gets its name, which the others' file has at the old one.
TEST(Growth, ANodeThatDiesDuringAChangeIsGivenUpAndItsNameComesBackElsewhere) {
  DirectCluster cluster;
  const Records records = make_records("key-", 100);
  ASSERT_EQ(cluster.kv()({"import", "-", "--level", "all"}, to_tsv(records)).code, 0);
  cluster.join("n4", "n1");
  const std::uint64_t planned =
      plan(cluster, "n1", {"--add", add(cluster, "n4"), "--remove", "n2"});
  cluster.pause("n4");  // so that nothing has moved when n2 dies
  commit(cluster, "n1", planned);
  cluster.kill("n2");
  cluster.resume("n4");
  EXPECT_TRUE(eventually([&] {  // the version changes until the plan waits
    const Json seen = cluster_seen_by(cluster, "n1");
    const std::string version = std::to_string(seen["version"].get<std::uint64_t>());
    return cluster.at("n1")({"cluster", "commit", "--version", version, "--lost", "n2"}).code == 0;
  }));
  await_done(cluster, "n1");

  const std::string client = reserve_address();
  const std::string data = cluster.dir() / "elsewhere";
  write_file(data + ".toml", "[[node]]\nid = \"n2\"\nclient = \"" + client + "\"\npeer = \"" +
                                 reserve_address() + "\"\n");
  Process elsewhere(
      {.argv = {kvnode_binary(), "--config", data + ".toml", "--join", cluster.node("n1").peer,
                "--data-dir", data, "--log-file", data + ".log"}});
  ASSERT_TRUE(eventually([&] { return Kv(client)({"cluster", "status"}).code == 0; }));
  const std::uint64_t again = plan(cluster, "n1", {"--add", "n2=" + client});
  commit(cluster, "n1", again);
  for (const char* id : {"n1", "n3"}) await_done(cluster, id);
  ASSERT_EQ(cluster.at("n1")({"converged", "--wait", "--timeout", "30s"}).code, 0);
  Result seen;
  EXPECT_TRUE(eventually([&] {
    seen = cluster.at("n3")({"cluster", "status"});
    return testing::Value(seen.out, AllOf(HasSubstr(client), Not(HasSubstr("unreachable"))));
  })) << seen;
}

TEST(Growth, SafeToStopTellsWhoseStopWouldBeMissed) {
  DirectCluster cluster;
  ASSERT_EQ(cluster.kv()({"put", "key", "value"}).code, 0);
  EXPECT_EQ(cluster.kv()({"cluster", "safe-to-stop", "n1", "--timeout", "30s"}).code, 0);
  cluster.kill("n2");
  cluster.await_unheard("n1", "n2");
  const Result missed =
      cluster.at("n1")({"cluster", "safe-to-stop", "n1"}, "", {{"KV_TIMEOUT", "4s"}});
  EXPECT_EQ(missed.code, 9) << missed;
  EXPECT_EQ(cluster.at("n1")({"cluster", "safe-to-stop", "n1", "--level", "one"}).code, 0);
}

TEST(Growth, SectionsThatAreAddedToTheFileBecomeAPlan) {
  DirectCluster cluster({.nodes = 1});
  const Records records = make_records("key-", 200);
  ASSERT_EQ(cluster.kv()({"import", "-"}, to_tsv(records)).code, 0);
  plan(cluster, "n1", {"--replicas", "2"});  // from now on the node knows its cluster by itself
  cluster.stop("n1");
  const std::string n2 = reserve_address();
  write_file(cluster.config(), read_file(cluster.config()) + "[[node]]\nid = \"n2\"\nclient = \"" +
                                   n2 + "\"\npeer = \"" + reserve_address() + "\"\n");
  cluster.start("n1");
  const std::string data = cluster.dir() / "n2";
  Process added({.argv = {kvnode_binary(), "--config", cluster.config(), "--node", "n2",
                          "--data-dir", data, "--log-file", data + ".log"}});
  await_done(cluster, "n1");
  EXPECT_EQ(cluster.at("n1")({"converged", "--wait", "--timeout", "30s"}).code, 0);
  const Result held = Kv(n2)({"export", "--level", "one"});
  EXPECT_EQ(difference(records, parse_json_lines(held.out)), "");
  EXPECT_EQ(cluster_seen_by(cluster, "n1")["members"].size(), 2);
}

// n1 is the first node, and its file names no other.
void grow_to_three(DirectCluster& cluster, Result* committed = nullptr) {
  cluster.join("n2", "n1");
  cluster.join("n3", "n1");
  const std::uint64_t planned =
      plan(cluster, "n1", {"--add", add(cluster, "n2"), "--add", add(cluster, "n3")});
  const Result result =
      cluster.at("n1")({"cluster", "commit", "--version", std::to_string(planned)});
  EXPECT_EQ(result.code, 0) << result;
  if (committed != nullptr) *committed = result;
  await_done(cluster, "n1");
  cluster.await_votes();
}

TEST(Growth, AMemberThatWouldNotFindItsClusterAgainIsNamedUntilTheAdviceIsFollowed) {
  DirectCluster cluster({.nodes = 1});
  EXPECT_THAT(cluster.at("n1")({"status"}).err, Not(HasSubstr("expect_data")));
  Result committed;
  grow_to_three(cluster, &committed);
  const auto names_n1 = AllOf(HasSubstr("if n1 lost its disk"), HasSubstr("expect_data = true"),
                              Not(HasSubstr("if n2")), Not(HasSubstr("if n3")));
  EXPECT_THAT(committed.err, names_n1);
  EXPECT_THAT(cluster.at("n2")({"status"}).err, names_n1);
  EXPECT_EQ(cluster.status_of("n1")["cannot_rejoin"], 1);
  EXPECT_TRUE(eventually([&] {
    return cluster.log("n1").find("--join " + cluster.node("n2").peer) != std::string::npos;
  }));

  const std::string alone = read_file(cluster.config());
  const Node n2 = cluster.node("n2");
  const std::string section =
      "[[node]]\nid = \"n2\"\nclient = \"" + n2.client + "\"\npeer = \"" + n2.peer + "\"\n";
  for (const std::string& added : {section, std::string("[storage]\nexpect_data = true\n")}) {
    cluster.stop("n1");
    write_file(cluster.config(), alone + added);
    cluster.start("n1");
    EXPECT_THAT(cluster.at("n1")({"status"}).err, Not(HasSubstr("lost its disk"))) << added;
  }
  cluster.wipe("n1");
  const Result rejected = run(cluster.command("n1"));
  EXPECT_EQ(rejected.code, 1);
  EXPECT_THAT(rejected.err, AllOf(HasSubstr("BEGIN_EMPTY"), HasSubstr("also pass --join")));
}

TEST(Growth, WhatTheFirstNodeTookAloneAfterTheLossOfItsDiskIsNotMerged) {
  DirectCluster cluster({.nodes = 1});
  ASSERT_EQ(cluster.at("n1")({"bucket", "create", "ids", "--policy", "strict"}).code, 0);
  grow_to_three(cluster);
  ASSERT_EQ(cluster.at("n2")({"put", "key", "of the cluster", "--level", "all"}).code, 0);
  ASSERT_EQ(cluster.at("n2")({"--bucket", "ids", "put", "invoice", "1000"}).code, 0);

  cluster.wipe("n1");
  for (const char* id : {"n2", "n3"}) cluster.stop(id);
  cluster.start("n1");
  cluster.await_votes("n1");
  const Kv n1 = cluster.at("n1");
  ASSERT_EQ(n1({"put", "key", "taken alone"}).code, 0);
  ASSERT_EQ(n1({"bucket", "create", "ids", "--policy", "strict"}).code, 0);
  ASSERT_EQ(n1({"bucket", "create", "other", "--policy", "lww"}).code, 0);
  ASSERT_EQ(n1({"--bucket", "ids", "put", "invoice", "1"}).code, 0);
  for (const char* id : {"n2", "n3"}) cluster.start(id);
  cluster.await_votes();
  ASSERT_EQ(cluster.at("n2")({"converged", "--wait", "--timeout", "30s"}).code, 0);

  for (const Node& node : cluster.nodes()) {
    const Kv kv = cluster.at(node.id);
    EXPECT_EQ(kv.get("key", "one"), "of the cluster") << node.id;
    EXPECT_EQ(kv({"--bucket", "ids", "get", "invoice"}).out, "1000") << node.id;
    EXPECT_THAT(kv({"bucket", "ls"}).out, Not(HasSubstr("other"))) << node.id;
  }
  const std::string kept = cluster.folder("n1") + "/data.alone";
  EXPECT_THAT(cluster.log("n1"), HasSubstr("moved to " + kept));
  EXPECT_TRUE(std::filesystem::exists(kept + "/CURRENT"));
  cluster.stop("n1");
  EXPECT_EQ(cluster.process("n1").wait()->code, 0);
}

TEST(Growth, ANodeThatExpectsItsDataKeepsItWhenItMeetsItsFormerCluster) {
  DirectCluster cluster({.nodes = 1});
  grow_to_three(cluster);
  ASSERT_EQ(cluster.at("n2")({"put", "key", "of the cluster", "--level", "all"}).code, 0);
  cluster.wipe("n1");
  for (const char* id : {"n2", "n3"}) cluster.stop(id);
  cluster.start("n1");
  cluster.await_votes("n1");
  ASSERT_EQ(cluster.at("n1")({"put", "key", "begun again"}).code, 0);
  cluster.stop("n1");
  write_file(cluster.config(), read_file(cluster.config()) + "[storage]\nexpect_data = true\n");
  for (const char* id : {"n1", "n2"}) cluster.start(id);

  ASSERT_TRUE(eventually(
      [&] { return cluster.log("n1").find("Nothing is merged. Stop n2") != std::string::npos; }));
  EXPECT_EQ(cluster.at("n1").get("key", "one"), "begun again");
  EXPECT_EQ(cluster.at("n2").get("key", "one"), "of the cluster");
  EXPECT_EQ(cluster_seen_by(cluster, "n1")["members"].size(), 1);
  EXPECT_FALSE(std::filesystem::exists(cluster.folder("n1") + "/data.alone"));
}

TEST(Growth, WithANodeDeadAndAnotherCopiedTheAdviceOfKvStatusBringsStrictKeysBack) {
  DirectCluster cluster;
  const Kv n1 = cluster.at("n1");
  ASSERT_EQ(n1({"bucket", "create", "ids", "--policy", "strict"}).code, 0);
  cluster.kill("n3");
  ASSERT_TRUE(eventually([&] { return n1({"--bucket", "ids", "put", "k", "7"}).code == 0; }));
  cluster.stop("n2");
  const std::string data = cluster.folder("n2") + "/data";
  std::filesystem::rename(data, data + ".old");
  ASSERT_EQ(run({.argv = {"cp", "-a", data + ".old", data}}).code, 0);
  cluster.start("n2");

  const auto advises =
      AllOf(HasSubstr("n2 cannot vote until n3 is back"),
            HasSubstr("start it with an empty data directory"), Not(HasSubstr("given up")));
  EXPECT_THAT(n1({"status"}).out, advises);
  Result planned;
  EXPECT_TRUE(eventually([&] {  // at first n1 may not be connected to n2
    planned = n1({"cluster", "plan", "--remove", "n3", "--timeout", "2s"});
    return testing::Value(planned.err, advises);
  })) << planned;
  EXPECT_EQ(planned.code, 6) << "the proposal goes on: " << planned;
  EXPECT_EQ(cluster.status_of("n2")["membership_waiting"], 1);
  const Result stop =
      n1({"cluster", "safe-to-stop", "n1", "--level", "one", "--timeout", "4s", "-o", "json"});
  EXPECT_EQ(stop.code, 9) << stop;
  EXPECT_THAT(stop.out, HasSubstr(R"("membership_waiting":["n2"])"));

  std::filesystem::remove_all(cluster.folder("n3") + "/data");
  cluster.start("n3");
  // The plan that timed out is made now. A node may have to recover again for its version.
  ASSERT_TRUE(
      eventually([&] { return cluster_seen_by(cluster, "n1")["plan"]["state"] == "planned"; }));
  cluster.await_votes();
  EXPECT_EQ(n1({"--bucket", "ids", "get", "k"}).out, "7");
  // Now it can be removed, too.
  cluster.kill("n3");
  cluster.await_unheard("n1", "n3");
  commit(cluster, "n1", plan(cluster, "n1", {"--remove", "n3"}), {"--lost", "n3"});
  await_done(cluster, "n1");
  EXPECT_TRUE(eventually([&] { return n1({"--bucket", "ids", "get", "k"}).out == "7"; }));
}

// `kv ARGUMENTS` at n1, on a terminal at which somebody types `answer`.
Result on_terminal(const DirectCluster& cluster, const std::string& arguments,
                   const std::string& answer) {
  Process process({.argv = {"script", "-qec", "\"$kv\" --timeout 30s " + arguments, "/dev/null"},
                   .env = {{"kv", kv_binary()},
                           {"KV_ENDPOINTS", cluster.node("n1").client},
                           {"SHELL", "/bin/sh"}},
                   .feeds_input = true});
  process.feed(answer);
  return process.wait().value();
}

TEST(Growth, GivingUpAMajorityOfSomeKeysReplicasIsWarnedOfAndAskedAbout) {
  for (const std::string how : {"answer", "--yes", "script"}) {
    SCOPED_TRACE(how);
    DirectCluster cluster({.nodes = 5});
    for (const char* id : {"n4", "n5"}) {
      cluster.kill(id);
      cluster.await_unheard("n1", id);
    }
    const std::string version =
        std::to_string(plan(cluster, "n1", {"--remove", "n4", "--remove", "n5"}));
    const std::string both = "cluster commit --version " + version + " --lost n4 --lost n5";
    const auto warns = HasSubstr("n4 and n5 may have held 2 of the 3 replicas");
    if (how == "answer") {
      const Result declined = on_terminal(cluster, both, "n\n");
      EXPECT_EQ(declined.code, 5) << declined;
      EXPECT_THAT(declined.out, AllOf(warns, HasSubstr("Give up n4 and n5? [y/N]")));
      EXPECT_EQ(cluster_seen_by(cluster, "n1")["plan"]["state"], "planned");
      EXPECT_EQ(on_terminal(cluster, both, "y\n").code, 0);
    } else if (how == "--yes") {
      EXPECT_THAT(on_terminal(cluster, both + " --yes", "n\n").out,
                  AllOf(warns, Not(HasSubstr("[y/N]"))));
    } else {  // and one after the other
      const Kv n1 = cluster.at("n1");
      const Result first = n1({"cluster", "commit", "--version", version, "--lost", "n4"});
      EXPECT_EQ(first.code, 0) << first;
      EXPECT_THAT(first.err, Not(HasSubstr("may have held")));
      Result second;
      EXPECT_TRUE(eventually([&] {  // the version changes until the plan waits
        const std::string now = cluster_seen_by(cluster, "n1")["version"].dump();
        second = n1({"cluster", "commit", "--version", now, "--lost", "n5"});
        return second.code == 0;
      }));
      EXPECT_THAT(second.err, warns);
    }
    await_done(cluster, "n1");
  }
}

// As after growing from one node to three, while the first has not come back yet.
TEST(Growth, EmptyReplicasAnswerForNothing) {
  DirectCluster cluster;
  ASSERT_EQ(cluster.kv()({"put", "key", "value", "--level", "all"}).code, 0);
  cluster.kill("n1");
  cluster.wipe("n2");
  cluster.wipe("n3");
  cluster.start("n2");
  cluster.start("n3");
  for (const char* level : {"one", "quorum"}) {
    // On a busy machine the client may stop waiting before it hears the reason.
    EXPECT_TRUE(eventually([&] {
      const Result read =
          cluster.at("n2")({"get", "key", "--level", level}, "", {{"KV_TIMEOUT", "2s"}});
      EXPECT_EQ(read.code, 5) << level << ": " << read;
      return read.err.find("is bootstrapping") != std::string::npos;
    })) << level;
  }
  const Result put =
      cluster.at("n3")({"put", "key", "other", "--if-absent"}, "", {{"KV_TIMEOUT", "2s"}});
  EXPECT_EQ(put.code, 5) << put;

  cluster.start("n1");
  EXPECT_TRUE(eventually([&] { return cluster.at("n2").get("key", "one") == "value"; }));
  cluster.await_votes();
  EXPECT_EQ(cluster.at("n3")({"put", "key", "other", "--if-absent"}).code, 8);
}

}  // namespace
}  // namespace kv::e2e::growth_test
