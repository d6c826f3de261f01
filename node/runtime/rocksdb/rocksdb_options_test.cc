#include <gtest/gtest.h>

#include <fstream>
#include <memory>
#include <string>

#include "node/runtime/rocksdb/rocksdb_options.h"
#include "node/runtime/rocksdb/test_directory.h"

namespace kv::storage::rocksdb_options_test {
namespace {

// Returns how many system calls for reading this process has made, or 0 if the kernel does not count them.
std::uint64_t read_calls() {
  std::ifstream counters("/proc/self/io");
  std::uint64_t count = 0;
  for (std::string name; counters >> name >> count;)
    if (name == "syscr:") return count;
  return 0;
}

TEST(Buffering, FlushesAndCompactionsAreSmallWhileSpaceIsScarce) {
  const TempDir dir;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(
      rocksdb::DB::Open({database_options({}, LogHoles::kRefuse), column_families({})[1].options},
                        dir.path(), &opened)
          .ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  const auto mib_and_tables = [&](std::size_t mib, DiskSpace space) {
    adapt_buffering(*db, db->DefaultColumnFamily(), mib << 20, space);
    const rocksdb::Options now = db->GetOptions();
    return std::pair(static_cast<int>(now.write_buffer_size >> 20),
                     now.level0_file_num_compaction_trigger);
  };
  EXPECT_EQ(mib_and_tables(32, DiskSpace::kAmple), std::pair(32, 4));
  EXPECT_EQ(mib_and_tables(32, DiskSpace::kScarce), std::pair(16, 4));
  EXPECT_EQ(mib_and_tables(4, DiskSpace::kAmple), std::pair(4, 8));
  EXPECT_EQ(mib_and_tables(4, DiskSpace::kScarce), std::pair(4, 4));
}

TEST(CompactionReads, ACompactionReadsManyBlocksWithOneCall) {
  constexpr std::uint64_t kBlocks = 1000;
  const TempDir dir;
  rocksdb::Options options(database_options({}, LogHoles::kRefuse), {});
  options.compression = rocksdb::kNoCompression;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, dir.path(), &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  for (const char letter : {'a', 'b'}) {
    for (std::uint64_t key = 0; key < kBlocks; ++key)
      ASSERT_TRUE(db->Put({}, std::to_string(key), std::string(4096, letter)).ok());
    ASSERT_TRUE(db->Flush({}).ok());
  }

  const std::uint64_t before = read_calls();
  ASSERT_TRUE(db->CompactRange({}, nullptr, nullptr).ok());
  EXPECT_LT(read_calls() - before, kBlocks / 4);
  for (std::uint64_t key = 0; key < kBlocks; ++key) {
    std::string value;
    ASSERT_TRUE(db->Get({}, std::to_string(key), &value).ok());
    ASSERT_EQ(value, std::string(4096, 'b'));
  }
}

}  // namespace
}  // namespace kv::storage::rocksdb_options_test
