#include <gtest/gtest.h>

#include <algorithm>

#include "node/redis/key/position.h"
#include "node/redis/testing/database.h"

namespace kv::redis::lists_test {
namespace {

TEST(Lists, PushAndPopAtBothEnds) {
  expect({{"LPUSHX l x", "0"},
          {"RPUSH l b c", "2"},
          {"LPUSH l a z", "4"},
          {"LRANGE l 0 -1", "[\"z\" \"a\" \"b\" \"c\"]"},
          {"TYPE l", "list"},
          {"LPOP l", "\"z\""},
          {"RPOP l 2", "[\"c\" \"b\"]"},
          {"LLEN l", "1"},
          {"RPUSHX l d", "2"},
          {"EXPIRE l 100", "1"},
          {"LPOP l 5", "[\"a\" \"d\"]"},
          {"LPOP l", "nil"},
          {"EXISTS l", "0"},
          {"RPUSH l e", "1"},
          {"TTL l", "-1"},
          {"LPOP l -1", "ERR value is out of range, must be positive"},
          {"SADD l e", "WRONGTYPE Operation against a key holding the wrong kind of value"}});
}

TEST(Lists, ElementsByPlace) {
  expect({{"RPUSH l a b c b", "4"},
          {"LRANGE l 2 9223372036854775807", "[\"c\" \"b\"]"},
          {"LINDEX l 1", "\"b\""},
          {"LINDEX l -1", "\"b\""},
          {"LINDEX l 4", "nil"},
          {"LSET l 2 C", "OK"},
          {"LSET l 4 x", "ERR index out of range"},
          {"LSET none 0 x", "ERR no such key"},
          {"LPOS l b", "1"},
          {"LPOS l b RANK 2", "3"},
          {"LPOS l b RANK -1", "3"},
          {"LPOS l b COUNT 0", "[1 3]"},
          {"LPOS l b MAXLEN 1", "nil"},
          {"LRANGE l -3 1", "[\"b\"]"},
          {"LINSERT l BEFORE a 0", "5"},
          {"LINSERT l AFTER b x", "6"},
          {"LINSERT l AFTER none x", "-1"},
          {"LRANGE l 0 -1", "[\"0\" \"a\" \"b\" \"x\" \"C\" \"b\"]"},
          {"LREM l -1 b", "1"},
          {"LREM l 0 b", "1"},
          {"LTRIM l 1 2", "OK"},
          {"LRANGE l 0 -1", "[\"a\" \"x\"]"},
          {"LTRIM l 5 9", "OK"},
          {"EXISTS l", "0"}});
}

TEST(Lists, WhatReplicasPushAtOnceIsAllThere) {
  Database a(0, 2);
  Database b(1, 2);
  ASSERT_EQ(a.run("RPUSH l 1 2"), "2");
  b.apply(a.deltas());
  ASSERT_EQ(a.run("RPUSH l a1 a2"), "4");
  const std::vector<Delta> from_a = a.deltas();
  ASSERT_EQ(b.run("RPUSH l b1"), "3");
  const std::vector<Delta> from_b = b.deltas();
  a.apply(from_b);
  b.apply(from_a);
  const std::string all = a.run("LRANGE l 0 -1");
  EXPECT_EQ(b.run("LRANGE l 0 -1"), all);
  EXPECT_EQ(a.run("LLEN l"), "5");
  EXPECT_LT(all.find("a1"), all.find("a2"));

  // Popped at both: once is enough to take it away.
  EXPECT_EQ(a.run("LPOP l"), "\"1\"");
  const std::vector<Delta> popped = a.deltas();
  EXPECT_EQ(b.run("LPOP l"), "\"1\"");
  b.apply(popped);
  EXPECT_EQ(b.run("LLEN l"), "4");
}

TEST(Positions, ThereIsAlwaysRoomBetweenTwo) {
  Rng rng(7);
  std::vector<std::string> positions;
  for (int i = 0; i < 3000; ++i) {
    // At the ends, at one place again and again, and anywhere.
    const std::size_t at = i % 4 == 0   ? 0
                           : i % 4 == 1 ? positions.size()
                           : i % 4 == 2 ? positions.size() / 2
                                        : rng.below(positions.size() + 1);
    const std::string lower = at == 0 ? "" : positions[at - 1];
    const std::string upper = at == positions.size() ? "" : positions[at];
    const std::string next = position_between(lower, upper, rng);
    ASSERT_LT(lower, next);
    if (!upper.empty()) {
      ASSERT_LT(next, upper);
    }
    positions.insert(positions.begin() + static_cast<std::ptrdiff_t>(at), next);
  }
  const auto longest = std::max_element(
      positions.begin(), positions.end(),
      [](const std::string& a, const std::string& b) { return a.size() < b.size(); });
  EXPECT_LT(longest->size(), 1000U);
}

TEST(Positions, ThoseChosenAtOnceDiffer) {
  Rng one(1);
  Rng other(2);
  EXPECT_NE(position_between("", "", one), position_between("", "", other));
}

}  // namespace
}  // namespace kv::redis::lists_test
