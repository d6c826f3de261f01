#include "jepsen-style-tests/checkers/redis/one_order.h"

#include <gtest/gtest.h>

#include "absl/strings/str_split.h"
#include "jepsen-style-tests/workloads/commands.h"
#include "node/base/rng.h"

namespace kv::check::one_order_test {
namespace {

constexpr std::uint64_t kDataTypes = 11;  // of the workload

// "INCRBY n 1" from 10 to 20: "1".
Asked asked(std::int64_t start_ms, std::int64_t end_ms, const std::string& commands,
            std::string answer) {
  Asked all{.answer = std::move(answer), .start_us = start_ms * 1000, .end_us = end_ms * 1000};
  for (const absl::string_view command : absl::StrSplit(commands, ", "))
    all.commands.push_back(absl::StrSplit(command, ' '));
  return all;
}

Asked unknown(std::int64_t start_ms, const std::string& command) {
  Asked all = asked(start_ms, start_ms, command, "");
  all.is_known = false;
  return all;
}

Asked on(std::uint64_t connection, Asked command) {
  command.connection = connection;
  return command;
}

void expect_order(const std::vector<Asked>& all, std::int64_t clocks_apart_ms = 0) {
  const Search search = look_for_order(all, clocks_apart_ms);
  EXPECT_EQ(search.order, Order::kFound) << search.why_none;
}
void expect_none(const std::vector<Asked>& all, std::int64_t clocks_apart_ms = 0) {
  EXPECT_EQ(look_for_order(all, clocks_apart_ms).order, Order::kNone) << in_words(all.back());
}

TEST(OneOrder, CommandsThatOverlapMayHaveAnyOrder) {
  const Asked first = asked(0, 10, "INCRBY n 1", "2");
  expect_order({first, asked(5, 20, "INCRBY n 1", "1")});
  expect_none({first, asked(11, 20, "INCRBY n 1", "1")});
  expect_none({first, asked(5, 20, "INCRBY n 1", "2")});
}

TEST(OneOrder, AResetCounterBeginsAnew) {
  const std::vector<Asked> all{asked(0, 1, "INCRBY n 5", "5"), asked(2, 3, "DEL n", "1")};
  const auto with = [&](const char* answer) {
    std::vector<Asked> more = all;
    more.push_back(asked(4, 5, "INCRBY n 1", answer));
    return more;
  };
  expect_order(with("1"));
  expect_none(with("6"));
}

TEST(OneOrder, WhatIsNotKnownMayHaveHappenedLater) {
  const Asked lost = unknown(0, "SET k v");
  expect_order({lost, asked(5, 6, "GET k", "nil"), asked(7, 8, "GET k", "v")});
  expect_order({lost, asked(5, 6, "GET k", "nil")});
  expect_none({lost, asked(5, 6, "GET k", "v"), asked(7, 8, "GET k", "nil")});
}

TEST(OneOrder, AReadSeesWhatWasAcknowledgedBeforeIt) {
  const Asked first = asked(0, 1, "SET k a", "OK");
  expect_none({first, asked(2, 3, "SET k b", "OK"), asked(4, 5, "GET k", "a")});
  expect_order({first, asked(2, 5, "SET k b", "OK"), asked(4, 5, "GET k", "a")});
}

TEST(OneOrder, APipelineKeepsItsOrder) {
  const Asked set = asked(0, 1, "SET k v", "OK");
  const Asked get = asked(2, 9, "GET k", "nil");
  const Asked del = asked(2, 9, "DEL k", "1");
  expect_none({set, on(1, get), on(1, del)});
  expect_order({set, on(1, del), on(1, get)});
  expect_order({set, on(1, get), on(2, del)});
}

TEST(OneOrder, WhatIsLostOfAPipelineKeepsItsOrder) {
  const Asked first = on(1, unknown(0, "RPUSH l a"));
  const Asked second = on(1, unknown(0, "RPUSH l b"));
  for (const char* shown : {"[]", "[a]", "[b]", "[a b]"})
    expect_order({first, second, asked(5, 6, "LRANGE l 0 -1", shown)});
  for (const char* shown : {"[b a]", "[a a]"})
    expect_none({first, second, asked(5, 6, "LRANGE l 0 -1", shown)});
  expect_none({first, on(1, asked(0, 1, "RPUSH l b", "1")), asked(5, 6, "LLEN l", "2")});
}

TEST(OneOrder, ASlowWriteTakesEffectOnce) {
  expect_none({asked(0, 500, "SET k a", "OK"), asked(100, 101, "GET k", "a"),
               asked(102, 103, "SET k b", "OK"), asked(600, 601, "GET k", "a")});
}

TEST(OneOrder, AKeyGoesAtItsTimeAndNotWithTheNextValue) {
  const Asked set = asked(0, 1, "SET k v PX 300", "OK");
  expect_order({set, asked(290, 291, "GET k", "v"), asked(310, 311, "GET k", "nil")});
  expect_none({set, asked(290, 291, "GET k", "nil")});
  expect_none({set, asked(310, 311, "GET k", "v")});
  expect_none({set, asked(2, 3, "SET k w", "OK"), asked(400, 401, "GET k", "nil")});
  expect_order({asked(0, 200, "SET k v PX 300", "OK"), asked(490, 491, "GET k", "v")});
}

TEST(OneOrder, AnExpiredKeyComesBackOnlyAsFarAsClocksDiffer) {
  const Asked set = asked(0, 1, "SET k v PX 300", "OK");
  const std::vector<Asked> back{set, on(1, asked(280, 320, "GET k", "nil")),
                                on(1, asked(280, 320, "DEL k", "1"))};
  expect_none(back);
  expect_order(back, 50);
  expect_none({set, asked(200, 201, "GET k", "nil")}, 50);
  expect_none({set, asked(400, 401, "GET k", "v")}, 50);
}

TEST(OneOrder, WhatWasUnderWayAtTheEndMayHaveBeenExecuted) {
  const std::vector<Asked> all{asked(0, 9, "INCR n", "7"), asked(1, 2, "INCR n", "2"),
                               asked(6, 7, "GET n", "nil")};
  expect_order(until(all, 5'000));
  expect_none(until(all, 8'000));
}

TEST(OneOrder, ARandomMemberIsOneThatWasThere) {
  const Asked add = asked(0, 1, "SADD s a b c", "3");
  expect_order({add, asked(2, 3, "SPOP s", "b"), asked(4, 5, "SMEMBERS s", "[a c]")});
  expect_order({add, asked(2, 3, "SPOP s 2, SPOP s", "[[c a] b]")});
  expect_none({add, asked(2, 3, "SPOP s", "b"), asked(2, 3, "SPOP s", "b")});
  expect_order({add, asked(2, 3, "SRANDMEMBER s -2", "[c c]")});
  for (const char* answer : {"[c c]", "[c]", "[a d]", "[a b c]", "nil"})
    expect_none({add, asked(2, 3, "SRANDMEMBER s 2", answer)});
}

TEST(OneOrder, AnUnansweredPopMayHaveTakenAnyMember) {
  const Asked add = asked(0, 1, "SADD s a b c", "3");
  for (const char* left : {"[a b]", "[a c]", "[b c]", "[a b c]"})
    expect_order({add, unknown(2, "SPOP s"), asked(4, 5, "SMEMBERS s", left)});
  expect_none({add, unknown(2, "SPOP s"), asked(4, 5, "SMEMBERS s", "[a]")});
  expect_order({add, unknown(2, "SPOP s 2"), asked(4, 5, "SMEMBERS s", "[a]")});
}

TEST(OneOrder, ATimeToLiveFitsTheTimesOfBothCommands) {
  const Asked set = asked(0, 10, "SET k v PX 300", "OK");
  for (const char* left : {"190", "210"}) expect_order({set, asked(100, 110, "PTTL k", left)});
  for (const char* left : {"180", "220", "-1", "-2"})
    expect_none({set, asked(100, 110, "PTTL k", left)});
  expect_order({set, asked(100, 110, "PTTL k", "220")}, 50);
  expect_none({set, asked(100, 110, "TTL k", "1")});
}

TEST(OneOrder, ADumpHoldsTheLatestValue) {
  const Asked set = asked(0, 1, "SET k 700", "OK");
  expect_order({set, asked(2, 3, "DUMP k", "%00%03700%09%00")});
  for (const char* payload : {"%00%03600%09%00", "nil"})
    expect_none({set, asked(2, 3, "DUMP k", payload)});
}

TEST(OneOrder, ItSaysWhatCannotFollow) {
  const std::string why =
      look_for_order({asked(0, 1, "INCR n", "1"), asked(2, 3, "INCR n", "1")}, 0).why_none;
  EXPECT_NE(why.find("INCR n: 1, not 2"), std::string::npos) << why;
}

// Four connections wait for eight commands each, again and again. The second half of one pipeline gets no answer.
std::vector<Asked> pipelined(const workload::SharedKeys& keys) {
  constexpr std::size_t kConnections = 4;
  constexpr std::size_t kDepth = 8;
  Rng rng(keys.type);
  OneServer server;
  std::vector<Asked> all;
  for (std::size_t round = 0; round < 4; ++round) {
    const auto start_us = static_cast<std::int64_t>(1000 * round);
    std::vector<std::size_t> done(kConnections);
    for (std::size_t left = kConnections * kDepth; left > 0;) {
      const std::size_t i = rng.below(kConnections);
      if (done[i] == kDepth) continue;
      --left;
      const auto command = workload::make_command(keys, rng.next(), 100 * (1 + all.size()));
      all.push_back({.commands = {command},
                     .answer = server.run(command, {start_us / 1000, start_us / 1000}),
                     .is_known = ++done[i] <= kDepth / 2 || round != 2 || i != 0,
                     .start_us = start_us,
                     .end_us = start_us + 999,
                     .connection = 1 + round * kConnections + i});
    }
  }
  return all;
}

TEST(OneOrder, ItFindsTheOrderOfDeepPipelinesOfEveryType) {
  for (std::uint64_t type = 0; type < kDataTypes; ++type)
    expect_order(pipelined({"k", type, workload::Repertoire::kOfCore}));
}

TEST(OneOrder, WhatItSaysHasChangedNothingHasNot) {
  for (std::uint64_t type = 0; type < kDataTypes; ++type) {
    OneServer server;
    for (std::uint64_t i = 1; i < 5000; ++i) {
      const auto command =
          workload::make_command({"k", type, workload::Repertoire::kOfCore}, i, 100 * i);
      const std::string before = server.state();
      const std::string answer = server.run(command, {});
      EXPECT_TRUE(!OneServer::has_changed_nothing(command, answer) || server.state() == before)
          << command[0] << ": " << answer;
    }
  }
}

TEST(OneOrder, WhatChangesNothingNowMayChangeSomethingLater) {
  expect_order({asked(0, 1, "SET k 0", "OK"), asked(2, 9, "SET k 0", "OK"),
                asked(2, 9, "DEL k", "1"), asked(10, 11, "GET k", "0")});
}

TEST(OneOrder, NothingComesBetweenCommandsOfATransaction) {
  const Asked move = asked(0, 9, "RPOPLPUSH a b, LRANGE b 0 -1", "[x [x]]");
  const Asked push = asked(0, 1, "RPUSH a x", "1");
  expect_order({push, move, asked(0, 9, "LPOP b", "x")});
  expect_none(
      {push, asked(0, 9, "RPOPLPUSH a b, LRANGE b 0 -1", "[x []]"), asked(0, 9, "LPOP b", "x")});
}

TEST(OneOrder, AServerAnswersAsRedisDoes) {
  OneServer server;
  const auto run = [&](const std::string& command) {
    return server.run(absl::StrSplit(command, ' '), {});
  };
  for (const auto& [command, answer] : std::vector<std::pair<std::string, std::string>>{
           {"SET k v NX", "OK"},
           {"SET k w NX", "nil"},
           {"GETSET k 7", "v"},
           {"INCRBY k 2", "9"},
           {"SADD k m", "error"},
           {"MSETNX j 1 k 1", "0"},
           {"EXISTS j", "0"},
           {"RENAME k j", "OK"},
           {"RENAME k j", "error"},
           {"HSET h f x", "1"},
           {"HINCRBY h f 1", "error"},
           {"HINCRBY h n 2", "2"},
           {"HGETALL h", "[f x n 2]"},
           {"HDEL h f", "1"},
           {"SADD s b", "1"},
           {"SADD s a", "1"},
           {"SMEMBERS s", "[a b]"},
           {"SREM s a", "1"},
           {"SREM s b", "1"},
           {"EXISTS s", "0"},
           {"LPUSH l a", "1"},
           {"RPUSH l b", "2"},
           {"RPOP l", "b"},
           {"RPOPLPUSH l l", "a"},
           {"LPOP l", "a"},
           {"LPOP l", "nil"},
           {"EXISTS l", "0"},
           {"MSET a 1 b 2", "OK"},
           {"DEL a b c", "2"},
           {"PEXPIRE a 9", "0"},
           {"XLEN x", "0"},
           {"XADD x 0-* f a", "0-1"},
           {"XADD x 0-* f b", "0-2"},
           {"XRANGE x - +", "[[0-1 [f a]] [0-2 [f b]]]"},
           {"XREADGROUP GROUP g c COUNT 1 STREAMS x >", "error"},
           {"XGROUP CREATE x g 0 MKSTREAM", "OK"},
           {"XGROUP CREATE x g 0 MKSTREAM", "error"},
           {"XREADGROUP GROUP g c COUNT 1 STREAMS x >", "[[x [[0-1 [f a]]]]]"},
           {"XACK x g 0-1", "1"},
           {"XACK x g 0-1", "0"},
           {"XDEL x 0-2", "1"},
           {"XLEN x", "1"},
           {"XREADGROUP GROUP g c COUNT 1 STREAMS x >", "nil"},
           {"XDEL x 0-1", "1"},
           {"EXISTS x", "1"},
           {"LPUSH x a", "error"},
           {"SET t 1 XX", "nil"},
           {"APPEND t 0", "1"},
           {"APPEND t 1", "2"},
           {"INCR t", "error"},
           {"EXPIRE t 1", "1"},
           {"SETRANGE t 0 7", "2"},
           {"COPY t u", "1"},
           {"PERSIST u", "1"},
           {"MGET u h nothing", "[71 nil nil]"},
           {"SADD s a b c", "3"},
           {"SMOVE s s2 c", "1"},
           {"SUNIONSTORE u s s2", "3"},
           {"SDIFF u s", "[c]"},
           {"SINTERSTORE u s s2", "0"},
           {"TYPE u", "none"},
           {"RPUSH l c a b a", "4"},
           {"LREM l 0 a", "2"},
           {"LINSERT l BEFORE b d", "3"},
           {"SORT l ALPHA STORE l2", "3"},
           {"LMOVE l2 l LEFT RIGHT", "b"},
           {"LTRIM l 1 2", "OK"},
           {"LRANGE l 0 -1", "[d b]"},
           {"ZADD z 10 a 9 b 1 c", "3"},
           {"ZINCRBY z 9 c", "10"},
           {"ZRANGESTORE z2 z 0 1", "2"},
           {"ZRANGE z2 0 -1 WITHSCORES", "[b 9 a 10]"},
           {"ZPOPMAX z", "[c 10]"},
           {"ZREMRANGEBYSCORE z 0 9", "1"},
           {"ZINTERSTORE z 2 z z2 AGGREGATE MAX", "1"},
           {"SETBIT b 9 1", "0"},
           {"BITOP XOR b2 b b", "2"},
           {"BITCOUNT b2", "0"},
           {"PFADD p a b", "1"},
           {"PFMERGE q p", "OK"},
           {"PFADD q a", "0"},
           {"PFCOUNT p q", "2"},
           {"INCRBYFLOAT f 0.5", "0.5"},
           {"PEXPIREAT f 4102444800000 GT", "0"},
           {"PEXPIREAT f 4102444800000 LT", "1"},
           {"EXPIRETIME f", "4102444800"},
           {"EXPIREAT f 1", "1"},
           {"TTL f", "-2"},
           {"BITFIELD f INCRBY u5 2 33", "[1]"},
           {"BITPOS f 1", "6"},
           {"RESTORE f 0 OF list a b c", "error"},
           {"RESTORE f 0 REPLACE OF list a b c", "OK"},
           {"LMPOP 2 nothing f RIGHT COUNT 2", "[f [c b]]"},
           {"BLPOP f 0.002", "[f a]"},
           {"ZADD n 0 a 0 b 0 c", "3"},
           {"ZREVRANGEBYLEX n [b - LIMIT 0 5", "[b a]"},
           {"ZMPOP 2 nothing n MAX", "[n [[c 0]]]"},
           {"GEOADD g 13.361389 38.115556 Palermo 15.087269 37.502669 Catania", "2"},
           {"ZSCORE g Palermo", "3479099956230698"},
           {"GEOHASH g Palermo", "[sqc8b49rny0]"},
           {"GEODIST g Palermo Catania km", "166.274"},
           {"GEORADIUS_RO g 15 37 100 km", "[Catania]"},
           {"XADD x 0-* f c", "0-3"},
           {"XREADGROUP GROUP g c COUNT 1 STREAMS x >", "[[x [[0-3 [f c]]]]]"},
           {"XCLAIM x g d 0 0-3 JUSTID", "[0-3]"},
           {"XPENDING x g", "[1 0-3 0-3 [[d 1]]]"},
           {"FLUSHDB", "OK"},
           {"EXISTS x g", "0"}})
    EXPECT_EQ(run(command), answer) << command;
}

}  // namespace
}  // namespace kv::check::one_order_test
