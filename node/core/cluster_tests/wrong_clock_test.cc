// One node of three has a wall clock that is hours off. No value is lost, hidden or kept because of it.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"

namespace kv::wrong_clock_test {
namespace {

class WrongClock : public testing::Test {
 protected:
  static constexpr std::int64_t kHourMs = 3'600'000;
  static constexpr std::int64_t kErrorMs = 8 * kHourMs;

  explicit WrongClock(std::uint32_t replicas = 3) : cluster_(options(replicas)) {
    cluster_.run_for(1'000);
  }

  static sim::ClusterOptions options(std::uint32_t replicas) {
    sim::ClusterOptions options{
        .partitions = 4, .voted_format = kLatestFormat, .n = replicas, .core = {}};
    options.hears_clock_on_connect = false;
    options.core.scrub = {.bytes_per_s = 1'000'000, .pause_ms = 20};
    return options;
  }

  WriteResult put(std::size_t node, const std::string& key, const std::string& value,
                  std::int64_t ttl_ms, Level level = Level::kAll,
                  Condition condition = Condition::kAlways) {
    return cluster_.clients().write_now(node, key, value,
                                        {level, Durability::kOs, 2'000, {}, condition, ttl_ms});
  }

  // Returns the values that a get shows, each followed by a space.
  std::string get(std::size_t node, const std::string& key, Level level = Level::kAll) {
    const ClientReadReply reply = cluster_.clients().read_now(node, key, level);
    if (reply.code != absl::StatusCode::kOk) return reply.message;
    std::set<std::string> values;
    for (const Version& version : reply.items.at(0).versions)
      if (version.value.has_value()) values.insert(*version.value);
    std::string shown;
    for (const std::string& value : values) absl::StrAppend(&shown, value, " ");
    return shown;
  }

  void rest() {
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.inspect().is_quiet(); }, 60'000));
  }

  // Restarts n1 with a wrong clock and without a peer.
  void restart_alone(std::int64_t error_ms) {
    cluster_.processes().stop(0);
    cluster_.network().isolate(0);
    cluster_.clocks().set_wall_offset(0, error_ms);
    ASSERT_TRUE(cluster_.processes().start(0));
  }

  sim::Cluster cluster_;
};

TEST_F(WrongClock, AFastClockNeitherHidesNorErasesNorReplacesLiveValues) {
  for (const char* key : {"k", "register:k", "siblings:k"}) put(1, key, "live", kHourMs);
  rest();
  cluster_.clocks().set_wall_offset(0, kErrorMs);
  EXPECT_EQ(get(0, "k", Level::kOne), "live ") << "before any heartbeat";
  EXPECT_EQ(put(0, "siblings:k", "more", 0).outcome, Outcome::kApplied);
  EXPECT_EQ(put(0, "register:k", "other", 0, Level::kOne, Condition::kAbsent).outcome,
            Outcome::kNotApplied);
  cluster_.run_for(6'000);
  cluster_.clocks().set_wall_offset(0, 0);
  cluster_.run_for(1'000);
  EXPECT_EQ(get(1, "k"), "live ");
  EXPECT_EQ(get(1, "register:k"), "live ");
  EXPECT_EQ(get(1, "siblings:k"), "live more ");
  EXPECT_EQ(cluster_.inspect().status(0).scrub.different, 0U);
}

TEST_F(WrongClock, ATtlStartsAndEndsByTheTrueTimeAlsoInAPartition) {
  cluster_.network().isolate(0);
  cluster_.run_for(100);
  for (const std::int64_t error_ms : {kErrorMs, -kErrorMs}) {
    cluster_.clocks().set_wall_offset(0, error_ms);
    for (const char* key : {"k", "register:k", "siblings:k"})
      ASSERT_EQ(put(0, key, "brief", 10'000, Level::kOne).outcome, Outcome::kApplied) << key;
    EXPECT_TRUE(cluster_.inspect().status(0).skewed);
    cluster_.run_for(9'000);
    for (const char* key : {"k", "register:k", "siblings:k"})
      EXPECT_EQ(get(0, key, Level::kOne), "brief ") << key;
    cluster_.run_for(2'000);
    for (const char* key : {"k", "register:k", "siblings:k"})
      EXPECT_EQ(get(0, key, Level::kOne), "") << key;
  }
}

TEST_F(WrongClock, ANodeThatStartsAloneWithAFastClockDestroysNothing) {
  for (const char* key : {"k", "register:k", "siblings:k"}) put(1, key, "live", kHourMs);
  rest();
  restart_alone(kErrorMs);
  cluster_.run_for(5'000);
  EXPECT_EQ(put(0, "siblings:k", "more", 0, Level::kOne).outcome, Outcome::kApplied);
  const WriteResult unsure = put(0, "register:k", "other", 0, Level::kOne, Condition::kAbsent);
  EXPECT_EQ(unsure.code, absl::StatusCode::kUnavailable) << unsure.message;
  const Token token = cluster_.clients().read_now(0, "siblings:k", Level::kOne).items.at(0).token;
  cluster_.network().heal_all();
  cluster_.run_for(2'000);
  EXPECT_EQ(get(0, "k"), "live ");
  EXPECT_EQ(get(0, "register:k"), "live ");
  cluster_.clients().write_now(0, "siblings:k", "merged", {.token = token});
  EXPECT_EQ(get(0, "siblings:k"), "live merged ") << "the token covers only what its read showed";
  EXPECT_EQ(cluster_.inspect().status(0).scrub.different, 0U);
}

TEST_F(WrongClock, ASlowClockCutsNoTtlShortWhileOnlyOnePeerIsKnown) {
  restart_alone(-kErrorMs);
  cluster_.network().heal(0, 1);
  ASSERT_TRUE(
      cluster_.run_until([&] { return cluster_.inspect().status(0).peers.at(1).up; }, 1'000));
  ASSERT_TRUE(cluster_.nodes().time_at(0).doubt.is_unchecked)
      << "the put must wait for a heartbeat";
  ASSERT_EQ(put(0, "register:k", "live", kHourMs, Level::kQuorum).outcome, Outcome::kApplied);
  cluster_.network().heal_all();
  cluster_.run_for(2'000);
  EXPECT_EQ(get(2, "register:k"), "live ");
}

TEST_F(WrongClock, RedisKeysOutliveAWrongClockWhileOnlyOnePeerIsKnown) {
  cluster_.clients().command_now(1, {"SET", "lock", "held", "EX", "3600"}, Level::kAll);
  rest();
  cluster_.processes().stop(2);
  for (const std::size_t node : {0U, 1U}) cluster_.processes().stop(node);
  for (const std::int64_t error_ms : {kErrorMs, -kErrorMs}) {
    cluster_.clocks().set_wall_offset(0, error_ms);
    for (const std::size_t node : {0U, 1U}) ASSERT_TRUE(cluster_.processes().start(node));
    cluster_.run_for(3'000);
    for (int key = 0; key < 8; ++key)  // Each node is the primary of some.
      cluster_.clients().command_now(
          0, {"SET", absl::StrCat(error_ms, "/", key), "v", "EX", "3600"}, Level::kQuorum);
    cluster_.run_for(100);
    for (const std::size_t node : {0U, 1U}) cluster_.processes().stop(node);
  }
  cluster_.clocks().set_wall_offset(0, 0);
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    ASSERT_TRUE(cluster_.processes().start(node));
  cluster_.run_for(3'000);
  EXPECT_EQ(cluster_.clients().command_now(2, {"GET", "lock"}, Level::kAll).text, "held");
  for (const std::int64_t error_ms : {kErrorMs, -kErrorMs})
    for (int key = 0; key < 8; ++key)
      EXPECT_EQ(cluster_.clients()
                    .command_now(2, {"GET", absl::StrCat(error_ms, "/", key)}, Level::kAll)
                    .text,
                "v");
}

TEST_F(WrongClock, ARestartedNodeBelievesThePeerThatKnowsItsClockToBeWrong) {
  cluster_.clocks().set_wall_offset(0, kErrorMs);
  cluster_.run_for(1'000);
  cluster_.processes().crash(2, sim::Disk::kKept);
  cluster_.processes().crash(1, sim::Disk::kKept);
  ASSERT_TRUE(cluster_.processes().start(1));
  cluster_.run_for(3'000);
  for (const char* key : {"k", "register:k", "strict:k"})
    ASSERT_EQ(put(1, key, "brief", 2'000, Level::kQuorum).outcome, Outcome::kApplied) << key;
  for (int key = 0; key < 8; ++key)  // Each node would be the primary of some.
    ASSERT_FALSE(
        cluster_.clients().command_now(1, {"SET", absl::StrCat(key), "v", "EX", "2"}).is_error());
  cluster_.run_for(3'000);
  for (const char* key : {"k", "register:k", "strict:k"})
    EXPECT_EQ(get(1, key, Level::kQuorum), "") << key;
  for (int key = 0; key < 8; ++key)
    EXPECT_EQ(cluster_.clients().command_now(1, {"EXISTS", absl::StrCat(key)}).number, 0);
}

TEST_F(WrongClock, AJumpForgetsNoRequestIds) {
  const sim::WriteOptions once{.level = Level::kOne, .token = {}, .request_id = "r", .adds = true};
  cluster_.network().isolate(0);
  cluster_.run_for(100);
  const Dot first = cluster_.clients().write_now(0, "counter:k", "5", once).dot;
  cluster_.network().heal_all();
  rest();
  cluster_.network().isolate(0);
  for (const std::int64_t error_ms : {kErrorMs, 2 * kErrorMs}) {
    cluster_.clocks().set_wall_offset(0, error_ms);
    cluster_.run_for(1'000);
  }
  EXPECT_EQ(cluster_.clients().write_now(0, "counter:k", "5", once).dot, first);
}

TEST_F(WrongClock, ScrubRestoresWhatTwoWrongClocksHaveErased) {
  for (const char* key : {"k", "siblings:k"}) put(1, key, "live", kHourMs);
  rest();
  cluster_.processes().stop(2);
  for (const std::int64_t error_ms : {kErrorMs, std::int64_t{0}}) {
    for (const std::size_t node : {0U, 1U}) cluster_.clocks().set_wall_offset(node, error_ms);
    cluster_.run_for(3'000);
  }
  ASSERT_EQ(get(0, "k", Level::kQuorum), "");
  ASSERT_TRUE(cluster_.processes().start(2));
  cluster_.run_for(10'000);
  EXPECT_EQ(get(0, "k"), "live ");
  EXPECT_EQ(get(0, "siblings:k"), "live ");
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    cluster_.clocks().set_wall_offset(node, 2 * kHourMs);
  rest();
  EXPECT_EQ(cluster_.inspect().value(0, "k"), std::nullopt) << "a restored value still expires";
}

class WrongClockAtSoleReplica : public WrongClock {
 protected:
  WrongClockAtSoleReplica() : WrongClock(1) {}
};

TEST_F(WrongClockAtSoleReplica, ErasesOnlyWhileAPeerConfirmsTheTime) {
  constexpr int kKeysOfEachKind = 20;
  for (int i = 0; i < kKeysOfEachKind; ++i) {
    put(1, absl::StrCat("long", i), "live", kHourMs);
    put(1, absl::StrCat("short", i), "brief", 2'000);
  }
  cluster_.network().isolate(0);
  cluster_.run_for(5'000);
  EXPECT_GT(cluster_.inspect().expired(0), 0U) << "kept, though hidden";
  restart_alone(kErrorMs);
  cluster_.run_for(5'000);
  for (int i = 0; i < kKeysOfEachKind; ++i)
    EXPECT_EQ(put(0, absl::StrCat("long", i), "other", kHourMs, Level::kQuorum).outcome,
              Outcome::kNotApplied)
        << "above ONE, no TTL starts by an unchecked clock";
  cluster_.network().heal_all();
  cluster_.run_for(35'000);
  cluster_.clocks().set_wall_offset(0, 0);
  EXPECT_EQ(cluster_.inspect().expired(0), 0U);
  for (int i = 0; i < kKeysOfEachKind; ++i)
    EXPECT_EQ(get(1, absl::StrCat("long", i)), "live ") << i;
}

}  // namespace
}  // namespace kv::wrong_clock_test
