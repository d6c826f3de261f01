#include "node/replica/full_keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/base/limits.h"
#include "node/storage/keys.h"

namespace kv::full_keys_test {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using testing::Optional;
using testing::SizeIs;

std::string cart(const std::string& key, PolicyKind kind = PolicyKind::kSiblings) {
  return storage::storage_key({kind, "carts"}, key);
}

Object with_siblings(std::size_t count) {
  Object object;
  for (std::uint64_t i = 1; i <= count; ++i)
    object.versions.push_back({{Actor{1}, i}, Hlc{i}, "v"});
  return object;
}

TEST(FullKeys, AKeyIsListedWhileItIsAtTheLimit) {
  FullKeys keys;
  keys.on_change({}, cart("ada"), with_siblings(kMaxSiblings - 1));
  keys.on_change({}, cart("sum", PolicyKind::kCounter), with_siblings(kMaxSiblings));
  EXPECT_THAT(keys.listed(), IsEmpty());
  keys.on_change({}, cart("ada"), with_siblings(kMaxSiblings));
  EXPECT_THAT(keys.listed(), SizeIs(1));
  keys.on_change({}, cart("ada"), {});
  EXPECT_THAT(keys.listed(), IsEmpty());
}

TEST(FullKeys, AKeyThatRejectedAPutIsListedUntilItShrinks) {
  FullKeys keys;
  keys.on_rejected_put({}, cart("ada"), with_siblings(2));
  keys.on_change({}, cart("ada"), with_siblings(2));
  EXPECT_THAT(keys.listed(), SizeIs(1));
  keys.on_change({}, cart("ada"), with_siblings(1));
  EXPECT_THAT(keys.listed(), IsEmpty());
}

TEST(FullKeys, TheListAndTheLogAreBounded) {
  FullKeys keys;
  for (std::size_t i = 0; i <= FullKeys::kMaxListed; ++i)
    keys.on_change({}, cart(std::to_string(i) + "\n"), with_siblings(kMaxSiblings));
  EXPECT_THAT(keys.listed(), SizeIs(FullKeys::kMaxListed));
  const Instant now{};
  EXPECT_THAT(keys.take_warning(now), Optional(HasSubstr(R"(key "1\n" in bucket "carts")")));
  EXPECT_EQ(keys.take_warning(after_ms(now, FullKeys::kWarningIntervalMs - 1)), std::nullopt);
  EXPECT_THAT(keys.take_warning(after_ms(now, FullKeys::kWarningIntervalMs)),
              Optional(HasSubstr(R"(key "2\n")")));
}

}  // namespace
}  // namespace kv::full_keys_test
