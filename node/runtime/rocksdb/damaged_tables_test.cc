// Damage below RocksDB, in its tables: what a read says of it, and what ends it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/rng.h"
#include "node/runtime/rocksdb/damaged_directory.h"
#include "node/runtime/rocksdb/rocksdb_options.h"
#include "node/runtime/rocksdb/test_directory.h"
#include "node/storage/keys.h"

namespace kv::storage::damaged_tables_test {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

std::string key_in(std::uint16_t partition, int i) {
  return object_key(Partition{partition}, absl::StrCat("key-", 1000 + i));
}

// How many keys a scan of the partition sees; none: it meets damage.
std::optional<int> keys_in(const Engine& engine, std::uint16_t partition) {
  int count = 0;
  const absl::Status status =
      engine.scan(Family::kObjects, partition_prefix(Partition{partition}),
                  partition_end(Partition{partition}), [&](auto, auto) { return ++count > 0; });
  return absl::IsDataLoss(status) ? std::nullopt : std::optional(count);
}

constexpr std::uint16_t kPartitions = 4;
constexpr int kKeys = 500;  // in each

struct Table {
  fs::path path;
  std::string first;  // key
  std::string last;
  std::uintmax_t index;  // a byte in the middle of it
};

std::string noise(std::uint64_t seed, std::size_t size) {
  Rng rng(seed);
  std::string bytes;
  while (bytes.size() < size) bytes.push_back(static_cast<char>(rng.next()));
  return bytes;
}

// Leaves objects in several tables of one level, as much data has them, and nothing else. The tables in the order of their keys.
std::vector<Table> write_level(const fs::path& dir) {
  {
    const auto engine = RocksdbEngine::open(options_for(dir));
    EXPECT_TRUE(engine.ok()) << engine.status();
    WriteBatch batch;
    for (std::uint16_t p = 0; p < kPartitions; ++p)
      for (int i = 0; i < kKeys; ++i)
        batch.put(Family::kObjects, key_in(p, i),
                  noise(static_cast<std::uint64_t>(p * kKeys + i), 100));
    EXPECT_TRUE((*engine)->commit(batch).ok());
  }
  auto families = column_families(options_for(dir));
  for (auto& family : families) family.options.target_file_size_base = 8'000;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* opened = nullptr;
  const auto status = rocksdb::DB::Open(database_options(options_for(dir), LogHoles::kRefuse),
                                        dir.string(), families, &handles, &opened);
  EXPECT_TRUE(status.ok()) << status.ToString();
  const std::unique_ptr<rocksdb::DB> db(opened);
  rocksdb::CompactRangeOptions all;
  all.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  EXPECT_TRUE(db->CompactRange(all, handles[1], nullptr, nullptr).ok());
  rocksdb::TablePropertiesCollection properties;
  EXPECT_TRUE(db->GetPropertiesOfAllTables(handles[1], &properties).ok());
  rocksdb::ColumnFamilyMetaData family;
  db->GetColumnFamilyMetaData(handles[1], &family);
  std::vector<Table> tables;
  for (const auto& file : family.levels.back().files) {
    const fs::path path = dir / file.relative_filename;
    const auto& parts = *properties.at(path.string());
    tables.push_back({path, file.smallestkey, file.largestkey,
                      parts.data_size + parts.filter_size + parts.index_size / 2});
  }
  for (auto* handle : handles) db->DestroyColumnFamilyHandle(handle);
  EXPECT_GT(tables.size(), 20U) << "RocksDB opens 16 of them at once";
  return tables;
}

absl::Status erase_partition(Engine& engine, std::uint16_t partition) {
  WriteBatch batch;
  batch.erase_range(Family::kObjects, partition_prefix(Partition{partition}),
                    partition_end(Partition{partition}));
  return engine.commit(batch);
}

class DamagedTables : public testing::Test {
 protected:
  std::unique_ptr<RocksdbEngine> open(const RocksdbOptions& options) {
    auto engine = RocksdbEngine::open(options);
    EXPECT_TRUE(engine.ok()) << engine.status();
    return engine.ok() ? std::move(*engine) : nullptr;
  }

