// Two regions that write the same keys while their writes are on the way.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/streams/stream_reader.h"
#include "node/redis/testing/multi_key.h"

namespace kv::redis::regions_test {
namespace {

TEST(RegionNumbers, StayWhenOtherRegionsComeAndGo) {
  const std::uint64_t us = region_number({"eu", "us"}, "us");
  EXPECT_EQ(region_number({"ap", "eu", "us"}, "us"), us);
  EXPECT_EQ(region_number({"us", "za"}, "us"), us);
  EXPECT_NE(region_number({"eu", "us"}, "eu"), us);
}

TEST(RegionNumbers, DifferAlsoIfTheNamesHashAlike) {
  std::map<std::uint64_t, std::string> names;
  for (int i = 0;; ++i) {
    const std::string name = std::to_string(100'000 + i);
    const auto [known, is_new] = names.emplace(region_number({name}, name), name);
    if (is_new) continue;
    const std::vector<std::string> both{known->second, name};
    EXPECT_NE(region_number(both, both[0]), region_number(both, both[1]));
    break;
  }
}

class TwoRegions : public testing::Test {
 protected:
  TwoRegions() : eu_(0, 2, kLeavesAtOnce), us_(1, 2, kLeavesAtOnce) {
    eu_.set_region(700'000);
    us_.set_region(200'000);
    for (Database* db : {&eu_, &us_}) db->replica()->use_format(2, 2);
  }
  std::string at(Database& db, const std::string& line) {
    const std::string reply = db.run(line);
    auto& deltas = &db == &eu_ ? from_eu_ : from_us_;
    deltas.insert(deltas.end(), db.deltas().begin(), db.deltas().end());
    return reply;
  }
  void to_eu() { eu_.apply(std::exchange(from_us_, {})); }
  void to_us() { us_.apply(std::exchange(from_eu_, {})); }
  void exchange() {
    to_eu();
    to_us();
  }
  // The ids that a connection in eu is given.
  std::string xread(const std::string& id) {
    const RedisReply reply =
        reader_.take(run_any(eu_, reader_.ask(0, {"XREAD", "STREAMS", "s", id})));
    if (reply.items.empty()) return say(reply);
    std::string ids;
    for (const RedisReply& entry : reply.items.at(0).items.at(1).items)
      ids += (ids.empty() ? "" : " ") + entry.items.at(0).text;
    return ids;
  }

  Database eu_;
  Database us_;
  std::vector<Delta> from_eu_;
  std::vector<Delta> from_us_;
  StreamReader reader_;
};

TEST_F(TwoRegions, NumberTheirEntriesApart) {
  EXPECT_EQ(at(eu_, "XADD s * f v"), "\"1000000-700000\"");
  EXPECT_EQ(at(us_, "XADD s * f v"), "\"1000000-200000\"");
  exchange();
  EXPECT_EQ(at(eu_, "XADD s * f v"), "\"1000000-1700000\"");
  EXPECT_EQ(at(us_, "XADD s 1000000-* f v"), "\"1000000-1200000\"");
  EXPECT_EQ(at(us_, "XADD s 2000000-18446744073709551614 f v"), "\"2000000-18446744073709551614\"");
  EXPECT_TRUE(at(us_, "XADD s 2000000-* f v").starts_with("ERR"));
  EXPECT_EQ(at(us_, "XADD s * f v"), "\"2000001-200000\"");
}

TEST_F(TwoRegions, AReaderGetsEntriesBelowItsPositionOnce) {
  EXPECT_EQ(xread("0"), "nil");
  at(us_, "XADD s 4 f v");
  at(eu_, "XADD s 5 f v");
  EXPECT_EQ(xread("0"), "5-0");
  exchange();
  EXPECT_EQ(xread("5-0"), "4-0");
  EXPECT_EQ(xread("4-0"), "nil") << "it continues with the last id";
  EXPECT_EQ(xread("5-0"), "nil") << "or with the greatest";
  at(us_, "XADD s 6 f v");
  at(eu_, "XADD s 7 f v");
  exchange();
  EXPECT_EQ(xread("4-0"), "6-0 7-0");
  EXPECT_EQ(xread("5-0"), "6-0 7-0") << "any other id is taken as in Redis";
  EXPECT_EQ(xread("$"), "nil");
  EXPECT_TRUE(xread("x").starts_with("ERR Invalid stream ID"));
}

TEST_F(TwoRegions, AStreamIsCountedAfterADeleteThatMissedItsFirstEntry) {
  at(us_, "XADD s 1 f v");
  at(eu_, "XADD s 2 f v");
  to_us();
  at(eu_, "DEL s");
  at(us_, "XADD s MAXLEN 9 3 f v");
  exchange();
  for (Database* db : {&eu_, &us_}) EXPECT_EQ(db->run("XLEN s"), "2");
}

TEST_F(TwoRegions, ABitmapThatBothHaveCreatedKeepsTheChangesOfBoth) {
  at(eu_, "SETBIT k 90000 1");
  at(us_, "SETBIT k 90000 1");
  for (int i = 0; i < 3; ++i) {
    exchange();
    at(eu_, "SETBIT k " + std::to_string(i) + " 1");
    at(us_, "SETBIT k " + std::to_string(20'000 + i) + " 1");
  }
  exchange();
  for (Database* db : {&eu_, &us_}) EXPECT_EQ(db->run("BITCOUNT k"), "7");
}

TEST_F(TwoRegions, AMemberThatIsAddedAgainOutlivesAConcurrentRemoval) {
  at(eu_, "SADD s a b");
  at(eu_, "ZADD z 1 a 2 b");
  exchange();
  at(us_, "SREM s a b");
  at(us_, "ZREM z a b");
  EXPECT_EQ(at(eu_, "SADD s a"), "0");
  EXPECT_EQ(at(eu_, "ZADD z CH 1 a"), "0");
  EXPECT_EQ(at(eu_, "SCARD s"), "2");
  exchange();
  for (Database* db : {&eu_, &us_}) {
    EXPECT_EQ(db->run("SCARD s"), "1");
    EXPECT_EQ(db->run("ZRANGE z 0 -1 WITHSCORES"), R"(["a" "1"])");
  }
}

TEST_F(TwoRegions, TheScoresOfALargeDeletedKeyDoNotReturn) {
  for (int i = 0; i < 40; ++i) at(us_, "ZINCRBY z 100 m" + std::to_string(i));
  exchange();
  at(eu_, "DEL z");
  at(us_, "ZINCRBY z 1 m7");
  exchange();
  live_on(eu_, us_, 1000);
  for (Database* db : {&eu_, &us_})
    EXPECT_EQ(db->run("ZRANGE z 0 -1 WITHSCORES"), "[\"m7\" \"1\"]");
}

// No end ever becomes stable, as when they come faster than the regions compare their clocks.
TEST_F(TwoRegions, AKeyThatExpiresAgainAndAgainDoesNotGrow) {
  for (int life = 0; life < 100; ++life) {
    at(eu_, "SADD k m" + std::to_string(life));
    at(eu_, "PEXPIRE k 10");
    if (life % 8 != 1) eu_.keep_up();  // not while its only end is a final one
    eu_.set_wall(eu_.wall().ms + 20);
  }
  EXPECT_LT(eu_.stored_objects(), 20);
}

TEST_F(TwoRegions, ADeleteInAShardedDatabaseTakesTheIncrementsThatItHasSeen) {
  ASSERT_FALSE(eu_.bucket().is_single_partition());
  at(us_, "INCRBY visits 10");
  exchange();
  at(eu_, "DEL visits");
  at(us_, "INCR visits");
  exchange();
  for (Database* db : {&eu_, &us_}) EXPECT_EQ(db->run("GET visits"), "\"1\"");
}

}  // namespace
}  // namespace kv::redis::regions_test
