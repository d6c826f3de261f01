#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/multi_key/multi_key.h"
#include "node/redis/testing/database.h"

namespace kv::redis::streams_test {
namespace {

TEST(Streams, AddAndRead) {
  expect(
      {{"XADD s 1-1 a 1", "\"1-1\""},
       {"XADD s 1-* b 2 c 3", "\"1-2\""},
       {"XADD s * d 4", "\"1000000-0\""},
       {"XADD s * e 5", "\"1000000-1\""},
       {"XLEN s", "4"},
       {"TYPE s", "stream"},
       {"XRANGE s - +",
        "[[\"1-1\" [\"a\" \"1\"]] [\"1-2\" [\"b\" \"2\" \"c\" \"3\"]] "
        "[\"1000000-0\" [\"d\" \"4\"]] [\"1000000-1\" [\"e\" \"5\"]]]"},
       {"XREVRANGE s + - COUNT 2", "[[\"1000000-1\" [\"e\" \"5\"]] [\"1000000-0\" [\"d\" \"4\"]]]"},
       {"XRANGE s (1 1000000-0 COUNT 1", "[[\"1-1\" [\"a\" \"1\"]]]"},
       {"XDEL s 1-1 7", "1"},
       {"XLEN s", "3"},
       {"XTRIM s MAXLEN 1", "2"},
       {"XADD s MAXLEN 1 * f 6", "\"1000000-2\""},
       {"XRANGE s - +", "[[\"1000000-2\" [\"f\" \"6\"]]]"},
       {"XADD s 3 f 6",
        "ERR The ID specified in XADD is equal or smaller than the target stream top item"},
       {"XADD none NOMKSTREAM * a 1", "nil"},
       {"XADD n MAXLEN 3 * a 1", "\"1000000-0\""},
       {"XLEN n", "1"},
       {"SET s 1", "OK"},
       {"XLEN s", "WRONGTYPE Operation against a key holding the wrong kind of value"}});
}

TEST(Streams, WithATildeWholeHundredsGo) {
  Database db;
  for (int i = 0; i < 1000; ++i) db.run("XADD s * f v");
  EXPECT_EQ(db.run("XTRIM s MAXLEN 555"), "445");
  EXPECT_EQ(db.run("XTRIM s MAXLEN ~ 444"), "55");
  EXPECT_EQ(db.run("XTRIM s MAXLEN ~ 450"), "0");
  EXPECT_EQ(db.run("XTRIM s MAXLEN ~ 0 LIMIT 250"), "200");
  EXPECT_EQ(db.run("XTRIM s MINID ~ 1000000-999"), "200");
  EXPECT_EQ(db.run("XLEN s"), "100");
}

// As if the node had died in the middle of it.
TEST(Streams, ShowWhatALargeTrimHasNotReached) {
  Database a(0, 2);
  Database b(1, 2);
  for (int i = 1; i <= 1000; ++i) {
    a.run({"XADD", "s", std::to_string(i), "f", "v"});
    b.apply(a.deltas());
  }
  EXPECT_EQ(a.run("XTRIM s MAXLEN 10"), "990");
  const std::vector<Delta>& trimmed = a.deltas();
  b.apply({trimmed.begin(), trimmed.begin() + 300});
  const std::size_t left = b.run(Args{"XRANGE", "s", "-", "+"}).items.size();
  EXPECT_GE(left, 700U);
  EXPECT_EQ(b.run("XLEN s"), std::to_string(left));
  b.apply(trimmed);
  EXPECT_EQ(b.run("XLEN s"), "10");
  EXPECT_EQ(b.run(Args{"XRANGE", "s", "-", "+"}).items.size(), 10U);
}

// What was deleted before is not looked at.
TEST(Streams, AreFoundAtOnceAfterALargeDelete) {
  Database db(0, 1, 64);
  for (int i = 0; i < 5000; ++i) db.run("XADD s * f v");
  EXPECT_EQ(db.run("DEL s"), "1");
  db.run("XADD s * f v");
  db.restart();
  const std::size_t before = db.turns();
  EXPECT_EQ(db.run("TYPE s"), "stream");
  EXPECT_LT(db.turns(), before + 3);
}

// Not where entries may be missing that came before those that are there.
TEST(Streams, AreReadWhereAllOfThemIs) {
  EXPECT_TRUE(has_flag(Args{"XREAD", "STREAMS", "s", "0"}, kOnPrimary));
  EXPECT_TRUE(has_flag(Args{kReadStream, "s", "0", "0"}, kOnPrimary));
  EXPECT_FALSE(has_flag(Args{"XRANGE", "s", "-", "+"}, kOnPrimary));
}

// Or whoever goes on to read there could be given what is acknowledged.
TEST(StreamGroups, AreToldAtOnePlaceWhatIsDone) {
  EXPECT_TRUE(has_flag(Args{"XACK", "s", "g", "1"}, kWrite));
}

// Each step is one of those that XREADGROUP and XGROUP are made of (commands.h).
TEST(StreamGroups, GiveEachEntryToOneConsumerUntilItIsAcknowledged) {
  Database db;
  const auto read = [&](const std::string& consumer, const std::string& id,
                        const std::string& count) {
    return say(db.run({kReadGroup, "s", "g", consumer, id, count, ""}));
  };
  EXPECT_EQ(say(db.run({kChangeGroup, "s", "CREATE", "g", "$", "MKSTREAM"})), "OK");
  EXPECT_EQ(say(db.run({kChangeGroup, "s", "CREATE", "g", "0"})),
            "BUSYGROUP Consumer Group name already exists");
  EXPECT_EQ(read("a", ">", "0"), "nil");
  for (const char* id : {"1", "2", "3"}) db.run({"XADD", "s", id, "f", id});
  EXPECT_EQ(read("a", ">", "1"), "[[\"1-0\" [\"f\" \"1\"]]]");
  EXPECT_EQ(read("b", ">", "0"), "[[\"2-0\" [\"f\" \"2\"]] [\"3-0\" [\"f\" \"3\"]]]");
  EXPECT_EQ(db.run("XPENDING s g"), "[3 \"1-0\" \"3-0\" [[\"a\" \"1\"] [\"b\" \"2\"]]]");
  EXPECT_EQ(db.run("XACK s g 1 2 9"), "2");
  EXPECT_EQ(read("a", "0", "0"), "[]");
  db.set_wall(db.wall().ms + 500);
  EXPECT_EQ(db.run("XCLAIM s g a 1000 3"), "[]");
  EXPECT_EQ(db.run("XAUTOCLAIM s g a 500 0"), "[\"0-0\" [[\"3-0\" [\"f\" \"3\"]]] []]");
  EXPECT_EQ(db.run("XPENDING s g - + 9"), "[[\"3-0\" \"a\" 0 2]]");
  EXPECT_EQ(read("a", "0", "0"), "[[\"3-0\" [\"f\" \"3\"]]]");
}

TEST(StreamGroups, AreGivenWhatIsAddedAfterTheIdsWereSetBack) {
  Database db;
  db.run("XADD s 100-1 a b");
  db.run("XTRIM s MAXLEN 0");
  EXPECT_EQ(db.run("XSETID s 1-0"), "OK");
  EXPECT_EQ(db.run("XADD s 5-1 a b"), "\"5-1\"");
  db.run({kChangeGroup, "s", "CREATE", "g", "0"});
  EXPECT_EQ(say(db.run({kReadGroup, "s", "g", "c", ">", "0", ""})), "[[\"5-1\" [\"a\" \"b\"]]]");
}

TEST(StreamGroups, ReadAgainOnlyWhatIsWanted) {
  Database db(0, 1, 64);
  db.run({kChangeGroup, "s", "CREATE", "g", "$", "MKSTREAM"});
  for (int i = 1; i <= 4000; ++i) db.run({"XADD", "s", std::to_string(i), "f", "v"});
  const auto read = [&](const std::string& consumer, const std::string& id,
                        const std::string& count) {
    return db.run({kReadGroup, "s", "g", consumer, id, count, ""}).items.size();
  };
  EXPECT_EQ(read("a", ">", "3000"), 3000U);
  EXPECT_EQ(read("b", ">", "0"), 1000U);
  EXPECT_EQ(read("a", "0", "0"), 3000U);
  const std::size_t before = db.turns();
  EXPECT_EQ(read("a", "0", "10"), 10U);
  EXPECT_LT(db.turns(), before + 9);
  EXPECT_EQ(read("b", "0", "10"), 10U);
}

TEST(StreamGroups, AreAllDescribedHoweverLarge) {
  Database db(0, 1, 64);
  for (const char* group : {"g", "h"})
    db.run({kChangeGroup, "s", "CREATE", group, "$", "MKSTREAM"});
  for (int i = 1; i <= 1500; ++i) db.run({"XADD", "s", std::to_string(i), "f", "v"});
  for (const char* group : {"g", "h"}) db.run({kReadGroup, "s", group, "c", ">", "0", ""});
  const RedisReply all = db.run({kDescribeStream, "s", "STREAM", "FULL", "COUNT", "0"});
  EXPECT_EQ(all.items.at(15).items.size(), 1500U);
  EXPECT_EQ(all.items.at(17).items.size(), 2U);
}

TEST(StreamGroups, StayAsFarAsTheyHaveComeWhenABackupIsImported) {
  Database db;
  db.run({kChangeGroup, "s", "CREATE", "g", "$", "MKSTREAM"});
  for (const char* id : {"1", "2", "3"}) db.run({"XADD", "s", id, "f", "v"});
  const auto read = [&](const std::string& key, const std::string& count) {
    return say(db.run({kReadGroup, key, "g", "c", ">", count, ""}));
  };
  EXPECT_EQ(read("s", "1"), "[[\"1-0\" [\"f\" \"v\"]]]");
  const RedisReply backup = db.run(Args{kDump, "s"});
  EXPECT_NE(read("s", "0"), "nil");
  for (const std::string key : {"s", "new"})
    for (std::size_t i = 2; i < backup.items.size(); i += 2)
      EXPECT_EQ(say(db.run({kRestore, key, "stream", backup.items[i].text, backup.items[i + 1].text,
                            "0"})),
                "OK");
  EXPECT_EQ(read("s", "0"), "nil");
  EXPECT_EQ(read("new", "0"), "[[\"2-0\" [\"f\" \"v\"]] [\"3-0\" [\"f\" \"v\"]]]");
}

// Both sides of a split network add entries of one id, and each group gets what the other side has added.
class Split : public testing::Test {
 protected:
  Split() : a_(0, 2), b_(1, 2) {
    at(a_, {kChangeGroup, "s", "CREATE", "g", "$", "MKSTREAM"});
    at(a_, {"XADD", "s", "1", "f", "both"});
    heal();
  }
  std::string at(Database& db, const Args& args) {
    const std::string reply = say(db.run(args));
    auto& deltas = &db == &a_ ? from_a_ : from_b_;
    deltas.insert(deltas.end(), db.deltas().begin(), db.deltas().end());
    return reply;
  }
  std::string read(Database& db, const std::string& count = "0") {
    return at(db, {kReadGroup, "s", "g", "c", ">", count, ""});
  }
  void heal() {
    a_.apply(std::exchange(from_b_, {}));
    b_.apply(std::exchange(from_a_, {}));
  }