  TempDir root_;
};

TEST_F(DamagedTables, WhatIsDamagedInOnePartitionIsInNoOthersWay) {
  const fs::path dir = root_.path() / "data";
  {
    const auto engine = open(options_for(dir));
    for (std::uint16_t p = 0; p < 4; ++p)
      for (int i = 0; i < 100; ++i)
        ASSERT_TRUE(put(*engine, Family::kObjects, key_in(p, i), std::string(100, 'v')).ok());
  }
  ASSERT_NE(open(options_for(dir)), nullptr);  // turns the log into tables
  for (const auto& entry : fs::directory_iterator(dir))
    if (entry.path().extension() == ".sst")
      for (std::size_t at = 100; at < fs::file_size(entry.path()) / 2; at += 100)
        flip_byte(entry.path(), at);
  const auto engine = open(options_for(dir));
  ASSERT_NE(engine, nullptr);
  EXPECT_EQ(keys_in(*engine, 3), 100) << "it is whole";
  EXPECT_EQ(keys_in(*engine, 0), std::nullopt);
  WriteBatch batch;
  batch.erase_range(Family::kObjects, partition_prefix(Partition{0}), partition_end(Partition{0}));
  batch.put(Family::kObjects, key_in(0, 7), "new");
  ASSERT_TRUE(engine->commit(batch).ok());
  EXPECT_EQ(keys_in(*engine, 0), 1) << "what is damaged was erased";
  EXPECT_EQ(keys_in(*engine, 1), std::nullopt) << "and only there";
  for (int i = 0; i < 100; ++i)
    EXPECT_EQ(engine->get(Family::kObjects, key_in(0, i)).value(),
              i == 7 ? std::optional<std::string>("new") : std::nullopt);
}

// One byte of each part of a table: of its data, its filter, its index, what describes it, and where all that is.
TEST_F(DamagedTables, NoDamagedByteOfATableMakesAScanLeaveAnythingOut) {
  const fs::path dir = root_.path() / "data";
  const std::vector<Table> tables = write_level(dir);
  const fs::path& damaged = tables[tables.size() / 2].path;
  const std::uintmax_t size = fs::file_size(damaged);
  int found = 0;
  int harmless = 0;
  for (std::uintmax_t at = 0; at < size; at += at + 700 < size ? 301 : 7) {
    flip_byte(damaged, at);
    const auto engine = RocksdbEngine::open(options_for(dir));
    if (engine.ok()) {
      int keys = 0;
      const absl::Status scanned =
          (*engine)->scan(Family::kObjects, "", "", [&](auto, auto) { return ++keys > 0; });
      EXPECT_TRUE(absl::IsDataLoss(scanned) || keys == kPartitions * kKeys)
          << "byte " << at << " of " << size << ": " << keys << " keys, " << scanned;
      ++(scanned.ok() ? harmless : found);
      for (std::uint16_t p = 0; p < kPartitions; ++p) {
        const auto value = (*engine)->get(Family::kObjects, key_in(p, kKeys / 2));
        EXPECT_TRUE(absl::IsDataLoss(value.status()) || value->has_value()) << "byte " << at;
      }
    } else {
      EXPECT_TRUE(absl::IsDataLoss(engine.status())) << engine.status();
    }
    flip_byte(damaged, at);
  }
  EXPECT_GT(found, 20) << "data and index";
  EXPECT_GT(harmless, 0) << "the filter, which is only a hint";
}

TEST_F(DamagedTables, WithoutFileDescriptorsAScanFailsAndNothingIsCalledDamaged) {
  const fs::path dir = root_.path() / "data";
  write_level(dir);
  const auto engine = open(options_for(dir));
  ASSERT_NE(engine, nullptr);
  struct rlimit files = {};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &files), 0);
  const int next = ::dup(0);
  ::close(next);
  const struct rlimit none = {static_cast<rlim_t>(next), files.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  const auto count = [&](int& keys) {
    return engine->scan(Family::kObjects, "", "", [&](auto, auto) { return ++keys > 0; });
  };
  int some = 0;
  const absl::Status failed = count(some);
  const auto changes = engine->changes(1);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &files), 0);
  EXPECT_EQ(failed.code(), absl::StatusCode::kInternal) << some << " keys, " << failed;
  EXPECT_THAT(failed.ToString(), HasSubstr("Too many open files"));
  EXPECT_EQ(changes.status().code(), absl::StatusCode::kInternal) << changes.status();
  int all = 0;
  EXPECT_TRUE(count(all).ok());
  EXPECT_EQ(all, kPartitions * kKeys);
}

