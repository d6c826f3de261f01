// A client sends a write again at another node, while its first attempt is stalled or its node is gone.
#include <gtest/gtest.h>

#include "node/core/testing/cluster.h"
#include "node/messages/group_codec.h"

namespace kv::sim::retries_test {
namespace {

using Values = std::vector<std::string>;

constexpr std::size_t kFast = 0;     // Its clock is ahead, within the limit for skew.
constexpr std::size_t kStalled = 1;  // It gets the first attempt.
constexpr std::size_t kSpare = 2;    // It gets the retry.
constexpr std::int64_t kSkewMs = 400;

ClusterOptions with_format(std::uint32_t format, std::uint64_t seed = 1) {
  ClusterOptions options;
  options.seed = seed;
  options.partitions = 1;
  options.voted_format = options.core.format = format;
  options.core.votes = format < kLatestFormat;
  return options;
}

class ThreeNodes : public Cluster {
 public:
  explicit ThreeNodes(const ClusterOptions& options = with_format(kLatestFormat))
      : Cluster(options) {
    clocks().set_wall_offset(kFast, kSkewMs);
    run_for(3'000);
  }

  void stall_to(std::size_t node) {
    for (std::size_t other = 0; other < size(); ++other) network().clog(other, node);
  }
  void stall(std::size_t node) {
    stall_to(node);
    for (std::size_t other = 0; other < size(); ++other) network().clog(node, other);
  }
  void meet() {
    network().heal_all();
    run_for(5'000);
    EXPECT_EQ(inspect().difference(), "");
  }

  Outcome attempt(std::size_t node, const std::string& key, std::optional<std::string> value,
                  WriteOptions options = {}) {
    options.timeout_ms = 20;
    options.request_id = "id";
    options.is_first_attempt = true;
    return clients().write_now(node, key, std::move(value), std::move(options)).outcome;
  }
  Outcome retry(std::size_t node, const std::string& key, std::optional<std::string> value,
                WriteOptions options = {}) {
    options.request_id = "id";
    return clients().write_now(node, key, std::move(value), std::move(options)).outcome;
  }
  void put(std::size_t node, const std::string& key, std::optional<std::string> value) {
    ASSERT_EQ(clients().write_now(node, key, std::move(value)).outcome, Outcome::kApplied);
  }
  Values get(const std::string& key, Level level = Level::kQuorum) {
    const ClientReadReply reply = clients().read_now(kSpare, key, level);
    Values values;
    for (const Version& version : reply.items.at(0).versions)
      if (version.value.has_value()) values.push_back(*version.value);
    return values;
  }
  void vote_on_latest_format() {
    ClientChange upgrade;
    upgrade.kind = ClientChange::Kind::kUpgrade;
    upgrade.deadline = after_ms(now(), 5'000);
    upgrade.known_formats = {{"n2", kLatestFormat}, {"n3", kLatestFormat}};
    clients().change(0, upgrade);
    run_for(5'000);
    ASSERT_EQ(ring().format(), kLatestFormat);
  }
};

TEST(Retries, StayAfterAnEarlierPutThatTheStalledAttemptLostTo) {
  ThreeNodes nodes;
  nodes.stall(kStalled);
  nodes.put(kFast, "k", "first");
  ASSERT_EQ(nodes.attempt(kStalled, "k", "second"), Outcome::kUnknown);
  ASSERT_EQ(nodes.retry(kSpare, "k", "second"), Outcome::kApplied);
  EXPECT_EQ(nodes.get("k"), Values{"second"});
  nodes.meet();
  EXPECT_EQ(nodes.get("k", Level::kAll), Values{"second"});
}

TEST(Retries, DoNotHideALaterPutBehindAnAttemptOfAFastClock) {
  ThreeNodes nodes;
  nodes.stall(kFast);
  ASSERT_EQ(nodes.attempt(kFast, "k", "first"), Outcome::kUnknown);
  ASSERT_EQ(nodes.retry(kSpare, "k", "first", {.timeout_ms = 100, .token = {}}), Outcome::kApplied);
  nodes.put(kSpare, "k", "second");
  nodes.meet();
  EXPECT_EQ(nodes.get("k", Level::kAll), Values{"second"});
}

// The attempt reaches all replicas and loses there, but its coordinator hears no acknowledgement.
void lose_unnoticed(ThreeNodes& nodes, const std::string& key, std::optional<std::string> value,
                    const WriteOptions& options = {}) {
  nodes.stall_to(kStalled);
  nodes.put(kFast, key, "first");
  ASSERT_EQ(nodes.attempt(kStalled, key, std::move(value), options), Outcome::kUnknown);
  ASSERT_EQ(nodes.get(key), Values{"first"});
}

TEST(Retries, OrderAnAttemptThatHasLostToAnEarlierPut) {
  for (const Values& written : {Values{"second"}, Values{}}) {
    for (const std::size_t node : {kFast, kStalled, kSpare}) {
      SCOPED_TRACE(testing::Message() << written.size() << " values, at node " << node);
      const auto value = written.empty() ? std::nullopt : std::optional(written.front());
      ThreeNodes nodes;
      lose_unnoticed(nodes, "k", value);
      if (node == kStalled) nodes.meet();
      ASSERT_EQ(nodes.retry(node, "k", value), Outcome::kApplied);
      EXPECT_EQ(nodes.get("k"), written);
      nodes.meet();
      EXPECT_EQ(nodes.get("k", Level::kAll), written);
    }
  }
}

TEST(Retries, OrderAnAttemptAtARegisterWithAStaleToken) {
  ThreeNodes nodes;
  const WriteOptions options{.token = Token{}};
  lose_unnoticed(nodes, "register:k", "second", options);
  ASSERT_EQ(nodes.retry(kSpare, "register:k", "second", options), Outcome::kApplied);
  EXPECT_EQ(nodes.get("register:k"), Values{"second"});
  nodes.meet();
  EXPECT_EQ(nodes.get("register:k", Level::kAll), Values{"second"});
}

TEST(Retries, OrderAnAttemptAfterAllNodesHaveRestarted) {
  ThreeNodes nodes;
  lose_unnoticed(nodes, "k", "second");
  for (std::size_t node = 0; node < nodes.size(); ++node) nodes.processes().stop(node);
  for (std::size_t node = 0; node < nodes.size(); ++node)
    ASSERT_TRUE(nodes.processes().start(node));
  nodes.meet();
  ASSERT_EQ(nodes.retry(kSpare, "k", "second"), Outcome::kApplied);
  EXPECT_EQ(nodes.get("k", Level::kAll), Values{"second"});
}

TEST(Retries, DoNotUndoWhatWasWrittenAfterTheyWereOrdered) {
  ThreeNodes nodes;
  lose_unnoticed(nodes, "k", "second");
  ASSERT_EQ(nodes.retry(kSpare, "k", "second"), Outcome::kApplied);
  nodes.put(kSpare, "k", "third");
  EXPECT_EQ(nodes.retry(kFast, "k", "second"), Outcome::kApplied);
  nodes.meet();
  EXPECT_EQ(nodes.retry(kStalled, "k", "second"), Outcome::kApplied);
  EXPECT_EQ(nodes.get("k", Level::kAll), Values{"third"});
}

// The third replica gets the two writes in the wrong order, so the attempt loses there.
TEST(Retries, OfAnAcknowledgedPutDoNotUndoALaterOne) {
  ThreeNodes nodes;
  nodes.network().clog(kStalled, kFast);
  nodes.network().hold(kSpare, kFast, is_anti_entropy);
  ASSERT_EQ(nodes.attempt(kStalled, "k", "first"), Outcome::kApplied);
  nodes.put(kFast, "k", "second");
  nodes.meet();

  nodes.stall(kSpare);
  EXPECT_EQ(nodes.retry(kFast, "k", "first"), Outcome::kUnknown) << "two answers cannot tell";
  nodes.meet();
  nodes.stall(kStalled);
  EXPECT_EQ(nodes.retry(kFast, "k", "first"), Outcome::kApplied) << "its coordinator need not tell";
  nodes.meet();
  EXPECT_EQ(nodes.get("k", Level::kAll), Values{"second"});
}

TEST(Retries, AboveOneAreNotWrittenWithoutTheAnswersOfAQuorum) {
  ThreeNodes nodes;
  nodes.stall(kSpare);
  EXPECT_EQ(nodes.retry(kSpare, "counter:k", "5"), Outcome::kNotApplied);
  EXPECT_EQ(nodes.retry(kSpare, "counter:k", "5", {.level = Level::kOne, .token = {}}),
            Outcome::kApplied);
}

// Actors are random, so either one has the lesser dot in some seeds. The first clock is the later one.
TEST(Retries, CountOnceAfterTheFirstNodeHasLostPower) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    for (const char* key : {"counter:k", "siblings:k"}) {
      SCOPED_TRACE(testing::Message() << key << ", seed " << seed);
      ThreeNodes nodes(with_format(kLatestFormat, seed));
      const WriteOptions options{.durability = Durability::kDisk, .token = {}};
      nodes.stall(kFast);
      ASSERT_EQ(nodes.attempt(kFast, key, "5", options), Outcome::kUnknown);
      nodes.processes().crash(kFast, Disk::kUnsyncedLost);
      ASSERT_EQ(nodes.retry(kSpare, key, "5", options), Outcome::kApplied);
      ASSERT_TRUE(nodes.processes().start(kFast));
      ASSERT_FALSE(nodes.inspect().object(kFast, nodes.keys().place(key)).versions.empty());
      nodes.meet();
      EXPECT_EQ(nodes.get(key, Level::kAll), Values{"5"});
    }
  }
}

TEST(Retries, DoNotBringADeletedCounterBack) {
  ThreeNodes nodes;
  nodes.put(kStalled, "counter:k", "3");
  nodes.stall(kStalled);
  ASSERT_EQ(nodes.attempt(kStalled, "counter:k", "5"), Outcome::kUnknown);
  ASSERT_EQ(nodes.retry(kSpare, "counter:k", "5"), Outcome::kApplied);
  nodes.put(kSpare, "counter:k", std::nullopt);
  nodes.meet();
  EXPECT_EQ(nodes.get("counter:k", Level::kAll), Values{});
  nodes.put(kStalled, "counter:k", "2");
  EXPECT_EQ(nodes.get("counter:k", Level::kAll), Values{"2"});
}

// As with `kv incr --request-id`, neither attempt says that it is the first.
TEST(Retries, WithoutTheFirstAttemptFlagCountOnceAfterAPowerLoss) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    ThreeNodes nodes(with_format(kLatestFormat, seed));
    const WriteOptions options{.level = Level::kOne, .durability = Durability::kDisk, .token = {}};
    nodes.stall(kFast);
    ASSERT_EQ(nodes.retry(kFast, "counter:k", "5", options), Outcome::kApplied);
    nodes.processes().crash(kFast, Disk::kUnsyncedLost);
    nodes.run_for(2 * kSkewMs);
    ASSERT_EQ(nodes.retry(kSpare, "counter:k", "5", options), Outcome::kApplied);
    ASSERT_TRUE(nodes.processes().start(kFast));
    nodes.meet();
    EXPECT_EQ(nodes.get("counter:k", Level::kAll), Values{"5"}) << "seed " << seed;
  }
}

// The first node's clock is ahead, so the timestamps suggest the wrong order.
TEST(Retries, CountOnceIfAllReplicasHadDeniedTheFirstAttempt) {
  ThreeNodes nodes;
  const WriteOptions options{.durability = Durability::kDisk, .timeout_ms = 20, .token = {}};
  for (const std::size_t other : {kStalled, kSpare})
    nodes.network().hold(kFast, other, [](const Message& message) {
      return is_push(message) || is_anti_entropy(message);
    });
  ASSERT_EQ(nodes.retry(kFast, "counter:k", "5", options), Outcome::kUnknown);
  nodes.processes().crash(kFast, Disk::kUnsyncedLost);
  ASSERT_EQ(nodes.retry(kSpare, "counter:k", "5"), Outcome::kApplied);
  ASSERT_TRUE(nodes.processes().start(kFast));
  ASSERT_FALSE(nodes.inspect().object(kFast, nodes.keys().place("counter:k")).versions.empty());
  nodes.meet();
  EXPECT_EQ(nodes.get("counter:k", Level::kAll), Values{"5"});
}

// Nodes of earlier releases could not read a description, and would pick another attempt to undo.
TEST(Retries, AreNotDescribedBeforeTheVote) {
  ClusterOptions options = with_format(kLatestFormat);
  options.voted_format = kAttemptsFormat - 1;
  ThreeNodes nodes(options);
  std::size_t pushes = 0;
  nodes.network().hold(kFast, kSpare, [&](const Message& message) {
    if (const auto* group = std::get_if<Group>(&message.body)) {
      for (const Delta& delta : deltas_in(*group)) EXPECT_EQ(delta.attempt, Attempt{});
    }
    if (const auto* delta = std::get_if<Delta>(&message.body)) {
      EXPECT_EQ(delta->attempt, Attempt{});
    }
    pushes += is_push(message) ? 1U : 0U;
    return false;
  });
  ASSERT_EQ(nodes.attempt(kFast, "k", "value"), Outcome::kApplied);
  ASSERT_EQ(nodes.retry(kFast, "counter:k", "5"), Outcome::kApplied);
  EXPECT_EQ(nodes.ring().format(), kAttemptsFormat - 1);
  EXPECT_EQ(pushes, 2U);
}

TEST(Retries, FindTheAttemptsFromBeforeTheVote) {
  ThreeNodes nodes(with_format(kAttemptsFormat - 1));
  ASSERT_EQ(nodes.attempt(kFast, "counter:k", "5"), Outcome::kApplied);
  ASSERT_EQ(nodes.attempt(kFast, "k", "first"), Outcome::kApplied);
  nodes.vote_on_latest_format();
  nodes.put(kSpare, "k", "second");
  for (std::size_t node = 0; node < nodes.size(); ++node) {
    nodes.processes().stop(node);
    ASSERT_TRUE(nodes.processes().start(node));
    nodes.meet();
    EXPECT_EQ(nodes.retry(node, "counter:k", "5"), Outcome::kApplied);
    EXPECT_EQ(nodes.retry(node, "k", "first"), Outcome::kApplied);
  }
  EXPECT_EQ(nodes.get("counter:k", Level::kAll), Values{"5"});
  EXPECT_EQ(nodes.get("k", Level::kAll), Values{"second"});
}

TEST(Retries, CountOnceIfTheVoteComesBetweenTwoAttempts) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    ThreeNodes nodes(with_format(kAttemptsFormat - 1, seed));
    const auto is_write = [](const Message& message) {
      return is_push(message) || is_anti_entropy(message);
    };
    for (const std::size_t other : {kFast, kSpare}) nodes.network().hold(kStalled, other, is_write);
    ASSERT_EQ(nodes.attempt(kStalled, "counter:k", "5"), Outcome::kUnknown);
    nodes.vote_on_latest_format();
    nodes.stall(kStalled);
    ASSERT_EQ(nodes.retry(kSpare, "counter:k", "5"), Outcome::kApplied);
    nodes.meet();
    EXPECT_EQ(nodes.get("counter:k", Level::kAll), Values{"5"}) << "seed " << seed;
  }
}

