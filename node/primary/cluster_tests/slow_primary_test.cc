// A single-partition database behaves like one server while its primary is slow, hands over or is replaced, and while replicas lag.
#include <gtest/gtest.h>

#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/core/testing/cluster.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/testing/say.h"

namespace kv::slow_primary_test {
namespace {

class OneServer : public testing::Test, public sim::Observer {
 protected:
  using Words = std::vector<std::string>;
  using Ids = std::vector<std::uint64_t>;

  OneServer() : cluster_(options(), this) {
    cluster_.run_for(3000);
    ask(0, "SET first 1");
    cluster_.run_for(100);
    primary_ = primary_by(0);
    for (const NodeIndex node : cluster_.ring().replicas(cluster_.keys().partition_of_redis("k")))
      if (node.value != primary_) others_.push_back(node.value);
  }
  static sim::ClusterOptions options() {
    sim::ClusterOptions options;
    options.redis_layout = BucketLayout::kSingle;
    options.partitions = 1;
    options.core.orders.leaves_at_once = 16;
    options.core.replication.page.dots = 20;
    return options;
  }

  bool on_reply(const ClientReply& reply) override {
    const auto* command = std::get_if<ClientCommandReply>(&reply);
    if (command != nullptr) replies_.emplace(command->id, *command);
    return command != nullptr;
  }

  void on_commit(std::size_t node, const storage::WriteBatch&) override { ++commits_.at(node); }

