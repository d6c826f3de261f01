// The space of dead entries returns. The tests tick by themselves, so none depends on time.
#include "node/runtime/rocksdb/dead_data.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstring>
#include <set>

#include "absl/strings/str_cat.h"
#include "node/base/rng.h"
#include "node/runtime/rocksdb/rocksdb_options.h"
#include "node/runtime/rocksdb/test_directory.h"

namespace kv::storage::dead_data_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr std::uint64_t kMebibyte = 1 << 20;

// --- Where compacting pays -----------------------------------------------------------------------

std::vector<bool> dead_in(const std::vector<Stretch>& stretches) {
  std::vector<bool> is_dead(1000);
  for (const Stretch& stretch : stretches)
    for (std::size_t part = stretch.first; part < stretch.end; ++part) is_dead[part] = true;
  return is_dead;
}

std::vector<bool> dead_every(std::size_t nth) {
  std::vector<bool> is_dead(1000);
  for (std::size_t part = 0; part < is_dead.size(); part += nth) is_dead[part] = true;
  return is_dead;
}

TEST(WorthCompacting, OfALargeFamilyOnlyTheDeadStretches) {
  EXPECT_THAT(worth_compacting(dead_in({{100, 130}, {500, 501}, {970, 1000}}), 10 * kMebibyte, 5),
              ElementsAre(Stretch{100, 130}, Stretch{970, 1000}));
  EXPECT_THAT(worth_compacting(dead_in({{100, 130}, {135, 160}}), 10 * kMebibyte, 5),
              ElementsAre(Stretch{100, 160}));
}

TEST(WorthCompacting, WhatIsSpreadEvenlyOnlyFromItsShareOn) {
  for (const std::uint64_t part_bytes : {kMebibyte / 100, kMebibyte, 1000 * kMebibyte}) {
    EXPECT_THAT(worth_compacting(dead_every(6), part_bytes, 5), IsEmpty());
    EXPECT_THAT(worth_compacting(dead_every(5), part_bytes, 5), ElementsAre(Stretch{0, 1000}));
    EXPECT_THAT(worth_compacting(dead_every(3), part_bytes, 2), IsEmpty());
  }
}

TEST(WorthCompacting, NotForAFewBytesNorForOneSample) {
  EXPECT_THAT(worth_compacting(dead_every(1), 100, 5), IsEmpty());
  EXPECT_THAT(worth_compacting(dead_in({{7, 8}}), 1000 * kMebibyte, 5), IsEmpty());
}

// --- On a disk -----------------------------------------------------------------------------------

class DeadDataTest : public testing::Test {
 protected:
  DeadDataTest() {
    options_.tick_interval = std::chrono::hours(24);
    reopen();
  }

  // Which also turns the log into tables.
  void reopen() {
    engine_.reset();
    auto engine = RocksdbEngine::open(options_);
    ASSERT_TRUE(engine.ok()) << engine.status();
    engine_ = *std::move(engine);
  }

  std::string random_value(std::size_t bytes) {
    std::string value(bytes, ' ');
    for (std::size_t at = 0; at + 8 <= bytes; at += 8) {
      const std::uint64_t word = rng_.next();
      std::memcpy(&value[at], &word, 8);
    }
    return value;
  }

  static std::string key_of(int number) { return absl::StrCat("key", 1'000'000 + number); }

  // Every `step`th key of [first, end). No size: they are deleted.
  void write(int first, int end, std::optional<std::size_t> bytes, int step = 1,
             Family family = Family::kObjects) {
    WriteBatch batch;
    for (int i = first; i < end; i += step) {
      if (bytes.has_value())
        batch.put(family, key_of(i), random_value(*bytes));
      else
        batch.erase(family, key_of(i));
    }
    ASSERT_TRUE(engine_->commit(batch).ok());
  }