TEST(LaterWins, AlsoIfAPageBringsTheLossOfAWriteAheadOfTheWrite) {
  ClusterOptions options = with_format(kLatestFormat);
  options.core.replication.page = {.bytes = 1, .dots = 1};
  options.core.replication.overdue_ms = 200;
  ThreeNodes cluster(options);
  cluster.network().isolate(kSpare);
  cluster.run_for(100);
  for (const char* key : {"k", "other"})
    cluster.clients().write_now(kSpare, key, "old", {.level = Level::kOne, .token = {}});
  cluster.put(kFast, "k", "first");
  bool do_pages_flow = false;
  int requests_left = 0;
  cluster.network().hold(kFast, kSpare, [&](const Message& message) {
    if (std::holds_alternative<SyncPage>(message.body)) return !do_pages_flow;
    if (!std::holds_alternative<SyncRequest>(message.body)) return false;
    return requests_left == 0 || requests_left-- == 0;
  });
  cluster.network().hold(kSpare, kFast, [](const Message& message) { return is_push(message); });
  cluster.network().heal(kFast, kSpare);
  cluster.run_for(100);
  const std::uint64_t second =
      cluster.clients().write(kSpare, "k", "second", {.timeout_ms = 20'000, .token = {}});
  cluster.run_for(1);
  do_pages_flow = true;
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.inspect().value(kSpare, "k") == "first"; }, 5'000));
  requests_left = 1;
  ASSERT_TRUE(cluster.run_until(
      [&] { return !cluster.inspect().object(kFast, cluster.keys().place("k")).context.empty(); },
      5'000));
  cluster.network().unclog(kSpare, kFast);
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.clients().write_result(second) != nullptr; }, 21'000));
  if (cluster.clients().write_result(second)->outcome == Outcome::kApplied)
    EXPECT_EQ(cluster.get("k"), Values{"second"});
  else
    EXPECT_EQ(cluster.clients().write_result(second)->outcome, Outcome::kUnknown);
}

}  // namespace
}  // namespace kv::sim::retries_test
