#include "node/service/overview/contents.h"

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "node/keyspace/keyspace.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/collections.h"
#include "node/storage/keys.h"
#include "node/storage/memory_engine.h"
#include "node/storage/record_codec.h"

namespace kv::contents_test {
namespace {

constexpr Partition kPartition{1};

class BucketContentsTest : public testing::Test {
 protected:
  void put(const std::string& storage_key, std::optional<std::string> value) {
    storage::WriteBatch batch;
    batch.put(storage::Family::kObjects, storage::object_key(kPartition, storage_key),
              storage::encode_object(
                  {{{.dot = {Actor{1}, ++counter_}, .hlc = {}, .value = std::move(value)}}, {}}));
    ASSERT_TRUE(engine_.commit(batch).ok());
  }

  v1::NodeOverview counted() {
    BucketContents contents(
        engine_, ring_,
        [this](const auto& from, const auto& to, const auto& visit) {
          std::size_t visited = 0;
          EXPECT_TRUE(engine_
                          .scan(storage::Family::kObjects, from, to,
                                [&](auto key, auto value) { return ++visited, visit(key, value); })
                          .ok());
          return times_;
        },
        [] { return [](Partition) { return true; }; });
    v1::NodeOverview out;
    while (out.contents().empty()) contents.fill(&out);
    return out;
  }

  const Ring ring_ = *Ring::make({{"n1", ""}}, 4, 1);
  storage::MemoryEngine engine_;
  std::uint64_t counter_ = 0;
  double times_ = 1;
};

TEST_F(BucketContentsTest, CountsKeysThatHaveAValue) {
  const storage::Bucket users{PolicyKind::kLww, "users"};
  for (int i = 0; i < 10; ++i) put(storage::storage_key(users, absl::StrCat("k", i)), "value");
  put(storage::storage_key(users, "deleted"), std::nullopt);
  const v1::NodeOverview out = counted();
  ASSERT_EQ(out.contents_size(), 1);
  EXPECT_EQ(out.contents(0).bucket(), "users");
  EXPECT_EQ(out.contents(0).policy(), "lww");
  EXPECT_EQ(out.contents(0).keys(), 10U);
  EXPECT_GT(out.contents(0).bytes(), 10 * 5U);
  EXPECT_FALSE(out.contents(0).is_estimate());
}

TEST_F(BucketContentsTest, ASetIsOneKey) {
  const storage::Bucket carts{PolicyKind::kSet, "carts"};
  for (const char* element : {"milk", "tea", "soap"})
    put(storage::leaf_key(carts, "ada", {{}, PolicyKind::kSet, element}), "");
  put(storage::leaf_key(carts, "bob", {{}, PolicyKind::kSet, "milk"}), "");
  EXPECT_EQ(counted().contents(0).keys(), 2U);
}

TEST_F(BucketContentsTest, CountsAllOfADatabaseThatIsInOnePartition) {
  storage::Bucket database{PolicyKind::kRedis, "redis0"};
  database.layout = BucketLayout::kSingle;
  const storage::Leaf string{{std::string(1, layout::kStringField)}, PolicyKind::kRegister, ""};
  for (int i = 0; i < 6000; ++i)
    put(storage::leaf_key(database, absl::StrCat("k", i), string), "value");
  EXPECT_EQ(counted().contents(0).keys(), 6000U);
}

TEST_F(BucketContentsTest, CountsNoRedisKeyThatIsFlushedDeletedOrExpired) {
  const storage::Bucket database{PolicyKind::kRedis, "redis0"};
  Replica replica(kPartition, {Actor{1}, {}, {}, 0}, {});
  Keyspace keyspace(replica);
  storage::WriteBatch batch;
  Transaction tx{storage::View(engine_, batch), batch, WallMs{1000}};
  HlcClock hlc(500);
  const auto write = [&](const char* key, const char* field, const char* value) {
    const std::string leaf = storage::leaf_key(database, key, {{field}, PolicyKind::kRegister, ""});
    ASSERT_TRUE(replica.write(tx, hlc, {.key = leaf, .value = value}).ok());
  };
  write("flushed", "v", "value");
  ASSERT_TRUE(keyspace.lazy_deletes().flush_database(tx, hlc, layout::flush_key(database, 0)).ok());
  write("deleted", "v", "value");
  ASSERT_TRUE(keyspace.lazy_deletes().delete_key(tx, hlc, database, "deleted").ok());
  write("expired", "v", "value");
  write("expired", "e", "2000");
  write("live", "v", "value");
  replica.flush(batch);
  ASSERT_TRUE(engine_.commit(batch).ok());
  EXPECT_EQ(counted().contents(0).keys(), 1U);
}

TEST_F(BucketContentsTest, EstimatesWhatItHasNotRead) {
  put(storage::storage_key(storage::default_bucket(), "k"), "value");
  times_ = 12;
  EXPECT_EQ(counted().contents(0).keys(), 12U);
  EXPECT_TRUE(counted().contents(0).is_estimate());
}

}  // namespace
}  // namespace kv::contents_test
