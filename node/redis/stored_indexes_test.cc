// Commands on collections whose order is on disk (node/keyspace/index/stored_indexes.h).
#include "node/keyspace/index/stored_indexes.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/keyspace/testing/index_recount.h"
#include "node/redis/testing/database.h"

namespace kv::redis::stored_indexes_test {
namespace {

std::size_t index_count(Database& db) { return db.keyspace().indexes().catalog().keys().size(); }

std::string index_fault(Database& db) {
  if (db.keyspace().indexes().resets() > 0) return "the indexes were abandoned";
  return sim::IndexRecount::fault_in(db.replica().engine(), Partition{0});
}

std::vector<std::string> index_rows(Database& db) {
  const storage::WriteBatch none;
  const std::string prefix = storage::indexes_prefix(Partition{0}) + 'g';
  return storage::View(db.replica().engine(), none)
      .keys(storage::Family::kMeta, prefix, storage::prefix_end(prefix), SIZE_MAX)
      .value();
}

// Lets the redo log of the index pages grow old, which ends it with a checkpoint.
void await_checkpoint(Database& db) {
  db.build_indexes();
  db.build_indexes();
  db.set_wall(db.wall().ms + 5000);
  db.build_indexes();
}

// Counts the stored pages ('p') or the rows of the redo log ('l').
std::size_t count_rows(Database& db, char tag) {
  const std::size_t at = storage::indexes_prefix(Partition{0}).size() + 1 + sizeof(std::uint64_t);
  return static_cast<std::size_t>(
      std::ranges::count(index_rows(db), tag, [at](const std::string& key) { return key[at]; }));
}

// Delivers the writes as replication does, which copies them where it can.
void replicate_to(Database& db, const std::vector<Delta>& deltas) {
  db.replica().change([&](Transaction& tx) {
    for (const Delta& delta : deltas) {
      Group group;
      add_write(group, delta);
      ByteReader writes(group.writes);
      if (db.replica()->copy(tx, group, next_write(writes)).value().has_value()) continue;
      EXPECT_TRUE(db.replica()->apply(tx, delta).ok());
    }
  });
}

std::string numbered(int number) { return absl::StrCat("element:", 100'000 + number); }
std::string in_quotes(const std::string& text) { return '"' + text + '"'; }

// Returns commands that give the keys l, h, s and z this many elements. Scores fall as names rise.
std::vector<Args> four_collections(int size) {
  std::vector<Args> all = {{"RPUSH", "l"}, {"HSET", "h"}, {"SADD", "s"}, {"ZADD", "z"}};
  for (int i = 0; i < size; ++i) {
    all[3].push_back(std::to_string(-i));
    for (Args& args : all) args.push_back(numbered(i));
    all[1].push_back("v");
  }
  return all;
}

// Runs each command with an empty cache, and returns the most records that one of them has read.
std::size_t most_records_read(Database& db, int size) {
  const std::string all = std::to_string(size);
  std::vector<std::string> lowest;
  for (int i = 1; i <= 10; ++i) lowest.push_back(in_quotes(numbered(size - i)));
  const std::vector<std::pair<std::string, std::string>> steps = {
      {absl::StrCat("LINDEX l ", size / 2), in_quotes(numbered(size / 2))},
      {"LPOP l", in_quotes(numbered(0))},
      {"RPOP l", in_quotes(numbered(size - 1))},
      {"RPUSH l a b", all},
      {"HLEN h", all},
      {"HPEXPIRE h 1 FIELDS 1 " + numbered(0), "[1]"},
      {"HLEN h", std::to_string(size - 1)},
      {"SCARD s", all},
      {"ZRANK z " + numbered(size / 2), std::to_string(size / 2 - 1)},
      {"ZRANGE z 0 9", "[" + absl::StrJoin(lowest, " ") + "]"},
      {"ZCOUNT z -inf (0", std::to_string(size - 1)},
      {"ZADD z 1 " + numbered(size / 2), "0"}};
  std::size_t most = 0;
  for (const auto& [line, answer] : steps) {
    await_checkpoint(db);
    db.restart();
    db.take_costs();
    EXPECT_EQ(db.run(line), answer) << line;
    const Costs costs = db.take_costs();
    most = std::max(most, costs.gets + costs.entries);
  }
  return most;
}

TEST(StoredIndexes, TheFirstCommandAfterARestartOrFailoverReadsLogarithmically) {
  std::map<int, std::size_t> records;
  for (const int size : {1200, 9600}) {
    Database primary(0, 2, 1024);
    Database next(1, 2, 1024);
    for (const Args& args : four_collections(size)) {
      primary.run(args);
      replicate_to(next, primary.deltas());
    }
    for (Database* db : {&primary, &next}) {
      for (int turn = 0; turn < 20; ++turn) db->build_indexes();
      records[size] = std::max(records[size], most_records_read(*db, size));
    }
  }
  EXPECT_LE(records[1200], 30U);
  EXPECT_LE(records[9600], records[1200] + 4) << "8 times the elements add a level or two";
}

// RocksDB would have to step over the tombstones of all elements that were popped.
TEST(StoredIndexes, PopsScanNoElementsOfTheList) {
  Database db(0, 1, kLeavesAtOnce);
  db.run(four_collections(100).front());
  db.build_indexes();
  db.restart();
  db.take_costs();
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(db.run("LPOP l"), in_quotes(numbered(i)));
    EXPECT_EQ(db.run("RPOP l"), in_quotes(numbered(99 - i)));
  }
  EXPECT_EQ(db.take_costs().entries, 1U) << "only the list of indexes";
}

TEST(StoredIndexes, CommitsLogTheirEditsUntilACheckpoint) {
  Database db(0, 1, kLeavesAtOnce);
  db.run(four_collections(60).back());
  await_checkpoint(db);
  const std::size_t pages = count_rows(db, 'p');
  const std::size_t limit = db.keyspace().indexes().limits().log_rows();
  for (std::size_t added = 1; added <= limit; ++added) {
    db.run(absl::StrCat("ZADD z ", added, " new", added));
    db.restart();
    ASSERT_EQ(db.run(absl::StrCat("ZRANK z new", added)), std::to_string(59 + added));
    ASSERT_EQ(count_rows(db, 'l'), added);
    ASSERT_EQ(count_rows(db, 'p'), pages);
    ASSERT_GT(db.keyspace().cache().reserved(), 0U);
  }
  db.run("ZREM z new1");
  EXPECT_EQ(count_rows(db, 'l'), 0U);
  EXPECT_GT(count_rows(db, 'p'), pages);
  EXPECT_EQ(db.keyspace().cache().reserved(), 0U);
  EXPECT_EQ(index_fault(db), "");
}

TEST(StoredIndexes, AnOldLogWaitsForDiskSpace) {
  Database db(0, 1, kLeavesAtOnce);
  db.run(four_collections(60).back());
  await_checkpoint(db);
  db.run("ZADD z 1 new");
  db.keyspace().indexes().set_low_disk(true);
  await_checkpoint(db);
  EXPECT_EQ(count_rows(db, 'l'), 1U);
  db.keyspace().indexes().set_low_disk(false);
  await_checkpoint(db);
  EXPECT_EQ(count_rows(db, 'l'), 0U);
}

TEST(StoredIndexes, DirtyPagesTakeAtMostAQuarterOfTheKeyCache) {
  constexpr std::size_t kBudget = 32 << 10;
  Database db(0, 1, kLeavesAtOnce, {}, kBudget);
  db.run(four_collections(300).back());
  await_checkpoint(db);
  std::size_t most = 0;
  for (int i = 0; i < 50; ++i) {
    EXPECT_EQ(db.run("ZREM z " + numbered(6 * i)), "1");
    most = std::max(most, db.keyspace().cache().reserved());
    EXPECT_LE(db.keyspace().cache().bytes(), kBudget);
  }
  EXPECT_GT(most, kBudget / 8);
  EXPECT_LE(most, kBudget / 4);
  EXPECT_EQ(index_fault(db), "");
}

TEST(StoredIndexes, SmallCollectionsHaveNone) {
  Database db(0, 1, kLeavesAtOnce);
  for (const Args& args : four_collections(kLeavesAtOnce)) db.run(args);
  EXPECT_EQ(db.run("ZCARD z"), "16");
  db.build_indexes();
  EXPECT_EQ(index_rows(db).size(), 0U);
}

TEST(StoredIndexes, GoWithTheirKeys) {
  Database db(0, 1, kLeavesAtOnce);
  for (const Args& args : four_collections(60)) db.run(args);
  db.build_indexes();
  std::size_t left = 4;
  for (const char* line : {"LTRIM l 1 0", "DEL h", "PEXPIRE s 1", "FLUSHDB"}) {
    EXPECT_EQ(index_count(db), left--) << "before " << line;
    db.run(line);
    db.set_wall(db.wall().ms + 10'000);
    for (int i = 0; i < 6; ++i) db.keep_up();
    db.build_indexes();
  }
  EXPECT_EQ(index_rows(db).size(), 0U);
}

TEST(StoredIndexes, OutlastARestartWhileAnEarlierFlushWaitsForAReplica) {
  Database db(0, 2, kLeavesAtOnce);
  db.run(four_collections(60).front());
  db.run("FLUSHDB");
  db.keep_up();
  db.run(four_collections(60).back());
  db.build_indexes();
  db.restart();
  const std::size_t turns = db.turns();
  EXPECT_EQ(db.run("ZCARD z"), "60");
  EXPECT_EQ(db.turns(), turns);
  EXPECT_TRUE(db.keyspace().lazy_deletes().flushes().has_pending());
}

TEST(StoredIndexes, AreNotBuiltWhileDiskSpaceIsLow) {
  Database db(0, 1, kLeavesAtOnce, {}, 64 << 10);
  db.run(four_collections(60).front());
  for (int i = 0; i < 300; ++i) db.run(Args{"SADD", "s", numbered(i) + std::string(4000, 'm')});
  db.keyspace().indexes().set_low_disk(true);
  db.build_indexes();
  EXPECT_EQ(db.run("LLEN l"), "60");
  EXPECT_NE(db.run("SCARD s").find("the disk is too full"), std::string::npos);
  EXPECT_EQ(index_count(db), 0U);
  db.keyspace().indexes().set_low_disk(false);
  EXPECT_EQ(db.run("SCARD s"), "300");
}

TEST(StoredIndexes, BeforeFormat3TheyLastOnlyUntilARestart) {
  Database db(0, 1, kLeavesAtOnce);
  db.replica().reopen(2);
  for (const Args& args : four_collections(60)) db.run(args);
  EXPECT_EQ(db.run("SCARD s"), "60");
  EXPECT_EQ(index_count(db), 1U);

  // An earlier release adds a member, and knows nothing of the index.
  db.restart();
  db.replica()->set_owner(nullptr);
  db.replica().change([&](Transaction& tx) {
    const std::string leaf = storage::leaf_key(db.bucket(), "s", member_leaf("new"));
    EXPECT_TRUE(db.replica()->write(tx, db.replica().hlc(), {.key = leaf, .value = ""}).ok());
  });

  // After the vote, the survey finds all four, however often it is interrupted.
  for (int i = 0; i < 80; ++i) {
    db.replica().reopen(kLatestFormat);
    db.build_indexes(0);  // This turn only replays the redo log.
    db.build_indexes(10);
    ASSERT_EQ(index_fault(db), "");
  }
  EXPECT_EQ(index_count(db), 4U);
  db.take_costs();
  EXPECT_EQ(db.run("SCARD s"), "61");
  EXPECT_EQ(db.run("ZCARD z"), "60");
  EXPECT_EQ(db.take_costs().entries, 0U);
}

TEST(StoredIndexes, ACorruptRowFailsAtMostOneCommandAndIsRebuilt) {
  for (std::size_t row = 0;; ++row) {
    Database db(0, 1, kLeavesAtOnce);
    db.run(four_collections(20).back());
    await_checkpoint(db);
    db.run("ZADD z 1 logged");
    ASSERT_EQ(count_rows(db, 'l'), 1U);
    const std::string all = db.run("ZRANGE z 0 -1");
    const std::vector<std::string> rows = index_rows(db);
    ASSERT_GT(rows.size(), 5U);
    if (row == rows.size()) break;
    db.replica().change(
        [&](Transaction& tx) { tx.batch.put(storage::Family::kMeta, rows[row], "rubbish"); });
    db.restart();
    EXPECT_TRUE(db.run(Args{"ZRANGE", "z", "0", "-1"}).is_error());
    EXPECT_EQ(db.run("ZRANGE z 0 -1"), all);
    EXPECT_EQ(db.keyspace().indexes().resets(), 1U);
    EXPECT_FALSE(db.replica()->is_corrupt());
    db.restart();
    EXPECT_EQ(index_fault(db), "");
  }
}

// ---- Random commands ----------------------------------------------------------------------------

constexpr std::uint64_t kModelNames = 60;

std::string ranked_members(const std::map<std::string, double>& scores) {
  std::set<std::pair<double, std::string>> sorted;
  for (const auto& [name, score] : scores) sorted.emplace(score, name);
  std::string text;
  for (const auto& [score, name] : sorted) text += (text.empty() ? "" : " ") + in_quotes(name);
  return "[" + text + "]";
}

// A list, a sorted set and a hash, as one server holds them.
struct PlainCollections {
  std::deque<std::string> list;
  std::map<std::string, double> scores;
  std::map<std::string, std::int64_t> field_expiries;

  // Makes a random change, and returns its command.
  std::string change(Rng& rng, std::int64_t now_ms) {
    std::erase_if(field_expiries, [&](const auto& field) { return field.second <= now_ms; });
    const std::string name = std::to_string(rng.below(kModelNames));
    const double score = static_cast<double>(rng.between(0, 20) - 10) / 2;
    switch (rng.below(rng.below(12) == 0 ? 13 : 9)) {
      case 0:
        list.push_front(name);
        return "LPUSH l " + name;
      case 1:
        list.push_back(name);
        return "RPUSH l " + name;
      case 2:
        std::erase(list, name);
        return "LREM l 0 " + name;
      case 3:
        scores[name] = score;
        return absl::StrCat("ZADD z ", score, " ", name);
      case 4:
        scores[name] += score;
        return absl::StrCat("ZINCRBY z ", score, " ", name);
      case 5:
        scores.erase(name);
        return "ZREM z " + name;
      case 6:
        field_expiries[name] = INT64_MAX;
        return "HSET h " + name + " 1";
      case 7:
        field_expiries.emplace(name, INT64_MAX);
        return "HINCRBY h " + name + " 1";
      case 8:
        if (field_expiries.contains(name)) field_expiries[name] = now_ms + 3000;
        return "HPEXPIRE h 3000 FIELDS 1 " + name;
      case 9:
        scores.clear();
        return "DEL z";
      case 10:
        list.clear();
        return "PEXPIRE l 1";
      case 11:
        std::erase_if(scores, [&](const auto& member) { return member.second <= score; });
        return absl::StrCat("ZREMRANGEBYSCORE z -inf ", score);
      default:
        *this = {};
        return "FLUSHDB";
    }
  }

  void expect_in(Database& db, Rng& rng) const {
    const auto is_live = [&](const auto& field) { return field.second > db.wall().ms; };
    EXPECT_EQ(db.run("HLEN h"), std::to_string(std::ranges::count_if(field_expiries, is_live)));
    EXPECT_EQ(db.run("LLEN l"), std::to_string(list.size()));
    const std::size_t at = rng.below(list.size() + 1);
    EXPECT_EQ(db.run(absl::StrCat("LINDEX l ", at)),
              at < list.size() ? in_quotes(list[at]) : "nil");
    EXPECT_EQ(db.run("ZRANGE z 0 -1"), ranked_members(scores));
    const auto is_low = [](const auto& member) { return member.second < 1; };
    EXPECT_EQ(db.run("ZCOUNT z -inf (1"), std::to_string(std::ranges::count_if(scores, is_low)));
  }
};

// Lets time pass, with some restarts, garbage collection and steps of builds.
void disturb(Database& a, Database& b, Rng& rng) {
  live_on(a, b, 100, rng.below(25) == 0 ? 2 : 0);
  for (Database* db : {&a, &b}) {
    if (rng.below(10) == 0) {
      EXPECT_EQ(index_fault(*db), "");
      if (rng.below(4) == 0) db->replica().reopen(kLatestFormat);
    }
    if (rng.below(4) == 0) db->build_indexes(1 + rng.below(30));
  }
}

TEST(StoredIndexes, BothReplicasAnswerAsOneServerWould) {
  for (std::size_t seed = 1; seed <= 6; ++seed) {
    Rng rng(seed);
    Database primary(0, 2, seed, {}, seed % 3 * 16'384);
    Database next(1, 2, seed, {}, seed % 2 * kCacheBytes);
    PlainCollections model;
    std::size_t most_indexes = 0;
    for (int step = 0; step < 500 && !HasFailure(); ++step) {
      const std::string line = model.change(rng, primary.wall().ms);
      SCOPED_TRACE(absl::StrCat("seed ", seed, ", step ", step, ": ", line));
      primary.run(line);
      if (line != "FLUSHDB") replicate_to(next, primary.deltas());
      next.replica().repair_from(primary.replica());
      disturb(primary, next, rng);
      if (rng.below(3) == 0) model.expect_in(rng.below(2) == 0 ? primary : next, rng);
      most_indexes = std::max(most_indexes, index_count(next));
    }
    EXPECT_EQ(most_indexes, 3U);
  }
}

// Reads of single elements use no order, so they show what the merge of the leaves has left.
void expect_orders_match_elements(Database& db) {
  std::map<std::string, double> scores;
  int fields = 0;
  for (std::uint64_t i = 0; i < kModelNames; ++i) {
    const std::string name = std::to_string(i);
    if (const auto score = to_score(db.run(Args{"ZSCORE", "z", name}).text)) scores[name] = *score;
    if (db.run("HEXISTS h " + name) == "1") ++fields;
  }
  EXPECT_EQ(db.run("ZRANGE z 0 -1"), ranked_members(scores));
  EXPECT_EQ(db.run("HLEN h"), std::to_string(fields));
}

TEST(StoredIndexes, FollowTheMergeOfConcurrentWritesAndRenewals) {
  for (std::size_t seed = 1; seed <= 6; ++seed) {
    Rng rng(seed);
    Database eu(0, 2, seed);
    Database us(1, 2, seed);
    PlainCollections commands;
    for (int step = 0; step < 500 && !HasFailure(); ++step) {
      Database& db = rng.below(2) == 0 ? eu : us;
      const std::string line = rng.below(20) == 0 ? absl::StrCat("PEXPIRE z ", 100U << rng.below(8))
                                                  : commands.change(rng, db.wall().ms);
      SCOPED_TRACE(absl::StrCat("seed ", seed, ", step ", step, ": ", line));
      db.run(line);
      disturb(eu, us, rng);
      if (rng.below(6) == 0) expect_orders_match_elements(db);
    }
  }
}

}  // namespace
}  // namespace kv::redis::stored_indexes_test
