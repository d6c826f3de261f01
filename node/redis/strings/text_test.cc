// Large strings that are changed in place (node/keyspace/layout/segment_layout.h).
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/keyspace/layout/segment_layout.h"
#include "node/keyspace/visible_range.h"
#include "node/redis/testing/database.h"
#include "node/redis/testing/multi_key.h"

namespace kv::redis::text_test {
namespace {

std::string whole_text(Database& db) { return db.run(Args{"GET", "k"}).text; }

void set_text(Database& db, std::size_t bytes, char fill) {
  db.run(Args{"SET", "k", std::string(bytes, fill)});
}

// A string of so many segments, all of them written.
void set_segments(Database& db, std::size_t count) {
  set_text(db, count * layout::kSegmentBytes, 'a');
  for (std::size_t i = 0; i < count; ++i)
    db.run(absl::StrCat("SETRANGE k ", i * layout::kSegmentBytes, " #"));
}

void overwrite(std::string& model, std::size_t from, const std::string& bytes) {
  model.resize(std::max(model.size(), from + bytes.size()), '\0');
  model.replace(from, bytes.size(), bytes);
}

void change_at_random(Database& db, std::string& model, Rng& rng) {
  // Often at the edge of a segment.
  const std::size_t at =
      rng.below(2) == 0 ? rng.below(9000) : 1024 * (1 + rng.below(40)) - rng.below(3);
  std::string bytes(1 + rng.below(rng.below(4) == 0 ? 3000 : 4), '\0');
  for (char& byte : bytes) byte = static_cast<char>(rng.below(256));
  const std::string old = at < model.size() ? model.substr(at, 2) : "";
  const auto old_byte = [&](std::size_t i) -> std::int64_t {
    return i < old.size() ? static_cast<unsigned char>(old[i]) : 0;
  };
  switch (rng.below(12)) {
    case 0:
      model.assign(rng.below(3) == 0 ? 4095 + rng.below(3) : 1 + rng.below(9000), bytes[0]);
      db.run(Args{"SET", "k", model});
      break;
    case 1:
      if (rng.below(2) == 0) return db.restart();
      model.clear();
      db.run("DEL k");
      break;
    case 2:
      return db.keep_up();
    case 3:
    case 4:
    case 5:
      model += bytes;
      EXPECT_EQ(say(db.run(Args{"APPEND", "k", bytes})), absl::StrCat(model.size()));
      break;
    case 6:
    case 7:
      overwrite(model, at, {static_cast<char>(old_byte(0) | 1)});
      EXPECT_EQ(db.run(absl::StrCat("SETBIT k ", 8 * at + 7, " 1")), absl::StrCat(old_byte(0) & 1));
      break;
    case 8:
      overwrite(model, at, "\1\2");
      EXPECT_EQ(
          db.run(absl::StrCat("BITFIELD k SET u16 ", 8 * at, " 257 INCRBY u16 ", 8 * at, " 1")),
          absl::StrCat("[", 256 * old_byte(0) + old_byte(1), " 258]"));
      break;
    default:
      overwrite(model, at, bytes);
      EXPECT_EQ(say(db.run(Args{"SETRANGE", "k", absl::StrCat(at), bytes})),
                absl::StrCat(model.size()));
  }
}

TEST(Segments, AStringIsWhatItWouldBeInOnePiece) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    Rng rng(seed);
    Database db(0, 1, seed % 2 == 0 ? 2048 : 1);
    db.run("SET other v");  // a restart needs something on the disk
    std::string model;
    for (int step = 0; step < 200; ++step) {
      SCOPED_TRACE(absl::StrCat("seed ", seed, ", step ", step));
      change_at_random(db, model, rng);
      ASSERT_TRUE(whole_text(db) == model);
      ASSERT_EQ(db.run("STRLEN k"), absl::StrCat(model.size()));
      if (model.empty()) continue;
      const std::size_t from = rng.below(model.size());
      const std::string part = model.substr(from, 1 + rng.below(20'000));
      const std::string range = absl::StrCat(" ", from, " ", from + part.size() - 1);
      ASSERT_TRUE(
          db.run(Args{"GETRANGE", "k", absl::StrCat(from), absl::StrCat(from + part.size() - 1)})
              .text == part);
      int bits = 0;
      for (const char byte : part) bits += std::popcount(static_cast<unsigned char>(byte));
      ASSERT_EQ(db.run("BITCOUNT k" + range), absl::StrCat(bits));
      const std::size_t first = part.find_first_not_of('\0');
      ASSERT_EQ(db.run("BITPOS k 1" + range),
                bits == 0
                    ? "-1"
                    : absl::StrCat(static_cast<int>(8 * (from + first)) +
                                   std::countl_zero(static_cast<unsigned char>(part[first]))));
    }
  }
}

TEST(Segments, AFarBitWritesNoZerosAndKeepsTheTime) {
  Database db;
  db.run("SET k 5 EX 100");
  db.run("INCR k");
  db.take_costs();
  EXPECT_EQ(db.run("SETBIT k 33554431 1"), "0");
  EXPECT_LT(db.take_costs().bytes_written, 8000U);
  EXPECT_EQ(db.run("GETRANGE k 0 0"), "\"6\"");
  EXPECT_EQ(db.run("SETBIT k 33554430 1"), "0");
  EXPECT_EQ(db.deltas().size(), 1U);
  EXPECT_EQ(db.run("TTL k"), "100");
  EXPECT_TRUE(db.run(Args{"APPEND", "k", "x"}).is_error());
  EXPECT_EQ(db.run("STRLEN k"), absl::StrCat(kMaxValueBytes));
  db.set_wall(db.wall().ms + 100'000);
  EXPECT_EQ(db.run("STRLEN k"), "0");
  for (int i = 0; i < 3; ++i) db.keep_up();
  EXPECT_EQ(db.stored_objects(), 0U);
}

TEST(Segments, NoneAreWrittenBeforeTheClusterHasVoted) {
  Database db;
  db.replica().reopen(1);
  db.run("SETBIT k 100000 1");
  db.run("APPEND k x");
  EXPECT_EQ(db.stored_objects(), 1U);
}

TEST(Segments, ASetIsOneWriteAndGarbageCollectionDeletesThem) {
  Database db;
  set_segments(db, 1100);
  set_text(db, 5000, 'b');
  EXPECT_EQ(db.deltas().size(), 1U);
  EXPECT_TRUE(whole_text(db) == std::string(5000, 'b'));
  db.run("APPEND k x");
  const std::string watched = say(run_any(db, Args{kDigest, "k"}));
  db.keep_up();
  EXPECT_GT(db.stored_objects(), 500U) << "in steps";
  db.restart();
  for (int i = 0; i < 8; ++i) {
    db.set_wall(db.wall().ms + 10'000);
    db.keep_up();
  }
  EXPECT_EQ(db.stored_objects(), 2U);
  EXPECT_EQ(db.run("GETRANGE k 4999 -1"), "\"bx\"");
  EXPECT_EQ(say(run_any(db, Args{kDigest, "k"})), watched) << "or EXEC would fail";
  db.run("APPEND k x");
  EXPECT_NE(say(run_any(db, Args{kDigest, "k"})), watched);
}

TEST(Segments, TheyStayUntilEveryReplicaKnowsThatTheirBaseIsGone) {
  Database a(0, 2);
  Database b(1, 2);
  set_segments(a, 5);
  live_on(a, b, 1);
  a.run("SET k small");
  EXPECT_EQ(a.deltas().at(0).replaces, Replaces::kUnknown) << "who copies it would not look";
  for (int i = 0; i < 3; ++i) a.keep_up();
  EXPECT_EQ(a.stored_objects(), 6U);
  live_on(a, b, 1);
  EXPECT_EQ(a.stored_objects(), 1U);
  EXPECT_EQ(b.stored_objects(), 1U);
}

TEST(Segments, TheyStayAlthoughTheLogIsCut) {
  Database a(0, 2);
  Database b(1, 2);
  set_segments(a, 5);
  live_on(a, b, 1);
  a.run("SET k small");
  a.cut_log(0);
  for (int i = 0; i < 3; ++i) {
    a.set_wall(a.wall().ms + 60'000);
    a.keep_up();
  }
  EXPECT_EQ(a.stored_objects(), 6U);
}

TEST(Segments, ADeleteSparesThoseOfABaseThatItHasNotSeen) {
  for (const std::size_t leaves_at_once : {2048, 1}) {
    Database a(0, 2, leaves_at_once);
    Database b(1, 2);
    set_segments(a, 5);
    live_on(a, b, 1);
    set_text(b, 5000, 'b');
    b.run("APPEND k x");
    a.apply(b.deltas());
    EXPECT_EQ(a.run("DEL k"), "1");
    live_on(a, b, 1);
    for (Database* db : {&a, &b}) {
      EXPECT_EQ(db->run("GETRANGE k 4999 -1"), "\"bx\"");
      EXPECT_EQ(db->stored_objects(), 2U);
    }
  }
}

TEST(Segments, ScansNameThoseWhoseBaseHasYetToArrive) {
  for (const bool has_older : {false, true}) {
    Database a(0, 2);
    Database b(1, 2);
    if (has_older) a.run("SET k small");
    live_on(a, b, 1);
    a.run("SETBIT k 100000 1");
    const std::vector<Delta> deltas = a.deltas();
    ASSERT_EQ(deltas.size(), 2U);
    b.apply({deltas[1]});
    for (const std::size_t page : {1, 1000})
      for (Database* db : {&a, &b}) {
        const Item first = db->items_shown(page).at(0);
        EXPECT_EQ(first.key, deltas[0].key);
        EXPECT_EQ(first.dots, (Clock{deltas[0].version.dot, deltas[1].version.dot}));
      }
    a.run("SET k later");
    EXPECT_TRUE(a.items_shown().at(0).dots.empty()) << "orphans do not count";
  }
}

TEST(Segments, OneThatArrivesBeforeItsBaseIsNoKeyAndWaits) {
  Database a(0, 2);
  Database b(1, 2);
  a.run("SETBIT k 100000 1");
  const std::vector<Delta> deltas = a.deltas();
  ASSERT_EQ(deltas.size(), 2U);
  b.apply({deltas[1]});
  EXPECT_EQ(b.run("EXISTS k"), "0");
  b.cut_log(0);  // so that it does not wait for the other one
  for (int i = 0; i < 3; ++i) {
    b.set_wall(b.wall().ms + 60'000);
    b.keep_up();
  }
  b.apply({deltas[0]});
  EXPECT_EQ(b.run("GETBIT k 100000"), "1");
}

TEST(Segments, ScansShowTheWholeStringWithinTheirLimit) {
  Database db;
  set_text(db, 5000, 'a');
  db.run("SETRANGE k 2000000 x");
  db.run("SETBIT l 16000000 1");
  for (const std::size_t page : {1, 1000}) {
    std::vector<Item> items = db.items_shown(page);
    std::erase_if(items, [](const Item& item) { return item.object.versions.empty(); });
    ASSERT_EQ(items.size(), 2U);
    EXPECT_TRUE(items[0].object.versions.at(0).value == whole_text(db));
    EXPECT_EQ(items[1].object.versions.at(0).value->size(), 2'000'001U);
  }
  const storage::WriteBatch none;
  std::vector<Item> items;
  bool more = false;
  ASSERT_TRUE(read_visible_range(db.keyspace(), storage::View(db.replica().engine(), none),
                                 db.wall(), "", "", 1000, 1 << 20, items, more)
                  .ok());
  EXPECT_EQ(items.size(), 1U);
  EXPECT_TRUE(more);
}

// Each of two replicas runs two commands without hearing of the other.
TEST(Segments, TwoSetsNeverMixAndNoOrphanStays) {
  const std::array<Args, 6> commands = {{{"SET", "k", ""},
                                         {"SETRANGE", "k", "1023", "##"},
                                         {"APPEND", "k", "#"},
                                         {"DEL", "k"},
                                         {"PEXPIRE", "k", "5000"},
                                         {"SETRANGE", "k", "9000", "#"}}};
  for (std::size_t way = 0; way < 6 * 6 * 6 * 3; ++way) {
    SCOPED_TRACE(way);
    Database a(0, 2, way % 5 == 0 ? 1 : 2048);
    Database b(1, 2);
    set_segments(a, 5);
    live_on(a, b, 1, 1);
    char fill = 'a';
    std::size_t rest = way;
    for (Database* db : {&a, &b, &a, &b}) {
      Args args = commands.at(rest % commands.size());
      rest /= commands.size();
      if (args[0] == "SET") args[2].assign(5000, ++fill);
      db->run(args);
    }
    for (int i = 0; i < 5; ++i) {
      live_on(a, b, i == 0 ? 1 : 31'000, 3);
      std::string text = whole_text(a);
      ASSERT_TRUE(text == whole_text(b));
      std::erase_if(text, [](char each) { return each == '#' || each == '\0'; });
      ASSERT_TRUE(text.empty() || text.find_first_not_of(text[0]) == std::string::npos);
    }
    a.run("SET k small");
    live_on(a, b, 1, 8);
    ASSERT_EQ(a.stored_objects(), 1U);
    ASSERT_EQ(b.stored_objects(), 1U);
  }
}

TEST(Segments, OneThatArrivesAfterItsBaseHasGoneIsDeleted) {
  Database a(0, 2);
  Database b(1, 2);
  set_text(a, 5000, 'a');
  live_on(a, b, 1);
  a.run("DEL k");
  b.run("APPEND k x");
  a.apply(b.deltas());
  EXPECT_EQ(a.run("EXISTS k"), "0");
  for (int i = 0; i < 4; ++i) {  // the other one collects no garbage
    a.set_wall(a.wall().ms + 10'000);
    b.replica().repair_from(a.replica());
    b.replica()->note_durable(b.replica()->clock());
    a.hear(b);
    a.keep_up();
  }
  EXPECT_EQ(a.stored_objects(), 0U);
}

}  // namespace
}  // namespace kv::redis::text_test
