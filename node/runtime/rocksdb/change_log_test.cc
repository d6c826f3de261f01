// Reading the log of changes while its files come and go. What it tells is tested with every engine's (engine_contract.h).
#include "node/runtime/rocksdb/change_log.h"

#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <algorithm>
#include <atomic>

#include "node/runtime/rocksdb/test_directory.h"

namespace kv::storage::change_log_test {
namespace {

// Removes the oldest file of the archive at the worst moment, once: after RocksDB has listed it, before it is opened.
class TrimsWhileListed final : public rocksdb::FileSystemWrapper {
 public:
  TrimsWhileListed() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

  const char* Name() const override { return "TrimsWhileListed"; }

  rocksdb::IOStatus GetChildren(const std::string& folder, const rocksdb::IOOptions& options,
                                std::vector<std::string>* names,
                                rocksdb::IODebugContext* debug) override {
    const auto status = target()->GetChildren(folder, options, names, debug);
    if (!status.ok() || !folder.ends_with("/archive")) return status;
    std::vector<std::string> logs;
    std::copy_if(names->begin(), names->end(), std::back_inserter(logs),
                 [](const std::string& name) { return name.ends_with(".log"); });
    if (logs.empty() || !armed_.exchange(false)) return status;
    const std::string oldest = *std::min_element(logs.begin(), logs.end());
    EXPECT_TRUE(target()->DeleteFile(folder + "/" + oldest, options, debug).ok());
    return status;
  }

  void arm() { armed_ = true; }
  bool has_trimmed() const { return !armed_; }

 private:
  std::atomic<bool> armed_ = false;
};

TEST(ChangeLog, WhatIsKeptIsFoundWhileOlderFilesAreRemoved) {
  const TempDir dir;
  const auto files = std::make_shared<TrimsWhileListed>();
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
  rocksdb::Options options;
  options.create_if_missing = true;
  options.env = env.get();
  options.WAL_ttl_seconds = 1 << 30;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, dir.path(), &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  std::vector<std::uint64_t> positions;
  for (const char* key : {"a", "b", "c", "d"}) {
    positions.push_back(db->GetLatestSequenceNumber() + 1);
    ASSERT_TRUE(db->Put(rocksdb::WriteOptions(), key, "v").ok());
    ASSERT_TRUE(db->Flush(rocksdb::FlushOptions()).ok());  // its log file goes to the archive
  }
  ASSERT_TRUE(db->Put(rocksdb::WriteOptions(), "e", "v").ok());
  // Flush() returns before the log file has been moved.
  ASSERT_TRUE(comes_true([&] { return log_files(dir.path() / "archive").size() == 4; }));

  files->arm();
  const auto reader = read_change_log(*db, {}, positions[3], dir.path());
  ASSERT_TRUE(files->has_trimmed());
  ASSERT_TRUE(reader.ok()) << reader.status();
  CommittedChange change;
  for (const std::uint64_t at : {positions[3], positions[3] + 1}) {
    files->arm();
    const auto found = (*reader)->next(change);
    ASSERT_TRUE(found.ok()) << found.status();
    EXPECT_TRUE(*found);
    EXPECT_EQ(change.at, at);
  }
  EXPECT_TRUE(absl::IsOutOfRange(read_change_log(*db, {}, positions[0], dir.path()).status()))
      << "what has been removed is still said to be";
}

}  // namespace
}  // namespace kv::storage::change_log_test
