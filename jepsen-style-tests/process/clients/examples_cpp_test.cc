// The examples in C++ (client/examples/cpp), on real clusters that are hurt meanwhile.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::examples_cpp_test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;

Command example(const std::string& name, const Arguments& arguments) {
  Command command{.argv = {from_environment("KV_BIN_DIR") + "/example_" + name}};
  command.argv.insert(command.argv.end(), arguments.begin(), arguments.end());
  return command;
}

TEST(ExamplesCpp, ACartFromTwoSidesOfAPartitionHasAll) {
  ScriptCluster cluster;
  cluster.up();
  const auto cart = [&](const std::string& node, const Arguments& arguments) {
    Arguments all = {cluster.node(node).client, "ada"};
    all.insert(all.end(), arguments.begin(), arguments.end());
    const Result shown = run(example("cart", all));
    EXPECT_EQ(shown.code, 0) << shown;
    return shown.out;
  };
  EXPECT_EQ(cart("n1", {"apples", "2"}), "2 apples\n");
  cluster.await_nothing_owed();
  cluster.while_apart(
      "n3",
      [&] {
        EXPECT_EQ(cart("n1", {"apples", "1"}), "3 apples\n");
      },
      [&] {
        EXPECT_EQ(cart("n3", {"pears", "4"}), "2 apples\n4 pears\n");
      });
  cluster.await_connected();
  cluster.await_nothing_owed();
  for (const Node& node : cluster.nodes()) EXPECT_EQ(cart(node.id, {}), "3 apples\n4 pears\n");
  EXPECT_EQ(cart("n2", {"pears"}), "3 apples\n");
}

TEST(ExamplesCpp, AnAccountIsRebuiltFromTheEventsOfBothSidesOfAPartition) {
  ScriptCluster cluster;
  cluster.up();
  const auto account = [&](const std::string& node, const Arguments& arguments) {
    Arguments all = {cluster.node(node).client, "ada"};
    all.insert(all.end(), arguments.begin(), arguments.end());
    return run(example("account", all));
  };
  EXPECT_EQ(account("n1", {"100"}).out, "balance 100\n");
  cluster.await_nothing_owed();
  Process watching(example("account", {cluster.node("n2").client, "--watch", "2"}));
  ASSERT_TRUE(eventually([&] { return watching.err() == "watching\n"; })) << watching.err();
  cluster.while_apart(
      "n3",
      [&] {
        cluster.await_unheard("n1", "n3");
        EXPECT_EQ(account("n1", {"-30"}).out, "balance 70\n");
        const Result poor = account("n1", {"-71"});
        EXPECT_EQ(poor.code, 1) << poor;
        EXPECT_EQ(poor.err, "account: ada has only 70\n");
      },
      [&] {
        cluster.await_unheard("n3", "n1");
        cluster.await_unheard("n3", "n2");
        EXPECT_EQ(account("n3", {"5"}).out, "balance 105\n");
        const Result refused = account("n3", {"-30"});
        EXPECT_EQ(refused.code, 1) << refused;
        EXPECT_THAT(refused.err, HasSubstr("QUORUM"));
      });
  cluster.await_connected();
  cluster.await_nothing_owed();
  for (const Node& node : cluster.nodes())
    EXPECT_THAT(account(node.id, {}).out,
                testing::AnyOf("1: in 100\n2: out 30\n2: in 5\nbalance 75\n",
                               "1: in 100\n2: in 5\n2: out 30\nbalance 75\n"));
  const auto watched = watching.wait();
  ASSERT_TRUE(watched.has_value());
  EXPECT_EQ(watched->out, "ada 70\nada 75\n") << *watched;
}

class OnACluster : public testing::Test {
 protected:
  Result run_example(const std::string& name, Arguments arguments = {}) const {
    arguments.insert(arguments.begin(), cluster_.node("n1").client);
    return run(example(name, arguments));
  }

  DirectCluster cluster_;
};

TEST_F(OnACluster, SessionsAreSeenAtOnceAndEnd) {
  const Result sessions = run_example("sessions");
  EXPECT_EQ(sessions.out,
            "request 1: hello, Ada\nrequest 2: hello, Ada\nrequest 3: hello, Ada\n"
            "after the end: please log in\n")
      << sessions;
}

