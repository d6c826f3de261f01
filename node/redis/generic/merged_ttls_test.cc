// The TTLs of keys that two regions write concurrently.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/base/rng.h"
#include "node/redis/testing/database.h"

namespace kv::redis::merged_ttls_test {
namespace {

// Two replicas whose clocks start at 1,000 s.
class TtlRegions {
 public:
  explicit TtlRegions(std::size_t leaves_at_once = 2048)
      : eu(0, 2, leaves_at_once), us(1, 2, leaves_at_once) {
    eu.bucket().layout = us.bucket().layout = BucketLayout::kSingle;
  }

  void use_format(std::uint32_t format) {
    for (Database* db : {&eu, &us}) db->replica().reopen(format);
  }
  // Runs commands that are separated by "; ", one a millisecond. A number lets so many seconds pass.
  void play(Database& at, const std::string& lines) {
    for (const absl::string_view line : absl::StrSplit(lines, "; ", absl::SkipEmpty())) {
      std::int64_t seconds = 0;
      if (!absl::SimpleAtoi(line, &seconds)) at.run(std::string(line));
      live_on(eu, us, 1000 * seconds + 1, 0);
    }
  }
  void exchange() {
    eu.replica().repair_from(us.replica());
    us.replica().repair_from(eu.replica());
  }
  void collect_garbage() {
    for (int i = 0; i < 4; ++i) live_on(eu, us, 1000);
  }
  // Returns the reply on which both agree, without quotes.
  std::string ask(const std::string& line) {
    std::string reply = eu.run(line);
    EXPECT_EQ(us.run(line), reply) << line;
    std::erase(reply, '"');
    return reply;
  }
  // Returns what EXPIRETIME would say by a scan, which is what backups use.
  std::string scanned_deadline() {
    std::int64_t deadline = -1;
    bool exists = false;
    for (const Item& item : eu.items_shown(1))
      for (const Version& version : item.object.versions)
        if (layout::is_expiry(item.key))
          deadline = layout::expiry_ms(version.value.value_or("")) / 1000;
        else
          exists |= is_value(version);
    exists &= deadline < 0 || 1000 * deadline > eu.wall().ms;
    return absl::StrCat(exists ? deadline : -2);
  }
  // Lets all TTLs pass, deletes what has none, and returns the number of objects that stay stored.
  std::size_t objects_at_the_end() {
    live_on(eu, us, 10'000'000);
    eu.run("DEL k");
    for (int i = 0; i < 6; ++i) live_on(eu, us, 700'000, 4);
    return eu.stored_objects() + us.stored_objects();
  }

  Database eu;
  Database us;
};

struct TtlConflict {
  const char* before;
  const char* in_eu;
  const char* in_us;
  const char* question;
  const char* answer;
  const char* deadline;
};

constexpr auto kTtlConflicts = std::to_array<TtlConflict>({
    // A write beside a delete keeps the TTL.
    {"INCR k; EXPIRE k 600", "DEL k", "INCR k", "GET k", "1", "1600"},
    {"SET k 5 EX 600", "DEL k", "INCR k", "GET k", "1", "1600"},
    {"SET k 5 EX 600; INCR k", "DEL k", "INCR k", "GET k", "1", "1600"},
    {"SET k a EX 600", "DEL k", "APPEND k b", "GET k", "ab", "1600"},
    {"HSET k a 1 c 1; EXPIRE k 600", "DEL k", "HSET k b 1", "HKEYS k", "[b]", "1600"},
    {"SADD k a; EXPIRE k 600", "SREM k a", "SADD k b", "SMEMBERS k", "[b]", "1600"},
    {"SADD k a; EXPIRE k 600", "DEL k", "DEL k; SADD k b", "SMEMBERS k", "[b]", "-1"},
    // The longer life wins.
    {"SADD k a; EXPIRE k 600", "EXPIRE k 5", "PERSIST k", "SCARD k", "1", "-1"},
    {"SADD k a; EXPIRE k 600", "PERSIST k", "EXPIRE k 5", "SCARD k", "1", "-1"},
    {"SADD k a", "EXPIRE k 5", "60; EXPIRE k 600", "SCARD k", "1", "1660"},
    {"SET k a EX 600", "EXPIRE k 3600", "EXPIRE k 5", "GET k", "a", "4600"},
    {"SET k a EX 600", "SET k b EX 5", "EXPIRE k 3600", "GET k", "b", "4600"},
    {"SET k a", "SET k b EX 600", "SET k c EX 5", "GET k", "c", "1600"},
    {"SET k a", "SET k b; APPEND k c", "EXPIRE k 5", "GET k", "bc", "-1"},
    // Other writes do not change the TTL.
    {"SET k a", "EXPIRE k 600", "APPEND k b", "GET k", "ab", "1600"},
    {"SET k a EX 900", "EXPIRE k 600", "SET k b KEEPTTL", "GET k", "b", "1600"},
    {"PFADD k a", "EXPIRE k 600", "PFADD k b", "PFCOUNT k", "2", "1600"},
    {"SADD k a", "EXPIRE k 5", "SADD k b", "SCARD k", "0", "-2"},
    // What has expired stays gone.
    {"", "HSET k role admin; EXPIRE k 1", "6; HSET k lang en; EXPIRE k 600", "HKEYS k", "[lang]",
     "1606"},
    {"", "INCRBY k 90; EXPIRE k 1", "6; INCR k; EXPIRE k 600", "GET k", "1", "1606"},
    {"", "INCRBY k 90; EXPIRE k 1", "6; SET k 5", "GET k", "5", "-1"},
    {"", "ZADD k 1 a; EXPIRE k 5", "ZADD k 2 b; EXPIRE k 600", "ZRANGE k 0 -1", "[b]", "1600"},
    {"HINCRBY k a 1; HEXPIRE k 5 FIELDS 1 a; EXPIRE k 1", "2; HINCRBY k a 7", "", "HGET k a", "7",
     "-1"},
    // A write after an unknown deadline keeps the TTL that its writer saw.
    {"SADD k a", "EXPIRE k 5", "3600; SADD k b", "SMEMBERS k", "[b]", "-1"},
    {"SADD k a; EXPIRE k 600", "EXPIRE k 5", "60; SADD k b", "SMEMBERS k", "[b]", "1600"},
    {"SET k a EX 600", "EXPIRE k 5", "60; APPEND k b", "GET k", "ab", "1600"},
    {"SETRANGE k 5000 a", "EXPIRE k 5", "60; APPEND k b", "GETRANGE k 5000 -1", "ab", "-1"},
    {"SETRANGE k 5000 a; EXPIRE k 600", "EXPIRE k 5", "60; APPEND k b", "STRLEN k", "5002", "1600"},
});

void expect_outcome(TtlRegions& regions, const TtlConflict& conflict) {
  regions.exchange();
  regions.play(regions.eu, conflict.in_eu);
  regions.play(regions.us, conflict.in_us);
  regions.exchange();
  regions.ask(conflict.question);  // Indexes and counts must follow the time from here on.
  regions.ask("DBSIZE");
  regions.play(regions.eu, "8");
  for (const char* when : {"at once", "after garbage collection"}) {
    EXPECT_EQ(regions.ask(conflict.question), conflict.answer) << when;
    EXPECT_EQ(regions.ask("EXPIRETIME k"), conflict.deadline) << when;
    EXPECT_EQ(regions.scanned_deadline(), conflict.deadline) << when;
    EXPECT_EQ(regions.ask("DBSIZE"), regions.ask("EXISTS k")) << when;
    regions.collect_garbage();
    regions.us.restart();
  }
  EXPECT_EQ(regions.objects_at_the_end(), 0U);
}

TEST(MergedTtls, ConflictsEndAsTheRuleSaysInWhateverFormatTheKeyWasWritten) {
  for (const TtlConflict& conflict : kTtlConflicts)
    for (const std::uint32_t format : {1U, 2U, kMergeFormat})
      for (const std::size_t leaves_at_once : {2048, 1}) {
        // Format 1 stores the TTL of a SET apart from the string, so KEEPTTL has to set it again.
        if (format == 1 && std::string(conflict.in_us).ends_with("KEEPTTL")) continue;
        SCOPED_TRACE(absl::StrCat(conflict.before, " | ", conflict.in_eu, " | ", conflict.in_us,
                                  " | format ", format, ", ", leaves_at_once, " leaves at once"));
        TtlRegions regions(leaves_at_once);
        regions.use_format(format);
        regions.play(regions.eu, conflict.before);
        regions.use_format(kMergeFormat);
        expect_outcome(regions, conflict);
      }
}

constexpr std::array kTtlCommands = {"SET k 1 PX 300",
                                     "SET k 2 PX 9000",
                                     "SET k 3",
                                     "SET k 4 KEEPTTL",
                                     "APPEND k 5",
                                     "INCR k",
                                     "INCR k",
                                     "PEXPIRE k 30",
                                     "PEXPIRE k 2000",
                                     "PEXPIRE k 20000",
                                     "PEXPIRE k 500 NX",
                                     "PERSIST k",
                                     "DEL k",
                                     "DEL k",
                                     "HSET k a 1 b 1",
                                     "HINCRBY k b 1",
                                     "HDEL k a b",
                                     "HPEXPIRE k 700 FIELDS 1 b"};
constexpr std::array kTtlQuestions = {"GET k", "HGETALL k", "HLEN k", "PEXPIRETIME k", "DBSIZE"};
constexpr std::array<std::int64_t, 6> kTtlPausesMs = {0, 0, 1, 30, 400, 4000};

// A single node of format 2 stands for Redis. It deletes an expired key at once, and has no horizon.
TEST(MergedTtls, OneWriterSeesOneServerThroughTheVoteAndFailovers) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Rng rng(seed);
    Database server;
    server.replica().reopen(2);
    TtlRegions regions(seed % 2 == 0 ? 2048 : 1);
    regions.use_format(2);
    const std::uint64_t vote = rng.below(8);
    std::string history = absl::StrCat("seed ", seed, ", vote at step ", vote);
    for (std::uint64_t step = 0; step < 24; ++step) {
      if (step == vote) regions.use_format(kMergeFormat);
      Database& primary = rng.below(4) == 0 ? regions.us : regions.eu;
      if (step >= vote && rng.below(8) == 0) {
        primary.replica().hlc().observe(primary.wall(),
                                        hlc_from_wall(WallMs{primary.wall().ms + 200}));
        absl::StrAppend(&history, "\ntimestamps run ahead");
      }
      const char* line = kTtlCommands.at(rng.below(kTtlCommands.size()));
      const std::int64_t ms = kTtlPausesMs.at(rng.below(kTtlPausesMs.size()));
      const int turns = rng.below(3) == 0 ? 4 : 0;
      absl::StrAppend(&history, "\n", &primary == &regions.eu ? "eu: " : "us: ", line, "; ", ms,
                      " ms, ", turns, " turns");
      ASSERT_EQ(primary.run(line), server.run(line)) << history;
      regions.exchange();
      live_on(regions.eu, regions.us, ms, turns);
      server.set_wall(primary.wall().ms);
      for (const char* question : kTtlQuestions)
        ASSERT_EQ(regions.us.run(question), server.run(question)) << question << ", " << history;
    }
    ASSERT_EQ(regions.objects_at_the_end(), 0U) << history;
  }
}

TEST(MergedTtls, TwoWritersConvergeAndGarbageCollectionChangesNothingVisible) {
  for (std::uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
    Rng rng(seed);
    TtlRegions regions;
    const auto state = [&] {
      std::string all;
      for (const char* question : kTtlQuestions) absl::StrAppend(&all, regions.ask(question), " ");
      return all;
    };
    std::string history = absl::StrCat("seed ", seed);
    for (int step = 0; step < 24; ++step) {
      const bool is_in_eu = rng.below(2) == 0;
      const char* line = kTtlCommands.at(rng.below(kTtlCommands.size()));
      const std::int64_t ms = kTtlPausesMs.at(rng.below(kTtlPausesMs.size()));
      absl::StrAppend(&history, is_in_eu ? "\neu: " : "\nus: ", line, "; ", ms, " ms");
      (is_in_eu ? regions.eu : regions.us).run(line);
      live_on(regions.eu, regions.us, ms, 0);
      if (rng.below(4) != 0) continue;
      SCOPED_TRACE(history += "; merge");
      regions.exchange();
      const std::string before = state();
      live_on(regions.eu, regions.us, 0);
      ASSERT_EQ(state(), before);
    }
    ASSERT_EQ(regions.objects_at_the_end(), 0U) << history;
  }
}

TEST(MergedTtls, TheTtlOfADeletedKeyGoesLongBeforeItsDeadlineAndUnnoticedByWatch) {
  TtlRegions regions;
  regions.play(regions.eu, "SADD k a; EXPIRE k 86400; DEL k");
  const std::string digest = say(regions.eu.run(Args{kDigest, "k"}));
  EXPECT_EQ(regions.eu.stored_objects(), 1U);
  regions.collect_garbage();
  EXPECT_EQ(regions.eu.stored_objects() + regions.us.stored_objects(), 0U);
  EXPECT_EQ(say(regions.eu.run(Args{kDigest, "k"})), digest);
}

TEST(MergedTtls, WhatHasExpiredIsDeletedThoughTheNewKeyIsRenewedAllTheTime) {
  TtlRegions regions;
  regions.play(regions.eu, "SADD k a b c; EXPIRE k 1; 2; SADD k d");
  for (int i = 0; i < 30; ++i) {
    regions.eu.run("EXPIRE k 600");
    live_on(regions.eu, regions.us, 500, 1);
  }
  EXPECT_EQ(regions.eu.stored_objects(), 2U);
}

TEST(MergedTtls, AWriteBesideADeleteDoesNotGetATtlThatAllKnewToBeShortened) {
  TtlRegions regions;
  regions.play(regions.eu, "INCR k; EXPIRE k 86400; EXPIRE k 60");
  regions.collect_garbage();
  expect_outcome(regions, {"", "DEL k", "INCR k", "GET k", "1", "1060"});
}

TEST(MergedTtls, ARenewalCoversAnOlderWriteThatArrivedAfterTheFirstTtl) {
  TtlRegions regions;
  regions.play(regions.us, "SADD k a");
  regions.play(regions.eu, "SADD k b; EXPIRE k 60");
  expect_outcome(regions, {"", "EXPIRE k 600", "PEXPIRE k 200", "SMEMBERS k", "[a b]", "1600"});
}

TEST(MergedTtls, OfTwoDeletedTtlsAConcurrentWriteKeepsTheLonger) {
  const auto deleted = [](std::int64_t since_ms, std::int64_t deadline_ms) {
    return TtlRecord{.kind = TtlRecord::Kind::kDeleted,
                     .former_ms = deadline_ms,
                     .since = hlc_from_wall(WallMs{since_ms})};
  };
  const std::array records{deleted(10, 50), deleted(20, 900)};
  EXPECT_EQ(lifetime_at(records, 100).horizon.wall_ms(), 20);
  EXPECT_EQ(lifetime_at(records, 100).deadline.ms, 900);
  EXPECT_EQ(lifetime_at(records, 900).horizon.wall_ms(), 900);
}

TEST(Lifetime, ADeadlineThatWasShortenedBeforeADeleteDoesNotUndoAnExpiry) {
  const auto at = [](std::int64_t ms) { return hlc_from_wall(WallMs{ms}); };
  const TtlRecord expired{.kind = TtlRecord::Kind::kExpired, .since = at(10), .end = at(60)};
  TtlRecord deleted{.kind = TtlRecord::Kind::kDeleted, .former_ms = 900, .since = at(30)};
  const auto horizon_ms = [&](std::int64_t deleted_ms) {
    deleted.deleted_ms = deleted_ms;
    const std::vector records{expired, decode_ttl_record(encode_ttl_record(deleted)).value()};
    return lifetime_at(records, 100).horizon.wall_ms();
  };
  EXPECT_EQ(horizon_ms(60), 60);
  EXPECT_EQ(horizon_ms(900), 30);
}

// In each history eu adds `late` under a TTL that ends at 1,060 s. Then us, which has not heard of
// that, ends the key and creates it again.
TEST(MergedTtls, AWriteBesideADeleteKeepsItsTtlThoughTheKeyIsCreatedAgain) {
  const std::array<std::pair<const char*, const char*>, 9> histories{{
      {"DEL k; SADD k new", "-1"},
      {"DEL k; SADD k new; EXPIRE k 600", "1605"},
      {"DEL k; SADD k new; EXPIRE k 600; EXPIRE k 900", "1905"},
      {"DEL k; SADD k new; EXPIRE k 600; PERSIST k", "-1"},
      {"SREM k old; SADD k new", "-1"},
      {"EXPIRE k 1; 2; SADD k new", "-1"},
      {"DEL k; SADD k between; DEL k; SADD k new", "-1"},
      {"DEL k; SADD k between; EXPIRE k 600; DEL k; SADD k new", "-1"},
      {"DEL k; SADD k between; EXPIRE k 600; DEL k; SADD k new; EXPIRE k 900", "1905"},
  }};
  for (const auto& [in_us, deadline] : histories)
    for (const bool collects_early : {false, true}) {
      SCOPED_TRACE(absl::StrCat(in_us, collects_early ? ", with garbage collection" : ""));
      TtlRegions regions;
      regions.play(regions.eu, "SADD k old; EXPIRE k 60");
      regions.exchange();
      regions.play(regions.eu, "SADD k late; 5");
      regions.play(regions.us, in_us);
      regions.exchange();
      if (collects_early) regions.collect_garbage();
      const bool was_shortened = std::string_view(in_us).starts_with("EXPIRE");
      EXPECT_EQ(regions.ask("SCARD k"), was_shortened ? "1" : "2");
      regions.play(regions.eu, "60");
      for (const char* when : {"at once", "after garbage collection"}) {
        EXPECT_EQ(regions.ask("SMEMBERS k"), "[new]") << when;
        EXPECT_EQ(regions.ask("SCARD k"), "1") << when;
        EXPECT_EQ(regions.ask("EXPIRETIME k"), deadline) << when;
        regions.collect_garbage();
      }
      EXPECT_EQ(regions.objects_at_the_end(), 0U);
    }
}

TEST(MergedTtls, TheTtlOfAnEarlierLifeSparesWhatEitherRegionCreatedAgain) {
  TtlRegions regions;
  regions.play(regions.eu, "SADD k old; EXPIRE k 60");
  regions.exchange();
  regions.play(regions.eu, "DEL k; SADD k a; 5");
  regions.play(regions.us, "DEL k; SADD k b");
  regions.exchange();
  regions.collect_garbage();
  regions.play(regions.eu, "60");
  EXPECT_EQ(regions.ask("SMEMBERS k"), "[a b]");
  regions.collect_garbage();
  EXPECT_EQ(regions.ask("SMEMBERS k"), "[a b]");
  EXPECT_EQ(regions.eu.stored_objects(), 2U);
}

TEST(MergedTtls, TheTtlOfAnEarlierLifeSparesTheWritesOfASlowClock) {
  TtlRegions regions;
  regions.play(regions.eu, "SADD k old; EXPIRE k 60; DEL k");
  regions.eu.set_wall(regions.us.wall().ms + 5000);
  regions.eu.run("SADD k a");
  regions.exchange();
  regions.play(regions.us, "SADD k b; 60");
  regions.exchange();
  EXPECT_EQ(regions.ask("SMEMBERS k"), "[a b]");
}

TEST(MergedTtls, EarlierLivesAreBoundedAndGoIfNoWriteNeedsThem) {
  TtlRegions regions;
  for (int i = 0; i < 20; ++i) regions.play(regions.eu, "DEL k; SADD k a; EXPIRE k 600");
  const auto stored_records = [&] {
    std::size_t records = 0;
    const absl::Status status = regions.eu.replica().engine().scan(
        storage::Family::kObjects, "", "", [&](std::string_view key, std::string_view record) {
          if (layout::is_ttl(key.substr(sizeof(Partition::value))))
            records += regions.eu.replica()->decode(record)->versions.size();
          return true;
        });
    EXPECT_TRUE(status.ok());
    return records;
  };
  EXPECT_EQ(stored_records(), 5U) << "the TTL, and four earlier lives";
  regions.collect_garbage();
  EXPECT_EQ(stored_records(), 1U);
}

TEST(MergedTtls, AnEarlierLifeIsRecordedOnlyAfterTheVote) {
  for (const std::uint32_t format : {kEndedLivesFormat - 1, kEndedLivesFormat}) {
    TtlRegions regions;
    regions.use_format(format);
    regions.play(regions.eu, "SADD k a; EXPIRE k 60; DEL k; SADD k b");
    const auto is_ended_life = [](const Delta& delta) {
      return layout::is_ttl(delta.key) && delta.version.value.value_or("").starts_with("e ");
    };
    EXPECT_EQ(std::ranges::any_of(regions.eu.deltas(), is_ended_life), format == kEndedLivesFormat);
  }
}

TEST(MergedTtls, ADeleteDoesNotBringBackWhatAShortenedTtlHasEnded) {
  for (const char* afterwards : {"", "SADD k new; EXPIRE k 900; SREM k new"}) {
    TtlRegions regions;
    regions.play(regions.eu, "SADD k old; EXPIRE k 600");
    regions.exchange();
    regions.play(regions.us, "DEL k");
    regions.play(regions.eu, "SADD k a; EXPIRE k 5; 6");
    regions.play(regions.eu, afterwards);
    regions.exchange();
    EXPECT_EQ(regions.ask("SMEMBERS k"), "[]") << afterwards;
  }
}

class ThreeRegions : public testing::Test {
 protected:
  ThreeRegions() {
    for (Database* db : {&eu_, &us_, &ap_}) db->bucket().layout = BucketLayout::kSingle;
  }

