#include <gtest/gtest.h>

#include "node/redis/testing/database.h"
#include "node/redis/testing/multi_key.h"

namespace kv::redis::bitmaps_test {
namespace {

TEST(Bitmaps, BitsAreSetCountedAndFound) {
  expect({{"SETBIT b 7 1", "0"},
          {"SETBIT b 7 1", "1"},
          {"GET b", "\"\x01\""},
          {"SETBIT b 20 1", "0"},
          {"STRLEN b", "3"},
          {"GETBIT b 20", "1"},
          {"GETBIT b 4294967295", "0"},
          {"GETBIT b 4294967296", "ERR bit offset is not an integer or out of range"},
          {"SETBIT b 33554432 1",
           "ERR bit offset is not an integer or out of range: a value has at most 4194304 bytes"},
          {"SETBIT b 33554431 1", "0"},
          {"STRLEN b", "4194304"},
          {"BITCOUNT b", "3"},
          {"BITCOUNT b 0 1", "1"},
          {"BITCOUNT b 8 20 BIT", "1"},
          {"BITCOUNT b 8 19 BIT", "0"},
          {"BITCOUNT b -1 -1", "1"},
          {"BITCOUNT b 0", "ERR syntax error"},
          {"BITPOS b 1", "7"},
          {"BITPOS b 1 1", "20"},
          {"BITPOS b 1 8 19 BIT", "-1"},
          {"BITPOS b 0 7 7 BIT", "-1"},
          {"BITPOS none 0", "0"},
          {"BITPOS none 1", "-1"},
          {"SET ones \xff\xff", "OK"},
          {"BITPOS ones 0", "16"},
          {"BITPOS ones 0 0 -1", "-1"},
          {"BITPOS ones 0 5", "-1"},
          {"SETBIT b 0 2", "ERR bit is not an integer or out of range"},
          {"SADD s a", "1"},
          {"SETBIT s 0 1", "WRONGTYPE Operation against a key holding the wrong kind of value"}});
}

TEST(Bitmaps, FieldsOverflowAsTheyAreTold) {
  expect({{"BITFIELD f SET u8 0 255 GET i8 0 INCRBY u8 #0 1 GET u8 0", "[0 -1 0 0]"},
          {"BITFIELD f SET i8 0 127 OVERFLOW SAT INCRBY i8 0 5 OVERFLOW FAIL INCRBY i8 0 5",
           "[0 127 nil]"},
          {"BITFIELD f OVERFLOW WRAP INCRBY i8 0 5", "[-124]"},
          {"BITFIELD f OVERFLOW SAT INCRBY u4 #1 -9 SET u4 #1 -1", "[0 0]"},
          {"BITFIELD_RO f GET u4 #1 GET u63 100", "[15 0]"},
          {"BITFIELD f SET i64 3 -9223372036854775808 INCRBY i64 3 -1",
           "[8646911284551352320 9223372036854775807]"},
          {"BITFIELD_RO f SET u4 0 1", "ERR BITFIELD_RO only supports the GET subcommand"},
          {"BITFIELD f GET u64 0",
           "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported "
           "but i64 is."},
          {"BITFIELD f SET u8 33554425 1",
           "ERR bit offset is not an integer or out of range: a value has at most 4194304 bytes"},
          {"BITFIELD none GET u8 0", "[0]"},
          {"EXISTS none", "0"}});
}

TEST(Bitmaps, AreCombined) {
  Database db;
  run_any(db, "SET a abc");
  run_any(db, "SET b a");
  EXPECT_EQ(run_any(db, "BITOP AND t a b"), "3");
  EXPECT_EQ(run_any(db, Args{"GET", "t"}).text, std::string("a\0\0", 3));
  EXPECT_EQ(run_any(db, "BITOP or t b a none"), "3");
  EXPECT_EQ(run_any(db, "GET t"), "\"abc\"");
  EXPECT_EQ(run_any(db, "BITOP XOR t a a"), "3");
  EXPECT_EQ(run_any(db, "BITCOUNT t"), "0");
  EXPECT_EQ(run_any(db, "BITOP NOT t b"), "1");
  EXPECT_EQ(run_any(db, "GET t"), "\"\x9e\"");
  EXPECT_EQ(run_any(db, "BITOP NOT t a b"),
            "ERR BITOP NOT must be called with a single source key.");
  EXPECT_EQ(run_any(db, "BITOP AND t none"), "0");
  EXPECT_EQ(run_any(db, "EXISTS t"), "0");
}

}  // namespace
}  // namespace kv::redis::bitmaps_test