  // Commands of one connection, separated by "|", without waiting for answers.
  Ids send(std::size_t node, const std::string& pipeline, Level level = Level::kOne,
           sim::CommandOptions how = {}) {
    how.connection = ++connections_;
    how.is_patient = true;
    Ids ids;
    for (const auto line : absl::StrSplit(pipeline, '|')) {
      Words args = absl::StrSplit(line, ' ');
      ids.push_back(
          cluster_.clients().command(node, std::move(args), kRedisPatienceMs, level, {}, how));
    }
    return ids;
  }
  std::string answers(const Ids& ids) {
    Words all;
    for (const std::uint64_t id : ids) {
      if (!cluster_.run_until([&] { return replies_.contains(id); }, 60'000)) return "no answer";
      const RedisReply& reply = replies_.at(id).reply;
      const bool is_lost = reply.is_error() && failure_of(reply) == RedisFailure::kLost;
      all.push_back(is_lost ? "lost" : redis::say(reply));
    }
    return absl::StrJoin(all, "|");
  }
  std::string ask(std::size_t node, const std::string& pipeline, Level level = Level::kOne) {
    return answers(send(node, pipeline, level));
  }
  std::size_t primary_by(std::size_t node) {
    const std::uint64_t id = cluster_.clients().control(node, "k", ClientControl::FindPrimary{});
    answers({id});
    return static_cast<std::size_t>(replies_.at(id).reply.text.back() - '1');
  }
  static std::string numbered(const std::string& command, int count,
                              const std::string& after = "") {
    std::string all = command;
    for (int i = 0; i < count; ++i) absl::StrAppend(&all, " m", i, after);
    return all;
  }
  // What brings writes from there to there waits for unclog().
  void hold_writes(std::size_t from, std::size_t to) {
    cluster_.network().hold(from, to, [](const Message& message) {
      return is_push(message) || std::holds_alternative<SyncPage>(message.body);
    });
  }

  std::map<std::uint64_t, ClientCommandReply> replies_;
  std::vector<std::size_t> commits_ = {0, 0, 0};  // of each node
  std::uint64_t connections_ = 0;
  std::size_t primary_ = 0;
  std::vector<std::size_t> others_;  // in the order in which they would follow it
  sim::Cluster cluster_;
};

TEST_F(OneServer, APipelineKeepsItsOrderWhileThePrimaryIsSlow) {
  for (const Level level : {Level::kOne, Level::kQuorum})
    for (const std::int64_t pause_ms : {0, 300, 1400, 1900}) {
      cluster_.nodes().pause(primary_, pause_ms);
      EXPECT_EQ(ask(others_[0], "SET k 5|GET k|INCR k|DEL k|GET k|HSET k f v|HLEN k|DEL k", level),
                "OK|\"5\"|6|1|nil|1|1|1")
          << pause_ms;
      EXPECT_EQ(ask(others_[1], "EXISTS k"), "0");
    }
}

TEST_F(OneServer, APipelineKeepsItsOrderWhenMessagesOvertakeEachOther) {
  cluster_.network().set_faults(
      {.repeated_permille = 100, .reordered = true, .max_delay_us = 3000});
  for (int round = 0; round < 30; ++round)
    EXPECT_EQ(ask(round % 3U, "GET k|APPEND k a|APPEND k b|GET k|APPEND k c|GET k|DEL k"),
              "nil|1|2|\"ab\"|3|\"abc\"|1");
}

TEST_F(OneServer, AWriteDoesNotOvertakeAReadThatTakesLong) {
  ask(primary_, numbered("SADD large", 200));
  for (std::size_t node = 0; node < 3; ++node) {
    const Ids ids = send(node, "SET k v|SMEMBERS large|GET k|DEL k");
    answers(ids);
    EXPECT_EQ(replies_.at(ids[1]).reply.items.size(), 200U);
    EXPECT_EQ(answers({ids[2], ids[3]}), "\"v\"|1");
  }
}

TEST_F(OneServer, AReadSeesWhatWasAcknowledgedAtAnotherNodeUnlessItMayBeStale) {
  const std::size_t lagging = others_[1];
  const Ids served = send(lagging, "GET first");
  EXPECT_EQ(answers(served), "\"1\"");
  EXPECT_FALSE(replies_.at(served[0]).is_elsewhere) << "a replica that is in step serves it";
  hold_writes(primary_, lagging);
  hold_writes(others_[0], lagging);
  EXPECT_EQ(ask(others_[0], "SET k v|DEL first"), "OK|1");
  EXPECT_EQ(ask(lagging, "GET k|GET first"), "\"v\"|nil");
  EXPECT_EQ(answers(send(lagging, "GET k", Level::kOne, {.may_be_stale = true})), "nil");
  EXPECT_EQ(answers(send(lagging, "GET k|SET k own|GET k", Level::kOne, {.may_be_stale = true})),
            "nil|OK|\"own\"");
}

TEST_F(OneServer, ANodeThatReturnsShowsNothingOld) {
  for (const sim::Disk disk : {sim::Disk::kKept, sim::Disk::kUnsyncedLost})
    for (const std::size_t away : {others_[0], primary_}) {
      const std::size_t stays = others_[1];
      EXPECT_EQ(ask(stays, "SET k old"), "OK");
      cluster_.run_for(1500);
      cluster_.processes().crash(away, disk);
      cluster_.run_for(1500);
      EXPECT_EQ(ask(stays, "DEL k"), "1");
      cluster_.processes().restart(away, disk == sim::Disk::kKept);
      EXPECT_EQ(ask(away, "GET k"), "nil");
      cluster_.run_for(3000);
    }
}

TEST_F(OneServer, APrimaryThatWasPausedServesNoReadBeforeItHasAsked) {
  EXPECT_EQ(ask(primary_, "SET k old"), "OK");
  cluster_.nodes().pause(primary_, 5000);
  cluster_.network().isolate(primary_);
  cluster_.run_for(3000);
  EXPECT_EQ(ask(others_[0], "SET k new"), "OK");
  const Ids read = send(primary_, "GET k");
  cluster_.run_for(2200);
  cluster_.network().heal_all();
  EXPECT_EQ(answers(read), "\"new\"");
}

TEST_F(OneServer, EachSideOfAPartitionServes) {
  cluster_.network().isolate(others_[0]);
  cluster_.run_for(3000);
  EXPECT_EQ(ask(others_[0], "GET first|INCR a"), "\"1\"|1");
  EXPECT_EQ(ask(others_[1], "GET first|INCR b"), "\"1\"|1");
}

TEST_F(OneServer, TheNextPrimaryWaitsForWhatConnectedReplicasHoldHoweverLongItTakes) {
  const std::size_t next = others_[0];
  hold_writes(primary_, next);
  hold_writes(others_[1], next);
  EXPECT_EQ(ask(primary_, "INCRBY n 100", Level::kQuorum), "100");
  cluster_.processes().crash(primary_, sim::Disk::kKept);
  cluster_.run_for(100);
  const Ids ids = send(others_[1], "INCR n");
  cluster_.run_for(8000);
  EXPECT_FALSE(replies_.contains(ids[0]));
  cluster_.network().unclog(others_[1], next);
  EXPECT_EQ(answers(ids), "101");
}

TEST_F(OneServer, TheNextPrimaryDoesNotWaitForAReplicaThatHasGone) {
  const std::size_t next = others_[0];
  hold_writes(primary_, next);
  hold_writes(others_[1], next);
  EXPECT_EQ(ask(primary_, "SET k v", Level::kQuorum), "OK");
  cluster_.processes().crash(primary_, sim::Disk::kKept);
  cluster_.run_for(100);
  const Ids ids = send(next, "INCR n");
  cluster_.run_for(1000);
  cluster_.processes().crash(others_[1], sim::Disk::kKept);
  EXPECT_EQ(answers(ids), "1");
}

TEST_F(OneServer, TheNextPrimaryGetsFromAThirdReplicaWhatItAwaitedOfOneThatHasGone) {
  const std::size_t next = others_[0];
  const std::size_t third = others_[1];
  hold_writes(primary_, next);
  hold_writes(primary_, third);
  hold_writes(third, next);
  EXPECT_EQ(ask(primary_, "INCRBY n 100"), "100");
  cluster_.clients().control(primary_, "k", ClientControl::HandOver{}, 30'000);
  cluster_.run_for(100);
  const Ids ids = send(next, "INCR n");
  cluster_.run_for(100);  // the third has said that it has nothing
  ASSERT_EQ(primary_by(third), next);
  cluster_.network().unclog(primary_, third);
  cluster_.run_for(500);
  cluster_.processes().crash(primary_, sim::Disk::kKept);
  cluster_.run_for(1000);
  cluster_.network().unclog(third, next);
  EXPECT_EQ(answers(ids), "101");
}

TEST_F(OneServer, ANodeThatIsStillTakenForThePrimarySaysThatItIsNot) {
  for (const std::size_t other : others_) cluster_.network().block(primary_, other, true);
  cluster_.clients().control(primary_, "k", ClientControl::HandOver{}, 30'000);
  cluster_.run_for(20);
  for (const std::size_t other : others_) cluster_.network().block(primary_, other, false);
  for (const std::size_t other : others_) ASSERT_EQ(primary_by(other), primary_);
  EXPECT_EQ(ask(others_[0], "INCR n"), "1");
  EXPECT_NE(primary_by(others_[1]), primary_);
}

TEST_F(OneServer, AReplicaThatIsFarBehindLeavesTheLeadToTheOneThatHasMost) {
  const std::size_t behind = others_[0];
  hold_writes(primary_, behind);
  hold_writes(others_[1], behind);
  EXPECT_EQ(ask(primary_, numbered("SADD many", 1100) + "|INCRBY n 100", Level::kQuorum),
            "1100|100");
  cluster_.processes().crash(primary_, sim::Disk::kKept);
  cluster_.run_for(100);
  EXPECT_EQ(ask(behind, "INCR n|GET n"), "101|\"101\"");
  EXPECT_EQ(primary_by(behind), others_[1]);
}

TEST_F(OneServer, NoNodeShowsAPartOfACommand) {
  const std::vector<std::pair<std::string, std::string>> commands = {
      {"RENAME new live", "SCARD live"},
      {"SUNIONSTORE live new", "SCARD live"},
      {"SORT new BY nosort STORE list", "LLEN list"},
      {numbered("MSET", 100, " v"), "EXISTS m0 m99"},
      {absl::StrCat(redis::kFlush, " "), "EXISTS live new m0 m99"}};
  for (const auto& [command, look] : commands) {
    ask(primary_, "DEL live|SADD live old|" + numbered("SADD new", 200));
    const std::string before = ask(primary_, look);
    const Ids ids = send(others_[0], command);
    Ids looks;
    for (int i = 0; i < 30; ++i) {
      for (std::size_t node = 0; node < 3; ++node) looks.push_back(send(node, look)[0]);
      cluster_.run_for(1);
    }
    EXPECT_FALSE(answers(ids).starts_with("T")) << command;
    const std::string after = ask(primary_, look);
    EXPECT_NE(before, after) << command;
    for (const std::uint64_t id : looks) {
      const std::string seen = answers({id});
      ASSERT_TRUE(seen == before || seen == after) << command << ": " << seen;
    }
  }
}

TEST_F(OneServer, ATransactionDoesNotHoldBackTheLargeCommandsBeforeIt) {
  ASSERT_EQ(ask(primary_, numbered("SADD a", 100)), "100");
  const std::string exec = absl::StrJoin(redis::encode({{}, {{"DEL", "c"}}}), " ");
  const Ids ids = send(others_[0], "SUNIONSTORE b a|SUNIONSTORE c b|" + exec + "|EXISTS b c");
  EXPECT_EQ(answers({ids[0], ids[1], ids[3]}), "100|100|1");
}

TEST_F(OneServer, AKeyDoesNotExpireBetweenTheStepsOfACommand) {
  ASSERT_EQ(ask(primary_, numbered("SADD a", 600)), "600");
  EXPECT_EQ(ask(primary_, "PEXPIRE a 2|RENAME a b"), "1|OK");
  cluster_.run_for(10);
  EXPECT_EQ(ask(primary_, "EXISTS a b"), "0");
}

TEST_F(OneServer, UpkeepTakesNothingFromACommandInParts) {
  for (const bool is_deleted_elsewhere : {false, true}) {
    const std::string at = absl::StrCat(cluster_.clocks().wall(primary_).ms + 500);
    ask(primary_, absl::StrCat(numbered("SADD a", 50), "|", numbered("SADD b", 50), "|PEXPIREAT a ",
                               at, "|PEXPIREAT b ", at));
    // Whoever has set a time deletes the key.
    if (is_deleted_elsewhere)
      answers({cluster_.clients().control(primary_, "k", ClientControl::HandOver{}, 30'000)});
    ASSERT_EQ(ask(others_[0], "EXISTS a b"), "2");
    const std::size_t primary = primary_by(others_[0]);
    ASSERT_EQ(primary != primary_, is_deleted_elsewhere);
    const Ids ids = send(primary, numbered("SDIFFSTORE difference a", 1500) + " b");
    while (!replies_.contains(ids[0])) {
      cluster_.nodes().pause(primary, 20);
      cluster_.run_for(20);
    }
    EXPECT_EQ(answers(ids), "0") << is_deleted_elsewhere;
  }
}

TEST_F(OneServer, ACrashAtAnyStepOfACommandTakesNothingFromItsSources) {
  struct Case {
    std::string fill;
    std::string command;
    std::string count;  // of the 30 elements that must not be lost
    // It needs several writes together, and the others may lack one of them until its node is back.
    bool needs_its_node = false;
  };
  const std::string set = numbered("SADD d", 30) + "|" + numbered("SADD old", 30);
  std::string sorted = "ZADD s 2 new";
  std::string counted = sorted;
  for (int i = 0; i < 30; ++i) {
    absl::StrAppend(&sorted, "|ZADD d 1 m", i);
    absl::StrAppend(&counted, "|ZINCRBY d 1 m", i);
  }
  const std::vector<Case> cases = {
      {set + "|SADD s new", "SUNIONSTORE d d s", "SINTERCARD 2 d old"},
      {set + "|" + numbered("SADD d", 20, "x"), "SINTERSTORE d old d", "SINTERCARD 2 d old"},
      {sorted, "ZUNIONSTORE d 2 s d", "ZCOUNT d 1 1"},
      {counted, "ZUNIONSTORE d 2 s d", "ZCOUNT d 1 1", true},
      {sorted + "|ZADD d 2 last", "ZRANGESTORE d d 0 29", "ZCOUNT d 1 1"},
      {set, "RENAME d s", "SUNIONSTORE old d s"},
      {numbered("RPUSH d", 30), "SORT d ALPHA STORE d", "LLEN d", true},
      {set, "ZUNIONSTORE d 1 d", "ZINTERCARD 2 d old", true}};
  for (const Case& each : cases)
    for (std::size_t steps = 1, is_done = 0; is_done == 0; ++steps) {
      SCOPED_TRACE(absl::StrCat(each.command, ", step ", steps));
      ask(0, "DEL d s old|" + each.fill, Level::kAll);
      cluster_.run_for(1000);
      const std::size_t primary = primary_by(0);
      const std::size_t last = commits_[primary] + steps;
      const Ids ids = send(primary, each.command);
      ASSERT_TRUE(cluster_.run_until(
          [&] { return commits_[primary] >= last || replies_.contains(ids[0]); }, 5000));
      is_done = replies_.count(ids[0]);
      if (steps % 2 == 0) cluster_.nodes().pause(primary, 10);  // what it has sent arrives
      if (steps % 2 == 0) cluster_.run_for(5);
      cluster_.processes().crash(primary, sim::Disk::kKept);
      cluster_.run_for(100);
      const std::string meanwhile = ask((primary + 1) % 3, each.count);
      ASSERT_TRUE(each.needs_its_node || meanwhile == "30") << meanwhile;
      cluster_.processes().restart(primary, true);
      cluster_.run_for(2000);
      ASSERT_EQ(ask(primary, each.count), "30");
    }
}

TEST_F(OneServer, ADestinationAmongTheSourcesIsReplaced) {
  for (const int size : {3, 100}) {
    ask(primary_, "DEL d|SADD s m1 new|" + numbered("SADD d", size) + "|EXPIRE d 100");
    EXPECT_EQ(ask(primary_, "SUNIONSTORE d s d|TTL d|SINTERSTORE d d s|SMEMBERS d"),
              absl::StrCat(size + 1, "|-1|2|[\"m1\" \"new\"]"));
    ask(primary_, numbered("SADD d", size) + "|ZUNIONSTORE d 1 d|ZINCRBY d 4 new");
    EXPECT_EQ(ask(primary_, "ZINTERSTORE d 2 d s|ZRANGE d 0 -1 WITHSCORES"),
              "2|[\"m1\" \"2\" \"new\" \"6\"]");
    EXPECT_EQ(
        ask(primary_, "SORT d ALPHA DESC STORE d|RPUSH d z|SORT d ALPHA STORE d|LRANGE d 0 -1"),
        "2|3|3|[\"m1\" \"new\" \"z\"]");
  }
}

// Writes that found the window full come later than those after them, by anti-entropy.
TEST_F(OneServer, RenameKeepsItsSourceUntilAnotherReplicaHasTheDestination) {
  ask(primary_, numbered("SADD new", 100), Level::kAll);
  const std::string live = cluster_.keys().stored_by_redis("live");
  for (const std::size_t other : others_)
    cluster_.network().hold(primary_, other, [live](const Message& message) {
      const auto* group = std::get_if<Group>(&message.body);
      return group != nullptr ? group->writes.find(live) != std::string::npos
                              : std::holds_alternative<SyncPage>(message.body);
    });
  send(primary_, "RENAME new live");
  cluster_.run_for(500);
  EXPECT_EQ(ask(primary_, "INCR unrelated"), "1");
  cluster_.processes().crash(primary_, sim::Disk::kWiped);
  cluster_.run_for(100);
  EXPECT_EQ(ask(others_[0], "SCARD new"), "100");
  cluster_.processes().crash(others_[1], sim::Disk::kKept);
  EXPECT_EQ(ask(others_[0], "RENAME new live|SCARD live"), "OK|100") << "alone it waits for nobody";
}

TEST_F(OneServer, RenameEndsAlthoughNoOtherReplicaTakesWrites) {
  ask(primary_, numbered("SADD new", 100), Level::kAll);
  for (const std::size_t other : others_)
    cluster_.network().hold(primary_, other, [](const Message& message) {
      return is_push(message) || std::holds_alternative<SyncPage>(message.body);
    });
  const Ids renamed = send(primary_, "RENAME new live");
  cluster_.run_for(11'000);
  EXPECT_EQ(answers(renamed), "OK");
  EXPECT_EQ(ask(primary_, "EXISTS new|SCARD live"), "0|100");
}

TEST_F(OneServer, ACommandTooLargeForOneMessageIsExecutedByThePrimaryInItsOrder) {
  const std::string value(kMaxSentBytes / 7, 'v');
  const std::string mset = numbered("MSET", 8, " " + value);
  const Ids ids = send(others_[0], "SET m0 before|" + mset + "|STRLEN m0|DEL m7");
  Ids looks;
  for (int i = 0; i < 20; ++i) {
    looks.push_back(send(others_[1], "EXISTS m1 m6")[0]);
    cluster_.run_for(1);
  }
  EXPECT_EQ(answers(ids), absl::StrCat("OK|OK|", value.size(), "|1"));
  for (const std::uint64_t id : looks) EXPECT_NE(answers({id}), "1");
}

TEST_F(OneServer, ACommandTooLargeForOneMessageFollowsAPrimaryThatStops) {
  const std::string key(kMaxSentBytes / 7, 'k');
  cluster_.nodes().pause(primary_, 100);
  const Ids ids = send(others_[1], numbered("SADD set", 8, key));
  cluster_.run_for(10);
  answers({cluster_.clients().control(primary_, "k", ClientControl::HandOver{}, 30'000)});
  EXPECT_EQ(answers(ids), "8");
}

TEST_F(OneServer, APrimaryThatStopsFinishesWhatItHasBegun) {
  ask(primary_, numbered("SADD new", 600));
  const Ids renamed = send(others_[1], "RENAME new live");
  ASSERT_TRUE(cluster_.run_until(
      [&] {
        const auto all =
            cluster_.inspect().objects(primary_, cluster_.keys().partition_of_redis("live"));
        const auto first = all.lower_bound(cluster_.keys().stored_by_redis("live"));
        return first != all.end() &&
               first->first.starts_with(cluster_.keys().stored_by_redis("live"));
      },
      1000));
  ASSERT_FALSE(replies_.contains(renamed[0]));
  const std::uint64_t left =
      cluster_.clients().control(primary_, "k", ClientControl::HandOver{}, 30'000);
  cluster_.run_for(1);
  const Ids counted = send(others_[0], "SCARD live|EXISTS new");
  EXPECT_EQ(ask(others_[0], "INCR unrelated"), "1");
  EXPECT_FALSE(replies_.contains(renamed[0])) << "other keys do not wait for it";
  answers({left});
  cluster_.run_for(5);
  cluster_.processes().crash(primary_, sim::Disk::kKept);
  EXPECT_EQ(answers(renamed), "OK");
  EXPECT_EQ(answers(counted), "600|0");
}

TEST_F(OneServer, AnAnswerThatWasLostEndsItsConnectionSoonAndAReadIsAskedAgain) {
  cluster_.network().block(primary_, others_[0], true);
  const Ids write = send(others_[0], "INCR n");
  const Ids read = send(others_[0], "GET first");
  cluster_.run_for(1500);
  cluster_.network().block(primary_, others_[0], false);
  cluster_.run_for(1500);
  EXPECT_TRUE(replies_.contains(write[0]));
  EXPECT_EQ(answers(write), "lost");
  EXPECT_EQ(answers(read), "\"1\"");
  EXPECT_EQ(ask(others_[0], "GET n"), "\"1\"");
}

TEST_F(OneServer, WhatFollowsACommandOfUnknownOutcomeIsNotExecuted) {
  cluster_.nodes().pause(primary_, 500);
  const Ids ids = send(others_[0], "INCR a|GET a", Level::kOne);
  cluster_.run_for(100);
  cluster_.processes().crash(primary_, sim::Disk::kKept);
  EXPECT_EQ(answers(ids), "lost|lost");
  --connections_;
  EXPECT_TRUE(ask(others_[0], "INCR b").starts_with("TRYAGAIN"));
  EXPECT_EQ(ask(others_[0], "EXISTS a b"), "0");
}

TEST_F(OneServer, AWriteForTheDiskSurvivesALossOfPowerEverywhere) {
  for (std::size_t node = 0; node < 3; ++node) cluster_.disks().set_sync_time(node, 50'000);
  for (int round = 1; round <= 6; ++round) {
    const Level level = round % 2 == 0 ? Level::kOne : Level::kAll;
    const Ids ids = send(round % 3U, "INCR n", level, {.durability = Durability::kDisk});
    EXPECT_EQ(answers(ids), absl::StrCat(round));
    EXPECT_EQ(replies_.at(ids[0]).acks, level == Level::kOne ? 1U : 3U);
    for (std::size_t node = 0; node < 3; ++node)
      cluster_.processes().crash(node, sim::Disk::kUnsyncedLost);
    for (std::size_t node = 0; node < 3; ++node) cluster_.processes().restart(node, false);
    cluster_.run_for(4000);
  }
}

}  // namespace
}  // namespace kv::slow_primary_test
