// Strict keys as their clients see them. What happens under faults is in the simulator's transcripts and seeds.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "node/core/testing/cluster.h"
#include "node/redis/exec.h"
#include "node/redis/table/commands.h"
#include "node/redis/testing/say.h"
#include "node/strict/fence_floor.h"

namespace kv::sim::strict_test {
namespace {

using ::testing::HasSubstr;

class StrictTest : public ::testing::Test {
 protected:
  static constexpr char kLock[] = "strict:lock";

  static ClusterOptions options() {
    ClusterOptions options;
    options.partitions = 1;
    options.core.recovers_votes = true;
    options.core.requests.window_ms = 5'000;
    return options;
  }
  StrictTest() { cluster_.run_for(500); }

  WriteResult add(std::size_t node, const std::string& amount, const std::string& id = "",
                  bool is_first = true) {
    return cluster_.clients().write_now(
        node, kLock, amount,
        {.token = {}, .request_id = id, .is_first_attempt = is_first, .adds = true});
  }
  WriteResult replace(Hlc fence, const std::string& value, const std::string& id = "") {
    WriteOptions if_current{.token = {}, .condition = Condition::kCurrent, .request_id = id};
    if_current.token.emplace().hlc = fence;  // g++ 12 takes a moved empty token for uninitialised
    return cluster_.clients().write_now(1, kLock, value, if_current);
  }
  std::string ask(std::vector<std::string> args) {
    return redis::say(cluster_.clients().strict_command_now(2, std::move(args)));
  }
  std::uint64_t commits() {
    return cluster_.disks().engine(0).position() + cluster_.disks().engine(1).position() +
           cluster_.disks().engine(2).position();
  }
  bool rests() {
    return cluster_.run_until([&] { return cluster_.inspect().is_quiet(); }, 30'000);
  }

  Cluster cluster_{options()};
};

TEST_F(StrictTest, AHundredWhoWaitForALockMakeNoReplicaWrite) {
  const WriteOptions if_absent{.token = {}, .condition = Condition::kAbsent};
  ASSERT_EQ(cluster_.clients().write_now(0, kLock, "me", if_absent).outcome, Outcome::kApplied);
  ASSERT_TRUE(rests());
  const std::uint64_t before = commits();
  std::vector<std::uint64_t> ids(100);
  for (std::size_t i = 0; i < ids.size(); ++i)
    ids[i] = cluster_.clients().write(i % 3, kLock, "other", if_absent);
  cluster_.run_for(1100);
  for (const std::uint64_t id : ids)
    EXPECT_EQ(cluster_.clients().write_result(id)->code, absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(commits(), before);
}

TEST_F(StrictTest, AdditionsAtOnceShareProposalsAndEachHasItsOwnNumberAndFence) {
  cluster_.run_for(10'000);  // until all have heard who may vote, each coordinates for itself
  std::vector<std::uint64_t> ids(600);
  for (std::size_t i = 0; i < ids.size(); ++i)
    ids[i] = cluster_.clients().write(i % 3, kLock, "1", {.token = {}, .adds = true});
  cluster_.run_for(1100);
  std::map<Hlc, std::int64_t> by_fence;
  for (const std::uint64_t id : ids)
    by_fence[cluster_.clients().write_result(id)->hlc] =
        cluster_.clients().write_result(id)->sum.value_or(0);
  std::int64_t expected = 0;
  for (const auto& [fence, sum] : by_fence) ASSERT_EQ(sum, ++expected);
  EXPECT_EQ(expected, 600);
  const auto coordinator = cluster_.ring().replicas(Partition{0}).front().value;
  EXPECT_THAT(cluster_.inspect().status(coordinator).strict.proposals,
              ::testing::AllOf(::testing::Ge(5U), ::testing::Le(8U)));
}

TEST_F(StrictTest, AnAdditionThatCannotBeMadeChangesNothing) {
  EXPECT_EQ(add(0, "9223372036854775807").sum, INT64_MAX);
  EXPECT_EQ(add(1, "1").code, absl::StatusCode::kOutOfRange);
  EXPECT_EQ(add(1, "-7").sum, INT64_MAX - 7);
  cluster_.clients().write_now(0, kLock, "text");
  EXPECT_EQ(add(2, "1").code, absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(cluster_.inspect().value(0, kLock), "text");
}

TEST_F(StrictTest, ARequestIsAnsweredAlikeOrNotAtAllButNeverMadeTwice) {
  const WriteResult first = add(0, "5", "a");
  add(1, "1");
  const WriteResult again = add(2, "5", "a", false);
  EXPECT_EQ(again.sum, 5);
  EXPECT_EQ(again.hlc, first.hlc);
  EXPECT_EQ(add(2, "6", "a", false).code, absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(add(2, "10", "overtakes", false).sum, 16);
  for (std::size_t i = 0; i < strict::kKeptRequests; ++i) add(0, "0", std::to_string(i));
  for (std::size_t node = 0; node < 3; ++node) {
    const WriteResult forgotten = add(node, "5", "a", false);
    EXPECT_EQ(forgotten.outcome, Outcome::kUnknown);
    EXPECT_EQ(forgotten.code, absl::StatusCode::kFailedPrecondition) << "clients do not retry it";
  }
  EXPECT_EQ(add(2, "10", "overtakes").sum, 16) << "its first attempt comes last";
  const WriteResult last = add(0, "0");
  EXPECT_EQ(last.sum, 16);
  EXPECT_EQ(replace(last.hlc, "x", "finds its value").outcome, Outcome::kApplied);
}

TEST_F(StrictTest, ATokenOutlivesAReadThatProposesTheValueAgainAndNoWrite) {
  cluster_.network().isolate(2);
  cluster_.run_for(100);
  const WriteResult written = cluster_.clients().write_now(0, kLock, "a");
  cluster_.network().heal_all();
  cluster_.network().isolate(0);
  cluster_.run_for(100);
  const ReadItem read = cluster_.clients().read_now(2, kLock).items.at(0);
  EXPECT_NE(read.versions.at(0).dot, written.dot);
  EXPECT_EQ(read.token.hlc, written.hlc);
  EXPECT_EQ(replace(written.hlc, "a").outcome, Outcome::kApplied);
  EXPECT_EQ(replace(written.hlc, "b").code, absl::StatusCode::kAborted);
}

TEST_F(StrictTest, WhatExpiresUnreadLeavesTheDisksAndTheFenceStillGrows) {
  const WriteResult first =
      cluster_.clients().write_now(0, kLock, "me", {.token = {}, .ttl_ms = 100});
  cluster_.run_for(200);
  ASSERT_TRUE(rests());
  for (std::size_t node = 0; node < 3; ++node) {
    EXPECT_TRUE(cluster_.inspect().objects(node, Partition{0}).empty());
    cluster_.processes().crash(node, Disk::kKept);
    cluster_.clocks().set_wall_offset(node, -3'600'000);
  }
  for (std::size_t node = 0; node < 3; ++node) cluster_.processes().start(node);
  cluster_.run_for(1000);
  EXPECT_GT(cluster_.clients().write_now(1, kLock, "next").hlc, first.hlc);
}

// Counts the messages about strict keys that arrive.
class StrictFollowUps : public ::testing::Test, private Observer {
 protected:
  static constexpr char kKey[] = "strict:k";
  static constexpr std::int64_t kWindowMs = 20'000;
  static constexpr std::int64_t kLagMs = strict::most_lag_ms(kWindowMs);

  static ClusterOptions options() {
    ClusterOptions options;
    options.partitions = 1;
    options.core.recovers_votes = true;
    options.core.requests.window_ms = kWindowMs;
    return options;
  }
  StrictFollowUps() {
    cluster_.run_for(10'000);
    add();
  }

  std::size_t node(std::size_t place) {
    return cluster_.ring().replicas(Partition{0})[place].value;
  }
  WriteResult write(std::optional<std::string> value, const WriteOptions& how) {
    prepares_ = messages_ = 0;
    WriteResult result = cluster_.clients().write_now(node(0), kKey, std::move(value), how);
    EXPECT_EQ(result.outcome, Outcome::kApplied) << result.message;
    cluster_.run_for(20);
    return result;
  }
  WriteResult add(const std::string& id = "") {
    return write("1", {.token = {}, .request_id = id, .adds = true});
  }
  // The first addition is prepared, and the next one is not.
  void expect_a_new_ballot() {
    add();
    EXPECT_GT(prepares_, 0);
    add();
    EXPECT_EQ(prepares_, 0);
  }

  int prepares_ = 0;
  int messages_ = 0;
  Cluster cluster_{options(), this};

 private:
  void on_event(std::size_t /*node*/, std::size_t /*shard*/, const Event& event) override {
    const auto* from = std::get_if<FromPeer>(&event);
    if (from == nullptr) return;
    const auto& body = from->message.body;
    const bool prepares = std::holds_alternative<StrictPrepare>(body);
    prepares_ += prepares ? 1 : 0;
    if (prepares || std::holds_alternative<StrictAccept>(body) ||
        std::holds_alternative<StrictAnswer>(body))
      ++messages_;
  }
};

TEST_F(StrictFollowUps, AWriteOfAKeyThatWasJustWrittenTakesOneRound) {
  EXPECT_EQ(messages_, 8);
  const WriteResult added = add("id");
  EXPECT_EQ(messages_, 4);
  WriteOptions if_current{.token = {}, .condition = Condition::kCurrent};
  if_current.token.emplace().hlc = added.hlc;
  write("7", if_current);
  EXPECT_EQ(messages_, 4);
  EXPECT_EQ(cluster_.clients().strict_command_now(node(1), {"INCR", kKey}).number, 8);
  write(std::nullopt, {});
  EXPECT_EQ(prepares_, 0);
  EXPECT_EQ(add().sum, 1);
  EXPECT_EQ(messages_, 4);
}

TEST_F(StrictFollowUps, FencesGrowWhenABallotIsUsedUp) {
  Hlc fence;
  int prepared = 0;
  for (int sum = 2; sum < 300; ++sum) {
    const WriteResult result = add();
    ASSERT_EQ(result.sum, sum);
    ASSERT_GT(result.hlc, std::exchange(fence, result.hlc));
    prepared += prepares_ > 0 ? 1 : 0;
  }
  EXPECT_EQ(prepared, 2);
}

TEST_F(StrictFollowUps, EndWithTimeAndWhenAReplicaGoesOrComes) {
  cluster_.run_for(kLagMs);
  expect_a_new_ballot();
  cluster_.processes().crash(node(2), Disk::kKept);
  cluster_.run_for(500);
  expect_a_new_ballot();
  cluster_.processes().start(node(2));
  cluster_.run_for(500);
  expect_a_new_ballot();
}

TEST_F(StrictFollowUps, EndWhenTheFloorOfFencesIsRaised) {
  WriteOptions raising;
  raising.after = hlc_from_wall(WallMs{cluster_.clocks().wall(0).ms + 3'600'000});
  const std::string key = storage::storage_key({PolicyKind::kStrict, strict::kFloorBucket}, "0");
  cluster_.clients().write(node(0), Place{key, Partition{0}}, std::nullopt, raising);
  cluster_.run_for(100);
  EXPECT_GT(add().hlc, raising.after);
}

TEST_F(StrictFollowUps, TheirRequestIdsAreKnownForTheWholeWindow) {
  cluster_.run_for(kLagMs - 500);
  const WriteResult first = add("id");
  write(std::nullopt, {});
  ASSERT_EQ(prepares_, 0);
  cluster_.run_for(kWindowMs - 500);
  EXPECT_EQ(add("id").hlc, first.hlc);
}

TEST_F(StrictFollowUps, TakeNoRequestIdWhileAReplicaMayBeOfAnEarlierRelease) {
  cluster_.processes().crash(node(2), Disk::kKept);
  cluster_.processes().crash(node(0), Disk::kKept);
  cluster_.processes().start(node(0));
  cluster_.run_for(1000);
  expect_a_new_ballot();
  add("id");
  EXPECT_GT(prepares_, 0);
}

// The parameter: how far the coordinator's clock is ahead. The third node is down, so nobody can tell which clock is wrong.
class OneWrongClock : public StrictTest, public ::testing::WithParamInterface<std::int64_t> {
 protected:
  OneWrongClock() {
    cluster_.processes().crash(node(2), Disk::kKept);
    cluster_.run_for(1000);
  }
  std::size_t node(std::size_t place) {
    return cluster_.ring().replicas(Partition{0})[place].value;
  }
  void set_clock(std::int64_t ahead_ms) {
    cluster_.clocks().set_wall_offset(node(0), ahead_ms);
    cluster_.run_for(1000);
  }
  std::string tell(std::vector<std::string> args) {
    return redis::say(cluster_.clients().strict_command_now(node(0), std::move(args)));
  }
  WriteResult take(const std::string& key) {
    return cluster_.clients().write_now(
        node(0), key, "me", {.token = {}, .condition = Condition::kAbsent, .ttl_ms = 10'000});
  }
  std::string in_ten_seconds() {
    return std::to_string(cluster_.clocks().wall(node(1)).ms + 10'000);
  }

  void take_all() {
    EXPECT_EQ(take("strict:a").outcome, Outcome::kApplied);
    EXPECT_EQ(tell({"SET", "strict:b", "1", "NX", "PX", "10000"}), "OK");
    EXPECT_EQ(tell({"SET", "strict:c", "1", "NX", "PXAT", in_ten_seconds()}), "OK");
    EXPECT_EQ(tell({"SET", "strict:d", "1"}), "OK");
    EXPECT_EQ(tell({"PEXPIREAT", "strict:d", in_ten_seconds()}), "1");
  }
  void expect_all_held() {
    for (const char* key : {"strict:a", "strict:b", "strict:c", "strict:d"}) {
      EXPECT_EQ(take(key).code, absl::StatusCode::kAlreadyExists) << key;
      EXPECT_EQ(tell({"SETNX", key, "other"}), "0") << key;
      EXPECT_GE(cluster_.clients().strict_command_now(node(0), {"PTTL", key}).number, 0) << key;
    }
  }
};
INSTANTIATE_TEST_SUITE_P(Strict, OneWrongClock, ::testing::Values(3'600'000, -3'600'000));

TEST_P(OneWrongClock, EndsNoLock) {
  take_all();
  set_clock(GetParam());
  EXPECT_EQ(tell({"INCR", "strict:b"}), "2");
  cluster_.run_for(8000);
  expect_all_held();
  set_clock(0);
  cluster_.run_for(5000);
  EXPECT_EQ(cluster_.inspect().expired(node(1)), 0U);
  EXPECT_EQ(tell({"EXISTS", "strict:b"}), "0");
}

TEST_P(OneWrongClock, EndsNoLockBeforeOtherClocksAreHeard) {
  take_all();
  cluster_.processes().crash(node(0), Disk::kKept);
  cluster_.clocks().set_wall_offset(node(0), GetParam());
  cluster_.processes().start(node(0));
  ASSERT_TRUE(cluster_.run_until(
      [&] { return cluster_.inspect().status(node(0)).peers[node(1)].up; }, 5000));
  expect_all_held();
}

TEST_P(OneWrongClock, ShortensNoLockThatItGivesOut) {
  set_clock(GetParam());
  take_all();
  set_clock(0);
  cluster_.run_for(8000);
  expect_all_held();
}

TEST_F(StrictTest, WhatExpiresIsDeletedWhileAReplicaIsDown) {
  const auto replicas = cluster_.ring().replicas(Partition{0});
  for (const NodeIndex down : replicas) {
    cluster_.processes().crash(down.value, Disk::kKept);
    const std::size_t up = (down.value + 1U) % 3;
    cluster_.clocks().set_wall_offset(up,
                                      300);  // it finds the value expired before a majority does
    cluster_.run_for(1000);
    ASSERT_EQ(cluster_.clients().write_now(up, kLock, "me", {.token = {}, .ttl_ms = 1000}).outcome,
              Outcome::kApplied);
    cluster_.run_for(2500);
    EXPECT_EQ(cluster_.inspect().expired(up), 0U);
    cluster_.clocks().set_wall_offset(up, 0);
    cluster_.processes().start(down.value);
    ASSERT_TRUE(rests());
  }
}

TEST_F(StrictTest, ClientsAreServedWhileManyKeysExpire) {
  for (int i = 0; i < 200; ++i)
    cluster_.clients().write(0, "strict:" + std::to_string(i), "v", {.token = {}, .ttl_ms = 3000});
  cluster_.run_for(3000);
  for (const Instant until = after_ms(cluster_.now(), 300); cluster_.now() < until;)
    ASSERT_EQ(cluster_.clients().read_now(0, kLock).message, "");
  EXPECT_EQ(cluster_.inspect().expired(0), 0U);
}

class LargeValuesThatExpire : public StrictTest {
 protected:
  LargeValuesThatExpire() { cluster_.run_for(10'000); }

  void write_and_wait_until_just_before_their_end() {
    const std::string large(1 << 20, 'v');
    const Instant end = after_ms(cluster_.now(), 5000);
    const auto left_ms = [&] { return elapsed_us(cluster_.now(), end) / 1000; };
    for (int i = 0; i < 40; ++i) {
      const WriteOptions until_then{.token = {}, .ttl_ms = left_ms()};
      ASSERT_EQ(
          cluster_.clients().write_now(0, "strict:" + std::to_string(i), large, until_then).outcome,
          Outcome::kApplied);
    }
    cluster_.run_for(left_ms() - 100);
  }
  void expect_at_a_time_at_most(std::uint64_t limit) {
    std::uint64_t most = 0;
    for (int ms = 0; ms < 5000; ++ms) {
      cluster_.run_for(1);
      for (std::size_t node = 0; node < 3; ++node)
        most = std::max(most, cluster_.inspect().status(node).pending_requests);
    }
    EXPECT_THAT(most, ::testing::AllOf(::testing::Gt(0U), ::testing::Le(limit)));
    EXPECT_EQ(cluster_.inspect().expired(0), 0U);
  }
};

TEST_F(LargeValuesThatExpire, TakeTurns) {
  write_and_wait_until_just_before_their_end();
  expect_at_a_time_at_most(12);
}

TEST_F(LargeValuesThatExpire, TakeTurnsWhenAMajorityReturns) {
  cluster_.network().isolate(2);
  cluster_.run_for(100);
  write_and_wait_until_just_before_their_end();
  cluster_.network().isolate(1);
  cluster_.run_for(3000);
  cluster_.network().heal_all();
  expect_at_a_time_at_most(36);  // they are overdue, so all three replicas ask the coordinator
}

TEST_F(StrictTest, ALargeValueOnASlowLineIsProposedOnce) {
  cluster_.run_for(10'000);
  const auto coordinator = cluster_.ring().replicas(Partition{0}).front().value;
  const auto is_proposal = [](const Message& message) {
    return std::holds_alternative<StrictAccept>(message.body);
  };
  const std::size_t others[] = {(coordinator + 1U) % 3, (coordinator + 2U) % 3};
  for (const std::size_t other : others) cluster_.network().hold(coordinator, other, is_proposal);
  const std::uint64_t id = cluster_.clients().write(coordinator, kLock, std::string(2 << 20, 'v'),
                                                    {.timeout_ms = 2000, .token = {}});
  cluster_.run_for(800);
  for (const std::size_t other : others) cluster_.network().unclog(coordinator, other);
  ASSERT_TRUE(
      cluster_.run_until([&] { return cluster_.clients().write_result(id) != nullptr; }, 2000));
  EXPECT_EQ(cluster_.clients().write_result(id)->outcome, Outcome::kApplied);
  EXPECT_EQ(cluster_.inspect().status(coordinator).strict.proposals, 1U);
}

TEST_F(StrictTest, WithoutAMajorityTheRefusalWaitsForNothing) {
  cluster_.network().isolate(1);
  cluster_.run_for(100);
  const std::uint64_t id = cluster_.clients().write(1, kLock, "me");
  cluster_.run_for(1);
  ASSERT_NE(cluster_.clients().write_result(id), nullptr);
  EXPECT_EQ(cluster_.clients().write_result(id)->outcome, Outcome::kNotApplied);
  EXPECT_THAT(cluster_.clients().write_result(id)->message, HasSubstr("needs a majority"));
  EXPECT_EQ(cluster_.inspect().status(1).strict.refused, 1U);
}

TEST_F(StrictTest, FullDisksRefuseValuesAndTakeDeletes) {
  cluster_.nodes().set_low_disk(cluster_.ring().replicas(Partition{0}).front().value, "full");
  EXPECT_EQ(cluster_.clients().write_now(0, kLock, "a").outcome, Outcome::kApplied);
  for (std::size_t node = 0; node < 3; ++node) cluster_.nodes().set_low_disk(node, "full");
  EXPECT_EQ(cluster_.clients().write_now(0, kLock, "b").outcome, Outcome::kNotApplied);
  EXPECT_EQ(ask({"GET", kLock}), "\"a\"");
  EXPECT_EQ(ask({"DEL", kLock}), "1");
}

TEST_F(StrictTest, AReadAtAFullDiskWritesNothingThere) {
  const auto replicas = cluster_.ring().replicas(Partition{0});
  const std::size_t full = replicas[0].value;
  cluster_.network().isolate(full);
  cluster_.run_for(5000);
  ASSERT_EQ(cluster_.clients().write_now(replicas[1].value, kLock, "a").outcome, Outcome::kApplied);
  cluster_.nodes().set_low_disk(full, "full", 60'000);
  cluster_.network().heal_all();
  cluster_.run_for(5000);
  const std::uint64_t position = cluster_.disks().engine(full).position();
  EXPECT_EQ(cluster_.clients().read_now(full, kLock).items.at(0).versions.at(0).value, "a");
  cluster_.processes().crash(replicas[2].value, Disk::kKept);
  cluster_.run_for(5000);
  EXPECT_NE(cluster_.clients().read_now(full, kLock).code, absl::StatusCode::kOk)
      << "one vote is too few";
  EXPECT_EQ(cluster_.disks().engine(full).position(), position);
}

TEST_F(StrictTest, ANewDiskThatIsFullRecallsItsVotesLater) {
  cluster_.processes().crash(0, Disk::kWiped);
  cluster_.processes().restart(0, false);
  cluster_.nodes().set_low_disk(0, "full", 5000);
  cluster_.run_for(4000);
  EXPECT_EQ(cluster_.inspect().status(0).strict_waiting, 1U)
      << "each answer would make a commit fail";
  cluster_.run_for(4000);
  EXPECT_EQ(cluster_.inspect().status(0).strict_waiting, 0U);
}

TEST_F(StrictTest, RedisCommandsWorkOnTheSameKey) {
  EXPECT_EQ(ask({"SET", kLock, "7", "NX", "EX", "100"}), "OK");
  EXPECT_EQ(ask({"SETNX", kLock, "8"}), "0");
  EXPECT_EQ(ask({"INCR", kLock}), "8");
  EXPECT_EQ(add(0, "1").sum, 9);
  EXPECT_EQ(ask({"TTL", kLock}), "100");
  EXPECT_EQ(ask({"PERSIST", kLock}), "1");
  EXPECT_EQ(ask({"TTL", kLock}), "-1");
  EXPECT_EQ(ask({"GETDEL", kLock}), "\"9\"");
  EXPECT_THAT(ask({"HSET", kLock, "f", "v"}), HasSubstr("only strings"));
  EXPECT_EQ(ask({"EXISTS", kLock}), "0");
}

TEST_F(StrictTest, OnlyTheHolderRenewsAndReleasesALock) {
  EXPECT_EQ(ask({"SET", kLock, "a", "NX", "EX", "100"}), "OK");
  EXPECT_EQ(ask({"DELEX", kLock, "IFEQ", "b"}), "0");
  EXPECT_EQ(ask({"DELIFEQ", kLock, "b"}), "0");
  EXPECT_EQ(ask({"SET", kLock, "b", "IFEQ", "b", "EX", "200"}), "nil");
  EXPECT_EQ(ask({"SET", kLock, "a", "IFEQ", "a", "EX", "200"}), "OK");
  EXPECT_EQ(ask({"DELEX", kLock, "IFEQ", "a"}), "1");
  EXPECT_EQ(ask({"SET", kLock, "b", "NX"}), "OK");
  EXPECT_EQ(ask({"DELIFEQ", kLock, "b"}), "1");
  EXPECT_EQ(ask({"EXISTS", kLock}), "0");
}

TEST_F(StrictTest, ATransactionWatchesItsKeyAndMayUseNoOther) {
  const std::string absent = cluster_.clients().strict_command_now(2, {redis::kDigest, kLock}).text;
  EXPECT_THAT(ask(redis::encode({{}, {{"SET", kLock, "a"}, {"GET", "strict:other"}}})),
              HasSubstr("CROSSSLOT"));
  const auto count = redis::encode({{{kLock, absent}}, {{"INCR", kLock}, {"INCR", kLock}}});
  EXPECT_EQ(cluster_.clients().strict_command_now(0, count).items.at(1).number, 2);
  ask({"DEL", kLock});
  EXPECT_TRUE(cluster_.clients().strict_command_now(1, count).is_null());
}

}  // namespace
}  // namespace kv::sim::strict_test
