// While all nodes can reach each other, what Redis clients at different nodes are told has one order, as if there were a single server.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/redis/exec.h"
#include "node/redis/table/commands.h"
#include "node/redis/testing/say.h"

namespace kv::one_order_test {
namespace {

using redis::say;
using Args = std::vector<std::string>;

class OneOrder : public testing::Test, public sim::Observer {
 protected:
  OneOrder() : cluster_(options(), this) {
    cluster_.run_for(3000);
    cluster_.network().set_faults({.max_delay_us = 5000});
  }

  bool on_reply(const ClientReply& reply) override {
    const auto* command = std::get_if<ClientCommandReply>(&reply);
    if (command != nullptr) replies_.emplace(command->id, *command);
    return command != nullptr;
  }

  // As a client's connection, which sees what it has written and watched.
  struct Client {
    std::size_t node;
    Clock seen{};
  };
  std::uint64_t begin(const Client& client, Args args) {
    return cluster_.clients().command(client.node, std::move(args), 1000, Level::kOne, client.seen);
  }
  std::string end(Client& client, std::uint64_t id) {
    EXPECT_TRUE(cluster_.run_until([&] { return replies_.contains(id); }, 5000));
    const ClientCommandReply reply = replies_.extract(id).mapped();
    if (reply.is_elsewhere && reply.wrote.counter > 0)
      client.seen.add_run({reply.wrote.actor, 1, reply.wrote.counter});
    return say(reply.reply);
  }
  std::string ask(Client& client, Args args) { return end(client, begin(client, std::move(args))); }

  static sim::ClusterOptions options() {
    sim::ClusterOptions options;
    options.redis_layout = BucketLayout::kSingle;
    return options;
  }

  std::map<std::uint64_t, ClientCommandReply> replies_;
  sim::Cluster cluster_;
  Client a_{0}, b_{1}, c_{2};
};

TEST_F(OneOrder, ACounterThatIsResetBeginsAnew) {
  for (int round = 0; round < 90; ++round) {
    const std::string key = absl::StrCat("n", round);
    std::vector<std::pair<Client*, std::uint64_t>> counting;
    std::uint64_t reset = 0;
    for (int i = 0; i < 10; ++i) {
      for (Client* client : {&a_, &b_})
        counting.emplace_back(client, begin(*client, {"INCR", key}));
      if (i == 5) reset = begin(c_, round % 2 == 0 ? Args{"DEL", key} : Args{"SET", key, "0"});
      cluster_.run_for(1);
    }
    std::vector<std::string> answers;
    answers.reserve(counting.size() + 1);
    for (const auto& [client, id] : counting) answers.push_back(end(*client, id));
    end(c_, reset);
    answers.push_back(ask(c_, {"INCR", key}));
    const std::size_t since = std::stoul(answers.back());
    ASSERT_LE(since, answers.size());
    std::vector<std::string> expected;
    for (std::size_t i = 1; i <= since; ++i) expected.push_back(absl::StrCat(i));
    for (std::size_t i = 1; i <= answers.size() - since; ++i) expected.push_back(absl::StrCat(i));
    std::sort(answers.begin(), answers.end());
    std::sort(expected.begin(), expected.end());
    EXPECT_EQ(answers, expected) << key;
  }
}

TEST_F(OneOrder, ATimeToLiveGoesWithTheValueThatItWasSetWith) {
  for (int round = 0; round < 90; ++round) {
    const std::string key = absl::StrCat("k", round);
    const std::uint64_t first = begin(a_, {"SET", key, "v", "PX", "40"});
    if (round % 3 == 0) cluster_.run_for(1);
    const std::uint64_t second = begin(b_, {"SET", key, "w"});
    end(a_, first);
    end(b_, second);
    cluster_.run_for(10);
    const std::string shown = ask(c_, {"GET", key});
    cluster_.run_for(100);
    EXPECT_EQ(ask(c_, {"GET", key}), shown == "\"w\"" ? shown : "nil") << key;
  }
}

TEST_F(OneOrder, NobodyReadsAPartOfATransaction) {
  const auto round_of = [&](const std::string& key) {
    const std::string shown = ask(c_, {"GET", key});
    return shown == "nil" ? 0 : std::stoi(shown.substr(1));
  };
  for (int round = 1; round < 200; ++round) {
    const std::string value = absl::StrCat(round);
    const std::uint64_t written =
        begin(a_, redis::encode({{}, {{"SET", "x", value}, {"SET", "y", value}}}));
    for (int i = 0; i < 3; ++i) {
      cluster_.run_for(1 + round % 3);
      const int x = round_of("x");
      EXPECT_GE(round_of("y"), x);
    }
    end(a_, written);
  }
}

TEST_F(OneOrder, ATransactionReplacesWhatItsClientHasRead) {
  int made = 0;
  for (int round = 0; round < 300; ++round) {
    Client client{round % 2 == 0 ? a_.node : b_.node};
    const std::uint64_t other = begin(c_, {"SET", "k", absl::StrCat("other", round)});
    cluster_.run_for(round % 7);
    const std::string digest = ask(client, {redis::kDigest, "k"});
    const std::string read = ask(client, {"GET", "k"});
    const std::string watched = digest.substr(1, digest.size() - 2);
    const std::string replaced =
        ask(client, redis::encode({{{"k", watched}}, {{"GETSET", "k", absl::StrCat("v", round)}}}));
    end(c_, other);
    if (replaced == "nil") continue;  // it has changed
    ++made;
    EXPECT_EQ(replaced, absl::StrCat("[", read, "]")) << round;
  }
  EXPECT_GT(made, 30);
}

}  // namespace
}  // namespace kv::one_order_test
