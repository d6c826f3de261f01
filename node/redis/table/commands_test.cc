// What commands answer and change, as Redis does it; and what becomes of what several replicas write at once.
#include "node/redis/table/commands.h"

#include <gtest/gtest.h>

#include <limits>

#include "node/base/limits.h"
#include "node/redis/testing/database.h"

namespace kv::redis::commands_test {
namespace {

const std::string kWrongType = "WRONGTYPE Operation against a key holding the wrong kind of value";
const std::string kNoNumber = "ERR value is not an integer or out of range";

// One after another, on an empty database.
// ---- Strings --------------------------------------------------------------------------------------------------------

TEST(Strings, SetAndGet) {
  expect({{"GET k", "nil"},
          {"SET k v", "OK"},
          {"GET k", "\"v\""},
          {"SET k w GET", "\"v\""},
          {"GETSET k x", "\"w\""},
          {"STRLEN k", "1"},
          {"GETDEL k", "\"x\""},
          {"EXISTS k", "0"},
          {"GETDEL k", "nil"}});
}

// The replies are those of Redis 8.8, and for DELIFEQ those of Valkey 9.
TEST(Strings, ConditionalDeletes) {
  expect({{"DELEX k IFNE a", "0"},
          {"DELIFEQ k a", "0"},
          {"DIGEST k", "nil"},
          {"SET k hello", "OK"},
          {"DIGEST k", "\"9555e8555c62dcfd\""},
          {"DELIFEQ k Hello", "0"},
          {"DELEX k IFEQ other", "0"},
          {"DELEX k IFNE hello", "0"},
          {"DELEX k IFDEQ 0000000000000000", "0"},
          {"DELEX k IFDNE 9555e8555c62dcfd", "0"},
          {"DELEX k IFDNE 95", "ERR must be exactly 16 hexadecimal characters"},
          {"DELEX k IFEQ", "ERR wrong number of arguments for 'delex' command"},
          {"DELEX k IF hello", "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"},
          {"EXISTS k", "1"},
          {"INCRBY n 7", "7"},
          {"DELIFEQ n 07", "0"},
          {"DELIFEQ n 7", "1"},
          {"SADD s a", "1"},
          {"DELIFEQ s a", kWrongType},
          {"DIGEST s", kWrongType},
          {"DELEX s IFNE a", "ERR Key should be of string type if conditions are specified"},
          {"DELEX s", "1"},
          {"EXISTS s", "0"}});
  for (const char* release : {"DELIFEQ k hello", "DELEX k ifeq hello", "DELEX k IFNE other",
                              "DELEX k IFDEQ 9555E8555C62DCFD", "DELEX k IFDNE 0000000000000000"})
    expect({{"SET k hello EX 100", "OK"}, {release, "1"}, {"TTL k", "-2"}});
}

TEST(Strings, SetComparesTheValue) {
  expect({{"SET k v IFEQ v", "nil"},
          {"SET k hello IFNE v", "OK"},
          {"SET k v IFEQ other GET", "\"hello\""},
          {"SET k v IFDNE 9555e8555c62dcfd", "nil"},
          {"SET k v IFDEQ 9555e8555c62dcfd", "OK"},
          {"SET k v IFEQ v EX 100", "OK"},
          {"TTL k", "100"},
          {"SET k w XX IFEQ v", "ERR syntax error"},
          {"SET k w IFEQ v IFNE w", "ERR syntax error"},
          {"SADD s a", "1"},
          {"SET s v IFNE a", kWrongType}});
}

TEST(Strings, ConditionsOfSet) {
  expect({{"SET k a XX", "nil"},
          {"SET k a NX", "OK"},
          {"SET k b NX", "nil"},
          {"SET k b nx get", "\"a\""},
          {"SET k b XX", "OK"},
          {"SETNX k c", "0"},
          {"GET k", "\"b\""},
          {"SET k c NX XX", "ERR syntax error"},
          {"SET k c EX 0", "ERR invalid expire time in 'set' command"},
          {"SET k c EX x", kNoNumber},
          {"SET k c EX 9223372036854775807", "ERR invalid expire time in 'set' command"},
          {"SET k c EX 5 KEEPTTL", "ERR syntax error"},
          {"SET k c what", "ERR syntax error"},
          {"GET k", "\"b\""}});
}

TEST(Strings, NumbersAreAddedTo) {
  expect({{"INCR n", "1"},
          {"INCRBY n 10", "11"},
          {"GET n", "\"11\""},
          {"SET n 5", "OK"},
          {"DECR n", "4"},
          {"DECRBY n 6", "-2"},
          {"INCRBY n x", kNoNumber},
          {"INCRBYFLOAT n 0.5", "\"-1.5\""},
          {"INCR n", kNoNumber},
          {"SET n 9223372036854775807", "OK"},
          {"INCR n", "ERR increment or decrement would overflow"},
          {"SET n 007", "OK"},
          {"GET n", "\"007\""},
          {"INCR n", kNoNumber}});
}

TEST(Strings, Parts) {
  expect({{"APPEND k Hello", "5"},
          {"APPEND k World", "10"},
          {"GETRANGE k 0 4", "\"Hello\""},
          {"GETRANGE k -5 -1", "\"World\""},
          {"GETRANGE k 5 2", "\"\""},
          {"GETRANGE k -1 -5", "\"\""},
          {"GETRANGE k 5 100", "\"World\""},
          {"SETRANGE k 5 Redis", "10"},
          {"GET k", "\"HelloRedis\""},
          {"SETRANGE k -1 x", "ERR offset is out of range"},
          {"SETRANGE k 9999999 x", "ERR string exceeds maximum allowed size (4194304 bytes)"}});
}

TEST(Strings, WhatIsTooLargeIsRefusedAndChangesNothing) {
  Database db;
  db.run("SET k v");
  EXPECT_EQ(say(db.run({"SET", "k", std::string(kMaxValueBytes + 1, 'x')})),
            "ERR value of 4194305 bytes; it takes 0 to 4194304");
  EXPECT_EQ(db.run("GET k"), "\"v\"");
  EXPECT_EQ(say(db.run({"SET", std::string(kMaxKeyBytes + 1, 'k'), "v"})),
            "ERR key of 4097 bytes; it takes 0 to 4096");
  EXPECT_EQ(say(db.run({"HSET", "h", "ok", "1", std::string(kMaxValueBytes + 1, 'f'), "2"})),
            "ERR name of 4194305 bytes; it takes 0 to 4194304");
  EXPECT_EQ(db.run("EXISTS h"), "0") << "not even the field before";
}

// ---- Keys -----------------------------------------------------------------------------------------------------------

TEST(Keys, AKeyHasOneType) {
  expect({{"HSET h f 1", "1"},
          {"TYPE h", "hash"},
          {"GET h", kWrongType},
          {"INCR h", kWrongType},
          {"SADD h m", kWrongType},
          {"SET h v", "OK"},
          {"TYPE h", "string"},
          {"HGET h f", kWrongType},
          {"DEL h", "1"},
          {"TYPE h", "none"},
          {"HGETALL h", "[]"},
          {"DEL h", "0"}});
}

TEST(Keys, TimesToLive) {
  Database db;
  EXPECT_EQ(db.run("TTL k"), "-2");
  db.run("SET k v");
  EXPECT_EQ(db.run("TTL k"), "-1");
  EXPECT_EQ(db.run("EXPIRE k 100"), "1");
  EXPECT_EQ(db.run("TTL k"), "100");
  EXPECT_EQ(db.run("PTTL k"), "100000");
  EXPECT_EQ(db.run("PEXPIRETIME k"), "1100000");
  EXPECT_EQ(db.run("EXPIRE k 50 GT"), "0");
  EXPECT_EQ(db.run("EXPIRE k 50 LT"), "1");
  EXPECT_EQ(db.run("EXPIRE k 10 NX"), "0");
  EXPECT_EQ(db.run("EXPIRE k 10 XX GT"), "0");
  EXPECT_EQ(db.run("EXPIRE k 10 NX XX"),
            "ERR NX and XX, GT or LT options at the same time are not compatible");
  EXPECT_EQ(db.run("EXPIRE k 10 GT LT"),
            "ERR GT and LT options at the same time are not compatible");
  EXPECT_EQ(db.run("EXPIRE k 10 what"), "ERR Unsupported option what");
  EXPECT_EQ(db.run("INCRBY k 1"), kNoNumber);
  EXPECT_EQ(db.run("PERSIST k"), "1");
  EXPECT_EQ(db.run("PERSIST k"), "0");
  EXPECT_EQ(db.run("SET k v EX 10"), "OK");
  EXPECT_EQ(db.run("SET k w KEEPTTL"), "OK");
  EXPECT_EQ(db.run("TTL k"), "10");
  EXPECT_EQ(db.run("GETEX k PERSIST"), "\"w\"");
  EXPECT_EQ(db.run("TTL k"), "-1");
  db.run("SET k v EX 10");
  EXPECT_EQ(db.run("SET k v"), "OK");
  EXPECT_EQ(db.run("TTL k"), "-1") << "SET takes it away";
  EXPECT_EQ(db.run("EXPIRE k -1"), "1");
  EXPECT_EQ(db.run("EXISTS k"), "0");
}

TEST(Keys, WhatHasExpiredIsGoneAndDoesNotComeBackWithTheNextWrite) {
  Database db;
  db.run("HSET h old 1");
  db.run("INCRBY n 40");
  for (const char* key : {"h", "n"}) db.run(std::string("PEXPIRE ") + key + " 10");
  db.set_wall(db.wall().ms + 10);
  EXPECT_EQ(db.run("EXISTS h"), "0");
  EXPECT_EQ(db.run("TTL h"), "-2");
  EXPECT_EQ(db.run("HSET h new 2"), "1");
  EXPECT_EQ(db.run("HGETALL h"), "[\"new\" \"2\"]");
  EXPECT_EQ(db.run("TTL h"), "-1");
  EXPECT_EQ(db.run("INCR n"), "1");
}

TEST(Keys, WhatHasExpiredGivesItsSpaceBack) {
  Database db;
  db.run("SET k v PX 10");
  db.run("HSET h a 1 b 2 c 3");
  db.run("PEXPIRE h 10");
  db.run("SET stays v");
  db.keep_up();
  EXPECT_EQ(db.stored_objects(), 6U);
  db.set_wall(db.wall().ms + 10);
  db.keep_up();
  EXPECT_EQ(db.stored_objects(), 1U);
  EXPECT_EQ(db.run("GET stays"), "\"v\"");
}

// The hash h has expired, and a turn of upkeep does not delete all its fields, f0 to f2999.
void delete_a_part(Database& db) {
  for (int i = 0; i < 3000; ++i) db.run("HSET h f" + std::to_string(i) + " v");
  db.run("PEXPIRE h 10");
  db.set_wall(db.wall().ms + 10);
  db.keep_up();
}

TEST(Keys, ALargeKeyThatHasExpiredIsGoneAfterSomeTurnsOfUpkeep) {
  Database db;
  delete_a_part(db);
  EXPECT_GT(db.stored_objects(), 0U) << "a turn does not do everything";
  EXPECT_EQ(db.run("HLEN h"), "0");
  for (int i = 0; i < 20; ++i) db.keep_up();
  EXPECT_EQ(db.stored_objects(), 0U);
}

TEST(Keys, AKeyThatExpiresAgainWhileWhatHadExpiredIsDeletedGoesWhole) {
  Database db;
  delete_a_part(db);
  db.run("HSET h a new");  // a place that has been looked at
  db.run("PEXPIRE h 10");
  db.set_wall(db.wall().ms + 10);
  for (int i = 0; i < 20; ++i) db.keep_up();
  EXPECT_EQ(db.run("HGETALL h"), "[]");
  EXPECT_EQ(db.stored_objects(), 0U);
}

TEST(Keys, AKeyThatIsWrittenWhileWhatHadExpiredIsDeletedStays) {
  Database db;
  delete_a_part(db);
  db.run("HSET h f1 new");
  for (int i = 0; i < 20; ++i) db.keep_up();
  EXPECT_EQ(db.run("HGETALL h"), "[\"f1\" \"new\"]");
  EXPECT_EQ(db.stored_objects(), 1U);
}

TEST(Keys, ATimeThatWasSetAnewCounts) {
  Database db;
  db.run("SET k v PX 10");
  db.run("PEXPIRE k 20");
  db.set_wall(db.wall().ms + 10);
  db.keep_up();
  EXPECT_EQ(db.run("GET k"), "\"v\"");
  db.set_wall(db.wall().ms + 10);
  db.keep_up();
  EXPECT_EQ(db.stored_objects(), 0U);
}

TEST(Keys, ATimeStaysWithAStringThatIsChanged) {
  for (const char* change : {"APPEND k 1", "SETRANGE k 0 2", "INCRBYFLOAT k 1.5", "INCR k"}) {
    Database db;
    db.run("SET k 5 PX 1000");
    db.run(change);
    EXPECT_EQ(db.run("PTTL k"), "1000") << change;
    db.run("PEXPIRE k 2000");
    db.run(change);
    db.run(change);
    EXPECT_EQ(db.run("PTTL k"), "2000") << change;
  }
}

TEST(Keys, ATimeIsKeptOrChangedAsTheCommandSays) {
  expect({{"SET k v PX 1000", "OK"},
          {"SET k w KEEPTTL", "OK"},
          {"PTTL k", "1000"},
          {"GETEX k PX 3000", "\"w\""},
          {"PTTL k", "3000"},
          {"GETEX k PERSIST", "\"w\""},
          {"PTTL k", "-1"},
          {"PEXPIRE k 2000", "1"},
          {"SET k x", "OK"},
          {"PTTL k", "-1"},
          {std::string(kFill).append(" c string 1002000 v").c_str(), "OK"},
          {"PTTL c", "2000"},
          {std::string(kFill).append(" c hash 1003000 f 1 g 2 h 3").c_str(), "OK"},
          {"PTTL c", "3000"},
          {"PERSIST c", "1"},
          {"PTTL c", "-1"},
          {"HLEN c", "3"}});
}

TEST(Keys, ATimeOfAnEarlierVersionCountsForWhateverThereIs) {
  const storage::Leaf time{{"e"}, PolicyKind::kRegister, ""};
  const storage::Leaf string{{"v"}, PolicyKind::kRegister, ""};
  for (const std::uint32_t format : {2U, kLatestFormat})
    for (const char* value : {"SET k v", "INCR k", "HSET k f 1"}) {
      Database db;
      db.replica().reopen(1);
      db.run(value);
      db.run("SET other v");
      db.write(time, "1005000");
      db.replica().reopen(format);
      EXPECT_EQ(db.run("PTTL k"), "5000") << value;
      if (db.run("TYPE k") == "string") db.write(string, "5");  // APPEND
      EXPECT_EQ(db.run("PTTL k"), "5000") << value;
      db.set_wall(1'005'000);
      EXPECT_EQ(db.run("EXISTS k"), "0") << value;
      db.keep_up();
      db.set_wall(db.wall().ms + 1);  // the reset of a sum outlasts its millisecond
      db.keep_up();
      EXPECT_EQ(db.stored_objects(), 1U) << value;
    }
}

// Earlier versions read the same number there.
TEST(Keys, EarlierVersionsReadTheTimesThatAreSet) {
  for (const char* value : {"SET k v PX 5000", "SET k v", "INCR k", "HSET k f 1"}) {
    Database db;
    db.replica().reopen(1);
    db.run(value);
    db.run("PEXPIRE k 5000");
    const storage::Leaf time{{"e"}, PolicyKind::kRegister, ""};
    EXPECT_EQ(layout::expiry_ms(db.stored(time)), 1'005'000) << value;
  }
}

TEST(Keys, ALineOfABackupTakesItsPlace) {
  expect({{"HSET h a 1 b 2", "2"},
          {"HINCRBY h a 5", "6"},
          {"EXPIRE h 100", "1"},
          {"restore h hash a 7 0", "OK"},
          {"HGET h a", "\"7\""},
          {"HGET h b", "\"2\""},
          {"TTL h", "-1"},
          {"restore h zset m 3 2000000", "OK"},
          {"TYPE h", "zset"},
          {"ZSCORE h m", "\"3\""},
          {"PEXPIRETIME h", "2000000"},
          {"restore h zset n 4 2000000", "OK"},
          {"ZCARD h", "2"}});
}

// ---- Hashes and sets --------------------------------------------------------------------------------------------------

TEST(Hashes, Fields) {
  expect({{"HSET h b 2 a 1 a 3", "2"},
          {"HSET h a 1", "0"},
          {"HGETALL h", "[\"a\" \"1\" \"b\" \"2\"]"},
          {"HMGET h a x b", "[\"1\" nil \"2\"]"},
          {"HKEYS h", "[\"a\" \"b\"]"},
          {"HVALS h", "[\"1\" \"2\"]"},
          {"HLEN h", "2"},
          {"HSETNX h a 9", "0"},
          {"HSETNX h c 9", "1"},
          {"HEXISTS h c", "1"},
          {"HSTRLEN h c", "1"},
          {"HDEL h c x c", "1"},
          {"HSCAN h 0 MATCH a*", "[\"0\" [\"a\" \"1\"]]"},
          {"HSCAN h 0 MATCH", "ERR syntax error"},
          {"HRANDFIELD h 5 WITHVALUES", "[\"a\" \"1\" \"b\" \"2\"]"},
          {"HSET h a", "ERR wrong number of arguments for 'hset' command"},
          {"HSET h a 1 b", "ERR wrong number of arguments for 'hset' command"}});
}

TEST(Hashes, FieldsThatWereSetAreAddedTo) {
  expect({{"HSET u age 30", "1"},
          {"HINCRBY u age 1", "31"},
          {"HINCRBY u visits 2", "2"},
          {"HGETALL u", "[\"age\" \"31\" \"visits\" \"2\"]"},
          {"HINCRBYFLOAT u age 0.25", "\"31.25\""},
          {"HINCRBY u age 1", "ERR hash value is not an integer"},
          {"HDEL u visits age", "2"},
          {"EXISTS u", "0"}});
}

TEST(Sets, Members) {
  expect({{"SADD s b a b", "2"},
          {"SADD s a c", "1"},
          {"SMEMBERS s", "[\"a\" \"b\" \"c\"]"},
          {"SCARD s", "3"},
          {"SISMEMBER s a", "1"},
          {"SMISMEMBER s a x", "[1 0]"},
          {"SREM s a x", "1"},
          {"SRANDMEMBER s -3", "[\"b\" \"b\" \"b\"]"},
          {"SPOP s 5", "[\"b\" \"c\"]"},
          {"SPOP s", "nil"},
          {"EXISTS s", "0"}});
}

TEST(Sets, TheTimeOfAnEmptiedSetGoesWithIt) {
  expect({{"SADD s a", "1"},
          {"EXPIRE s 100", "1"},
          {"SREM s a", "1"},
          {"SADD s b", "1"},
          {"TTL s", "-1"}});
}

// ---- Several replicas -------------------------------------------------------------------------------------------------

class Concurrent : public testing::Test {
 protected:
  // Each runs its line without having heard of the other's; then both hear.
  void run(const std::string& at_a, const std::string& at_b) {
    a_.run(at_a);
    const std::vector<Delta> from_a = a_.deltas();
    b_.run(at_b);
    a_.apply(b_.deltas());
    b_.apply(from_a);
  }
  void both(const std::string& line) {
    a_.run(line);
    b_.apply(a_.deltas());
  }
  void use_format(std::uint32_t format) {
    for (Database* db : {&a_, &b_}) db->replica().reopen(format);
  }
  void live_on(std::int64_t ms) { redis::live_on(a_, b_, ms); }
  std::string ask(const std::string& line) {
    const std::string answer = a_.run(line);
    EXPECT_EQ(b_.run(line), answer) << line;
    return answer;
  }

