// One sequential client writes through a replica that has not received its previous write. The
// results must be those of a single server.
#include <gtest/gtest.h>

#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/coordinator/session.h"
#include "node/core/testing/cluster.h"
#include "node/redis/testing/say.h"

namespace kv::lagging_coordinator_test {
namespace {

constexpr std::array kCausalKeys = {"siblings:k", "custom:k", "register:k", "fww:k",
                                    "flag:k",     "max:k",    "min:k",      "counter:k"};

sim::ClusterOptions one_partition() {
  sim::ClusterOptions options;
  options.partitions = 1;
  options.voted_format = 2;
  options.redis_layout = BucketLayout::kSingle;
  return options;
}

// The values that any node's conflict journal lists as lost.
std::string journal_of(const sim::Cluster& cluster) {
  std::set<std::string> lost;
  for (std::size_t node = 0; node < cluster.size(); ++node)
    for (const NotedConflict& entry : cluster.inspect().conflicts(node))
      lost.insert(entry.conflict.lost.value.value_or("(delete)"));
  return absl::StrJoin(lost, " ");
}

class LaggingCoordinator : public testing::Test {
 protected:
  LaggingCoordinator() { cluster_.run_for(3000); }

  // From now on `lagging_` gets no writes of the others, but still their answers.
  void lag() {
    for (const std::size_t from : {current_, third_})
      cluster_.network().hold(from, lagging_, [](const Message& message) {
        return is_push(message) || is_anti_entropy(message) ||
               std::holds_alternative<Repair>(message.body);
      });
  }
  void converge() {
    for (const std::size_t from : {current_, third_}) cluster_.network().unclog(from, lagging_);
    cluster_.network().heal_all();
    cluster_.run_for(5000);
  }

  static sim::WriteOptions at(Level level) {
    sim::WriteOptions options;
    options.level = level;
    return options;
  }
  static sim::WriteOptions when(Condition condition, std::optional<Token> token = {}) {
    sim::WriteOptions options;
    options.condition = condition;
    options.token = std::move(token);
    return options;
  }
  static sim::WriteOptions expiring(std::int64_t ttl_ms) {
    sim::WriteOptions options;
    options.ttl_ms = ttl_ms;
    return options;
  }

  absl::StatusCode attempt(std::size_t node, const std::string& key,
                           std::optional<std::string> value, sim::WriteOptions options = {}) {
    return cluster_.clients().write_now(node, key, std::move(value), std::move(options)).code;
  }
  void write(std::size_t node, const std::string& key, std::optional<std::string> value,
             sim::WriteOptions options = {}) {
    EXPECT_EQ(cluster_.clients().write_now(node, key, std::move(value), std::move(options)).message,
              "")
        << key;
  }
  // Writes at ONE, and returns the error message.
  std::string in_session(std::size_t node, const std::string& key,
                         std::optional<std::string> value) {
    sim::WriteOptions options = at(Level::kOne);
    options.after = session_.hlc;
    options.session = needs_of(session_, Partition{0});
    const WriteResult result = cluster_.clients().write_now(node, key, std::move(value), options);
    session_ = decode_session(session_after_write(session_, Partition{0}, result)).value();
    return result.message;
  }

  ReadItem item(const std::string& key) {
    return cluster_.clients().read_now(current_, key, Level::kAll).items.at(0);
  }
  std::string values(const std::string& key) {
    std::set<std::string> all;
    for (const Version& version : item(key).versions)
      if (version.value.has_value()) all.insert(*version.value);
    return absl::StrJoin(all, " ");
  }

