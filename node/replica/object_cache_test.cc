#include "node/replica/object_cache.h"

#include <gtest/gtest.h>

#include <map>

#include "absl/strings/str_cat.h"
#include "node/base/rng.h"
#include "node/storage/database.h"

namespace kv {
namespace {

Object with_value(std::size_t bytes, std::uint64_t counter = 1) {
  return {{{{Actor{1}, counter}, {}, std::string(bytes, 'x'), {}}}, {}};
}

std::string redis_leaf(const std::string& key, char field, PolicyKind policy) {
  return storage::leaf_key({PolicyKind::kRedis, "0"}, key, {{std::string(1, field)}, policy, ""});
}

TEST(ObjectCache, KnowsWhatWasPutLast) {
  ObjectCache cache(64 * 1024);
  EXPECT_EQ(cache.find("a"), nullptr);
  cache.put("a", with_value(10));
  cache.put("b", {});
  cache.put("a", with_value(20, 2));
  ASSERT_NE(cache.find("a"), nullptr);
  EXPECT_EQ(*cache.find("a"), with_value(20, 2));
  ASSERT_NE(cache.find("b"), nullptr) << "that there is nothing is known";
  EXPECT_TRUE(cache.find("b")->empty());
  cache.clear();
  EXPECT_EQ(cache.find("a"), nullptr);
  EXPECT_EQ(cache.bytes(), 0U);
}

TEST(ObjectCache, WhatIsUsedStaysWhenRoomIsMade) {
  constexpr std::size_t kMostBytes = 64 * 1024;
  ObjectCache cache(kMostBytes);
  cache.put("used", with_value(100));
  for (int i = 0; i < 2000; ++i) {
    cache.put(absl::StrCat("once", i), with_value(300));
    ASSERT_NE(cache.find("used"), nullptr) << i;
    ASSERT_LE(cache.bytes(), kMostBytes);
  }
  EXPECT_NE(cache.find("once1999"), nullptr);
  EXPECT_EQ(cache.find("once0"), nullptr);
}

TEST(ObjectCache, AnOldValueGoesWhenTheNewOneIsTooLarge) {
  ObjectCache cache(64 * 1024);
  cache.put("a", with_value(10));
  cache.put("a", with_value(10'000, 2));
  EXPECT_EQ(cache.find("a"), nullptr);
}

TEST(ObjectCache, ARedisStringWithoutTimeAndSumTakesOneEntry) {
  const std::string string = redis_leaf("k", storage::kStringField, PolicyKind::kRegister);
  const std::string sum = redis_leaf("k", storage::kStringField, PolicyKind::kCounter);
  const std::string time = redis_leaf("k", storage::kExpiryField, PolicyKind::kRegister);
  ObjectCache alone(64 * 1024);
  alone.put(string, with_value(10));
  ObjectCache cache(64 * 1024);
  cache.put(time, {});
  EXPECT_EQ(cache.find(string), nullptr);
  EXPECT_EQ(cache.find(sum), nullptr);
  cache.put(string, with_value(10));
  cache.put(sum, {});
  EXPECT_EQ(cache.bytes(), alone.bytes());
  for (const std::string& absent : {sum, time}) {
    ASSERT_NE(cache.find(absent), nullptr);
    EXPECT_TRUE(cache.find(absent)->empty());
  }
}

TEST(ObjectCache, NeverTellsAnythingButWhatWasPutLast) {
  constexpr std::size_t kMostBytes = 16 * 1024;  // far fewer entries than there are leaves
  ObjectCache cache(kMostBytes);
  std::map<std::string, Object> truth;
  Rng rng(1);
  std::size_t told = 0;
  for (std::uint64_t i = 1; i <= 20'000; ++i) {
    const std::string leaf =
        redis_leaf(absl::StrCat(rng.below(20)),
                   rng.below(2) == 0 ? storage::kStringField : storage::kExpiryField,
                   rng.below(2) == 0 ? PolicyKind::kRegister : PolicyKind::kCounter);
    if (const Object* known = cache.find(leaf); known != nullptr) {
      ASSERT_TRUE(truth.contains(leaf)) << i;
      ASSERT_EQ(*known, truth[leaf]) << i;
      ++told;
    }
    if (rng.below(2) == 0) continue;
    truth[leaf] = rng.below(2) == 0 ? Object{} : with_value(rng.below(200), i);  // some too large
    if (rng.below(8) == 0) truth[leaf].voted = Hlc{i};
    cache.put(leaf, truth[leaf]);
    ASSERT_LE(cache.bytes(), kMostBytes);
  }
  EXPECT_GT(told, 5000U);
}

TEST(ObjectCache, WithoutRoomNothingIsKept) {
  ObjectCache cache(0);
  cache.put("a", with_value(1));
  EXPECT_EQ(cache.find("a"), nullptr);
}

}  // namespace
}  // namespace kv
