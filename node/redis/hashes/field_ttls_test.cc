// Hash fields with TTLs as time passes, and at two replicas.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "absl/strings/str_cat.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/redis/testing/multi_key.h"
#include "node/replica/anti_entropy.h"

namespace kv::redis::field_ttls_test {
namespace {

void pass(Database& db, std::int64_t ms) { db.set_wall(db.wall().ms + ms); }

TEST(FieldTtls, RepliesAreThoseOfRedis) {
  expect({{"HSET k a 1 b 2", "2"},
          {"HPEXPIRE k 1001 NX FIELDS 3 a a c", "[1 0 -2]"},
          {"HTTL k FIELDS 3 a b c", "[2 -1 -2]"},
          {"HEXPIRE k 5 GT FIELDS 2 a b", "[1 0]"},
          {"HEXPIRE k 9 LT FIELDS 2 a b", "[0 1]"},
          {"HINCRBYFLOAT k a 0.5", "\"1.5\""},
          {"HSETEX k FXX KEEPTTL FIELDS 1 b 3", "1"},
          {"HSETEX k FNX FIELDS 2 c 1 b 4", "0"},
          {"HPEXPIRETIME k FIELDS 3 a b c", "[1005000 1009000 -2]"},
          {"HGETEX k PERSIST FIELDS 1 b", "[\"3\"]"},
          {"HPERSIST k FIELDS 2 a b", "[1 -1]"},
          {"HEXPIRE k 0 FIELDS 2 a", "ERR wrong number of arguments"},
          {"HEXPIRE k 0 FIELDS 2 a a", "[2 -2]"},
          {"HGETDEL k FIELDS 2 b b", "[\"3\" nil]"},
          {"EXISTS k", "0"}});
}

TEST(FieldTtls, EveryReadAgreesWithAModelAsTimePasses) {
  for (const std::size_t leaves_at_once : {2048, 1}) {
    Database db(0, 1, leaves_at_once);
    Rng rng(leaves_at_once);
    std::map<std::string, std::pair<std::int64_t, std::int64_t>> model;  // value, expiry
    for (int step = 0; step < 400; ++step) {
      const std::string field = absl::StrCat("f", rng.below(4));
      const std::int64_t at = db.wall().ms + rng.between(1, 12);
      const std::uint64_t choice = rng.below(16);
      if (choice == 0) {
        db.run("HSET k " + field + " 7");
        model[field] = {7, 0};
      } else if (choice < 4) {
        db.run(absl::StrCat("HSETEX k PXAT ", at, " FIELDS 1 ", field, " 5"));
        model[field] = {5, at};
      } else if (choice < 6) {
        ASSERT_EQ(db.run("HINCRBY k " + field + " 1"), absl::StrCat(++model[field].first));
      } else if (choice < 12) {
        db.run(absl::StrCat("HPEXPIREAT k ", at, " FIELDS 1 ", field));
        if (model.contains(field)) model[field].second = at;
      } else if (choice == 12) {
        rng.below(2) == 0 ? db.keep_up() : db.restart();
      } else if (choice == 13) {
        run_any(db, "RENAME k other");
        run_any(db, "RENAME other k");
      }
      pass(db, 1);
      std::erase_if(model, [&](const auto& each) { return each.second.second == db.wall().ms; });
      std::string all;
      for (const auto& [name, held] : model)
        absl::StrAppend(&all, all.empty() ? "\"" : " \"", name, "\" \"", held.first, "\"");
      ASSERT_EQ(db.run("HGETALL k"), "[" + all + "]") << step;
      ASSERT_EQ(db.run("HSCAN k 0"), "[\"0\" [" + all + "]]") << step;
      ASSERT_EQ(db.run("HLEN k"), absl::StrCat(model.size())) << step;
      ASSERT_EQ(db.run("DBSIZE"), model.empty() ? "0" : "1") << step;
      ASSERT_EQ(model.contains(db.run(Args{"HRANDFIELD", "k"}).text), !model.empty()) << step;
    }
  }
}

TEST(FieldTtls, AKeyEndsWithItsLastField) {
  Database db;
  for (const std::string key : {"again", "list", "target"}) {
    db.run("HINCRBY " + key + " f 5");
    db.run("HEXPIRE " + key + " 1 FIELDS 1 f");
  }
  db.run("EXPIRE again 100");
  pass(db, 1000);
  db.run("HSET again f 1");
  EXPECT_EQ(db.run("TTL again"), "-1");
  EXPECT_EQ(db.run("RPUSH list a"), "1");
  EXPECT_EQ(db.run("TYPE list"), "list");
  EXPECT_EQ(run_any(db, "COPY again target"), "1");
  EXPECT_EQ(db.run("HGET target f"), "\"1\"");
}

TEST(FieldTtls, ManyExpiredFieldsAreSkippedAndDeletedInSeveralTurns) {
  Database db(0, 1, kLeavesAtOnce);
  for (int i = 0; i < 200; ++i) db.run(absl::StrCat("HSETEX k EX 1 FIELDS 1 f", i, " v"));
  db.run("HSET k z v");
  pass(db, 1000);
  EXPECT_FALSE(db.try_to_run({"HGET", "k", "z"}).has_value());
  EXPECT_EQ(db.run("HLEN k"), "1");
  EXPECT_TRUE(db.try_to_run({"HGET", "k", "z"}).has_value());
  EXPECT_FALSE(db.try_to_run({"HKEYS", "k"}).has_value());
  EXPECT_EQ(db.run("HKEYS k"), "[\"z\"]");
  db.keep_up(100);
  EXPECT_GT(db.stored_objects(), 300U);
  db.keep_up(10'000);
  EXPECT_EQ(db.stored_objects(), 1U);
}

TEST(FieldTtls, AreRejectedBeforeTheVote) {
  Database db;
  db.replica().reopen(1);
  db.run("HSET k f v");
  for (const char* line :
       {"HEXPIRE k 1 FIELDS 1 f", "HSETEX k EX 1 FIELDS 1 f w", "HGETEX k EX 1 FIELDS 1 f"}) {
    EXPECT_THAT(db.run(line), testing::HasSubstr("kv cluster upgrade"));
    EXPECT_TRUE(db.deltas().empty());
  }
  EXPECT_EQ(db.run("HGETDEL k FIELDS 1 f"), "[\"v\"]");
}

TEST(FieldTtls, ConcurrentWritesMergeAsTheManualSays) {
  struct Row {
    const char* earlier;
    const char* later;
    std::string value;
    std::string expiry;
  };
  constexpr char kExpire[] = "HEXPIREAT k 1010 FIELDS 1 f";
  constexpr char kSetEx[] = "HSETEX k EXAT 1010 FIELDS 1 f 3";
  for (const Row& row : std::vector<Row>{{"HEXPIREAT k 9000 FIELDS 1 f", kExpire, "1", "1010"},
                                         {kExpire, "HPERSIST k FIELDS 1 f", "1", "1010"},
                                         {"HSET k f 2", kExpire, "2", "-1"},
                                         {"HSET k f 2", kSetEx, "3", "1010"},
                                         {kSetEx, "HSET k f 2", "2", "-1"},
                                         {"HDEL k f", kExpire, "", "-2"},
                                         {kExpire, "HINCRBY k f 4", "5", "1010"}}) {
    SCOPED_TRACE(absl::StrCat(row.earlier, ", ", row.later));
    Database a(0, 2);
    Database b(1, 2);
    a.run("HSETEX k EX 5 FIELDS 1 f 1");
    live_on(a, b, 10, 1);
    a.run(row.earlier);
    pass(b, 10);
    b.run(row.later);
    live_on(a, b, 10, 1);
    for (Database* db : {&a, &b}) {
      EXPECT_EQ(db->run(Args{"HGET", "k", "f"}).text, row.value);
      EXPECT_EQ(db->run("HEXPIRETIME k FIELDS 1 f"), "[" + row.expiry + "]");
      std::string scanned;
      for (const Item& item : db->items_shown())
        for (const Version& version : item.object.versions)
          if (layout::is_field_expiry(item.key)) scanned += version.value.value_or("");
      EXPECT_EQ(scanned, row.expiry == "1010" ? "1010000" : "");
    }
    for (int i = 0; i < 3; ++i) live_on(a, b, 60'000);
    for (Database* db : {&a, &b}) EXPECT_EQ(db->stored_objects(), row.expiry == "-1" ? 1U : 0U);
  }
}

TEST(FieldTtls, ARenewalThatArrivesLateSavesTheField) {
  Database a(0, 2);
  Database b(1, 2);
  a.run("HSETEX k EX 5 FIELDS 1 f v");
  live_on(a, b, 10);
  b.run("HEXPIRE k 9000 FIELDS 1 f");
  pass(a, 600'000);
  pass(b, 600'000);
  for (int i = 0; i < 5; ++i) a.keep_up();
  EXPECT_EQ(a.run("HGET k f"), "nil");
  live_on(a, b, 10);
  EXPECT_EQ(a.run("HGET k f"), "\"v\"");
}

TEST(FieldTtls, ATimeThatOvertakesItsValueOutlivesADelete) {
  for (const char* removal : {"HDEL k f", "DEL k"}) {
    Database a(0, 2);
    Database b(1, 2);
    b.run("HSET k f old");
    a.run("HSETEX k EX 5 FIELDS 1 f new");
    b.apply({a.deltas().back()});
    b.run(removal);
    b.apply(a.deltas());
    EXPECT_EQ(b.run("HTTL k FIELDS 1 f"), "[5]") << removal;
  }
}

TEST(FieldTtls, AValueThatHadLostKeepsItsOwnTime) {
  Database a(0, 2);
  Database b(1, 2);
  a.run("HSETEX k EX 5 FIELDS 1 f earlier");
  pass(b, 10);
  b.run("HSET k f later");
  a.apply(b.deltas());
  a.run("HEXPIRE k 100 FIELDS 1 f");
  b.apply(a.deltas());
  b.run("HDEL k f");
  a.apply(b.deltas());
  EXPECT_EQ(a.run("HTTL k FIELDS 1 f"), "[5]");
}

TEST(FieldTtls, ARepairOfOneWriteBringsTheWholeField) {
  for (const auto& [asked, later] : {std::pair{"HEXPIRE k 2 FIELDS 1 f", "HDEL k f"},
                                     {"HEXPIRE k 2 FIELDS 1 f", "HSETEX k EX 3 FIELDS 1 f 2"},
                                     {"HSET k f 3", "HSETEX k EX 3 FIELDS 1 f 2"}}) {
    Database a(0, 2);
    Database b(1, 2);
    a.run("HSETEX k EX 1 FIELDS 1 f 1");
    a.run("HINCRBY k f 1");
    live_on(a, b, 0, 1);
    a.run(asked);
    SyncRequest request;
    for (const Delta& delta : a.deltas())
      if (request.only.empty() && !storage::policy_of(delta.key).adds())
        request.only.add(delta.version.dot);
    a.run(later);
    const auto page = a.with_keys([&](const DatabaseView& keys) {
      return answer_sync(keys.keyspace.replica(), keys.view, request, {});
    });
    b.replica().change(
        [&](Transaction& tx) { EXPECT_TRUE(b.replica()->apply_page(tx, page.value()).ok()); });
    pass(b, 5000);
    EXPECT_EQ(b.run("HGET k f"), "nil") << asked << ", " << later;
  }
}

TEST(FieldTtls, AnyNameLeavesTheDisk) {
  Database db;
  const std::string long_name(5000, 'n');
  for (const std::string& name :
       {long_name, std::string(), std::string("t"), std::string("a\0\1t", 4)})
    db.run({"HSETEX", "k", "EX", "1", "FIELDS", "1", name, "v"});
  EXPECT_EQ(db.run("HLEN k"), "4");
  pass(db, 1000);
  db.run({"SADD", "k", long_name});
  db.keep_up();
  EXPECT_EQ(db.run("SMEMBERS k"), "[\"" + long_name + "\"]");
  EXPECT_EQ(db.stored_objects(), 2U);
}

}  // namespace
}  // namespace kv::redis::field_ttls_test
