#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "node/redis/testing/multi_key.h"

namespace kv::redis::hyperloglogs_test {
namespace {

// "prefix1", "prefix2" ...
Args adding(const std::string& key, const std::string& prefix, int count) {
  Args args{"PFADD", key};
  for (int i = 1; i <= count; ++i) args.push_back(prefix + std::to_string(i));
  return args;
}

TEST(HyperLogLogs, CountAsRedisDoes) {
  Database db;
  EXPECT_EQ(run_any(db, "PFADD h"), "1");
  EXPECT_EQ(run_any(db, "PFCOUNT h"), "0");
  EXPECT_EQ(run_any(db, "PFADD h a b c"), "1");
  EXPECT_EQ(run_any(db, "PFADD h b a"), "0");
  EXPECT_EQ(run_any(db, "PFCOUNT h"), "3");
  run_any(db, adding("many", "element:", 100'000));
  EXPECT_EQ(run_any(db, "PFCOUNT many"), "100039");
  EXPECT_EQ(run_any(db, "STRLEN many"), "12304");
  EXPECT_EQ(run_any(db, "PFCOUNT h many none"), "100052");
  EXPECT_EQ(run_any(db, "PFMERGE all h many"), "OK");
  EXPECT_EQ(run_any(db, "PFCOUNT all"), "100052");
}

TEST(HyperLogLogs, AreWrittenAsRedisWritesThem) {
  Database db;
  run_any(db, "PFADD h a b c");
  EXPECT_EQ(absl::BytesToHexString(run_any(db, Args{"GET", "h"}).text),
            "48594c4c01000000000000000000008060f38050b1844bfb80425a");
}

TEST(HyperLogLogs, OtherStringsAreNone) {
  Database db;
  run_any(db, "SET s text");
  EXPECT_EQ(run_any(db, "PFADD s a"), "WRONGTYPE Key is not a valid HyperLogLog string value.");
  run_any(db, "PFADD h a");
  run_any(db, "APPEND h more");
  EXPECT_EQ(run_any(db, "PFCOUNT h"), "INVALIDOBJ Corrupted HLL object detected");
  EXPECT_EQ(run_any(db, "PFMERGE h h"), "INVALIDOBJ Corrupted HLL object detected");
  run_any(db, "SADD set a");
  EXPECT_EQ(run_any(db, "PFCOUNT set h"),
            "WRONGTYPE Operation against a key holding the wrong kind of value");
}

TEST(HyperLogLogs, WhatBothSidesOfASplitHaveAddedCounts) {
  Database a(0, 2);
  Database b(1, 2);
  a.run(adding("h", "before", 10));
  b.apply(a.deltas());
  a.run(adding("h", "here", 50));
  const std::vector<Delta> here = a.deltas();
  b.run(adding("h", "there", 50));
  a.apply(b.deltas());
  b.apply(here);
  EXPECT_EQ(a.run("PFCOUNT h"), "108");
  EXPECT_EQ(b.run("PFCOUNT h"), "108");
  EXPECT_EQ(a.run(Args{"GET", "h"}), b.run(Args{"GET", "h"}));
  EXPECT_EQ(say(a.run({"RESTORE", "copy", "0", a.run(Args{"DUMP", "h"}).text})), "OK");
  EXPECT_EQ(a.run("PFCOUNT copy"), "108");
  b.run("PFADD h one-more");
  a.apply(b.deltas());
  EXPECT_EQ(a.run("PFCOUNT h"), "109");
  EXPECT_EQ(a.run("STRLEN h"), b.run("STRLEN h"));
}

}  // namespace
}  // namespace kv::redis::hyperloglogs_test
