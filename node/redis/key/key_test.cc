#include "node/redis/key/key.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "node/base/limits.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/redis/testing/database.h"

namespace kv::redis::key_test {
namespace {

// Calls `use` with the key "k". Nothing is stored.
template <typename Use>
void with_key_k(Database& db, const Use& use) {
  db.with_keys([&](const DatabaseView& keys) {
    Key key(keys.keyspace, keys.view, keys.now, keys.database, "k", keys.orders);
    use(key);
  });
}

KeyType type_without_index(Database& db) {
  return db.with_keys([](const DatabaseView& keys) {
    return KeyView(keys.keyspace, keys.view, keys.now, keys.database, "k").type();
  });
}

void add_many_fields(Database& db) {
  for (int i = 0; i < 100; ++i) db.run("HSET k f" + std::to_string(i) + " v");
}

TEST(KeyViewOfCommands, NeedsNoIndexForALazilyDeletedKey) {
  Database db(0, 1, kLeavesAtOnce);
  add_many_fields(db);
  db.run("DEL k");
  ASSERT_GT(db.stored_objects(), 100U);
  EXPECT_EQ(type_without_index(db), KeyType::kNone);
  db.run("SADD k member");
  EXPECT_EQ(type_without_index(db), KeyType::kSet);
}

TEST(KeyViewOfCommands, AHashDisappearsWithItsLastField) {
  Database db;
  db.run("HSET k f v");
  db.run("HPEXPIRE k 10 FIELDS 1 f");
  db.set_wall(db.wall().ms + 9);
  EXPECT_EQ(type_without_index(db), KeyType::kHash);
  db.set_wall(db.wall().ms + 1);
  EXPECT_EQ(type_without_index(db), KeyType::kNone);
}

TEST(WriteBuffer, ReadsDoNotSeeItAndClearingDropsEarlierChanges) {
  Database db;
  db.run("SET k stored");
  with_key_k(db, [](Key& key) {
    key.string().set("first");
    key.writes().clear_key();
    key.string().set("second");
    EXPECT_EQ(key.string().get(), "stored");
    const std::vector<LeafWrite> writes = key.writes().take_pending();
    ASSERT_EQ(writes.size(), 1U);
    EXPECT_EQ(writes.front().value, "second");
  });
}

TEST(WriteBuffer, KeepsAFieldAndItsExpiryInOneBatch) {
  Database db;
  with_key_k(db, [&](Key& key) {
    key.hash().set(field_place("a"), "1", db.wall().ms + 10);
    key.hash().set(field_place("b"), "2");
    const auto batch = key.writes().take_batch(1);
    ASSERT_EQ(batch.size(), 2U);
    EXPECT_TRUE(layout::is_field_expiry(batch.back().leaf));
    EXPECT_EQ(key.writes().take_pending().size(), 1U);
    EXPECT_FALSE(key.writes().has_pending());
  });
}

TEST(KeyWriter, StoresNothingAfterAnOversizedValue) {
  Database db;
  EXPECT_TRUE(
      db.run(Args{"HSET", "k", "a", "1", "b", std::string(kMaxValueBytes + 1, 'x')}).is_error());
  EXPECT_EQ(db.stored_objects(), 0U);
}

TEST(ElementReader, ContinuesADeferredRead) {
  Database db(0, 1, kLeavesAtOnce);
  add_many_fields(db);
  PartialRead partial;
  NamedValues fields;
  std::size_t turns = 0;
  for (; fields.empty() && turns < 100; ++turns) {
    db.begin_turn();
    with_key_k(db, [&](Key& key) {
      key.elements().continue_from(partial);
      fields = key.elements().all(layout::kHashField);
      EXPECT_EQ(key.orders().is_deferred(), fields.empty());
    });
  }
  EXPECT_EQ(fields.size(), 100U);
  EXPECT_EQ(turns, 100 / kLeavesAtOnce + 1);
}

}  // namespace
}  // namespace kv::redis::key_test
