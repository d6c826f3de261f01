#include "node/redis/key_events.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/redis/multi_key/multi_key.h"
#include "node/redis/table/commands.h"

namespace kv::redis::key_events::key_events_test {
namespace {

using testing::ElementsAre;

std::vector<std::string> alone(const Args& args, bool is_there = true, std::int64_t number = 1) {
  return names(args, args, RedisReply::of(number), is_there);
}

TEST(KeyEventsTest, ACommandIsToldByTheNameThatRedisGivesIt) {
  EXPECT_THAT(alone({"SET", "k", "v"}), ElementsAre("set"));
  EXPECT_THAT(alone({"SET", "k", "v", "px", "5"}), ElementsAre("set", "expire"));
  EXPECT_THAT(alone({"SETEX", "k", "5", "v"}), ElementsAre("set", "expire"));
  EXPECT_THAT(alone({"INCR", "k"}), ElementsAre("incrby"));
  EXPECT_THAT(alone({"PEXPIREAT", "k", "5"}), ElementsAre("expire"));
  EXPECT_THAT(alone({"GETEX", "k", "PERSIST"}), ElementsAre("persist"));
  EXPECT_THAT(alone({"SADD", "k", "m"}), ElementsAre("sadd"));
  EXPECT_THAT(alone({"SADD", "k", "m"}, true, 0), ElementsAre());
  EXPECT_THAT(alone({"HSET", "k", "f", "v"}, true, 0), ElementsAre("hset"));
  EXPECT_THAT(alone({kChangeGroup, "k", "CREATE", "g", "$"}), ElementsAre("xgroup-create"));
  EXPECT_THAT(alone({"XACK", "k", "g", "1-1"}), ElementsAre());
}

TEST(KeyEventsTest, FieldTtlsHaveNamesOfTheirOwn) {
  EXPECT_THAT(alone({"HPEXPIRE", "k", "5", "FIELDS", "1", "f"}), ElementsAre("hexpire"));
  EXPECT_THAT(alone({"HSETEX", "k", "FIELDS", "1", "EX", "5"}), ElementsAre("hset"));
  EXPECT_THAT(alone({"HSETEX", "k", "EX", "5", "FIELDS", "1", "f", "v"}),
              ElementsAre("hset", "hexpire"));
  EXPECT_THAT(alone({"HGETEX", "k", "PERSIST", "FIELDS", "1", "f"}), ElementsAre("hpersist"));
  EXPECT_THAT(alone({"HGETEX", "k", "EX", "0", "FIELDS", "1", "f"}, false),
              ElementsAre("hdel", "del"));
}

TEST(KeyEventsTest, WhatEmptiesAKeyHasDeletedIt) {
  EXPECT_THAT(alone({"LPOP", "k"}, false), ElementsAre("lpop", "del"));
  EXPECT_THAT(alone({"DEL", "k"}, false), ElementsAre("del"));
  EXPECT_THAT(alone({"GETDEL", "k"}, false), ElementsAre("del"));
  EXPECT_THAT(alone({"EXPIRE", "k", "-1"}, false), ElementsAre("del"));
}

TEST(KeyEventsTest, APartIsToldByWhatItIsFor) {
  const Args rename{"RENAME", "a", "b"};
  EXPECT_THAT(names({"DEL", "a"}, rename, {}, false), ElementsAre("rename_from"));
  EXPECT_THAT(names({kFill, "b", "set"}, rename, {}, true), ElementsAre("rename_to"));
  EXPECT_THAT(names({kFill, "b", "set"}, {"SUNIONSTORE", "b", "a"}, {}, true),
              ElementsAre("sunionstore"));
  const Args move{"LMOVE", "a", "b", "LEFT", "RIGHT"};
  EXPECT_THAT(names({kRemoveReserved, "a", "1"}, move, {}, false), ElementsAre("lpop", "del"));
  EXPECT_THAT(names({kReserve, "a", "LEFT"}, move, {}, true), ElementsAre());
}

// A new command gets a name that says nothing wrong, or none.
TEST(KeyEventsTest, EveryCommandThatWritesHasANameOfAWord) {
  for (const std::string_view name : command_names()) {
    if (!find_command(name)->has(kWrite)) continue;
    for (const std::string& event : alone({std::string(name), "k", "x", "y"}))
      EXPECT_THAT(event, testing::MatchesRegex("[a-z_-]+")) << name;
  }
}

TEST(KeyEventsTest, ClassesAreReadAndShownAsRedisDoes) {
  Classes classes;
  EXPECT_EQ(classes.letters(), Classes::kAll);
  EXPECT_TRUE(classes.set("KEA"));
  EXPECT_EQ(classes.letters(), "AKE");
  EXPECT_TRUE(classes.set("Ex"));
  EXPECT_EQ(classes.letters(), "xE");
  EXPECT_TRUE(classes.has_event("expired"));
  for (const char* other : {"expire", "del", "set", "lpush", "hset", "zadd", "xadd", "sadd"})
    EXPECT_FALSE(classes.has_event(other)) << other;
  EXPECT_FALSE(classes.set("Eq"));
  EXPECT_EQ(classes.letters(), "xE");
  EXPECT_TRUE(classes.set("K$t"));
  EXPECT_TRUE(classes.has_event("setrange") && classes.has_event("xadd"));
  EXPECT_FALSE(classes.has_event("sadd") || classes.has_event("rename_to"));
}

TEST(KeyEventsTest, WhoWantsToHearOfEndsNeedsNoOtherEvents) {
  EXPECT_EQ(wanted_by("__keyevent@0__:expired"), Wanted::kEnds);
  EXPECT_EQ(wanted_by("__keyevent@*__:del"), Wanted::kEnds);
  for (const char* all :
       {"__keyevent@0__:*", "__keyspace@0__:expired", "__key*", "__keyevent@0__:set"})
    EXPECT_EQ(wanted_by(all), Wanted::kEverything) << all;
  EXPECT_EQ(wanted_by("*"), Wanted::kNothing);
}

TEST(KeyEventsTest, TravelsAsText) {
  const Event event = decode(encode({"redis0", "set", "a key\nwith all"}));
  EXPECT_EQ(event.database, "redis0");
  EXPECT_EQ(event.name, "set");
  EXPECT_EQ(event.key, "a key\nwith all");
  for (const char* nothing : {"", "nothing", "redis0 set", "redis0  k"})
    EXPECT_EQ(decode(nothing).name, "") << nothing;
}

}  // namespace
}  // namespace kv::redis::key_events::key_events_test
