// Fractions, best scores and pushes that two regions write concurrently.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/testing/database.h"
#include "node/ring/topology.h"

namespace kv::redis::merged_numbers_test {
namespace {

class MergedNumbers : public testing::Test {
 protected:
  MergedNumbers() { vote_for(kMergeFormat); }

  void vote_for(std::uint32_t format) {
    for (Database* db : {&eu_, &us_}) db->replica()->use_format(kMergeFormat, format);
  }
  // Each command runs one millisecond after the previous one.
  std::string eu(const std::string& line) { return run(eu_, line, from_eu_); }
  std::string us(const std::string& line) { return run(us_, line, from_us_); }
  void exchange() {
    eu_.apply(std::exchange(from_us_, {}));
    us_.apply(std::exchange(from_eu_, {}));
  }
  // Returns the reply on which both agree after an exchange, without quotes.
  std::string merged(const std::string& line) {
    exchange();
    std::string reply = eu(line);
    EXPECT_EQ(us(line), reply);
    us_.restart();
    vote_for(eu_.replica()->voted_format());
    EXPECT_EQ(us(line), reply) << "after a restart";
    std::erase(reply, '"');
    return reply;
  }

  std::int64_t now_ms_ = 1'000'000;

 private:
  std::string run(Database& db, const std::string& line, std::vector<Delta>& sent) {
    db.set_wall(++now_ms_);
    std::string reply = db.run(line);
    sent.insert(sent.end(), db.deltas().begin(), db.deltas().end());
    return reply;
  }

  Database eu_{0, 2};
  Database us_{1, 2};
  std::vector<Delta> from_eu_;
  std::vector<Delta> from_us_;
};

TEST_F(MergedNumbers, FractionsAddUp) {
  for (const char* line : {"SET n 10", "HSET h f 10", "ZADD z 10 m 11.25 other"}) eu(line);
  exchange();
  for (const char* line :
       {"INCRBYFLOAT n 0.1", "HINCRBYFLOAT h f -0.25", "ZINCRBY z 0.5 m", "ZADD z INCR 0.25 m"})
    EXPECT_EQ(eu(line), us(line));
  EXPECT_EQ(merged("GET n"), "10.2");
  EXPECT_EQ(merged("HGET h f"), "9.5");
  EXPECT_EQ(merged("ZSCORE z m"), "11.5");
  EXPECT_EQ(merged("ZRANGE z 0 -1"), "[other m]");
}

TEST_F(MergedNumbers, FractionsAndIntegersMix) {
  eu("INCRBYFLOAT n 0.5");
  us("INCRBY n 7");
  EXPECT_EQ(merged("GET n"), "7.5");
  us("INCRBYFLOAT n 0.5");
  us("INCR n");
  EXPECT_EQ(merged("GET n"), "9");
}

TEST_F(MergedNumbers, AnAssignmentOrDeleteTakesOnlyTheFractionsThatItHasSeen) {
  us("INCRBYFLOAT n 1.75");
  us("ZINCRBY z 4.25 m");
  exchange();
  eu("SET n 100");
  eu("ZREM z m");
  us("INCRBYFLOAT n 0.5");
  us("ZINCRBY z 2 m");
  EXPECT_EQ(merged("GET n"), "100.5");
  EXPECT_EQ(merged("ZSCORE z m"), "2");
}

TEST_F(MergedNumbers, NumbersOutOfRangeAreAssigned) {
  eu("ZINCRBY z 1e40 large");
  us("ZINCRBY z 2e40 large");
  eu("ZINCRBY z inf endless");
  us("ZINCRBY z 0.5 endless");
  EXPECT_EQ(merged("ZMSCORE z large endless"), "[2e+40 inf]");
}

TEST_F(MergedNumbers, ConcurrentScoresApplyInTheOrderOfTime) {
  eu("ZADD z GT 900 high 900 reset inf endless");
  eu("ZADD z LT -3.5 low");
  eu("ZADD z 50 kept 50 beaten");
  eu("ZINCRBY z 0.5 bonus");
  us("ZADD z GT 20 high 20 kept 100 beaten 20 endless 20 bonus");
  us("ZADD z LT -3 low");
  us("ZADD z 0 reset");
  EXPECT_EQ(merged("ZMSCORE z high low reset kept beaten endless bonus"),
            "[900 -3.5 0 50 100 inf 20.5]");
  EXPECT_EQ(merged("ZRANGE z 0 -1"), "[low reset bonus kept beaten high endless]");
  us("ZINCRBY z 0.5 high");
  EXPECT_EQ(merged("ZSCORE z high"), "900.5");
}

TEST_F(MergedNumbers, ConcurrentPushesSortByTime) {
  eu("RPUSH l 0");
  exchange();
  for (const std::string push : {"LPUSH l ", "RPUSH l "}) {
    eu(push + "1 2 3");
    us(push + "4");
    eu(push + "5");
    us(push + "6");
  }
  EXPECT_EQ(merged("LRANGE l 0 -1"), "[6 5 4 3 2 1 0 1 2 3 4 5 6]");
}

TEST_F(MergedNumbers, APushStaysOutermostWhenTheClockGoesBack) {
  eu("LPUSH l b");
  eu("RPUSH l c");
  now_ms_ -= 60'000;
  eu("LPUSH l a");
  eu("RPUSH l d");
  EXPECT_EQ(merged("LRANGE l 0 -1"), "[a b c d]");
}

TEST_F(MergedNumbers, TheRulesBeginWithTheVote) {
  vote_for(kMergeFormat - 1);
  eu("INCRBYFLOAT n 0.25");
  us("INCRBYFLOAT n 0.5");
  eu("ZADD z GT 900 m");
  us("ZADD z GT 20 m");
  eu("ZINCRBY z 1 m");
  EXPECT_EQ(merged("GET n"), "0.5");
  EXPECT_EQ(merged("ZSCORE z m"), "21");
  vote_for(kMergeFormat);
  for (const char* line : {"INCRBYFLOAT n 0.25", "ZINCRBY z 0.25 m"}) EXPECT_EQ(eu(line), us(line));
  EXPECT_EQ(merged("GET n"), "1");
  EXPECT_EQ(merged("ZSCORE z m"), "21.5");
}

}  // namespace
}  // namespace kv::redis::merged_numbers_test