  // Whether it compacted.
  bool stay_quiet_for_a_minute() {
    bool has_compacted = false;
    for (int second = 0; second < 60; ++second) has_compacted |= engine_->tick();
    return has_compacted;
  }

  std::set<std::filesystem::path> tables() const {
    std::set<std::filesystem::path> found;
    for (const auto& file : std::filesystem::directory_iterator(root_.path()))
      if (file.path().extension() == ".sst") found.insert(file.path());
    return found;
  }

  std::uint64_t table_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& table : tables()) {
      std::error_code gone;
      const std::uintmax_t size = std::filesystem::file_size(table, gone);
      if (!gone) bytes += size;
    }
    return bytes;
  }

  // Without a tick. RocksDB removes the files of a compaction after it has reported the end.
  bool shrinks_to(std::uint64_t bytes) const {
    return comes_true([&] { return table_bytes() <= bytes; });
  }

  int count_keys() const {
    int keys = 0;
    EXPECT_TRUE(
        engine_->scan(Family::kObjects, "", "", [&](auto, auto) { return ++keys > 0; }).ok());
    return keys;
  }

  TempDir root_;
  RocksdbOptions options_ = options_for(root_.path());
  Rng rng_{1};
  std::unique_ptr<RocksdbEngine> engine_;
};

TEST_F(DeadDataTest, AFewLargeValuesAmongManySmallOnesThatStay) {
  write(0, 6, kMebibyte);
  write(100, 5100, 100);
  reopen();
  ASSERT_FALSE(stay_quiet_for_a_minute());
  write(0, 6, std::nullopt);
  ASSERT_TRUE(stay_quiet_for_a_minute());
  EXPECT_TRUE(shrinks_to(kMebibyte));
  EXPECT_EQ(count_keys(), 5000);
  EXPECT_FALSE(stay_quiet_for_a_minute());
}

