#include "node/redis/database/key_listing.h"

#include <gtest/gtest.h>

#include "node/redis/testing/database.h"

namespace kv::redis::key_listing_test {
namespace {

TEST(DatabaseView, KeysComeInPagesInTheirOrderWithTheirTypes) {
  Database db;
  db.run("SET b 1");
  db.run("HSET a f 1 g 2 h 3");
  db.run("SADD c x y z");
  EXPECT_EQ(db.keys_after("", 2), "a:hash b:string | b");
  EXPECT_EQ(db.keys_after("b", 2), "c:set | ");
  EXPECT_EQ(db.keys_after("c", 2), "| ");
}

TEST(DatabaseView, APrefixSelectsKeysAndEndsTheListing) {
  Database db;
  for (const std::string& key : Args{"a", "b", "b1", "b2", {'b', '\0'}, "b\xff", "c"})
    db.run(Args{"SET", key, "v"});
  EXPECT_EQ(db.keys_after("", 9, "b1"), "b1:string | ");
  EXPECT_EQ(db.keys_after("", 1, "b"), "b:string | b");
  EXPECT_EQ(db.keys_after("a", 1, "b"), "b:string | b");
  EXPECT_EQ(db.keys_after("b1", 9, "b"), "b2:string b\xff:string | ");
  EXPECT_EQ(db.keys_after("c", 9, "b"), "| ");
  EXPECT_EQ(db.keys_after("", 9, "b\xff"), "b\xff:string | ");
  const std::string zero{'b', '\0'};
  EXPECT_EQ(db.keys_after("", 9, zero), zero + ":string | ");
}

TEST(DatabaseView, WhatHasExpiredIsPassedOver) {
  Database db;
  db.run("SET a 1 PX 5");
  db.run("SET b 1");
  db.set_wall(db.wall().ms + 5);
  EXPECT_EQ(db.keys_after("", 1), "| a");
  EXPECT_EQ(db.keys_after("a", 2), "b:string | ");
}

TEST(DatabaseView, WhatADroppedDatabaseOfTheOtherKindHasLeftIsPassedOver) {
  Database db;
  db.run("SET a 1");
  db.run("SET |z 1");
  db.run("SET {{ 1");
  db.bucket().layout = BucketLayout::kSingle;
  EXPECT_EQ(db.keys_after("", 9), "| ");
  db.run("SET b 1");
  db.run("SET |c 1");
  EXPECT_EQ(db.keys_after("", 9), "b:string |c:string | ");
  db.bucket().layout = BucketLayout::kHashed;
  EXPECT_EQ(db.keys_after("", 9), "a:string {{:string |z:string | ");
  EXPECT_EQ(db.keys_after("a", 1), "{{:string | {{");
}

}  // namespace
}  // namespace kv::redis::key_listing_test
