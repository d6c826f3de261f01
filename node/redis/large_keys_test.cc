// Keys that are read over several turns, and deleted by one write.
#include <gtest/gtest.h>

#include <algorithm>

#include "node/redis/testing/database.h"

namespace kv::redis::large_keys_test {
namespace {

// So many members or fields, or pairs of them and their values.
Args filled(const std::string& command, std::size_t count, bool has_values) {
  Args args{command, "k"};
  for (std::size_t i = 0; i < count; ++i) {
    if (command == "ZADD") args.push_back(std::to_string(i));
    args.push_back("e" + std::to_string(1000 + i));
    if (has_values && command != "ZADD") args.push_back("v");
  }
  return args;
}

struct Kind {
  const char* fill;
  bool has_values;
  const char* count;
  const char* add_one;
};
constexpr Kind kKinds[] = {{"SADD", false, "SCARD k", "SADD k new"},
                           {"HSET", true, "HLEN k", "HSET k new v"},
                           {"RPUSH", false, "LLEN k", "RPUSH k new"},
                           {"ZADD", true, "ZCARD k", "ZADD k 7 new"}};

TEST(LargeKeys, AreReadOverSeveralTurnsOnce) {
  for (const Kind& kind : kKinds) {
    Database db(0, 1, kLeavesAtOnce);
    db.run(filled(kind.fill, 100, kind.has_values));
    db.restart();
    const std::size_t before = db.turns();
    EXPECT_EQ(db.run(kind.count), "100") << kind.fill;
    const std::size_t after = db.turns();
    EXPECT_GE(after, before + 5) << kind.fill;
    db.run(kind.add_one);
    EXPECT_EQ(db.run(kind.count), "101") << kind.fill;
    EXPECT_EQ(db.turns(), after) << kind.fill;
  }
}

// ---- In memory ----------------------------------------------------------------------------------

constexpr std::size_t kBudget = 64 << 10;

std::size_t bytes_in(Database& db) { return db.keyspace().cache().bytes(); }

// Each takes about 300 bytes in an order.
Args add_members(const std::string& key, std::size_t first, std::size_t count) {
  Args args{"SADD", key};
  for (std::size_t i = first; i < first + count; ++i)
    args.push_back(std::to_string(i) + std::string(200, 'm'));
  return args;
}

TEST(LargeKeys, WhatAPeerChangesIsKeptWithinTheBudget) {
  Database here(0, 2, kLeavesAtOnce, {}, kBudget);
  Database peer(1, 2);
  const std::vector<std::string> keys = {"a", "b", "c", "d"};
  for (const std::string& key : keys) here.run("SADD " + key + " first");
  for (const std::string& key : keys) EXPECT_EQ(here.run("SCARD " + key), "1");
  const auto add_at_peer = [&](const std::string& key, std::size_t first) {
    peer.run(add_members(key, first, 10));
    here.apply(peer.deltas());
  };
  const std::size_t before = bytes_in(here);
  add_at_peer("a", 0);
  EXPECT_GT(bytes_in(here), before + std::size_t{2} * 10 * 200)
      << "the records, and the names once more";
  for (std::size_t first = 0; first < 200; first += 10)
    for (const std::string& key : keys) {
      add_at_peer(key, first);
      ASSERT_LE(bytes_in(here), kBudget);
    }
  // Their names alone would take more than twice the budget.
  std::size_t read_anew = 0;
  for (const std::string& key : keys) {
    const std::size_t turns = here.turns();
    EXPECT_EQ(here.run("SCARD " + key), "201");
    read_anew += here.turns() > turns ? 1U : 0U;
  }
  EXPECT_GE(read_anew, 3U);
}

TEST(LargeKeys, AnOrderInMemoryOutlastsOtherKeysWhileItIsUsedAndNoLonger) {
  Database db(0, 1, 2048, {}, kBudget);
  db.run(add_members("k", 0, 100));
  const auto reads_all_to_count = [&](std::size_t members) {
    db.take_costs();
    EXPECT_EQ(db.run("SCARD k"), std::to_string(members));
    return db.take_costs().entries > members / 2;
  };
  reads_all_to_count(100);
  const auto use_others = [&](std::size_t first, std::size_t count) {
    for (std::size_t i = first; i < first + count; ++i)
      db.run({"RPUSH", std::to_string(i), std::string(500, 'v')});
  };
  for (std::size_t i = 0; i < 10; ++i) {
    use_others(12 * i, 12);
    db.run(add_members("k", 100 + i, 1));
    EXPECT_FALSE(reads_all_to_count(101 + i));
    EXPECT_LE(bytes_in(db), kBudget);
  }
  use_others(1000, 600);
  EXPECT_LE(bytes_in(db), kBudget);
  EXPECT_TRUE(reads_all_to_count(110));
}

TEST(LargeKeys, ThatExceedTheBudgetAreUsedInTurnWithinIt) {
  Database db(0, 1, kLeavesAtOnce, {}, kBudget);
  for (const char* key : {"a", "b"}) db.run(add_members(key, 0, 400));
  db.build_indexes();
  const std::size_t turns = db.turns();
  for (int left = 399; left > 300; --left)
    for (const std::string key : {"a", "b"}) {
      db.run("SPOP " + key);
      EXPECT_EQ(db.run("SCARD " + key), std::to_string(left));
      EXPECT_LE(bytes_in(db), kBudget);
    }
  EXPECT_EQ(db.turns(), turns);
}

TEST(LargeKeys, TwoThatDoNotFitBesideEachOtherAreBothRead) {
  for (const std::size_t budget : {std::size_t{0}, kBudget}) {
    Database db(0, 1, kLeavesAtOnce, {}, budget);
    std::vector<std::string> waiting = {"a", "b"};
    for (const std::string& key : waiting) db.run(add_members(key, 0, 300));
    for (int turn = 0; turn < 50; ++turn, db.begin_turn()) {
      db.run("SADD small v");
      EXPECT_EQ(db.run("SCARD small"), "1");
      std::erase_if(waiting, [&](const std::string& key) {
        const auto reply = db.try_to_run({"SCARD", key});
        return reply.has_value() && say(*reply) == "300";
      });
    }
    EXPECT_TRUE(waiting.empty()) << budget;
  }
}

TEST(LargeKeys, AnOrderIsReadAnewIfThatIsCheaperThanCatchingUp) {
  Database db;
  db.run(filled("ZADD", 100, true));
  EXPECT_EQ(db.run("ZCARD k"), "100");
  const auto note = [&](std::size_t distinct) {
    const std::string prefix = storage::prefix_of(db.bucket(), "k");
    const auto indexes = db.keyspace().cache().indexes({Partition{0}, prefix});
    for (std::size_t i = 0; i < 10'000; ++i) {
      std::string leaf;
      storage::append_leaf(leaf, {"z", std::to_string(i % distinct)}, PolicyKind::kRegister);
      indexes->note(leaf);
    }
    return indexes->of(layout::kSortedField).changes();
  };
  const std::size_t distinct = note(10);
  EXPECT_GE(distinct, 10U);
  EXPECT_LT(distinct, 100U);
  EXPECT_EQ(db.run("ZCARD k"), "100");
  db.run("ZADD k 1 new");
  EXPECT_EQ(note(10'000), 0U);
  EXPECT_EQ(db.run("ZCARD k"), "101");
}

// ---- Deleted ------------------------------------------------------------------------------------

TEST(LargeKeys, AreDeletedByOneWriteAndForgottenLater) {
  for (const Kind& kind : kKinds) {
    Database db(0, 1, kLeavesAtOnce);
    db.run(filled(kind.fill, 100, kind.has_values));
    EXPECT_EQ(db.run("DEL k"), "1") << kind.fill;
    EXPECT_EQ(db.deltas().size(), 1U) << kind.fill;
    EXPECT_EQ(db.run("EXISTS k"), "0") << kind.fill;
    EXPECT_EQ(db.run("TYPE k"), "none") << kind.fill;
    EXPECT_EQ(db.run("DEL k"), "0") << kind.fill;
    EXPECT_EQ(db.run(kind.count), "0") << kind.fill;
    EXPECT_GE(db.stored_objects(), 100U) << kind.fill;
    db.run(kind.add_one);
    EXPECT_EQ(db.run(kind.count), "1") << kind.fill;
    for (int i = 0; i < 3; ++i) db.keep_up();
    EXPECT_EQ(db.run(kind.count), "1") << kind.fill;
    EXPECT_EQ(db.stored_objects(), 1U) << kind.fill;
  }
}

// Whatever the key was, all of it is a value of the new type.
TEST(LargeKeys, AreReplacedByOneWrite) {
  for (const Kind& kind : kKinds) {
    Database db(0, 1, kLeavesAtOnce);
    db.run(filled(kind.fill, 100, kind.has_values));
    EXPECT_EQ(db.run("SET k text"), "OK");
    EXPECT_LE(db.deltas().size(), 2U);
    EXPECT_EQ(db.run("GET k"), "\"text\"");
    for (int i = 0; i < 3; ++i) db.keep_up();
    EXPECT_EQ(db.run("GET k"), "\"text\"");
    EXPECT_EQ(db.stored_objects(), 1U);
  }
}

TEST(LargeKeys, ANumberThatWasDeletedWithItsKeyDoesNotCountAgain) {
  Database db(0, 1, kLeavesAtOnce);
  db.run(filled("HSET", 100, true));
  db.run("HINCRBY k sum 5");
  db.run("DEL k");
  EXPECT_EQ(db.run("HINCRBY k sum 2"), "2");
  EXPECT_EQ(db.run("HGETALL k"), "[\"sum\" \"2\"]");
  for (int i = 0; i < 3; ++i) db.keep_up();
  EXPECT_EQ(db.run("HGETALL k"), "[\"sum\" \"2\"]");
}

// What somebody adds while another deletes the key stays, on both sides and after everything else has been forgotten.
TEST(LargeKeys, KeepWhatTheirDeleteHasNotSeen) {
  Database a(0, 2, kLeavesAtOnce);
  Database b(1, 2, kLeavesAtOnce);
  a.run(filled("SADD", 100, false));
  b.apply(a.deltas());
  EXPECT_EQ(b.run("SCARD k"), "100");
  a.run("DEL k");
  const std::vector<Delta> deleted = a.deltas();
  b.run("SADD k late");
  const std::vector<Delta> added = b.deltas();
  b.apply(deleted);
  a.apply(added);
  for (Database* db : {&a, &b}) {
    EXPECT_EQ(db->run("SMEMBERS k"), "[\"late\"]");
    EXPECT_EQ(db->run("SCARD k"), "1");
    EXPECT_EQ(db->run("SISMEMBER k e1000"), "0");
  }
  a.keep_up();  // deletes the leaves; b is not known to have that
  b.replica().repair_from(a.replica());
  EXPECT_EQ(b.run("SMEMBERS k"), "[\"late\"]");
  EXPECT_EQ(b.stored_objects(), 2U);
}

TEST(LargeKeys, AreDeletedOnceAllKnowThatTheirTimeHasCome) {
  for (const Kind& kind : kKinds) {
    Database a(0, 2, kLeavesAtOnce);
    Database b(1, 2, kLeavesAtOnce);
    a.run(filled(kind.fill, 100, kind.has_values));
    a.run("PEXPIRE k 10");
    live_on(a, b, 0);
    b.run("PEXPIRE k 20000");
    a.set_wall(a.wall().ms + 10'000);
    for (int i = 0; i < 6; ++i) a.keep_up();
    EXPECT_EQ(a.run("EXISTS k"), "0") << kind.fill;
    a.set_wall(b.wall().ms);
    live_on(a, b, 10'000);
    EXPECT_EQ(a.run(kind.count), "100") << kind.fill;
    live_on(a, b, 20'000);
    EXPECT_EQ(a.run("EXISTS k"), "0") << kind.fill;
    live_on(a, b, 40'000);
    EXPECT_EQ(a.stored_objects(), 0U) << kind.fill;
    EXPECT_EQ(b.stored_objects(), 0U) << kind.fill;
  }
}

// By one write, which also deletes the rest of the old one.
TEST(LargeKeys, BeginAnewOnceTheyHaveExpired) {
  for (const Kind& kind : kKinds) {
    Database a(0, 2, kLeavesAtOnce);
    Database b(1, 2, kLeavesAtOnce);
    a.run(filled(kind.fill, 100, kind.has_values));
    a.run("PEXPIRE k 10");
    live_on(a, b, 600);
    b.run(kind.add_one);
    EXPECT_LE(b.deltas().size(), 4U) << kind.fill;
    a.apply({b.deltas().back()});
    a.keep_up();
    live_on(a, b, 60'000);
    for (Database* db : {&a, &b}) {
      EXPECT_EQ(db->run(kind.count), "1") << kind.fill;
      EXPECT_EQ(db->stored_objects(), 1U) << kind.fill;
    }
  }
}

// Whoever reads a key leaf by leaf, as a backup does, sees what Redis clients see.
TEST(LargeKeys, ShowNobodyWhatWasDeleted) {
  Database db(0, 1, kLeavesAtOnce);
  db.run(filled("SADD", 100, false));
  db.run("DEL k");
  db.run("SADD k new");
  std::size_t shown = 0;
  for (const Item& item : db.items_shown()) shown += item.object.versions.size();
  EXPECT_EQ(shown, 1U);
}

TEST(LargeKeys, AreStillDeletedAfterARestart) {
  Database db(0, 1, kLeavesAtOnce);
  db.run(filled("ZADD", 100, true));
  db.run("DEL k");
  db.run("ZADD k 1 new");
  db.restart();
  EXPECT_EQ(db.run("ZRANGE k 0 -1"), "[\"new\"]");
  for (int i = 0; i < 3; ++i) db.keep_up();
  EXPECT_EQ(db.stored_objects(), 1U);
}

TEST(LargeKeys, AreScannedPageByPage) {
  for (const char* scan : {"SSCAN", "HSCAN", "ZSCAN"}) {
    const std::string name = scan;
    const std::string fill = name == "SSCAN" ? "SADD" : name == "HSCAN" ? "HSET" : "ZADD";
    const std::size_t width = name == "SSCAN" ? 1 : 2;
    Database db;
    db.run(filled(fill, 1000, width == 2));
    std::vector<std::string> seen;
    std::string cursor = "0";
    std::size_t pages = 0;
    do {
      const RedisReply page = db.run(Args{name, "k", cursor, "COUNT", "200"});
      cursor = page.items.at(0).text;
      for (std::size_t i = 0; i < page.items.at(1).items.size(); i += width)
        seen.push_back(page.items[1].items[i].text);
      db.run(Args{fill == "SADD"   ? "SREM"
                  : fill == "HSET" ? "HDEL"
                                   : "ZREM",
                  "k", page.items[1].items[0].text});
      if (++pages == 2) db.forget_cursors();  // as at another node
    } while (cursor != "0" && pages < 100);
    EXPECT_EQ(pages, 5U) << name;
    std::sort(seen.begin(), seen.end());
    EXPECT_EQ(std::unique(seen.begin(), seen.end()), seen.end()) << name;
    EXPECT_EQ(seen.size(), 1000U) << name;
  }
}

TEST(LargeKeys, AnElementIsFoundFarFromTheEndsOfAList) {
  Database db(0, 1, 50);
  Args push{"RPUSH", "l"};
  for (int i = 0; i < 1000; ++i) push.push_back("e" + std::to_string(i % 500));
  db.run(push);
  const std::size_t before = db.turns();
  EXPECT_EQ(db.run("LPOS l e400"), "400");
  EXPECT_GT(db.turns(), before) << "others have their turn";
  EXPECT_EQ(db.run("LPOS l e100 RANK -1"), "600");
  EXPECT_EQ(db.run("LPOS l e400 COUNT 0"), "[400 900]");
  EXPECT_EQ(db.run("LPOS l e400 MAXLEN 400"), "nil");
  EXPECT_EQ(db.run("LINSERT l AFTER e400 new"), "1001");
  EXPECT_EQ(db.run("LRANGE l 400 402"), "[\"e400\" \"new\" \"e401\"]");
  EXPECT_EQ(db.run("LREM l 1 e400"), "1");
  EXPECT_EQ(db.run("LREM l -1 e100"), "1");
  EXPECT_EQ(db.run("LPOS l e100"), "100");
  EXPECT_EQ(db.run("LREM l 0 e450"), "2");
  EXPECT_EQ(db.run("LLEN l"), "997");
  EXPECT_EQ(db.run("LPOS l none"), "nil");
}

}  // namespace
}  // namespace kv::redis::large_keys_test
