#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/base/hex.h"
#include "node/redis/testing/database.h"
#include "proto/shared/rdb/packed.h"
#include "proto/shared/rdb/payload.h"
#include "proto/shared/rdb/reader.h"

namespace kv::redis::dump_test {
namespace {

struct Sample {
  const char* what;
  std::string payload;  // in hex
  const char* question;
  std::string answer;
};

void expect_restored(const Sample& sample, const std::string& payload) {
  Database db;
  EXPECT_EQ(say(db.run({"RESTORE", "k", "0", payload})), "OK") << sample.what;
  EXPECT_EQ(db.run(sample.question), sample.answer) << sample.what;
}

// With three entries and a deleted one; g has given two of them to c1, and h has a consumer that has done nothing.
const std::string kStreamBegin =
    "011000000000000003e80000000000000000c34042405012500000001f00030101010201816602816702002009"
    "00006001048178020501401a4000600c0002a001600c040001050107201a06856f74686572062013020601ff03"
    "43ed0743e80043e9010402016743ea0281ffffffffffffffff0200000000000003e8000000000000000044c1f7"
    "99a20100000100000000000003ea000000000000000244c1f799a2010000010102633144c1f799a2010000";
const std::string kStreamRest =
    "0200000000000003e8000000000000000000000000000003ea0000000000000002016843ed0781ffffffffffff"
    "ffff00010469646c6544c1f799a2010000";

TEST(Dump, WhatRedisHasDumpedIsRead) {
  std::string many;
  for (int i = 0; i < 40; ++i) many += "ab";
  const std::string xs(70, 'x');
  const std::vector<Sample> samples{
      {"text", "000568656c6c6f0a006372df766534200a", "GET k", "\"hello\""},
      {"a byte", "00c00c0a003c2af8515c04bcd5", "GET k", "\"12\""},
      {"two bytes", "00c1c7cf0a0067eda236b4db26d0", "GET k", "\"-12345\""},
      {"four bytes", "00c287d612000a00e93e1e362b3b7c5e", "GET k", "\"1234567\""},
      {"compressed", "00c30a405102616261e043010162630a00741c914583f6a4fb", "GET k",
       "\"" + many + "c\""},
      {"a list",
       "120102c3284068116800000006008161020c01f178ec03e04678e03c000648f4ffe7764817205c0609f2c0c62d"
       "04ff0a0077a26323b646963f",
       "LRANGE k 0 -1", "[\"a\" \"12\" \"-5000\" \"" + xs + "\" \"99999999999\" \"3000000\"]"},
      {"numbers", "0b0e0200000003000000010002002c010a00e510b28e7b9529aa", "SMEMBERS k",
       "[\"1\" \"2\" \"300\"]"},
      {"a set", "0202c00101610a00b064e3d36cb07eb6", "SMEMBERS k", "[\"1\" \"a\"]"},
      {"a small hash", "10121200000004008166028176028167020701ff0a00670f73ba64a7f2a2", "HGETALL k",
       "[\"f\" \"v\" \"g\" \"7\"]"},
      {"a hash", "04010166c3094046017676e039000176760a00f21bfa0a02f2749c", "HSTRLEN k f", "70"},
      {"a small sorted set",
       "111d1d0000000600816202dffd0281610283312e350481630283696e6604ff0a00940d89edfbff19ab",
       "ZRANGE k 0 -1 WITHSCORES", "[\"b\" \"-3\" \"a\" \"1.5\" \"c\" \"inf\"]"},
      {"a sorted set",
       "05020161000000000000f83fc3094046016262e0390001626200000000000008c00a0087abeb8e0d6af59f",
       "ZSCORE k a", "\"1.5\""}};
  for (const Sample& sample : samples) expect_restored(sample, bytes_from_hex(sample.payload));
}

// As they are in files of Redis 4 and 6, and of 7.2.
TEST(Dump, WhatOtherVersionsWriteIsRead) {
  const std::vector<Sample> samples{
      {"a hash of Redis 6", "0d1b1b00000016000000040000026631040276310402663204027632ff",
       "HGETALL k", "[\"f1\" \"v1\" \"f2\" \"v2\"]"},
      {"a list of Redis 4", "0e010d0d0000000a000000010000f8ff", "LRANGE k 0 -1", "[\"7\"]"},
      {"a sorted set of Redis 6", "0c191900000016000000040000036f6e6505f2020374776f05f3ff",
       "ZRANGE k 0 -1 WITHSCORES", "[\"one\" \"1\" \"two\" \"2\"]"},
      {"scores in digits", "0302016103312e350162fe", "ZRANGE k 0 -1 WITHSCORES",
       "[\"a\" \"1.5\" \"b\" \"inf\"]"},
      {"a set of Redis 7.2", "140c0c00000002008161020701ff", "SMEMBERS k", "[\"7\" \"a\"]"}};
  for (const Sample& sample : samples)
    expect_restored(sample, rdb::sealed(bytes_from_hex(sample.payload)));
}

std::string restore_hex(Database& db, const std::string& hex, std::uint64_t version = 14) {
  return say(db.run({"RESTORE", "k", "0", rdb::sealed(bytes_from_hex(hex), version), "REPLACE"}));
}

TEST(Dump, FieldsKeepTheirTtls) {
  Database db;
  ASSERT_EQ(restore_hex(db,
                        "19d690dcb8a2010000242400000009008161020101f4d690dcb8a201000009816202020100"
                        "0181630203010001ff"),
            "OK");
  EXPECT_EQ(db.run("HPEXPIRETIME k FIELDS 3 a b c"), "[1798397792470 -1 -1]");
  const std::string of_valkey =
      "16030161c001d995dcb8a20100000162c002ffffffffffffffff0163c003ffffffffffffffff";
  EXPECT_EQ(restore_hex(db, of_valkey), "ERR Bad data format");
  ASSERT_EQ(restore_hex(db, of_valkey, rdb::kValkey9), "OK");
  EXPECT_EQ(db.run("HPEXPIRETIME k FIELDS 3 a b c"), "[1798397793753 -1 -1]");
  ASSERT_EQ(restore_hex(db, "18d690dcb8a201000003000163c003220162c002010161c001"), "OK");
  ASSERT_EQ(say(db.run({"RESTORE", "copy", "0", db.run(Args{"DUMP", "k"}).text})), "OK");
  EXPECT_EQ(db.run("HPEXPIRETIME copy FIELDS 3 a b c"), "[1798397792470 1798397792503 -1]");
  EXPECT_EQ(db.run("HMGET copy a b c"), "[\"1\" \"2\" \"3\"]");
  // Its only field expired in 1970.
  ASSERT_EQ(restore_hex(db, "18010000000000000001010161c001"), "OK");
  EXPECT_EQ(db.run("EXISTS k"), "0");
}

// After XADD IDMP, and XNACK of the first entry.
TEST(Dump, AStreamOfRedis8IsRead) {
  Database db;
  ASSERT_EQ(
      restore_hex(
          db,
          "1b01100000000000000001000000000000000140777700000023000601000101018161020001020100010001"
          "816202040102010101000181620204010201f4164fcdb8a201000009dfff0281620204010201f4164fcdb8a2"
          "01000009000181620204010201f4764fcdb8a201000009dfff0281620204010201f4774fcdb8a201000009df"
          "ff028162020401ff0681000001a2b8cd4f7800010100000601016781000001a2b8cd4f170003020000000000"
          "000001000000000000000100000000000000000200000000000000020000000000000001184fcdb8a2010000"
          "02020163184fcdb8a2010000174fcdb8a201000001000000000000000200000000000000010164364fcdb8a2"
          "010000ffffffffffffffff000100000000000000010000000000000001406440640102707002026969810000"
          "01a2b8cd4f770010d6d908589f096a8947096f2ddd9dc09c81000001a2b8cd4f78000200"),
      "OK");
  EXPECT_EQ(db.run("XLEN k"), "6");
  EXPECT_EQ(db.run("XPENDING k g"), "[2 \"1-1\" \"2-1\" [[\"\" \"1\"] [\"c\" \"1\"]]]");
  EXPECT_EQ(db.run("XCLAIM k g d 1000 1-1 JUSTID"), "[\"1-1\"]");
}

TEST(Dump, TypesThatCannotBeStoredAreNamed) {
  Database db;
  db.run("SET k old");
  EXPECT_EQ(restore_hex(db, "1c01010000030161"), "ERR Dunlin does not store arrays");
  EXPECT_EQ(restore_hex(db,
                        "0781bde72da2bb1eb40002020201025001020005016505023f7f020f020102800100000302"
                        "000220020002000210020002000210020002000210020002813f64f92e400f1bbd00"),
            "ERR Dunlin does not store values of the module type vectorset");
  EXPECT_EQ(db.run("GET k"), "\"old\"");
}

TEST(Dump, StreamsComeWithTheirGroups) {
  const std::string active = "44c1f799a2010000";  // which only Redis 7.2 has
  for (const std::string& payload : {"13" + kStreamBegin + kStreamRest + "00",
                                     "15" + kStreamBegin + active + kStreamRest + active + "00"}) {
    Database db;
    const std::string bytes = bytes_from_hex(payload);
    ASSERT_EQ(say(db.run({"RESTORE", "k", "0", rdb::sealed(bytes)})), "OK");
    EXPECT_EQ(db.run("XRANGE k - +"),
              "[[\"1000-0\" [\"f\" \"0\" \"g\" \"x\"]] [\"1002-2\" [\"f\" \"2\" \"g\" \"x\"]] "
              "[\"1005-7\" [\"other\" \"x\"]]]");
    EXPECT_EQ(db.run("XPENDING k g"), "[2 \"1000-0\" \"1002-2\" [[\"c1\" \"2\"]]]");
    EXPECT_EQ(db.run({kReadGroup, "k", "g", "c2", ">", "9", ""}).items.size(), 1U);
    EXPECT_EQ(db.run("XADD k * new 1"), "\"1000000-0\"");
    EXPECT_EQ(db.run({kReadGroup, "k", "h", "c2", ">", "9", ""}).items.size(), 1U);
    EXPECT_EQ(db.run("XLEN k"), "4");
  }
}

// They say neither how many entries were ever added, nor how many a group has been given.
TEST(Dump, StreamsOfRedis5ComeWithWhatIsKnown) {
  std::string id;
  rdb::add_big(id, 5, 8);
  rdb::add_big(id, 0, 8);
  rdb::Listpack pack;
  for (const int number : {1, 0, 0, 0, 0, 0, 0, 1}) pack.add_number(number);
  pack.add("f");
  pack.add("v");
  pack.add_number(6);
  std::string bytes("\x0f\x01", 2);
  rdb::add_text(bytes, id);
  rdb::add_text(bytes, pack.take());
  for (const int number : {1, 5, 0, 2}) rdb::add_length(bytes, static_cast<std::uint64_t>(number));
  for (const char last : {'\0', '\5'}) {
    rdb::add_text(bytes, std::string("g") + static_cast<char>('0' + last));
    bytes += {last, '\0', '\0', '\0'};  // an id, nothing pending, no consumers
  }
  Database db;
  ASSERT_EQ(say(db.run({"RESTORE", "k", "0", rdb::sealed(bytes)})), "OK");
  EXPECT_EQ(db.run("XRANGE k - +"), "[[\"5-0\" [\"f\" \"v\"]]]");
  EXPECT_EQ(db.run(Args{kDescribeStream, "k", "GROUPS"}).items.size(), 2U);
  EXPECT_EQ(say(db.run(Args{kDescribeStream, "k", "GROUPS"}).items.at(1)),
            "[\"name\" \"g5\" \"consumers\" 0 \"pending\" 0 \"last-delivered-id\" \"5-0\" "
            "\"entries-read\" 1 \"lag\" 0]");
}

TEST(Dump, RestoreHasTheWordsOfRedis) {
  Database db;
  db.run("SET k old");
  const std::string payload = db.run(Args{"DUMP", "k"}).text;
  const auto restore = [&](Args words) {
    words.insert(words.begin(), {"RESTORE", "k"});
    return say(db.run(words));
  };
  EXPECT_EQ(db.run("DUMP none"), "nil");
  EXPECT_EQ(restore({"0", payload}), "BUSYKEY Target key name already exists.");
  EXPECT_EQ(restore({"-1", payload, "REPLACE"}), "ERR Invalid TTL value, must be >= 0");
  EXPECT_EQ(restore({"0", payload, "more"}), "ERR syntax error");
  EXPECT_EQ(restore({"0", payload, "IDLETIME", "3", "FREQ", "3"}), "ERR syntax error");
  EXPECT_EQ(restore({"0", payload, "FREQ", "256"}),
            "ERR Invalid FREQ value, must be >= 0 and <= 255");
  EXPECT_EQ(restore({"0", "short", "REPLACE"}), "ERR DUMP payload version or checksum are wrong");
  EXPECT_EQ(restore({"5000", payload, "replace", "idletime", "3"}), "OK");
  EXPECT_EQ(db.run("PTTL k"), "5000");
  EXPECT_EQ(restore({"1000007", payload, "REPLACE", "ABSTTL", "FREQ", "3"}), "OK");
  EXPECT_EQ(db.run("PTTL k"), "7");
  EXPECT_EQ(restore({"7", payload, "REPLACE", "ABSTTL"}), "OK");
  EXPECT_EQ(db.run("EXISTS k"), "0");
}

// Whatever is cut off, or changed in one place.
TEST(Dump, BadInputChangesNothing) {
  Database db;
  db.run("SET k old");
  for (const std::string& hex :
       {"13" + kStreamBegin + kStreamRest + "00",
        std::string("10121200000004008166028176028167020701ff"),
        std::string("0d1b1b00000016000000040000026631040276310402663204027632ff"),
        std::string("05020161000000000000f83fc3094046016262e0390001626200000000000008c0")}) {
    const std::string whole = bytes_from_hex(hex);
    ASSERT_EQ(say(db.run({"RESTORE", "other", "0", rdb::sealed(whole), "REPLACE"})), "OK");
    for (std::size_t size = 0; size < whole.size(); ++size)
      EXPECT_EQ(say(db.run({"RESTORE", "k", "0", rdb::sealed(whole.substr(0, size)), "REPLACE"})),
                "ERR Bad data format");
  }
  // Twice the same member, no member at all, and a score that is no number.
  for (const char* bad : {"020201610161", "0200", "05010161000000000000f87f",
                          "030101"
                          "61fd"})
    EXPECT_EQ(say(db.run({"RESTORE", "k", "0", rdb::sealed(bytes_from_hex(bad)), "REPLACE"})),
              "ERR Bad data format");
  EXPECT_EQ(db.run("GET k"), "\"old\"");
}

// A few bytes that would be gigabytes.
TEST(Dump, WhatWouldTakeTooMuchMemoryIsRefused) {
  Database db;
  std::string bytes{'\x01', '\x09'};
  for (int i = 0; i < 9; ++i) {
    std::string packed("\0a", 2);
    constexpr std::size_t kSize = 16 << 20;
    for (std::size_t size = 1; size < kSize;) {
      const std::size_t length = std::min<std::size_t>(264, kSize - size);
      packed += length < 9 ? "" : std::string{'\xe0', static_cast<char>(length - 9), '\0'};
      if (length < 9)
        packed += std::string(1, static_cast<char>(length - 1)) + std::string(length, 'a');
      size += length;
    }
    bytes += '\xc3';
    rdb::add_length(bytes, packed.size());
    rdb::add_length(bytes, kSize);
    bytes += packed;
  }
  EXPECT_EQ(say(db.run({"RESTORE", "k", "0", rdb::sealed(bytes)})),
            "ERR the key is too large to be restored as a whole");
}

RC_GTEST_PROP(Dump, IsRestoredAsItWas, (std::vector<std::string> texts)) {
  constexpr std::size_t kMost = 10;
  if (texts.size() > kMost) texts.resize(kMost);
  Database db;
  for (const char* command : {"RPUSH", "SADD", "HSET", "ZADD", "XADD"}) {
    const std::string key = command;
    for (std::size_t i = 0; i < texts.size(); ++i) {
      const std::string number = std::to_string(i);
      Args args{command, key, texts[i]};
      if (key == "HSET") args.push_back(number);
      if (key == "ZADD") args = {command, key, number + ".25", texts[i]};
      if (key == "XADD") args = {command, key, "*", texts[i], number};
      RC_ASSERT(!db.run(args).is_error());
    }
    if (texts.empty()) continue;
    const RedisReply dumped = db.run(Args{"DUMP", key});
    RC_ASSERT(db.run({"RESTORE", "copy", "0", dumped.text, "REPLACE"}) == RedisReply::ok());
    RC_ASSERT(db.run(Args{"DUMP", "copy"}) == dumped);
  }
}

}  // namespace
}  // namespace kv::redis::dump_test