  Database a_;
  Database b_;
  std::vector<Delta> from_a_;
  std::vector<Delta> from_b_;
};

TEST_F(Split, EntriesWithOneIdAllStay) {
  EXPECT_EQ(at(a_, {"XADD", "s", "5", "f", "a"}), "\"5-0\"");
  EXPECT_EQ(at(b_, {"XADD", "s", "5", "f", "b"}), "\"5-0\"");
  at(b_, {"XADD", "s", "6", "f", "b"});
  heal();
  for (Database* db : {&a_, &b_}) {
    EXPECT_EQ(db->run("XLEN s"), "4");
    const std::string five = db->run("XRANGE s 5 5");
    EXPECT_NE(five.find("\"a\""), std::string::npos);
    EXPECT_NE(five.find("\"b\""), std::string::npos);
    // Nobody who goes on after the last id misses one.
    EXPECT_EQ(say(db->run({"XRANGE", "s", "(1", "+", "COUNT", "1"})), five);
    EXPECT_EQ(say(db->run({"XREVRANGE", "s", "5", "-", "COUNT", "1"})).size(), five.size());
  }
  EXPECT_EQ(at(a_, {"XADD", "s", "7", "f", "a"}), "\"7-0\"");
  EXPECT_EQ(a_.run("XLEN s"), "5");
  EXPECT_EQ(a_.run("XDEL s 5"), "2");
  EXPECT_EQ(a_.run("XLEN s"), "3");
}

TEST_F(Split, AGroupIsGivenWhatTheOtherSideHasAdded) {
  at(a_, {"XADD", "s", "5", "f", "a"});
  at(b_, {"XADD", "s", "4", "f", "b"});
  at(b_, {"XADD", "s", "5", "f", "b"});
  EXPECT_EQ(read(a_), "[[\"1-0\" [\"f\" \"both\"]] [\"5-0\" [\"f\" \"a\"]]]");
  EXPECT_EQ(at(a_, {"XACK", "s", "g", "1", "5"}), "2");
  heal();
  EXPECT_EQ(read(b_, "1"), "[[\"4-0\" [\"f\" \"b\"]]]");
  EXPECT_EQ(read(b_, "1"), "[[\"5-0\" [\"f\" \"b\"]]]");
  EXPECT_EQ(read(b_), "nil");
  heal();
  EXPECT_EQ(read(a_), "nil");
  EXPECT_EQ(a_.run("XPENDING s g - + 9"), "[[\"4-0\" \"c\" 0 1] [\"5-0\" \"c\" 0 1]]");
}

TEST_F(Split, OnlyWhatADeleteHasSeenIsGone) {
  at(a_, {"DEL", "s"});
  at(b_, {"XADD", "s", "5", "f", "b"});
  heal();
  for (Database* db : {&a_, &b_}) {
    EXPECT_EQ(db->run("XLEN s"), "1");
    EXPECT_EQ(db->run("XRANGE s - +"), "[[\"5-0\" [\"f\" \"b\"]]]");
  }
}

TEST_F(Split, BothSidesTrim) {
  for (const char* id : {"2", "3", "4"}) at(a_, {"XADD", "s", id, "f", id});
  heal();
  at(a_, {"XADD", "s", "MAXLEN", "3", "5", "f", "a"});
  at(b_, {"XADD", "s", "MAXLEN", "2", "6", "f", "b"});
  heal();
  EXPECT_EQ(a_.run("XLEN s"), "3");
  EXPECT_EQ(b_.run("XTRIM s MAXLEN 2"), "1");
  EXPECT_EQ(b_.run("XRANGE s - +"), "[[\"5-0\" [\"f\" \"a\"]] [\"6-0\" [\"f\" \"b\"]]]");
}

TEST_F(Split, WhatComesAfterTheSummaryIsGivenToo) {
  read(a_);
  at(b_, {"XADD", "s", "4", "f", "b"});
  at(b_, {"XADD", "s", "5", "f", "b"});
  a_.apply({from_b_.back()});
  EXPECT_EQ(read(a_), "nil");
  EXPECT_EQ(a_.run("XLEN s"), "1");
  at(a_, {"XADD", "s", "9", "f", "a"});
  EXPECT_EQ(at(a_, {"XDEL", "s", "1"}), "1");
  heal();
  for (Database* db : {&a_, &b_}) EXPECT_EQ(db->run("XLEN s"), "3");
  EXPECT_EQ(read(a_), "[[\"4-0\" [\"f\" \"b\"]] [\"5-0\" [\"f\" \"b\"]] [\"9-0\" [\"f\" \"a\"]]]");
  EXPECT_EQ(read(a_), "nil");
}

TEST_F(Split, WhatComesAfterALaterEntryIsGivenToo) {
  read(a_);
  at(b_, {"XADD", "s", "4", "f", "b"});
  const std::size_t before = from_b_.size();
  at(b_, {"XADD", "s", "5", "f", "b"});
  a_.apply({from_b_.begin() + static_cast<std::ptrdiff_t>(before), from_b_.end()});
  EXPECT_EQ(read(a_), "[[\"5-0\" [\"f\" \"b\"]]]");
  EXPECT_EQ(at(a_, {"XACK", "s", "g", "5"}), "1");
  EXPECT_EQ(read(a_), "nil");
  heal();
  EXPECT_EQ(read(a_), "[[\"4-0\" [\"f\" \"b\"]]]");
  EXPECT_EQ(read(a_), "nil");
}

// Nothing is missing of what the one has written that was heard of.
TEST(StreamGroups, AreGivenWhatComesLateFromAThird) {
  Database a(0, 3);
  Database b(1, 3);
  Database c(2, 3);
  const auto read = [&] { return say(a.run({kReadGroup, "s", "g", "c", ">", "0", ""})); };
  a.run({kChangeGroup, "s", "CREATE", "g", "$", "MKSTREAM"});
  for (Database* db : {&b, &c}) db->apply(a.deltas());
  b.run("XADD s 4 f b");
  const std::vector<Delta> late = b.deltas();
  c.apply(late);
  c.run("XADD s 5 f c");
  a.apply(c.deltas());
  EXPECT_EQ(read(), "[[\"5-0\" [\"f\" \"c\"]]]");
  EXPECT_EQ(a.run("XLEN s"), "1");
  a.apply(late);
  EXPECT_EQ(read(), "[[\"4-0\" [\"f\" \"b\"]]]");
  EXPECT_EQ(a.run("XLEN s"), "2");
}

TEST_F(Split, ACopyHasWhatBothSidesHaveAddedAndBeenGiven) {
  at(a_, {"XADD", "s", "5", "f", "a"});
  at(b_, {"XADD", "s", "4", "f", "b"});
  for (Database* db : {&a_, &b_}) read(*db);
  heal();
  for (Database* db : {&a_, &b_}) {
    Args copy{kFill, "copy"};
    for (const RedisReply& item : db->run(Args{kDump, "s"}).items) copy.push_back(item.text);
    EXPECT_EQ(say(db->run(copy)), "OK");
    EXPECT_EQ(db->run("XLEN copy"), "3");
    EXPECT_EQ(db->run("XRANGE copy - +"), db->run("XRANGE s - +"));
    EXPECT_EQ(say(db->run({kReadGroup, "copy", "g", "c", ">", "0", ""})), "nil");
    db->run("XADD copy 6 f v");
    EXPECT_EQ(say(db->run({kReadGroup, "copy", "g", "c", ">", "0", ""})),
              "[[\"6-0\" [\"f\" \"v\"]]]");
  }
}

// Whatever two sides do to a stream, in splits and between them: it holds what both have added, is counted right, and its group gets all of
// it.
TEST(StreamGroups, AreGivenEachEntryWhateverIsSplit) {
  for (std::uint64_t seed = 1; seed <= 80; ++seed) {
    Rng rng(seed);
    Database sides[] = {Database(0, 2), Database(1, 2)};
    std::vector<Delta> unheard[2];
    std::set<std::string> added;
    std::set<std::string> given;
    const auto run = [&](std::size_t side, const Args& args) {
      const RedisReply reply = sides[side].run(args);
      const std::vector<Delta>& deltas = sides[side].deltas();
      unheard[side].insert(unheard[side].end(), deltas.begin(), deltas.end());
      return reply;
    };
    const auto read = [&](std::size_t side, const std::string& count) {
      const RedisReply entries = run(side, {kReadGroup, "s", "g", "c", ">", count, ""});
      for (const RedisReply& entry : entries.items) {
        given.insert(entry.items[1].items[1].text);
        if (rng.below(2) == 0) run(side, {"XACK", "s", "g", entry.items[0].text});
      }
      return !entries.is_null();
    };
    // Sometimes what was written later comes first, and is read before the rest.
    const auto heal = [&] {
      for (std::size_t side : {0, 1}) {
        const std::vector<Delta> news = std::exchange(unheard[side], {});
        if (rng.below(4) == 0) {
          const auto later = static_cast<std::ptrdiff_t>(rng.below(news.size() + 1));
          sides[1 - side].apply({news.begin() + later, news.end()});
          read(1 - side, "0");
        }
        sides[1 - side].apply(news);
      }
    };
    run(0, {kChangeGroup, "s", "CREATE", "g", "$", "MKSTREAM"});
    bool is_split = false;
    std::size_t primary = 0;
    for (int i = 0; i < 60; ++i) {
      if (!is_split) heal();
      if (rng.below(8) == 0) is_split = !is_split;
      if (rng.below(8) == 0) primary = 1 - primary;
      const std::size_t side = is_split ? rng.below(2) : primary;
      if (!is_split) heal();
      const std::string value = std::to_string(i);
      for (Database& each : sides) each.set_wall(each.wall().ms + rng.below(2));
      if (rng.below(3) != 0) {
        ASSERT_FALSE(run(side, {"XADD", "s", "*", "f", value}).is_error());
        added.insert(value);
      } else {
        read(side, std::to_string(rng.below(4)));
      }
    }
    heal();
    for (Database& each : sides) {
      EXPECT_EQ(each.run("XLEN s"), std::to_string(added.size())) << seed;
      EXPECT_EQ(each.run(Args{"XRANGE", "s", "-", "+"}).items.size(), added.size()) << seed;
      EXPECT_EQ(each.run(Args{"XREVRANGE", "s", "+", "-", "COUNT", "99"}).items.size(),
                added.size())
          << seed;
    }
    while (read(primary, "3")) {
    }
    ASSERT_EQ(given, added) << seed;
  }
}

}  // namespace
}  // namespace kv::redis::streams_test