  void wait(std::int64_t seconds) {
    for (Database* db : {&eu_, &us_, &ap_}) db->set_wall(db->wall().ms + 1000 * seconds);
  }
  // Counts requests as a rate limiter with windows of 10 s does.
  static void count(Database& at, int requests) {
    at.run(absl::StrCat("INCRBY k ", requests));
    at.run("EXPIRE k 10 NX");
  }
  static void send(Database& from, Database& to) { to.replica().repair_from(from.replica()); }

  Database eu_{0, 3};
  Database us_{1, 3};
  Database ap_{2, 3};
};

TEST_F(ThreeRegions, ARequestCountsUntilItsDeletedWindowEndsThoughAnEarlierOneHasPassed) {
  count(eu_, 100);
  wait(5);
  count(us_, 10);
  send(us_, ap_);
  us_.run("DEL k");
  wait(1);
  count(ap_, 1);
  wait(6);
  send(eu_, us_);
  send(ap_, us_);
  EXPECT_EQ(us_.run("GET k"), "\"1\"");
  EXPECT_EQ(us_.run("EXPIRETIME k"), "1015");
}

// The windows of eu and ap alternate and overlap, so us never sees the counter expire.
TEST_F(ThreeRegions, OverlappingWindowsDoNotKeepARequestForEver) {
  count(us_, 1000);
  for (Database* opener : {&eu_, &ap_, &eu_, &ap_, &eu_}) {
    wait(4);
    count(us_, 1);
    wait(4);
    count(*opener, 1);
    send(*opener, us_);
    count(us_, 1);
  }
  EXPECT_EQ(us_.run("GET k"), "\"6\"") << "the requests since the older open window began";
}

TEST(MergedTtls, AScanForDeletesFindsAnExpiredKeyButNoDeletedOne) {
  TtlRegions regions;
  regions.play(regions.eu,
               "INCR deleted; EXPIRE deleted 600; DEL deleted; SADD k a; EXPIRE k 1; 2");
  std::string keys;
  for (const Item& item : regions.eu.items_shown())
    for (const Version& version : item.object.versions)
      if (is_value(version)) absl::StrAppend(&keys, storage::collection_of(item.key), " ");
  EXPECT_EQ(keys, "k k ") << "its expiry and its member";
}

TEST(MergedTtls, ASlowClockDoesNotReviveWhatAWriterFoundExpired) {
  TtlRegions regions;
  regions.play(regions.eu, "SADD k a; PEXPIRE k 100");
  regions.eu.set_wall(regions.us.wall().ms + 200);
  regions.eu.run("SADD k b");
  regions.exchange();
  regions.play(regions.us, "SADD k c; EXPIRE k 600");
  regions.exchange();
  EXPECT_EQ(regions.ask("SMEMBERS k"), "[b c]");
}

TEST(MergedTtls, ExpireIsOneWriteAndALateRenewalKeepsAllOfALargeKey) {
  TtlRegions regions;
  regions.play(regions.eu, "LPUSH k old");
  regions.exchange();
  regions.play(regions.eu, "EXPIRE k 5; 60");
  Args push{"LPUSH", "k"};
  push.resize(1502, "new");
  regions.us.run(push);
  regions.us.run("EXPIRE k 600");
  EXPECT_EQ(regions.us.deltas().size(), 1U);
  regions.exchange();
  EXPECT_EQ(regions.ask("LLEN k"), "1501");
}

}  // namespace
}  // namespace kv::redis::merged_ttls_test