  sim::Cluster cluster_{one_partition()};
  // The first replica decides conditions.
  const std::size_t lagging_ = cluster_.ring().replicas(Partition{0})[0].value;
  const std::size_t current_ = cluster_.ring().replicas(Partition{0})[1].value;
  const std::size_t third_ = cluster_.ring().replicas(Partition{0})[2].value;
  Session session_;
};

TEST_F(LaggingCoordinator, ADeleteRemovesAnAcknowledgedWrite) {
  lag();
  for (const std::string key : kCausalKeys) {
    write(current_, key, "5");
    write(lagging_, key, std::nullopt);
    EXPECT_EQ(values(key), "") << key;
  }
  converge();
  for (const std::string key : kCausalKeys) EXPECT_EQ(values(key), "") << key;
}

TEST_F(LaggingCoordinator, ADeleteAtAllRemovesWhatOneReplicaHolds) {
  lag();
  cluster_.network().cut(current_, third_);
  cluster_.network().set_link_faults(third_, lagging_,
                                     {.min_delay_us = 50'000, .max_delay_us = 50'000});
  write(third_, "siblings:k", "5", at(Level::kOne));
  write(lagging_, "siblings:k", std::nullopt, at(Level::kAll));
  converge();
  EXPECT_EQ(values("siblings:k"), "");
}

TEST_F(LaggingCoordinator, ADeleteAtOneRemovesWhatItsSessionHasSeen) {
  lag();
  for (const std::string key : kCausalKeys) {
    EXPECT_EQ(in_session(current_, key, "5"), "");
    EXPECT_EQ(in_session(lagging_, key, std::nullopt), "");
  }
  converge();
  for (const std::string key : kCausalKeys) EXPECT_EQ(values(key), "") << key;
}

TEST_F(LaggingCoordinator, InAPartitionOnlyASessionsNumbersAreRejectedAsStale) {
  cluster_.network().isolate(lagging_);
  cluster_.run_for(3000);
  in_session(current_, "register:k", "5");
  in_session(current_, "counter:k", "5");
  EXPECT_EQ(in_session(lagging_, "register:k", std::nullopt), "");
  EXPECT_TRUE(in_session(lagging_, "counter:k", std::nullopt).starts_with("stale"));
  converge();
  EXPECT_EQ(values("register:k"), "");
  EXPECT_EQ(values("counter:k"), "5");
}

TEST_F(LaggingCoordinator, ADeletedCounterStartsAtZeroWhereTheDeleteHasNotArrived) {
  lag();
  write(current_, "counter:k", "5");
  cluster_.network().clog(lagging_, current_);
  write(lagging_, "counter:k", std::nullopt);
  write(current_, "counter:k", "1");
  cluster_.network().unclog(lagging_, current_);
  converge();
  EXPECT_EQ(values("counter:k"), "1");
}

TEST_F(LaggingCoordinator, AnExpiredPutDoesNotRevealTheValueThatItReplaced) {
  lag();
  write(current_, "register:k", "old");
  write(lagging_, "register:k", "new", expiring(100));
  converge();
  EXPECT_EQ(values("register:k"), "");
}

TEST_F(LaggingCoordinator, AMaxDoesNotBringBackADeletedNumber) {
  write(current_, "max:k", "41", at(Level::kAll));
  lag();
  write(current_, "max:k", std::nullopt);
  write(lagging_, "max:k", "7");
  EXPECT_EQ(values("max:k"), "7");
}

TEST_F(LaggingCoordinator, ConditionsSeeADeleteThatHasNotArrived) {
  for (const std::string key : {"k", "siblings:k", "register:k", "fww:k"}) {
    write(current_, key, "old", at(Level::kAll));
    const Token token = item(key).token;
    lag();
    write(current_, key, std::nullopt);
    EXPECT_EQ(attempt(current_, key, "back", when(Condition::kCurrent, token)),
              absl::StatusCode::kAborted)
        << key;
    write(current_, key, "new", when(Condition::kAbsent));
    converge();
    EXPECT_EQ(values(key), "new") << key;
  }
}

TEST_F(LaggingCoordinator, IfCurrentFailsAfterAnExpiryUnlessTheTokenIsOfAnOlderRelease) {
  write(current_, "k", "old", expiring(100));
  Token token = item("k").token;
  converge();
  EXPECT_EQ(attempt(current_, "k", "back", when(Condition::kCurrent, token)),
            absl::StatusCode::kAborted);
  token.values.reset();
  write(current_, "k", "back", when(Condition::kCurrent, token));
}

TEST_F(LaggingCoordinator, IfCurrentCreatesAKeyThatWasReadAsAbsent) {
  const Token token = item("k").token;
  write(current_, "k", "first", when(Condition::kCurrent, token));
  EXPECT_EQ(attempt(current_, "k", "second", when(Condition::kCurrent, token)),
            absl::StatusCode::kAborted);
}

TEST_F(LaggingCoordinator, WithoutAnswersOnlyPlainLwwWritesAreMade) {
  for (const std::size_t to : {current_, third_})
    cluster_.network().hold(lagging_, to, [](const Message& message) {
      return std::holds_alternative<WriteQuery>(message.body);
    });
  write(lagging_, "k", "v");
  write(lagging_, "k", std::nullopt);
  EXPECT_EQ(cluster_.clients().write_now(lagging_, "siblings:k", std::nullopt).outcome,
            Outcome::kNotApplied);
  EXPECT_EQ(attempt(lagging_, "k", "v", when(Condition::kAbsent)), absl::StatusCode::kUnavailable);
}

TEST_F(LaggingCoordinator, SequentialOverwritesAreNoLostWrites) {
  for (const std::size_t from : {current_, third_})
    cluster_.network().set_link_faults(from, lagging_,
                                       {.min_delay_us = 5'000, .max_delay_us = 9'000});
  cluster_.clocks().set_wall_offset(third_, 40);  // so that some writes are ordered again
  Rng rng(1);
  for (const std::string key : {"k", "register:k"})
    for (int i = 0; i < 200; ++i) write(rng.next() % 3, key, absl::StrCat(i));
  converge();
  EXPECT_EQ(journal_of(cluster_), "");
}

TEST_F(LaggingCoordinator, AValueThatWasPutTwiceIsNoLostWrite) {
  lag();
  write(current_, "k", "same");
  cluster_.run_for(5);
  write(lagging_, "k", "same");
  write(lagging_, "k", "other");
  converge();
  EXPECT_EQ(journal_of(cluster_), "");
}

TEST_F(LaggingCoordinator, AStalledFirstAttemptDoesNotReplaceWhatFollowedItsRetry) {
  lag();
  for (const std::size_t to : {current_, third_}) cluster_.network().clog(lagging_, to);
  sim::WriteOptions options;
  options.request_id = "first";
  options.is_first_attempt = true;
  cluster_.clients().write(lagging_, "register:k", "first", options);
  options.is_first_attempt = false;
  write(current_, "register:k", "first", options);
  write(current_, "register:k", "second");
  for (const std::size_t to : {current_, third_}) cluster_.network().unclog(lagging_, to);
  cluster_.run_for(50);
  converge();
  EXPECT_EQ(values("register:k"), "second");
}

TEST_F(LaggingCoordinator, OverwritesOfASessionAtOneAreNoLostWrites) {
  lag();
  in_session(current_, "k", "old");
  in_session(lagging_, "k", "new");
  converge();
  EXPECT_EQ(values("k"), "new");
  EXPECT_EQ(journal_of(cluster_), "");
}

TEST_F(LaggingCoordinator, AWriteThatLosesToAStaleTokenStaysListed) {
  const Token stale = item("k").token;
  lag();
  write(current_, "k", "lost");
  cluster_.run_for(5);
  write(lagging_, "k", "winner", when(Condition::kAlways, stale));
  converge();
  EXPECT_EQ(journal_of(cluster_), "lost");
}

TEST_F(LaggingCoordinator, AWriteThatOnlyAnUncountedReplicaHeldStaysListed) {
  for (const std::size_t to : {current_, third_}) cluster_.network().clog(lagging_, to);
  write(lagging_, "k", "lost", at(Level::kOne));
  cluster_.run_for(5);
  write(current_, "k", "winner");
  for (const std::size_t to : {current_, third_}) cluster_.network().unclog(lagging_, to);
  converge();
  EXPECT_EQ(journal_of(cluster_), "lost");
}

TEST(ReusedKeys, AnExpiredRedisKeyThatIsWrittenAgainIsNoConflict) {
  sim::Cluster cluster(one_partition());
  cluster.run_for(3000);
  for (int round = 0; round < 6; ++round) {
    const std::string value = absl::StrCat(round);
    const std::vector<std::vector<std::string>> commands = {
        {"SET", "set", value},     {"SET", "lock", value, "NX", "PX", "20"},
        {"APPEND", "text", value}, {"HSET", "hash", "field", value},
        {"INCR", "count"},         {"ZADD", "sorted", value, "member"},
        {"RPUSH", "list", value},  {"XADD", "stream", "*", "field", value}};
    for (const std::vector<std::string>& command : commands) {
      cluster.clients().command_now(0, command);
      ASSERT_EQ(redis::say(cluster.clients().command_now(
                    0, {"PEXPIRE", command[1], round < 5 ? "20" : "900000"})),
                "1");
    }
    cluster.run_for(round == 2 ? 1500 : 30);
  }
  cluster.run_for(30'000);
  EXPECT_EQ(journal_of(cluster), "");
}

}  // namespace
}  // namespace kv::lagging_coordinator_test
