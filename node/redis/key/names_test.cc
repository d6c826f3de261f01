// Names of every size: of keys, fields and members.
#include "node/redis/key/names.h"

#include <gtest/gtest.h>

#include "node/redis/testing/database.h"

namespace kv::redis::names_test {
namespace {

// Around what a storage key holds of a field, and of a member of a set; and what queues keep as members, whole jobs.
const std::size_t kSizes[] = {0, 1, 1024, 1025, 4096, 4097, 100'000};

std::string quoted(const std::string& text) { return '"' + text + '"'; }

TEST(Names, AFieldMayBeAsLongAsAValue) {
  for (const std::size_t size : kSizes) {
    Database db;
    const std::string name(size, 'n');
    EXPECT_EQ(say(db.run(Args{"HSET", "h", name, "1", "other", "2"})), "2") << size;
    for (const Delta& delta : db.deltas())
      EXPECT_TRUE(storage::is_storage_key(delta.key)) << "as older nodes know them";
    EXPECT_EQ(say(db.run(Args{"HGET", "h", name})), "\"1\"");
    EXPECT_EQ(say(db.run(Args{"HINCRBY", "h", name, "4"})), "5");
    EXPECT_EQ(say(db.run(Args{"HDEL", "h", "other"})), "1");
    EXPECT_EQ(say(db.run(Args{"HGETALL", "h"})), '[' + quoted(name) + " \"5\"]");
    EXPECT_EQ(say(db.run(Args{"HSCAN", "h", "0"})), "[\"0\" [" + quoted(name) + " \"5\"]]");
    EXPECT_EQ(say(db.run(Args{"HDEL", "h", name})), "1");
    db.set_wall(db.wall().ms + 1);  // the reset of a sum outlasts its millisecond
    db.keep_up();
    EXPECT_EQ(db.stored_objects(), 0U) << size;
  }
}

TEST(Names, AMemberOfASortedSetMayBeAsLongAsAValue) {
  for (const std::size_t size : kSizes) {
    Database db;
    const std::string name(size, 'n');
    EXPECT_EQ(say(db.run(Args{"ZADD", "z", "1", name, "2", "other"})), "2") << size;
    EXPECT_EQ(say(db.run(Args{"ZRANK", "z", name})), "0");
    EXPECT_EQ(say(db.run(Args{"ZINCRBY", "z", "4", name})), "\"5\"");
    EXPECT_EQ(say(db.run(Args{"ZSCORE", "z", name})), "\"5\"");
    EXPECT_EQ(say(db.run(Args{"ZRANGEBYSCORE", "z", "5", "5"})), '[' + quoted(name) + ']');
    EXPECT_EQ(say(db.run(Args{"ZREMRANGEBYSCORE", "z", "5", "5"})), "1");
    EXPECT_EQ(say(db.run(Args{"ZADD", "z", "1", name})), "1");
    EXPECT_EQ(say(db.run(Args{"ZPOPMIN", "z"})), '[' + quoted(name) + " \"1\"]");
    EXPECT_EQ(say(db.run(Args{"ZPOPMIN", "z"})), "[\"other\" \"2\"]");
    db.set_wall(db.wall().ms + 1);  // the reset of a sum outlasts its millisecond
    db.keep_up();
    EXPECT_EQ(db.stored_objects(), 0U) << size;
  }
}

TEST(Names, AMemberOfASetMayBeAsLongAsAValue) {
  for (const std::size_t size : kSizes) {
    Database db;
    const std::string name(size, 'n');
    EXPECT_EQ(say(db.run(Args{"SADD", "s", name})), "1") << size;
    EXPECT_EQ(say(db.run(Args{"SADD", "s", name})), "0");
    EXPECT_EQ(say(db.run(Args{"SISMEMBER", "s", name})), "1");
    EXPECT_EQ(say(db.run(Args{"SMEMBERS", "s"})), '[' + quoted(name) + ']');
    EXPECT_EQ(say(db.run(Args{"SPOP", "s"})), quoted(name));
    EXPECT_EQ(say(db.run(Args{"SADD", "s", name})), "1");
    EXPECT_EQ(say(db.run(Args{"SREM", "s", name})), "1");
    db.keep_up();
    EXPECT_EQ(db.stored_objects(), 0U) << size;
  }
}

TEST(Names, LongOnesThatBeginAlikeAreDifferent) {
  Database db;
  const std::string name(5000, 'n');
  EXPECT_EQ(say(db.run(Args{"ZADD", "z", "1", name + "a", "1", name + "b"})), "2");
  EXPECT_EQ(say(db.run(Args{"ZREM", "z", name + "a"})), "1");
  EXPECT_EQ(say(db.run(Args{"ZRANGE", "z", "0", "-1"})), '[' + quoted(name + "b") + ']');
}

TEST(Names, AKeyMayBeEmpty) {
  Database db;
  EXPECT_EQ(say(db.run(Args{"SET", "", "v"})), "OK");
  EXPECT_EQ(say(db.run(Args{"GET", ""})), "\"v\"");
  EXPECT_EQ(db.keys_after("", 2).substr(0, 9), ":string |");
  EXPECT_EQ(say(db.run(Args{"DEL", ""})), "1");
}

// What earlier versions have written is found as it is.
TEST(Names, WhatAStorageKeyHoldsIsStoredAsItIs) {
  EXPECT_EQ(stored_name(std::string(1024, 'n')), std::string(1024, 'n'));
  EXPECT_EQ(stored_name(std::string(4096, 'n'), kMaxKeyBytes), std::string(4096, 'n'));
  EXPECT_EQ(stored_key("k"), "k");
}

TEST(Names, AMemberThatStaysKeepsItsNameWhenAnotherNodeRemovesIt) {
  Database one(0, 2);
  Database other(1, 2);
  const std::string job(5000, 'j');
  one.run(Args{"ZADD", "z", "1", job});
  other.apply(one.deltas());
  one.run(Args{"ZREM", "z", job});
  const std::vector<Delta> removed = one.deltas();
  other.run(Args{"ZADD", "z", "2", job});
  one.apply(other.deltas());
  other.apply(removed);
  for (Database* db : {&one, &other})
    EXPECT_EQ(say(db->run(Args{"ZRANGE", "z", "0", "-1"})), '[' + quoted(job) + ']');
}

}  // namespace
}  // namespace kv::redis::names_test