TEST_F(DeadDataTest, ManySmallValuesOfEachFamily) {
  for (const Family family : {Family::kObjects, Family::kLog, Family::kMeta}) {
    write(0, 10'000, 100, 1, family);
    reopen();
    ASSERT_FALSE(stay_quiet_for_a_minute());
    const std::uint64_t before = table_bytes();
    write(0, 10'000, std::nullopt, 2, family);
    ASSERT_TRUE(stay_quiet_for_a_minute());
    EXPECT_TRUE(shrinks_to(before - 500'000));
  }
  EXPECT_EQ(count_keys(), 5000);
}

TEST_F(DeadDataTest, OverwrittenValuesAlsoAfterARestart) {
  write(0, 100, 50'000);
  reopen();
  write(0, 100, 16);
  reopen();
  ASSERT_TRUE(engine_->tick()) << "the first tick after a start looks";
  EXPECT_TRUE(shrinks_to(100'000));
  EXPECT_EQ(count_keys(), 100);
}

TEST_F(DeadDataTest, DeletesWithNothingLeftToDelete) {
  write(0, 100'000, std::nullopt, 1, Family::kMeta);
  reopen();
  ASSERT_TRUE(stay_quiet_for_a_minute());
  EXPECT_TRUE(shrinks_to(0));
}

TEST_F(DeadDataTest, AFewDeletesRewriteNothing) {
  write(0, 1000, 5000);
  reopen();
  const auto before = tables();
  write(0, 1000, std::nullopt, 25);
  EXPECT_FALSE(stay_quiet_for_a_minute());
  EXPECT_EQ(tables(), before);
}

TEST_F(DeadDataTest, ABusyEngineCompactsRarelyAndOnlyWhatIsMostlyDead) {
  write(0, 300, 20'000);
  reopen();
  ASSERT_FALSE(engine_->tick());
  const auto compactions_under_load = [&] {
    const std::string value(150'000, 'x');
    int count = 0;
    for (int second = 0; second < DeadData::kBusyTicks; ++second) {
      EXPECT_TRUE(put(*engine_, Family::kLog, "load", value).ok());
      count += engine_->tick() ? 1 : 0;
    }
    return count;
  };
  write(0, 100, 16);
  EXPECT_EQ(compactions_under_load(), 0);
  write(100, 250, 16);
  EXPECT_EQ(compactions_under_load(), 1);
  EXPECT_TRUE(shrinks_to(2 * kMebibyte));
}

TEST_F(DeadDataTest, ASnapshotPutsItOff) {
  write(0, 100, 50'000);
  reopen();
  auto snapshot = engine_->snapshot();
  write(0, 100, std::nullopt);
  EXPECT_FALSE(stay_quiet_for_a_minute());
  snapshot.reset();
  ASSERT_TRUE(stay_quiet_for_a_minute());
  EXPECT_TRUE(shrinks_to(0));
}

TEST_F(DeadDataTest, ANearlyFullDiskPutsItOffUnlessNothingIsToBeRewritten) {
  const auto free_bytes = std::make_shared<std::uint64_t>(3'000'000);
  options_.free_bytes = [free_bytes] { return *free_bytes; };
  write(0, 100, 50'000);
  reopen();
  const auto before = tables();
  write(0, 60, std::nullopt);
  EXPECT_FALSE(stay_quiet_for_a_minute()) << "2 MB are alive";
  EXPECT_EQ(tables(), before);
  *free_bytes = 5'000'000;
  ASSERT_TRUE(stay_quiet_for_a_minute());
  EXPECT_TRUE(shrinks_to(2'200'000));

  *free_bytes = 0;
  write(60, 100, std::nullopt);
  ASSERT_TRUE(stay_quiet_for_a_minute());
  EXPECT_TRUE(shrinks_to(0));
}

TEST_F(DeadDataTest, ACorruptTableIsLeftAloneAndTheEngineGoesOn) {
  write(0, 100, 50'000);
  reopen();
  ASSERT_EQ(tables().size(), 1U);
  flip_byte(*tables().begin(), kMebibyte);
  write(0, 100, 16);
  EXPECT_FALSE(stay_quiet_for_a_minute());
  EXPECT_TRUE(put(*engine_, Family::kObjects, "next", "1").ok());
}

TEST_F(DeadDataTest, TablesWithoutSamples) {
  write(0, 100, 50'000);
  engine_.reset();
  {
    auto families = column_families(options_);
    for (auto& family : families) family.options.table_properties_collector_factories.clear();
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(database_options(options_, LogHoles::kRefuse), options_.data_dir,
                                  families, &handles, &opened)
                    .ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    for (auto* handle : handles) db->DestroyColumnFamilyHandle(handle);
  }
  reopen();
  ASSERT_FALSE(stay_quiet_for_a_minute());
  write(0, 100, std::nullopt);
  ASSERT_TRUE(stay_quiet_for_a_minute());
  EXPECT_TRUE(shrinks_to(0));
}

using BlockCache = DeadDataTest;

TEST_F(BlockCache, LendsMemoryAndTakesItBack) {
  options_.block_cache_bytes = 8 * kMebibyte;
  write(0, 1200, 5000);
  reopen();
  ASSERT_EQ(count_keys(), 1200);
  EXPECT_GT(engine_->cached_bytes(), 5 * kMebibyte);
  engine_->lend_cache(6 * kMebibyte);
  EXPECT_LE(engine_->cached_bytes(), 2 * kMebibyte);
  engine_->lend_cache(0);
  ASSERT_EQ(count_keys(), 1200);
  EXPECT_GT(engine_->cached_bytes(), 5 * kMebibyte);
}

TEST_F(DeadDataTest, TheEngineTicksByItself) {
  write(0, 100, 50'000);
  options_.tick_interval = std::chrono::milliseconds(1);
  reopen();
  write(0, 100, std::nullopt);
  EXPECT_TRUE(shrinks_to(0));
}

}  // namespace
}  // namespace kv::storage::dead_data_test
