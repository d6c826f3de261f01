// A string that is set with a time is one record, and behaves as the two leaves of format 1 do.
#include <gtest/gtest.h>

#include <array>

#include "absl/strings/str_cat.h"
#include "node/base/rng.h"
#include "node/keyspace/visible_range.h"
#include "node/redis/testing/database.h"

namespace kv::redis::times_test {
namespace {

std::size_t filed_times(Database& db) {
  const std::string prefix = storage::due_prefix(Partition{0});
  std::size_t entries = 0;
  const auto count = [&](auto, auto) { return ++entries > 0; };
  EXPECT_TRUE(db.replica()
                  .engine()
                  .scan(storage::Family::kMeta, prefix, storage::prefix_end(prefix), count)
                  .ok());
  return entries;
}

TEST(Times, ASetWithATimeIsOneRecord) {
  Database db;
  for (int i = 1; i <= 3; ++i) {
    db.run(absl::StrCat("SET k v EX ", i));
    EXPECT_EQ(db.deltas().size(), 1U);
    EXPECT_EQ(db.stored_objects(), 1U);
    EXPECT_EQ(db.run("TTL k"), absl::StrCat(i));
  }
}

TEST(Times, ACollectionThatExpiresDuringItsRestoreStaysExpired) {
  for (const unsigned format : {2U, 3U}) {
    for (const char* type : {"set", "hash", "zset"}) {
      Database db;
      db.replica().reopen(format);
      const std::int64_t deadline = db.wall().ms + 100;
      for (const int offset : {-1, 0, 1, 50}) {
        db.set_wall(deadline + offset);
        db.run(Args{kRestore, "k", type, absl::StrCat(offset), "1", absl::StrCat(deadline)});
        EXPECT_EQ(db.run("PTTL k"), offset < 0 ? "1" : "-2") << format << type << offset;
      }
    }
  }
}

TEST(Times, AHashWhoseFirstFieldExpiresDuringItsRestoreKeepsItsTtl) {
  Database db;
  const std::int64_t now = db.wall().ms;
  db.run(Args{kRestore, "k", "hash", "a", "1", absl::StrCat(now + 1000), absl::StrCat(now + 10)});
  db.set_wall(now + 100);
  db.run(Args{kRestore, "k", "hash", "b", "1", absl::StrCat(now + 1000)});
  EXPECT_EQ(db.run("PTTL k"), "900");
}

TEST(Times, BeforeTheVoteItIsTwoLeaves) {
  Database db;
  db.replica().reopen(1);
  db.run("SET k v PX 5000");
  for (const Delta& delta : db.deltas()) EXPECT_EQ(delta.version.until.ms, 0);
  EXPECT_EQ(db.stored({{"e"}, PolicyKind::kRegister, ""}), "1005000");
}

TEST(Times, ATimeThatIsReplacedLeavesTheIndex) {
  for (const char* renew : {"SET k v EX ", "EXPIRE k "}) {
    Database db;
    db.run("SET k v");
    for (int i = 100; i < 110; ++i) db.run(absl::StrCat(renew, i));
    EXPECT_EQ(filed_times(db), 1U) << renew;
    db.run("DEL k");
    EXPECT_EQ(filed_times(db), 0U) << renew;
  }
}

TEST(Times, TheValueOutlivesATimeThatIsOverridden) {
  for (const char* command : {"PERSIST k", "EXPIRE k 100"}) {
    Database db;
    db.run("SET k 1 EX 5");
    db.run("INCR k");
    db.run(command);
    db.set_wall(db.wall().ms + 50'000);
    db.keep_up();
    EXPECT_EQ(db.run("GET k"), "\"2\"") << command;
  }
}

TEST(Times, WhatWasAddedExpiresWithTheValue) {
  for (const char* set : {"SET k 1 EX 5", "SET k 1 PXAT 5"}) {
    Database db;
    db.run("INCR k");
    db.run(set);
    if (db.run("EXISTS k") == "1") db.run("INCR k");
    db.set_wall(db.wall().ms + 5000);
    db.keep_up();
    db.set_wall(db.wall().ms + 1);  // the reset of a sum outlasts its millisecond
    db.keep_up();
    EXPECT_EQ(db.stored_objects(), 0U) << set;
  }
}

// Backups, also those of released programs, take it from there.
TEST(Times, OthersThanRedisClientsFindItInTheLeafOfTimes) {
  Database db;
  db.run("SET a 1 PX 5000");
  db.run("INCR a");
  db.run("SET b 1 PX 6000");
  db.run("PERSIST b");
  db.run("SET c 1 PX 7000");
  db.run("PEXPIRE c 8000");
  db.run("SET d 1 PX 9000");
  for (const std::size_t page : {1, 2, 1000}) {
    std::string shown;
    for (const Item& item : db.items_shown(page))
      if (layout::is_expiry(item.key))
        for (const Version& time : item.object.versions)
          absl::StrAppend(&shown, storage::collection_of(item.key), time.value.value_or(""), " ");
    EXPECT_EQ(shown, "a1005000 c1008000 d1009000 ") << page;
  }
}

TEST(Times, ARangeOfTheLeafOfTimesAloneHasIt) {
  Database db;
  db.run("SET k 1 PX 5000");
  const storage::KeyRange range = storage::leaves_under(db.bucket(), "k", {"e"});
  std::vector<Item> items;
  bool more = false;
  ASSERT_TRUE(db.with_keys([&](const DatabaseView& keys) {
    return read_visible_range(keys.keyspace, keys.view, keys.now, range.from, range.end, 9, 999,
                              items, more)
        .ok();
  }));
  ASSERT_EQ(items.size(), 1U);
  EXPECT_EQ(items[0].object.versions.at(0).value, "1005000");
}

TEST(Times, AKeyThatIsDeletedInStepsDoesNotGetTheTimeOfAnotherString) {
  Database a(0, 2);
  Database b(1, 2);
  for (Database* db : {&a, &b}) db->replica().reopen(2);
  a.run("SET k a EX 100");
  b.apply(a.deltas());
  a.run("PERSIST k");
  b.set_wall(b.wall().ms + 10);
  b.run("SET k b EX 5");
  live_on(a, b, 10);
  for (Database* db : {&a, &b}) db->set_wall(db->wall().ms + 10'000);
  for (int turn = 0; turn < 30; ++turn) {
    b.keep_up(1);
    a.replica().repair_from(b.replica());
    a.keep_up();
    b.hear(a);
    ASSERT_EQ(b.run("GET k"), "nil") << turn;
  }
  EXPECT_EQ(b.stored_objects(), 0U);
}

TEST(Times, AnOverrideThatArrivesBeforeItsStringStays) {
  Database a(0, 3);
  Database b(1, 3);
  Database c(2, 3);
  a.run("SET k 1 EX 5");
  b.apply(a.deltas());
  b.run("PERSIST k");
  c.apply(b.deltas());
  c.run("INCR k");
  c.apply(a.deltas());
  EXPECT_EQ(c.run("GET k"), "\"2\"");
  EXPECT_EQ(c.run("TTL k"), "-1");
}

// Two replicas, which hear of each other now and then.
class Pair {
 public:
  explicit Pair(std::uint32_t format) { use(format); }
  void use(std::uint32_t format) {
    for (Database& db : both_) {
      db.replica()->use_format(format, format);
      db.bucket().layout = BucketLayout::kSingle;
    }
  }
  void pass(std::int64_t ms, bool are_connected) {
    live_on(both_[0], both_[1], ms, are_connected ? 12 : 0);
  }
  Database& operator[](std::size_t at) { return both_.at(at); }

 private:
  std::array<Database, 2> both_{Database(0, 2), Database(1, 2)};
};

TEST(Times, BothFormatsAnswerTheSame) {
  const std::array kLines = {"SET k 1 PX 3000", "SET k 2 PX 9000",  "SET k 3",   "SET k 4 KEEPTTL",
                             "PEXPIRE k 2000",  "PEXPIRE k 20000",  "PERSIST k", "INCR k",
                             "DEL k",           "SET k 5 NX PX 99", "APPEND k 6"};
  constexpr int kSteps = 10;
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    Rng rng(seed);
    Pair old(1);
    Pair upgraded(1);
    const auto vote = static_cast<int>(rng.below(kSteps / 2));
    std::string history = absl::StrCat("seed ", seed);
    for (int step = 0; step < kSteps; ++step) {
      if (step == vote) upgraded.use(2);
      const std::size_t at = rng.below(2);
      const char* line = kLines.at(rng.below(kLines.size()));
      const std::int64_t ms = rng.below(3) == 0 ? 4000 : 10;
      const bool are_connected = rng.below(2) == 0;
      absl::StrAppend(&history, step == vote ? "\nvote\n" : "\n", at, ": ", line, "; ", ms, " ms",
                      are_connected ? "; connected" : "");
      ASSERT_EQ(upgraded[at].run(line), old[at].run(line)) << history;
      for (Pair* pair : {&old, &upgraded}) pair->pass(ms, are_connected);
      for (const char* ask : {"GET k", "PEXPIRETIME k"})
        for (std::size_t each = 0; each < 2; ++each)
          ASSERT_EQ(upgraded[each].run(ask), old[each].run(ask)) << history;
    }
    for (int i = 0; i < 3; ++i) upgraded.pass(700'000, true);
    if (upgraded[0].run("EXISTS k") == "0") {
      ASSERT_EQ(upgraded[0].stored_objects() + upgraded[1].stored_objects(), 0U) << history;
    }
  }
}

}  // namespace
}  // namespace kv::redis::times_test
