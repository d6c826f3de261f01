#include "node/keyspace/layout/key_layout.h"

#include <gtest/gtest.h>

#include "node/base/limits.h"

namespace kv::layout::key_layout_test {
namespace {

const storage::Bucket kDatabase{PolicyKind::kRedis, "redis0"};

std::string leaf(const std::string& key, storage::Path path,
                 PolicyKind policy = PolicyKind::kRegister) {
  return storage::leaf_key(kDatabase, key, {std::move(path), policy, {}});
}

TEST(Database, OnlyTheLeafWithTheTimeIsTheExpiry) {
  EXPECT_TRUE(is_expiry(leaf("k", {"e"})));
  EXPECT_TRUE(is_expiry(leaf(std::string("k\0\1", 3), {"e"})));
  EXPECT_FALSE(is_expiry(leaf("k", {"v"})));
  EXPECT_FALSE(is_expiry(leaf("k", {"e"}, PolicyKind::kCounter)));
  EXPECT_FALSE(is_expiry(leaf("k", {"h", "e"})));
  const storage::Bucket map{PolicyKind::kMap, "m"};
  EXPECT_FALSE(is_expiry(storage::leaf_key(map, "k", {{"e"}, PolicyKind::kRegister, {}})));
}

TEST(Database, AnExpiryIsANumberOfMilliseconds) {
  EXPECT_EQ(expiry_ms("1700000000000"), 1700000000000);
  for (const char* wrong : {"", "0", "-1", "12x", " 1", "999999999999999999999"})
    EXPECT_EQ(expiry_ms(wrong), 0) << wrong;
}

TEST(Database, TheLeavesOfAKeyAreOneRangeAndNoOthersAreInIt) {
  const storage::KeyRange range = siblings_of(leaf("k", {"e"}));
  const auto is_in = [&](const std::string& key) { return range.from <= key && key < range.end; };
  EXPECT_TRUE(is_in(leaf("k", {"v"})));
  EXPECT_TRUE(is_in(leaf("k", {"h", std::string(kMaxFieldBytes, '\xff')})));
  EXPECT_FALSE(is_in(leaf("k2", {"v"})));
  EXPECT_FALSE(is_in(leaf("j", {"v"})));
  EXPECT_FALSE(is_in(leaf(std::string("k\0", 2), {"v"})));
}

}  // namespace
}  // namespace kv::layout::key_layout_test