TEST_F(DamagedTables, AnErasedPartitionTakesItsDamagedTablesAlong) {
  const fs::path dir = root_.path() / "data";
  std::vector<Table> tables = write_level(dir);
  std::erase_if(tables, [](const Table& table) {
    return table.first < partition_prefix(Partition{1}) ||
           table.last >= partition_end(Partition{1});
  });
  ASSERT_FALSE(tables.empty());
  flip_byte(tables.front().path, tables.front().index);
  const auto engine = open(options_for(dir));
  ASSERT_NE(engine, nullptr);
  EXPECT_EQ(keys_in(*engine, 0), kKeys);
  EXPECT_EQ(keys_in(*engine, 1), std::nullopt);
  const absl::Status erased = erase_partition(*engine, 1);
  EXPECT_TRUE(erased.ok()) << erased;
  EXPECT_EQ(keys_in(*engine, 1), 0);
  EXPECT_EQ(keys_in(*engine, 2), kKeys);
  for (const Table& table : tables) EXPECT_FALSE(fs::exists(table.path)) << table.path;
}

// Nothing in a table can be read without its index. Where it holds keys of two partitions, erasing one of them does not help, and
// would be tried again for ever.
TEST_F(DamagedTables, AnErasedRangeThatStaysUnreadableEndsTheDirectory) {
  const fs::path dir = root_.path() / "data";
  const std::vector<Table> tables = write_level(dir);
  const std::string border = partition_prefix(Partition{2});
  const auto both = std::find_if(tables.begin(), tables.end(), [&](const Table& table) {
    return table.first < border && table.last > border;
  });
  ASSERT_NE(both, tables.end());
  flip_byte(both->path, both->index);
  {
    const auto engine = open(options_for(dir));
    ASSERT_NE(engine, nullptr);
    EXPECT_EQ(keys_in(*engine, 1), std::nullopt);
    EXPECT_EQ(keys_in(*engine, 2), std::nullopt);
    const absl::Status erased = erase_partition(*engine, 1);
    EXPECT_TRUE(absl::IsDataLoss(erased)) << erased;
  }
  EXPECT_TRUE(absl::IsDataLoss(RocksdbEngine::open(options_for(dir)).status()));
}

TEST_F(DamagedTables, DamageThatEndsItsWorkIsRememberedAndTheDirectoryKeptAside) {
  const fs::path dir = root_.path() / "data";
  for (int start = 0; start < 2; ++start)  // the second turns the log into tables
    ASSERT_TRUE(put(*open(options_for(dir)), Family::kObjects, "c3", "c").ok());
  for (const auto& entry : fs::directory_iterator(dir))
    if (entry.path().extension() == ".sst") flip_byte(entry.path(), 20);
  {
    const auto engine = open(options_for(dir));
    ASSERT_NE(engine, nullptr);
    absl::Status status;
    for (int i = 0; status.ok() && i < 400; ++i)  // until tables are merged with the damaged one
      status = put(*engine, Family::kObjects, absl::StrCat("c", i % 7),
                   std::string(256 * 1024, static_cast<char>('a' + i % 26)));
    ASSERT_TRUE(comes_true([&] {  // on a busy machine the compaction lags behind the writes
      if (status.ok()) status = put(*engine, Family::kObjects, "c0", "c");
      return !status.ok();
    }));
    ASSERT_TRUE(absl::IsDataLoss(status)) << status;
  }
  EXPECT_TRUE(absl::IsDataLoss(RocksdbEngine::open(options_for(dir)).status()));
  const auto kept = move_aside(dir.string() + "/");
  ASSERT_TRUE(kept.ok()) << kept.status();
  EXPECT_EQ(*kept, dir.string() + ".damaged");
  EXPECT_TRUE(fs::exists(*kept + "/CURRENT"));
  EXPECT_NE(open(options_for(dir)), nullptr) << "an empty one takes its place";
  EXPECT_EQ(move_aside(dir.string()).value(), dir.string() + ".damaged-2");
}

}  // namespace
}  // namespace kv::storage::damaged_tables_test