  Database a_{0, 2};
  Database b_{1, 2};
};

class BeforeFormat3 : public Concurrent {
 protected:
  BeforeFormat3() { use_format(2); }
};

TEST_F(Concurrent, AdditionsAllCount) {
  both("SET n 10");
  run("INCRBY n 1", "INCRBY n 5");
  EXPECT_EQ(ask("GET n"), "\"16\"");
  run("HINCRBY h f 2", "HINCRBY h f 3");
  EXPECT_EQ(ask("HGETALL h"), "[\"f\" \"5\"]");
}

TEST_F(Concurrent, ASetReplacesTheAdditionsThatItHasSeen) {
  both("INCRBY n 10");
  run("SET n 100", "INCRBY other 1");
  EXPECT_EQ(ask("GET n"), "\"100\"");
}

TEST_F(Concurrent, AResetTakesWhatItHasSeenAndNoMore) {
  a_.bucket().layout = b_.bucket().layout = BucketLayout::kSingle;
  for (const char* reset : {"DEL n", "SET n 0"}) {
    both("INCRBY n 10");
    run(reset, "INCRBY n 1");
    EXPECT_EQ(ask("GET n"), "\"1\"") << reset;
    both("DEL n");
  }
  both("HINCRBY h f 10");
  run("HDEL h f", "HINCRBY h f 2");
  EXPECT_EQ(ask("HGET h f"), "\"2\"");
  both("DEL h");
  EXPECT_EQ(ask("EXISTS h"), "0");
}

TEST_F(Concurrent, ANewTimeUndoesNoWrite) {
  both("SET k old");
  b_.set_wall(b_.wall().ms - 100);  // the write is the earlier one
  run("EXPIRE k 100", "SET k new");
  EXPECT_EQ(ask("GET k"), "\"new\"");
}

// Whichever is the later one.
TEST_F(BeforeFormat3, ATimeGoesWithTheValueThatItWasSetWith) {
  for (const int later_ms : {-1, 0, 1}) {
    b_.set_wall(a_.wall().ms + later_ms);
    run("SET k v PX 4000", "SET k w");
    const bool has_time = ask("GET k") == "\"v\"";
    EXPECT_EQ(ask("PEXPIRETIME k") != "-1", has_time) << later_ms;
    both("APPEND k x");
    EXPECT_EQ(ask("PEXPIRETIME k") != "-1", has_time) << later_ms;
    live_on(10'000);
    EXPECT_EQ(ask("EXISTS k"), has_time ? "0" : "1") << later_ms;
    both("DEL k");
  }
}

TEST_F(BeforeFormat3, ATimeIsForTheValueThatItsNodeSaw) {
  for (const char* before : {"SET k old", "INCR k", "HSET k f 1"}) {
    both(before);
    run("PEXPIRE k 4000", "SET k new");
    EXPECT_EQ(ask("GET k").substr(0, 4), "\"new") << before;
    EXPECT_EQ(ask("PTTL k"), "-1") << before;
    live_on(10'000);
    EXPECT_EQ(ask("EXISTS k"), "1") << before;
    both("DEL k");
    EXPECT_EQ(a_.stored_objects(), 0U) << before;
  }
}

// Such as a backup.
TEST_F(Concurrent, OthersThanRedisClientsSeeOnlyATimeThatCounts) {
  const auto shown = [&] {
    std::size_t versions = 0;
    for (const Item& item : a_.items_shown()) versions += item.object.versions.size();
    return versions;
  };
  both("SET k old");
  run("PEXPIRE k 4000", "SET k new");
  EXPECT_EQ(shown(), 1U);
  both("PEXPIRE k 4000");
  EXPECT_EQ(shown(), 2U);
}

TEST_F(BeforeFormat3, OfTwoTimesOfOneValueTheLaterOneCounts) {
  both("SET k v");
  b_.set_wall(a_.wall().ms + 1);
  run("PEXPIRE k 1000", "PEXPIRE k 90000");
  EXPECT_EQ(ask("PEXPIRETIME k"), "1090001");
  both("PERSIST k");
  EXPECT_EQ(ask("PTTL k"), "-1");
  EXPECT_EQ(a_.stored_objects(), 1U);
}

TEST_F(Concurrent, WhatADeleteHasNotSeenStays) {
  both("HSET h a 1");
  run("DEL h", "HSET h b 2");
  EXPECT_EQ(ask("HGETALL h"), "[\"b\" \"2\"]");
}

TEST_F(Concurrent, TwoTypesHaveOneWinnerAndADeleteTakesBoth) {
  run("SADD k m", "HSET k f 1");
  EXPECT_EQ(ask("TYPE k"), "hash");
  run("SET k v", "HSET k g 1");
  EXPECT_EQ(ask("TYPE k"), "string");
  both("DEL k");
  EXPECT_EQ(ask("TYPE k"), "none");
  EXPECT_EQ(a_.stored_objects(), 0U);
}

TEST_F(Concurrent, AKeyThatExpiresIsDeletedOnceBothKnow) {
  both("SET k v PX 10");
  a_.set_wall(a_.wall().ms + 10'000);
  for (int i = 0; i < 6; ++i) a_.keep_up();
  EXPECT_EQ(a_.run("GET k"), "nil");
  EXPECT_EQ(a_.stored_objects(), 1U) << "the other may have given it more time";
  live_on(10'000);
  EXPECT_EQ(a_.stored_objects(), 0U);
  EXPECT_EQ(b_.stored_objects(), 0U);
}

TEST_F(Concurrent, AKeyThatExpiresIsDeletedByTheOtherIfItsNodeDoesNot) {
  both("SET k v PX 10");
  live_on(0);
  b_.set_wall(b_.wall().ms + 10'000);
  const auto turn = [&] {
    b_.keep_up();
    a_.replica().repair_from(b_.replica());
    a_.replica()->note_durable(a_.replica()->clock());
    b_.hear(a_);
  };
  for (int i = 0; i < 6; ++i) turn();
  EXPECT_EQ(b_.stored_objects(), 1U) << "the other node will";
  b_.set_wall(b_.wall().ms + 30'000);
  for (int i = 0; i < 6; ++i) turn();
  EXPECT_EQ(b_.stored_objects(), 0U);
}

TEST_F(Concurrent, AKeyThatExpiresWaitsForNobodyWhoLacksMoreThanALog) {
  both("SET k v PX 10");
  live_on(0);
  a_.set_wall(a_.wall().ms + 10'000);
  const auto write = [&](int times) {
    for (int i = 0; i < times; ++i) {
      a_.run("SET other v");
      a_.keep_up();
      a_.cut_log(10);
    }
  };
  write(5);
  EXPECT_EQ(a_.stored_objects(), 2U) << "the other may have given it more time";
  write(15);
  EXPECT_EQ(a_.stored_objects(), 1U);
}

TEST_F(Concurrent, AKeyThatWasGivenMoreTimeStays) {
  both("HSET h f 1");
  both("PEXPIRE h 10");
  b_.run("PEXPIRE h 100000");
  live_on(10'000);
  EXPECT_EQ(ask("HGETALL h"), "[\"f\" \"1\"]");
}

// a_ has missed what b_ did to the key's time, and writes when the old one is over.
struct StaleWrite {
  const char* first;
  const char* later;
  const char* question;
  const char* alone;  // the answer if the key has expired
  const char* both;   // if it has not
};
class StaleTime : public Concurrent,
                  public testing::WithParamInterface<std::tuple<std::uint32_t, StaleWrite>> {
 protected:
  StaleTime() {
    use_format(std::get<0>(GetParam()));
    both(write_.first);
    both("PEXPIRE k 1000");
    live_on(0);
  }
  void wait(std::int64_t ms) {
    for (Database* db : {&a_, &b_}) {
      db->set_wall(db->wall().ms + ms);
      for (int i = 0; i < 3; ++i) db->keep_up();
    }
  }
  void write_late() {
    wait(1100);
    a_.run(write_.later);
    EXPECT_EQ(a_.run(write_.question), write_.alone);
    EXPECT_EQ(a_.run("TTL k"), "-1");
  }
  // At once, and when upkeep is done.
  void expect_merged(const std::string& answer) {
    a_.replica().repair_from(b_.replica());
    b_.replica().repair_from(a_.replica());
    EXPECT_EQ(ask(write_.question), answer);
    redis::live_on(a_, b_, 40'000, 16);
    EXPECT_EQ(ask(write_.question), answer);
  }
  void expect_nothing_left_after_its_end() {
    both("PEXPIRE k 10");
    redis::live_on(a_, b_, 40'000, 16);
    redis::live_on(a_, b_, 1);  // the reset of a sum outlasts its millisecond
    EXPECT_EQ(a_.stored_objects() + b_.stored_objects(), 0U);
  }

  const StaleWrite write_ = std::get<1>(GetParam());
};
INSTANTIATE_TEST_SUITE_P(
    Types, StaleTime,
    testing::Combine(
        testing::Values(2U, kLatestFormat),
        testing::Values(StaleWrite{"HSET k a 1", "HSET k b 2", "HLEN k", "1", "2"},
                        StaleWrite{"HINCRBY k a 5", "HINCRBY k a 1", "HGET k a", "\"1\"", "\"6\""},
                        StaleWrite{"SADD k a b", "SADD k b c", "SCARD k", "2", "3"},
                        StaleWrite{"ZADD k 5 a", "ZINCRBY k 1 a", "ZSCORE k a", "\"1\"", "\"6\""},
                        StaleWrite{"RPUSH k a b", "RPUSH k c", "LLEN k", "1", "3"},
                        StaleWrite{"XADD k 1-1 f v", "XADD k 2-1 f v", "XLEN k", "1", "2"},
                        StaleWrite{"INCRBY k 5", "INCR k", "GET k", "\"1\"", "\"6\""},
                        StaleWrite{"SET k 5", "INCR k", "GET k", "\"1\"", "\"6\""},
                        StaleWrite{"PFADD k a b", "PFADD k c", "PFCOUNT k", "1", "3"})),
    [](const auto& each) { return std::to_string(each.index); });

TEST_P(StaleTime, DestroysNothingThatWasGivenMoreTime) {
  b_.run("EXPIRE k 1800");
  write_late();
  a_.restart();
  expect_merged(write_.both);
  expect_nothing_left_after_its_end();
}

TEST_P(StaleTime, DestroysNothingThatWasMadePersistent) {
  b_.run("PERSIST k");
  write_late();
  expect_merged(write_.both);
}

TEST_P(StaleTime, DestroysNothingIfBothChangedTheTime) {
  a_.run("PEXPIRE k 900");
  wait(10);
  b_.run("EXPIRE k 1800");
  write_late();
  a_.run("EXPIRE k 900");
  expect_merged(write_.both);
}

TEST_P(StaleTime, BringsNothingBackThatHasExpired) {
  write_late();
  expect_merged(write_.alone);
  expect_nothing_left_after_its_end();
}

TEST_P(StaleTime, BringsNothingBackThatWasDeleted) {
  b_.run("DEL k");
  write_late();
  expect_merged(write_.alone);
}

TEST_P(StaleTime, BringsNothingBackWithTheNextTime) {
  write_late();
  b_.replica().repair_from(a_.replica());
  a_.run("EXPIRE k 900");
  a_.run("PERSIST k");
  b_.run("EXPIRE k 1800");
  expect_merged(write_.alone);
}

TEST_F(Concurrent, AQueueThatSeemedToHaveExpiredOutlivesBeingEmptied) {
  both("RPUSH k a b");
  both("PEXPIRE k 1000");
  b_.run("PERSIST k");
  a_.set_wall(a_.wall().ms + 2000);
  for (const char* line : {"RPUSH k c", "EXPIRE k 900", "LPOP k", "RPUSH k d"}) a_.run(line);
  EXPECT_EQ(a_.run("TTL k"), "-1");
  live_on(2000);
  EXPECT_EQ(ask("LLEN k"), "3");
}

TEST_F(Concurrent, ACountThatWentOnUnseenExpiresWhole) {
  b_.run("INCRBY k 100");
  a_.apply(b_.deltas());
  both("PEXPIRE k 1000");
  b_.run("INCRBY k 5");
  a_.set_wall(a_.wall().ms + 2000);
  EXPECT_EQ(a_.run("INCR k"), "1");
  redis::live_on(a_, b_, 2000, 16);
  EXPECT_EQ(ask("GET k"), "\"1\"");
}

TEST_F(Concurrent, AKeyThatExpiresAgainAndAgainWhileTheOtherIsAwayDoesNotGrow) {
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(a_.run("INCR k"), "1");
    ASSERT_EQ(a_.run("INCR k"), "2");
    a_.run("PEXPIRE k 10");
    a_.set_wall(a_.wall().ms + 20);
  }
  const storage::WriteBatch none;
  std::vector<Item> items;
  bool more = false;
  ASSERT_TRUE(a_.replica()
                  ->read_range(storage::View(a_.replica().engine(), none), "", "", 100, 1 << 20,
                               items, more)
                  .ok());
  for (const Item& item : items) EXPECT_LE(item.object.versions.size(), 10U);
}

TEST_F(BeforeFormat3, WhatHasExpiredIsDeletedAtOnceBesideAReplicaThatKnowsNoProvisionalEnds) {
  both("HSET k a 1");
  both("PEXPIRE k 10");
  a_.keyspace().provisional_deletes().set_peer_supports_provisional(b_.replica().index(), false);
  a_.set_wall(a_.wall().ms + 20);
  a_.run("HSET k b 2");
  EXPECT_EQ(a_.stored_objects(), 1U);
}

// The new one comes in parts, first the value, when all know that the old one has expired.
TEST_F(Concurrent, AKeyThatIsWrittenOnceItHasExpiredStays) {
  both("SET k old PX 10");
  for (Database* db : {&a_, &b_}) db->set_wall(db->wall().ms + 600);
  a_.keep_up();
  a_.keep_up();
  b_.replica().repair_from(a_.replica());
  b_.keep_up();
  a_.hear(b_);
  b_.run("SET k new");
  const std::vector<Delta> renewed = b_.deltas();
  a_.apply({renewed.back()});
  a_.keep_up();
  a_.apply(renewed);
  live_on(10'000);
  EXPECT_EQ(ask("GET k"), "\"new\"");
}

}  // namespace
}  // namespace kv::redis::commands_test
