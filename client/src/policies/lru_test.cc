#include "client/src/policies/lru.h"

#include <gtest/gtest.h>

namespace kv::client::lru_test {
namespace {

using std::chrono::milliseconds;

class LruTest : public ::testing::Test {
 protected:
  void put(const std::string& key, std::size_t bytes, std::vector<std::string> tags = {}) {
    lru_.put(key, {.value = std::string(bytes, 'x'),
                   .stored = now_,
                   .fresh_until = now_ + milliseconds(100),
                   .tags = std::move(tags)});
  }
  bool has(const std::string& key, milliseconds max_stale = {}) {
    return lru_.find(key, now_, max_stale) != nullptr;
  }

  Lru::Time now_{milliseconds(1'000'000)};
  Lru lru_{10'000};
};

TEST_F(LruTest, WhatWasUsedLeastRecentlyGoesFirst) {
  put("a", 3000);
  put("b", 3000);
  put("c", 2000);
  EXPECT_TRUE(has("a"));
  put("d", 3000);
  EXPECT_FALSE(has("b"));
  EXPECT_TRUE(has("a"));
  EXPECT_TRUE(has("c"));
  EXPECT_LE(lru_.bytes(), 10'000U);
  put("large", 20'000);
  EXPECT_FALSE(has("large"));
  EXPECT_TRUE(has("a")) << "nothing made room for what does not fit";
  EXPECT_EQ(lru_.statistics().evicted, 1U);
  EXPECT_EQ(lru_.statistics().hits, 4U);
  EXPECT_EQ(lru_.statistics().misses, 2U);
}

TEST_F(LruTest, AStaleValueIsShownToWhoAsksForIt) {
  put("a", 1);
  now_ += milliseconds(150);
  EXPECT_FALSE(has("a"));
  EXPECT_TRUE(has("a", milliseconds(51)));
  EXPECT_FALSE(has("a", milliseconds(50)));
  EXPECT_EQ(lru_.statistics().stale, 1U);
  put("b", 1);
  put("c", 1);
  lru_.expire("b", now_);
  EXPECT_FALSE(has("b"));
  EXPECT_TRUE(has("b", milliseconds(1)));
  EXPECT_TRUE(has("c"));
  lru_.expire_all(now_);
  EXPECT_FALSE(has("c"));
}

TEST_F(LruTest, RemovesByKeyAndExpiresByTag) {
  put("a", 1, {"ada", "new"});
  put("b", 1, {"ada"});
  put("c", 1, {"bo"});
  lru_.remove("a");
  lru_.remove("none");
  EXPECT_EQ(lru_.expire_tag("ada", now_), std::vector<std::string>{"b"});
  EXPECT_TRUE(lru_.expire_tag("none", now_).empty());
  EXPECT_FALSE(has("b"));
  EXPECT_TRUE(has("c"));
  put("c", 1);
  lru_.expire_tag("bo", now_);
  EXPECT_TRUE(has("c")) << "it was put anew, without the tag";
  lru_.clear();
  EXPECT_EQ(lru_.bytes(), 0U);
  EXPECT_EQ(lru_.size(), 0U);
}

}  // namespace
}  // namespace kv::client::lru_test
