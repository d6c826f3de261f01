#include <gtest/gtest.h>

#include "node/redis/testing/database.h"

namespace kv::redis::sorted_sets_test {
namespace {

TEST(SortedSets, ScoresAndRanks) {
  expect({{"ZADD z 1500 ada 980 bo 1200.5 cy", "3"},
          {"ZADD z 1500 ada 990 bo", "0"},
          {"ZADD z CH 1500 ada 980 bo", "1"},
          {"ZCARD z", "3"},
          {"ZSCORE z cy", "\"1200.5\""},
          {"ZSCORE z nobody", "nil"},
          {"ZMSCORE z ada nobody", "[\"1500\" nil]"},
          {"ZRANK z bo", "0"},
          {"ZREVRANK z bo", "2"},
          {"ZREVRANK z nobody", "nil"},
          {"ZRANK z cy WITHSCORE", "[1 \"1200.5\"]"},
          {"TYPE z", "zset"},
          {"ZREM z bo bo nobody", "1"},
          {"ZCARD z", "2"},
          {"ZADD z x ada", "ERR value is not a valid float"},
          {"ZADD z nan ada", "ERR value is not a valid float"},
          {"GET z", "WRONGTYPE Operation against a key holding the wrong kind of value"}});
}

TEST(SortedSets, ScoresAreWrittenAsRedisWritesThem) {
  expect({{"ZADD z 1e5 a 0.1 b 12345678901234567 c 1e17 d 0.00001 e -inf f", "6"},
          {"ZMSCORE z a b c d e f",
           R"(["100000" "0.1" "12345678901234568" "1e+17" "1e-05" "-inf"])"}});
}

TEST(SortedSets, WordsOfZadd) {
  expect({{"ZADD z XX 1 a", "0"},
          {"ZADD z NX 1 a", "1"},
          {"ZADD z NX 2 a", "0"},
          {"ZADD z XX CH 3 a", "1"},
          {"ZADD z GT CH 2 a", "0"},
          {"ZADD z LT CH 2 a", "1"},
          {"ZADD z INCR 5 a", "\"7\""},
          {"ZADD z NX INCR 5 a", "nil"},
          {"ZADD z NX XX 1 a", "ERR XX and NX options at the same time are not compatible"},
          {"ZADD z INCR 1 a 2 b", "ERR INCR option supports a single increment-element pair"},
          {"ZADD z 1", "ERR wrong number of arguments for 'zadd' command"},
          {"ZADD z 1 a 2", "ERR syntax error"}});
}

TEST(SortedSets, RangesByRankScoreAndName) {
  expect({{"ZADD z 1 a 2 b 3 c 4 d", "4"},
          {"ZRANGE z 0 -1", "[\"a\" \"b\" \"c\" \"d\"]"},
          {"ZRANGE z 1 2 WITHSCORES", "[\"b\" \"2\" \"c\" \"3\"]"},
          {"ZREVRANGE z 0 1", "[\"d\" \"c\"]"},
          {"ZRANGE z 0 1 REV", "[\"d\" \"c\"]"},
          {"ZRANGE z 5 9", "[]"},
          {"ZRANGEBYSCORE z (1 3", "[\"b\" \"c\"]"},
          {"ZRANGEBYSCORE z -inf +inf LIMIT 1 2", "[\"b\" \"c\"]"},
          {"ZREVRANGEBYSCORE z 3 (1", "[\"c\" \"b\"]"},
          {"ZREVRANGEBYSCORE z +inf -inf LIMIT 1 1", "[\"c\"]"},
          {"ZRANGE z 3 (1 BYSCORE REV LIMIT 0 1 WITHSCORES", "[\"c\" \"3\"]"},
          {"ZCOUNT z 2 (4", "2"},
          {"ZCOUNT z 4 2", "0"},
          {"ZCOUNT z x 2", "ERR min or max is not a float"},
          {"ZADD n 0 a 0 b 0 bb 0 c", "4"},
          {"ZRANGEBYLEX n [b (c", "[\"b\" \"bb\"]"},
          {"ZRANGEBYLEX n - (bb", "[\"a\" \"b\"]"},
          {"ZREVRANGEBYLEX n + (b", "[\"c\" \"bb\"]"},
          {"ZLEXCOUNT n (a +", "3"},
          {"ZRANGEBYLEX n b c", "ERR min or max not valid string range item"},
          {"ZREMRANGEBYSCORE z 0 2", "2"},
          {"ZREMRANGEBYRANK z -1 -1", "1"},
          {"ZREMRANGEBYLEX n [a [b", "2"},
          {"ZRANGE z 0 -1", "[\"c\"]"},
          {"ZRANGE n 0 -1", "[\"bb\" \"c\"]"}});
}

TEST(SortedSets, PopTakesTheLeastOrGreatest) {
  expect({{"ZPOPMIN z", "[]"},
          {"ZADD z 1 a 2 b 3 c 4 d", "4"},
          {"ZPOPMIN z", "[\"a\" \"1\"]"},
          {"ZPOPMAX z 2", "[\"d\" \"4\" \"c\" \"3\"]"},
          {"EXPIRE z 100", "1"},
          {"ZPOPMIN z 9", "[\"b\" \"2\"]"},
          {"EXISTS z", "0"},
          {"ZADD z 1 a", "1"},
          {"TTL z", "-1"}});
}

TEST(SortedSets, AScoreCanBeAddedTo) {
  expect({{"ZINCRBY z 2 a", "\"2\""},
          {"ZINCRBY z 0.5 a", "\"2.5\""},
          {"ZINCRBY z 2 a", "\"4.5\""},
          {"ZADD z inf b", "1"},
          {"ZINCRBY z -inf b", "ERR resulting score is not a number (NaN)"},
          {"ZRANGE z 0 -1 WITHSCORES", "[\"a\" \"4.5\" \"b\" \"inf\"]"}});
}

// The order in memory follows what other replicas write, and what a restart leaves on disk.
TEST(SortedSets, ReplicasAddToAScoreAtOnce) {
  Database a(0, 2);
  Database b(1, 2);
  ASSERT_EQ(a.run("ZADD z 10 ada 20 bo"), "2");
  b.apply(a.deltas());
  EXPECT_EQ(b.run("ZRANGE z 0 -1"), "[\"ada\" \"bo\"]");
  ASSERT_EQ(a.run("ZINCRBY z 7 ada"), "\"17\"");
  const std::vector<Delta> from_a = a.deltas();
  ASSERT_EQ(b.run("ZINCRBY z 5 ada"), "\"15\"");
  const std::vector<Delta> from_b = b.deltas();
  a.apply(from_b);
  b.apply(from_a);
  for (Database* db : {&a, &b})
    EXPECT_EQ(db->run("ZRANGE z 0 -1 WITHSCORES"), "[\"bo\" \"20\" \"ada\" \"22\"]");
  a.run("ZREM z bo");
  b.apply(a.deltas());
  EXPECT_EQ(b.run("ZCARD z"), "1");
}

}  // namespace
}  // namespace kv::redis::sorted_sets_test
