// Databases that are flushed by one write (node/keyspace/deletes/flushes.cc).
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/messages/group_codec.h"
#include "node/redis/testing/database.h"

namespace kv::redis::flush_test {
namespace {

constexpr std::size_t kManyKeys = 600;  // more than upkeep deletes in two turns

// The strings k1000, k1001 and so on.
void add_strings(Database& db, std::size_t count, const std::string& prefix = "k") {
  for (std::size_t i = 0; i < count; ++i)
    db.run(Args{"SET", absl::StrCat(prefix, 1000 + i), "old"});
}

void add_elements(Database& db, const std::string& command, const std::string& key, int count) {
  Args args{command, key};
  for (int i = 0; i < count; ++i) args.push_back(absl::StrCat("e", i));
  db.run(args);
}

std::size_t values_shown(Database& db) {
  std::size_t values = 0;
  for (const Item& item : db.items_shown()) values += item.object.versions.size();
  return values;
}

void sweep_all(Database& db) {
  for (int i = 0; i < 8; ++i) db.keep_up();
}

// As a replica that is in step does. Returns how many it has copied; it joins the others.
std::size_t follow(Database& db, const std::vector<Delta>& deltas) {
  std::size_t copied = 0;
  for (const Delta& delta : deltas) {
    Group group;
    add_write(group, delta);
    db.replica().change([&](Transaction& tx) {
      ByteReader writes(group.writes);
      if (db.replica()->copy(tx, group, next_write(writes)).value().has_value())
        ++copied;
      else
        EXPECT_TRUE(db.replica()->apply(tx, delta).ok());
    });
  }
  return copied;
}

TEST(Flush, IsOneWriteThatHidesEveryTypeAndIsForgottenLater) {
  for (const BucketLayout each :
       {BucketLayout::kHashed, BucketLayout::kSingle, BucketLayout::kSlots}) {
    Database db;
    db.bucket().layout = each;
    add_strings(db, kManyKeys);
    for (const char* line : {"HSET h f v", "RPUSH l a", "SADD s a", "ZADD z 1 a", "INCRBY n 5",
                             "XADD x 5-1 f v", "SET t v EX 100"})
      db.run(line);
    ASSERT_EQ(db.run("DBSIZE"), "607");
    ASSERT_EQ(db.run("LLEN l"), "1");
    const std::string watched = db.run(Args{kDigest, "h"}).text;
    EXPECT_EQ(db.run("FLUSHDB"), "OK");
    EXPECT_EQ(db.deltas().size(), 1U);
    EXPECT_GT(db.stored_objects(), kManyKeys);
    EXPECT_EQ(values_shown(db), 0U) << "to scans and backups";
    EXPECT_NE(db.run(Args{kDigest, "h"}).text, watched);
    EXPECT_EQ(db.run("DBSIZE"), "0");
    EXPECT_EQ(db.run("RANDOMKEY"), "nil");
    for (const char* key : {"h", "l", "s", "z", "n", "x", "t", "k1000"})
      EXPECT_EQ(db.run(absl::StrCat("TYPE ", key)), "none") << key;

    EXPECT_EQ(db.run("RPUSH l b"), "1");
    EXPECT_EQ(db.run("INCRBY n 2"), "2");
    EXPECT_EQ(db.run("SADD h other"), "1");
    EXPECT_EQ(db.run("APPEND t new"), "3");
    EXPECT_EQ(db.run("SET k1000 new NX"), "OK");
    const std::string again = db.run(Args{kDigest, "l"}).text;
    for (int turn = 0; turn < 6; ++turn) {
      EXPECT_EQ(db.run("KEYS *"), R"(["h" "k1000" "l" "n" "t"])") << turn;
      EXPECT_EQ(db.run("DBSIZE"), "5") << turn;
      EXPECT_EQ(db.run("LRANGE l 0 -1"), R"(["b"])") << turn;
      EXPECT_EQ(db.run("GET n"), "\"2\"") << turn;
      EXPECT_EQ(db.run("TYPE h"), "set") << turn;
      EXPECT_EQ(db.run("TTL t"), "-1") << turn;
      EXPECT_EQ(db.run(Args{kDigest, "l"}).text, again) << turn;
      const std::size_t before = db.stored_objects();
      db.keep_up();
      EXPECT_LT(before - db.stored_objects(), kManyKeys / 2) << "in one turn";
    }
    EXPECT_EQ(db.stored_objects(), 5U);
  }
}

TEST(Flush, OfFewKeysOrBeforeTheVoteDeletesThemOneByOne) {
  Database few;
  add_strings(few, 100);
  EXPECT_EQ(few.run("FLUSHDB"), "OK");
  EXPECT_EQ(few.stored_objects(), 0U);
  Database old;
  old.replica().reopen(1);
  add_strings(old, kManyKeys);
  EXPECT_EQ(old.run("FLUSHDB"), "OK");
  EXPECT_EQ(old.stored_objects(), 0U);
}

TEST(Flush, AnOldTimeToLiveDoesNotEndANewKey) {
  Database db;
  add_strings(db, kManyKeys);
  for (const char* line :
       {"SET s v PX 10", "SADD t old", "PEXPIRE t 10", "FLUSHDB", "SADD s new", "SADD t new"})
    db.run(line);
  db.set_wall(db.wall().ms + 20);
  sweep_all(db);
  EXPECT_EQ(db.run("SMEMBERS s"), R"(["new"])");
  EXPECT_EQ(db.run("SMEMBERS t"), R"(["new"])");
}

TEST(Flush, LeavesOtherDatabasesAlone) {
  Database db;
  db.bucket().name = "redis10";
  db.run("SET k1000 other");
  db.bucket().name = "redis1";
  add_strings(db, kManyKeys);
  db.run("FLUSHDB");
  db.bucket().name = "redis10";
  EXPECT_EQ(db.run("GET k1000"), "\"other\"");
  sweep_all(db);
  EXPECT_EQ(db.run("GET k1000"), "\"other\"");
  EXPECT_EQ(db.stored_objects(), 1U);
}

TEST(Flush, NoCommandAfterItReadsWhatIsHidden) {
  Database db;
  add_strings(db, kManyKeys);
  add_elements(db, "RPUSH", "queue", 3000);
  db.run("FLUSHDB");
  db.take_costs();
  const std::size_t turns = db.turns();
  EXPECT_EQ(db.run("DBSIZE"), "0");
  EXPECT_EQ(db.run("RPUSH queue a b"), "2");
  EXPECT_EQ(db.run("LRANGE queue 0 -1"), R"(["a" "b"])");
  EXPECT_EQ(db.run("RANDOMKEY"), "\"queue\"");
  EXPECT_EQ(db.run("KEYS *"), R"(["queue"])");
  EXPECT_LT(db.take_costs().entries, 200U);
  EXPECT_EQ(db.turns(), turns);
}

TEST(Flush, IsRejectedInAPartitionThatNoFlushKeyFallsInto) {
  Database db;
  for (int i = 0; i < 20; ++i) db.run("SET k" + std::to_string(i) + " v");
  const Orders orders({.leaves_at_once = kLeavesAtOnce});
  const auto elsewhere = [](std::string_view) { return Partition{1}; };
  std::vector<Delta> deltas;
  db.replica().change([&](Transaction& tx) {
    const auto reply = flush_at_once(db.keyspace(), tx, db.replica().hlc(), db.bucket(), orders,
                                     elsewhere, deltas);
    EXPECT_TRUE(reply.has_value() && reply->is_error());
  });
  EXPECT_TRUE(deltas.empty());
  EXPECT_EQ(db.run("DBSIZE"), "20");
}

TEST(Flush, NoCommandAtAnotherReplicaReadsWhatIsHidden) {
  for (const bool is_overtaken : {false, true}) {
    Database a(0, 2);
    Database b(1, 2);
    add_elements(a, "RPUSH", "queue", 3000);
    b.apply(a.deltas());
    a.run("FLUSHDB");
    const std::vector<Delta> flush = a.deltas();
    a.run("RPUSH queue a b");
    b.apply(is_overtaken ? a.deltas() : flush);
    b.apply(is_overtaken ? flush : a.deltas());
    EXPECT_EQ(b.run("KEYS *"), R"(["queue"])");
    EXPECT_EQ(b.run("LRANGE queue 0 -1"), R"(["a" "b"])");
    EXPECT_LT(b.take_costs().entries, 200U) << is_overtaken;
  }
}

TEST(Flush, ItsSweepChangesNothingForAReplicaThatCopiesWrites) {
  Database a(0, 2);
  Database b(1, 2);
  for (Database* db : {&a, &b})
    db->replica().change(
        [&](Transaction& tx) { EXPECT_TRUE(db->replica().strip_contexts(tx, 10).ok()); });
  add_elements(a, "RPUSH", "queue", 1000);
  follow(b, a.deltas());
  a.run("FLUSHDB");
  follow(b, a.deltas());
  a.run("RPUSH queue a");
  ASSERT_EQ(follow(b, a.deltas()), 1U);
  ASSERT_EQ(b.run("LLEN queue"), "1");
  ASSERT_EQ(b.run("DBSIZE"), "1");
  const std::string queue = storage::prefix_of(b.bucket(), "queue");
  LeafWatch& watch = b.replica().keyspace_events().leaves;
  watch.await(queue);
  a.keep_up();
  follow(b, a.keyspace().take_gc_deltas());
  EXPECT_FALSE(watch.has_woken()) << "nor are keys counted again";
  ASSERT_LT(b.stored_objects(), 900U);
  const KeyIndexes* const indexes = b.keyspace().cache().find_indexes({Partition{0}, queue});
  ASSERT_NE(indexes, nullptr);
  EXPECT_EQ(indexes->find(layout::kListField)->changes(), 0U);
  b.take_costs();
  EXPECT_EQ(b.run("DBSIZE"), "1");
  EXPECT_EQ(b.run("LLEN queue"), "1");
  EXPECT_LT(b.take_costs().entries, 100U);
}

// While a replica is away, a deleted number leaves a record.
TEST(Flush, ARandomKeyIsFoundWithoutReadingAllThatTheSweepHasLeft) {
  Database db(0, 2);
  db.bucket().layout = BucketLayout::kSingle;
  for (std::size_t i = 0; i < kManyKeys; ++i) db.run(absl::StrCat("INCR n", i));
  db.run("FLUSHDB");
  db.run("SET a 1");
  ASSERT_EQ(db.run("DBSIZE"), "1");
  sweep_all(db);
  ASSERT_GT(db.stored_objects(), kManyKeys);
  ASSERT_EQ(db.run("DBSIZE"), "1");
  db.take_costs();
  EXPECT_EQ(db.run("RANDOMKEY"), "\"a\"");
  EXPECT_LT(db.take_costs().entries, 100U);
}

TEST(Flush, OtherDatabasesAreNotCountedAgain) {
  Database db;
  add_strings(db, 100);
  ASSERT_EQ(db.run("DBSIZE"), "100");
  db.bucket().name = "redis1";
  add_strings(db, kManyKeys);
  ASSERT_EQ(db.run("DBSIZE"), "600");
  db.run("FLUSHDB");
  sweep_all(db);
  db.bucket().name = "redis0";
  db.take_costs();
  EXPECT_EQ(db.run("DBSIZE"), "100");
  EXPECT_EQ(db.take_costs().scans, 0U);
  db.bucket().name = "redis1";
  EXPECT_EQ(db.run("DBSIZE"), "0");
}

TEST(Flush, SmallKeysAreStillDeletedWithoutAnEndOfTheirOwn) {
  Database db;
  add_strings(db, kManyKeys);
  db.run("FLUSHDB");
  for (const char* key : {"k1500", "new"}) {
    db.run(absl::StrCat("HSET ", key, " f v"));
    EXPECT_EQ(db.run(absl::StrCat("DEL ", key)), "1");
    ASSERT_EQ(db.deltas().size(), 1U);
    EXPECT_FALSE(layout::is_lazy_delete(db.deltas().front().key));
  }
}

TEST(Flush, MoreNewKeysThanItRemembersAreAllShown) {
  Database db;
  add_strings(db, kManyKeys);
  db.run("FLUSHDB");
  EXPECT_EQ(db.run("DBSIZE"), "0");
  const std::string prefix(4000, 'n');
  add_strings(db, 300, prefix);
  const auto remembers = [&](const DatabaseView& keys) {
    const std::string first = storage::prefix_of(keys.database, "k");
    return keys.keyspace.lazy_deletes()
        .pending_flush(keys.view, first)
        .value()
        ->written.has_value();
  };
  EXPECT_FALSE(db.with_keys(remembers));
  EXPECT_EQ(db.run("DBSIZE"), "300");
  EXPECT_EQ(db.run(absl::StrCat("GET ", prefix, 1299)), "\"old\"");
  EXPECT_EQ(db.run("GET k1299"), "nil");
}

TEST(Flush, GoesOnAfterAnotherFlushAndARestart) {
  Database db;
  add_strings(db, kManyKeys);
  db.run("FLUSHDB");
  db.keep_up();
  db.run("SET a behind");
  db.run("SET z ahead");
  db.run("FLUSHDB");
  db.run("SET k1599 last");
  for (int turn = 0; turn < 4; ++turn) {
    db.restart();
    EXPECT_EQ(db.run("KEYS *"), R"(["k1599"])") << turn;
    db.keep_up();
    EXPECT_EQ(db.run("DBSIZE"), "1") << turn;
    EXPECT_EQ(db.run("GET z"), "nil") << turn;
  }
  EXPECT_EQ(db.stored_objects(), 1U);
}

// The replica that flushes has an old key that the other lacks, and gets a new one later.
TEST(Flush, RemovesWhatItsSideHadSeen) {
  for (const bool both_flush : {false, true}) {
    Database a(0, 2);
    Database b(1, 2);
    add_strings(a, kManyKeys);
    a.run("SADD s old");
    b.replica().repair_from(a.replica());
    ASSERT_EQ(b.run("SCARD s"), "1");
    a.run("SET late old");
    const std::vector<Delta> late = a.deltas();
    b.run("SET early b");
    if (both_flush) b.run("FLUSHDB");
    b.run("SADD s b");
    a.run("FLUSHDB");
    b.apply(a.deltas());
    b.apply(late);
    a.run("SET k1001 a");
    a.replica().repair_from(b.replica());
    b.replica().repair_from(a.replica());
    for (int turn = 0; turn < 10; ++turn) {
      for (Database* db : {&a, &b}) {
        EXPECT_EQ(db->run("KEYS *"), both_flush ? R"(["k1001" "s"])" : R"(["early" "k1001" "s"])");
        EXPECT_EQ(db->run("SMEMBERS s"), R"(["b"])");
      }
      live_on(a, b, 100, 1);
    }
    for (Database* db : {&a, &b}) EXPECT_EQ(db->stored_objects(), both_flush ? 2U : 3U);
  }
}

TEST(Flush, CostsNothingOnceSweptThoughAReplicaIsAway) {
  Database a(0, 3);
  Database b(1, 3);
  add_strings(a, kManyKeys);
  a.run("FLUSHDB");
  live_on(a, b, 100, 10);
  const auto hides = [](const DatabaseView& keys) {
    return !keys.keyspace.lazy_deletes()
                .hidden_in_key(keys.view, keys.database, "z")
                .value()
                .hidden.empty();
  };
  for (Database* db : {&a, &b}) {
    EXPECT_EQ(db->stored_objects(), 1U) << "the third replica has yet to hear of it";
    EXPECT_FALSE(db->with_keys(hides));
  }
}

TEST(Flush, IsSweptByAnotherReplicaIfItsWriterIsGone) {
  Database a(0, 2);
  Database b(1, 2);
  add_strings(a, kManyKeys);
  a.run("FLUSHDB");
  b.replica().repair_from(a.replica());
  sweep_all(b);
  EXPECT_EQ(b.stored_objects(), kManyKeys + 1);
  EXPECT_EQ(b.run("GET k1599"), "nil");
  b.replica()->set_others({});
  b.set_wall(b.wall().ms + 30'000);
  sweep_all(b);
  EXPECT_LE(b.stored_objects(), 1U);
}

TEST(Flush, IsLeftToAWriterThatHasAnotherToSweep) {
  Database a(0, 2);
  Database b(1, 2);
  for (const int elements : {1500, 300}) {
    a.bucket().name += "0";
    add_elements(a, "RPUSH", "queue", elements);
    b.apply(a.deltas());
    a.run("FLUSHDB");
    b.apply(a.deltas());
  }
  for (int turn = 0; turn < 20; ++turn) live_on(a, b, 10'000, 1);
  EXPECT_EQ(b.stored_objects(), 0U);
  EXPECT_EQ(b.replica()->clock().base(b.replica()->actor()), 0U) << "it has written nothing";
}

// Its number is hidden by the flush for good, though the key's own end may still be taken back.
TEST(Flush, ANumberInAKeyWithAProvisionalEndBeginsAgain) {
  Database a(0, 2);
  Database b(1, 2);
  add_strings(a, kManyKeys);
  a.run("INCRBY n 100");
  a.run("PEXPIRE n 10");
  a.set_wall(a.wall().ms + 20);
  ASSERT_EQ(a.run("INCRBY n 5"), "5");
  a.run("FLUSHDB");
  EXPECT_EQ(a.run("INCRBY n 2"), "2");
  for (int turn = 0; turn < 10; ++turn) {
    EXPECT_EQ(a.run("GET n"), "\"2\"") << turn;
    live_on(a, b, 100, 1);
    EXPECT_EQ(b.run("GET n"), "\"2\"") << turn;
  }
}

TEST(Flush, WakesWhoWaitsForAKeyOfItsDatabase) {
  Database db;
  add_strings(db, kManyKeys);
  LeafWatch& watch = db.replica().keyspace_events().leaves;
  const std::string awaited = storage::prefix_of(db.bucket(), "stream");
  watch.await(awaited);
  watch.await(storage::prefix_of({PolicyKind::kRedis, "redis1"}, "stream"));
  db.run("FLUSHDB");
  EXPECT_EQ(watch.take_woken(), LeafWatch::Keys{awaited});
}

}  // namespace
}  // namespace kv::redis::flush_test
