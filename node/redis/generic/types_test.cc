// Every type of key in what keys of any type can do. Whatever lists the types has to know a new one, and this fails where it does not.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "node/redis/testing/database.h"

namespace kv::redis::types_test {
namespace {

// A command that adds the part `i` to the key k.
const std::map<KeyType, Args (*)(const std::string& i)> kAdd = {
    {KeyType::kString,
     [](const std::string& i) {
       return Args{"APPEND", "k", i};
     }},
    {KeyType::kHash,
     [](const std::string& i) {
       return Args{"HSET", "k", i, "v" + i};
     }},
    {KeyType::kList,
     [](const std::string& i) {
       return Args{"RPUSH", "k", i};
     }},
    {KeyType::kSet,
     [](const std::string& i) {
       return Args{"SADD", "k", i};
     }},
    {KeyType::kSortedSet,
     [](const std::string& i) {
       return Args{"ZADD", "k", "7", i};
     }},
    {KeyType::kStream,
     [](const std::string& i) {
       return Args{"XADD", "k", "*", "f", i};
     }},
};

void fill(Database& db, KeyType type, int count) {
  for (int i = 0; i < count; ++i) db.run(kAdd.at(type)(std::to_string(1000 + i)));
}

class EveryType : public testing::TestWithParam<KeyType> {};

TEST_P(EveryType, IsNamed) {
  ASSERT_TRUE(kAdd.contains(GetParam()));
  Database db;
  fill(db, GetParam(), 3);
  EXPECT_EQ(db.run("TYPE k"), to_string(GetParam()));
  EXPECT_EQ(db.keys_after("", 2), std::string("k:") + to_string(GetParam()) + " | ");
}

TEST_P(EveryType, IsCopiedAndComesBackFromABackup) {
  Database db;
  fill(db, GetParam(), 3);
  const RedisReply whole = db.run(Args{kDump, "k"});
  Args copy{kFill, "copy"};
  for (const RedisReply& item : whole.items) copy.push_back(item.text);
  EXPECT_EQ(say(db.run(copy)), "OK");
  EXPECT_EQ(db.run(Args{kDump, "copy"}), whole);

  const bool has_pairs = GetParam() != KeyType::kString && GetParam() != KeyType::kSet;
  for (std::size_t i = 2; i < whole.items.size(); i += has_pairs ? 2 : 1)
    EXPECT_EQ(say(db.run({kRestore, "back", to_string(GetParam()), whole.items[i].text,
                          whole.items[i + (has_pairs ? 1 : 0)].text, "0"})),
              "OK");
  EXPECT_EQ(db.run(Args{kDump, "back"}), whole);
}

// Large ones, too, over several turns.
TEST_P(EveryType, MovesToAnotherServer) {
  Database from(0, 1, kLeavesAtOnce);
  Database to(0, 1, kLeavesAtOnce);
  fill(from, GetParam(), 300);
  const RedisReply dumped = from.run(Args{"DUMP", "k"});
  EXPECT_EQ(say(to.run({"RESTORE", "k", "0", dumped.text})), "OK");
  EXPECT_EQ(to.run(Args{"DUMP", "k"}), dumped);
  fill(from, GetParam(), 1);
  fill(to, GetParam(), 1);
  EXPECT_EQ(to.run(Args{"DUMP", "k"}), from.run(Args{"DUMP", "k"}));
}

TEST_P(EveryType, IsWatched) {
  Database db;
  fill(db, GetParam(), 3);
  const RedisReply before = db.run(Args{kDigest, "k"});
  EXPECT_EQ(db.run(Args{kDigest, "k"}), before);
  db.run(kAdd.at(GetParam())("new"));
  EXPECT_NE(db.run(Args{kDigest, "k"}), before);
}

TEST_P(EveryType, BeginsAnewOnceItHasExpired) {
  Database db;
  fill(db, GetParam(), 3);
  EXPECT_EQ(db.run("PEXPIRE k 5"), "1");
  db.set_wall(db.wall().ms + 5);
  EXPECT_EQ(db.run("TYPE k"), "none");
  fill(db, GetParam(), 1);
  EXPECT_EQ(db.run("TTL k"), "-1");
  Database other;
  other.set_wall(db.wall().ms);
  fill(other, GetParam(), 1);
  EXPECT_EQ(db.run(Args{kDump, "k"}).items.size(), other.run(Args{kDump, "k"}).items.size());
}

// Deleted by one write, also if it is in memory; what another replica adds meanwhile stays.
TEST_P(EveryType, IsDeletedAsAWhole) {
  Database a(0, 2, kLeavesAtOnce);
  Database b(1, 2, kLeavesAtOnce);
  for (int i = 0; i < 40; ++i) {
    a.run(kAdd.at(GetParam())(std::to_string(1000 + i)));
    b.apply(a.deltas());
  }
  a.run(Args{kDump, "k"});
  EXPECT_EQ(a.run("DEL k"), "1");
  const std::vector<Delta> deleted = a.deltas();
  EXPECT_LE(deleted.size(), 2U);
  EXPECT_EQ(a.run("TYPE k"), "none");
  EXPECT_EQ(a.run(Args{kDump, "k"}), RedisReply{});
  b.run(kAdd.at(GetParam())("new"));
  a.apply(b.deltas());
  b.apply(deleted);
  EXPECT_EQ(a.run("TYPE k"), to_string(GetParam()));
  EXPECT_EQ(a.run(Args{kDump, "k"}), b.run(Args{kDump, "k"}));
  EXPECT_EQ(a.run("DEL k"), "1");
  b.apply(a.deltas());
  live_on(a, b, 1'000'000, 12);
  EXPECT_EQ(a.run("EXISTS k"), "0");
  EXPECT_EQ(a.stored_objects(), 0U);
}

std::vector<KeyType> all_types() {
  std::vector<KeyType> types{KeyType::kString};
  for (const auto& [kind, type] : kCollections) types.push_back(type);
  return types;
}

INSTANTIATE_TEST_SUITE_P(Types, EveryType, testing::ValuesIn(all_types()),
                         [](const auto& each) { return to_string(each.param); });

}  // namespace
}  // namespace kv::redis::types_test
