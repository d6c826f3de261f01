#include "node/runtime/rocksdb/damaged_directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/runtime/rocksdb/test_directory.h"

namespace kv::storage::damaged_directory_test {
namespace {

namespace fs = std::filesystem;
using testing::AllOf;
using testing::HasSubstr;

void write_file(const fs::path& path) { std::ofstream(path) << "x\n"; }

// A directory with a key in a table, which nobody has open.
fs::path make_data(const TempDir& dir) {
  const fs::path data = dir.path() / "data";
  for (const std::string key :
       {"a", "b"}) {  // the second start turns the log of the first into a table
    const auto engine = RocksdbEngine::open(options_for(data));
    EXPECT_TRUE(engine.ok()) << engine.status();
    EXPECT_TRUE(put(**engine, Family::kObjects, key, "v").ok());
  }
  return data;
}

bool has_key(const fs::path& data, const std::string& key) {
  const auto engine = RocksdbEngine::open(options_for(data));
  EXPECT_TRUE(engine.ok()) << engine.status();
  return engine.ok() && (*engine)->get(Family::kObjects, key)->has_value();
}

TEST(DamagedDirectory, OneInUseStaysWhereItIsWhateverIsKnownOfItsDamage) {
  const TempDir dir;
  const fs::path data = dir.path() / "data";
  const auto running = RocksdbEngine::open(options_for(data));
  ASSERT_TRUE(running.ok()) << running.status();
  mark_damaged(data, "a table");
  const auto second = RocksdbEngine::open(options_for(data));
  EXPECT_EQ(second.status().code(), absl::StatusCode::kFailedPrecondition) << second.status();
  EXPECT_EQ(move_aside(data).status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_TRUE(fs::exists(data / "CURRENT"));
  EXPECT_EQ(moved_aside(data), "");
}

// A mount point cannot be renamed, and neither can this name.
TEST(DamagedDirectory, WhatCannotBeRenamedIsEmptied) {
  const TempDir dir;
  const fs::path data = make_data(dir);
  fs::create_directory(data / "lost+found");
  for (const std::string kept : {"damaged", "damaged-2"}) {
    const auto moved = move_aside(data / ".");
    ASSERT_TRUE(moved.ok()) << moved.status();
    EXPECT_TRUE(fs::equivalent(*moved, data / kept)) << *moved;
    EXPECT_TRUE(fs::exists(data / "lost+found"));
    EXPECT_FALSE(fs::exists(data / "CURRENT"));
    EXPECT_FALSE(has_key(data, "a")) << "an empty one takes its place";
    EXPECT_THAT(put_aside(data), HasSubstr((data / "damaged").string()));
  }
  EXPECT_TRUE(has_key(data / "damaged", "a")) << "nothing of it is lost";
}

TEST(DamagedDirectory, ItsSuccessorRemembersWhereItIs) {
  const TempDir dir;
  const fs::path data = make_data(dir);
  EXPECT_EQ(put_aside(data), "");
  const auto moved = move_aside(data);
  ASSERT_TRUE(moved.ok()) << moved.status();
  EXPECT_FALSE(has_key(data, "a"));
  fs::rename(*moved, dir.path() / "elsewhere");  // somebody looks at it on another machine
  EXPECT_FALSE(has_key(data, "a"));
  EXPECT_EQ(put_aside(data), *moved);
}

// RocksDB makes a new database where CURRENT is missing, and removes all tables that this one does not know.
TEST(DamagedDirectory, TablesWithoutADatabaseAreDamageAndStay) {
  const TempDir dir;
  const fs::path data = make_data(dir);
  fs::rename(data / "CURRENT", dir.path() / "CURRENT");
  const auto refused = RocksdbEngine::open(options_for(data));
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kDataLoss) << refused.status();
  fs::rename(dir.path() / "CURRENT", data / "CURRENT");
  EXPECT_TRUE(has_key(data, "a"));
}

TEST(EmptyDirectory, IsRefusedWhereDataIsExpectedUnlessItIsMeant) {
  const TempDir dir;
  const fs::path data = dir.path() / "data";
  RocksdbOptions options = options_for(data);
  options.expects_data = true;
  for (const bool is_there : {false, true}) {
    if (is_there) fs::create_directories(data / "lost+found");
    const auto refused = RocksdbEngine::open(options);
    EXPECT_EQ(refused.status().code(), absl::StatusCode::kFailedPrecondition);
    EXPECT_THAT(refused.status().ToString(),
                AllOf(HasSubstr("mounted"), HasSubstr((data / "BEGIN_EMPTY").string())));
    EXPECT_EQ(fs::exists(data), is_there) << "nothing is changed";
  }
  write_file(data / "BEGIN_EMPTY");
  EXPECT_TRUE(RocksdbEngine::open(options).ok());
  EXPECT_FALSE(fs::exists(data / "BEGIN_EMPTY")) << "it counts once";
  EXPECT_TRUE(RocksdbEngine::open(options).ok()) << "there is data now";
  ASSERT_TRUE(move_aside(data).ok());
  EXPECT_TRUE(RocksdbEngine::open(options).ok()) << "the node itself has put its data aside";
}

}  // namespace
}  // namespace kv::storage::damaged_directory_test