TEST_F(OnACluster, WeatherIsAskedForOnce) {
  const Result first = run_example("weather", {"Lima", "Oslo", "Lima"});
  EXPECT_THAT(first.out, ContainsRegex("Lima: 14 degrees, from the source in [0-9]+ ms\n"
                                       "Oslo: 14 degrees, from the source in [0-9]+ ms\n"
                                       "Lima: 14 degrees, from memory in [0-9]+ ms\n"
                                       "1 of 3 from memory\n"))
      << first;
  EXPECT_THAT(run_example("weather", {"Lima"}).out, HasSubstr("from the store"))
      << "another process";
}

TEST_F(OnACluster, AFeedIsFollowedFromTheFirstEventAndTakenUpAgain) {
  const std::string file = cluster_.dir() / "reader";
  for (const char* event : {"one", "two"})
    ASSERT_EQ(run_example("feed", {"publish", event}).code, 0);
  EXPECT_EQ(run_example("feed", {"follow", file, "2"}).out, "one\ntwo\n");
  for (const char* event : {"three", "four"})
    ASSERT_EQ(run_example("feed", {"publish", event}).code, 0);
  EXPECT_EQ(run_example("feed", {"follow", file, "2"}).out, "three\nfour\n");
}

TEST_F(OnACluster, ViewsAreAllCounted) {
  EXPECT_EQ(run_example("views", {"3000"}).out, "/ 1000\n/about 1000\n/shop 1000\n");
}

TEST_F(OnACluster, AProgramStartsWhileOneOfItsNodesIsDown) {
  cluster_.kill("n1");
  const std::string nodes = cluster_.node("n1").client + "," + cluster_.node("n2").client;
  const Result views = run(example("views", {nodes, "300"}));
  EXPECT_EQ(views.out, "/ 100\n/about 100\n/shop 100\n") << views;
}

TEST_F(OnACluster, BalancingGoesWhereItSays) {
  const Result balancing = run_example("balancing");
  EXPECT_THAT(balancing.out, ContainsRegex("round robin +n1 200 +n2 200 +n3 200")) << balancing;
  EXPECT_THAT(balancing.out, ContainsRegex("weighted round robin +n1 300 +n2 200 +n3 100"));
  EXPECT_THAT(balancing.out, ContainsRegex("sticky to 192.0.2.7 .* 600"));
  EXPECT_THAT(balancing.out, HasSubstr("cache: 5 hits, 3 misses, 3 keys"));
  EXPECT_THAT(balancing.out, HasSubstr("writing back: 1000 puts, 1 write to the store, 0 left"));
}

// Nodes die, hang and come back, and for a moment none is there.
TEST_F(OnACluster, CallsKeepTheirTimeAndCountOnceWhateverHappensToTheNodes) {
  Command command = example("resilience", {cluster_.node("n2").client});
  command.feeds_input = true;
  Process counting(command);
  // Until the program has said so, as many times as this.
  const auto await = [&](const std::string& id, const std::string& what, int times) {
    const std::string line = id.empty() ? what : id + " (" + cluster_.node(id).client + ") " + what;
    EXPECT_TRUE(eventually([&] {
      const std::string all = counting.err();
      int found = 0;
      for (std::size_t at = all.find(line); at != std::string::npos; at = all.find(line, at + 1))
        ++found;
      return found >= times;
    })) << line
        << ", " << times << " times, in:\n"
        << counting.err();
  };
  for (const char* id : {"n1", "n2", "n3"}) await(id, "is well", 1);
  await("", "additions in a second", 1);
  cluster_.kill("n1");
  await("n1", "does not say that it is well", 1);
  cluster_.start("n1");
  await("n1", "is well", 2);
  cluster_.pause("n2");
  await("n2", "does not say that it is well", 1);
  cluster_.resume("n2");
  await("n2", "is well", 2);
  for (const char* id : {"n1", "n2", "n3"}) cluster_.kill(id);
  await("n3", "is left alone", 1);
  await("", "\n0 additions in a second", 1);
  for (const char* id : {"n1", "n2", "n3"}) cluster_.start(id);
  await("n3", "is back", 1);
  counting.end_input();
  const auto ended = counting.wait();
  ASSERT_TRUE(ended.has_value());
  ASSERT_EQ(ended->code, 0) << *ended;
  const Json told = Json::parse(ended->out);
  EXPECT_GT(told["added"], 100) << *ended;
  EXPECT_GE(told["counter"], told["added"]) << *ended;
  EXPECT_LE(told["counter"], told["added"].get<int>() + told["unknown"].get<int>()) << *ended;
  EXPECT_GT(told["refused"], 0) << *ended;
  EXPECT_LT(told["longest_ms"], 10'000) << "of a second: this machine may be busy\n" << *ended;
}

}  // namespace
}  // namespace kv::e2e::examples_cpp_test
