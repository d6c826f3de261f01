// SORT and LCS.
#include <gtest/gtest.h>

#include "node/redis/testing/multi_key.h"

namespace kv::redis::sort_test {
namespace {

TEST(Sort, TakesItsOrderFromOtherKeys) {
  Database db;
  run_any(db, "RPUSH l 3 1 2");
  run_any(db, "MSET w1 30 w2 10 w3 20");
  run_any(db, "HSET h1 name c");
  run_any(db, "HSET h2 name a");
  EXPECT_EQ(run_any(db, "SORT l"), "[\"1\" \"2\" \"3\"]");
  EXPECT_EQ(run_any(db, "SORT l DESC LIMIT 1 5"), "[\"2\" \"1\"]");
  EXPECT_EQ(run_any(db, "SORT l BY w*"), "[\"2\" \"3\" \"1\"]");
  EXPECT_EQ(run_any(db, "SORT l BY none"), "[\"3\" \"1\" \"2\"]");
  EXPECT_EQ(run_any(db, "SORT l BY h*->name ALPHA GET # GET h*->name GET w*"),
            "[\"3\" nil \"20\" \"2\" \"a\" \"10\" \"1\" \"c\" \"30\"]");
  EXPECT_EQ(run_any(db, "SORT_RO l STORE t"), "ERR syntax error");
  EXPECT_EQ(run_any(db, "SORT l BY w* STORE l"), "3");
  EXPECT_EQ(run_any(db, "LRANGE l 0 -1"), "[\"2\" \"3\" \"1\"]");
  EXPECT_EQ(run_any(db, "SORT none STORE l"), "0");
  EXPECT_EQ(run_any(db, "EXISTS l"), "0");
  EXPECT_EQ(run_any(db, "SORT h1"),
            "WRONGTYPE Operation against a key holding the wrong kind of value");
}

TEST(Sort, OfTextsHasToBeAlphabetic) {
  Database db;
  run_any(db, "SADD s b a 1");
  EXPECT_EQ(run_any(db, "SORT s"), "ERR One or more scores can't be converted into double");
  EXPECT_EQ(run_any(db, "SORT s ALPHA DESC"), "[\"b\" \"a\" \"1\"]");
  run_any(db, "ZADD z 1 b 2 a");
  EXPECT_EQ(run_any(db, "SORT z BY nosort DESC"), "[\"a\" \"b\"]");
}

TEST(Lcs, FindsWhatTwoStringsHaveInCommon) {
  Database db;
  run_any(db, "MSET a ohmytext b mynewtext");
  EXPECT_EQ(run_any(db, "LCS a b"), "\"mytext\"");
  EXPECT_EQ(run_any(db, "LCS a b LEN"), "6");
  EXPECT_EQ(run_any(db, "LCS a b IDX WITHMATCHLEN"),
            "[\"matches\" [[[4 7] [5 8] 4] [[2 3] [0 1] 2]] \"len\" 6]");
  EXPECT_EQ(run_any(db, "LCS a b IDX MINMATCHLEN 4"), "[\"matches\" [[[4 7] [5 8]]] \"len\" 6]");
  EXPECT_EQ(run_any(db, "LCS a none"), "\"\"");
  run_any(db, Args{"SET", "a", std::string(100'000, 'a')});
  run_any(db, Args{"SET", "b", std::string(1'000, 'a')});
  EXPECT_EQ(run_any(db, "LCS a b"),
            "ERR Insufficient memory, transient memory for LCS exceeds 67108864 bytes");
}

}  // namespace
}  // namespace kv::redis::sort_test
