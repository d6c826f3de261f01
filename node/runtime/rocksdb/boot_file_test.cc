#include "node/runtime/rocksdb/boot_file.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <thread>

namespace kv::storage::boot_file_test {
namespace {

namespace fs = std::filesystem;

class BootFileTest : public testing::Test {
 protected:
  BootFileTest() {
    std::string pattern = (fs::temp_directory_path() / "kv-boot-XXXXXX").string();
    root_ = mkdtemp(pattern.data());
    fs::create_directory(root_ / "data");
  }
  ~BootFileTest() override { fs::remove_all(root_); }
  std::string data() const { return (root_ / "data").string(); }
  std::string backup() const { return (root_ / "backup" / "BOOT").string(); }
  std::string original() const { return data() + "/BOOT"; }

  std::unique_ptr<BootFile> open(const std::string& boot_id, std::uint64_t position = 0) const {
    auto file = BootFile::open(data(), boot_id, position);
    EXPECT_TRUE(file.ok()) << file.status();
    return *std::move(file);
  }

  // With its time, as `cp -a` and rsync keep it.
  void back_up() const {
    fs::create_directory(root_ / "backup");
    fs::copy_file(original(), backup(), fs::copy_options::overwrite_existing);
    fs::last_write_time(backup(), fs::last_write_time(original()));
  }

  fs::path root_;
};

TEST_F(BootFileTest, SaysWhichBootAndStaysAsItIsWithinOne) {
  EXPECT_EQ(read_boot_file(data()), "");
  EXPECT_EQ(directory_mark(data()), "");
  open("boot 1");
  EXPECT_EQ(read_boot_file(data()), "boot 1");
  const std::string mark = directory_mark(data());
  EXPECT_NE(mark, "");
  EXPECT_EQ(mark_as_found(data(), 0), mark);
  open("boot 1");
  EXPECT_EQ(mark_as_found(data(), 0), mark);
  open("boot 2");
  EXPECT_EQ(read_boot_file(data()), "boot 2");
}

TEST_F(BootFileTest, CommitsLeaveTheMark) {
  const auto file = open("boot 1");
  const std::string mark = directory_mark(data());
  for (std::uint64_t position = 1; position <= 20'000; ++position) file->committed(position);
  EXPECT_EQ(mark_as_found(data(), 20'000), mark);
  EXPECT_EQ(mark_as_found(data(), 30'000), mark);
  EXPECT_LT(fs::file_size(original()), 100'000U);
}

TEST_F(BootFileTest, ADirectoryThatLacksItsLatestCommitsIsNotAsItWasLeft) {
  open("boot 1")->committed(300);
  EXPECT_NE(mark_as_found(data(), 300), "");
  EXPECT_EQ(mark_as_found(data(), 299), "");
}

TEST_F(BootFileTest, ACopyOfTheDirectoryHasAnotherMark) {
  open("boot 1");
  const std::string mark = directory_mark(data());
  back_up();
  EXPECT_NE(directory_mark((root_ / "backup").string()), mark);
}

// What a copier that skips equal files does: it looks at size and time.
TEST_F(BootFileTest, AnyCommitMakesTheFileDifferFromItsBackup) {
  const auto file = open("boot 1");
  back_up();
  file->committed(1);
  EXPECT_NE(fs::file_size(original()), fs::file_size(backup()));
}

TEST_F(BootFileTest, ARestoredFileIsNotTheOneThatWasLeft) {
  const auto file = open("boot 1", 5);
  const std::string mark = directory_mark(data());
  back_up();
  file->committed(6);
  // As a new file that takes the place of the old one.
  fs::copy_file(backup(), original() + ".restored");
  fs::last_write_time(original() + ".restored", fs::last_write_time(backup()));
  fs::rename(original() + ".restored", original());
  EXPECT_NE(mark_as_found(data(), 5), mark);
}

TEST_F(BootFileTest, AFileThatIsOverwrittenInPlaceIsNotTheOneThatWasLeft) {
  const auto file = open("boot 1", 5);
  const std::string mark = directory_mark(data());
  back_up();
  file->committed(6);
  std::ofstream(original(), std::ios::binary | std::ios::trunc)
      << std::ifstream(backup(), std::ios::binary).rdbuf();
  fs::last_write_time(original(), fs::last_write_time(backup()));
  EXPECT_NE(mark_as_found(data(), 5), mark);
}

// As `cp -r` does: the file stays, and its times are those of the copying.
TEST_F(BootFileTest, AFileThatIsOverwrittenLaterIsNotTheOneThatWasLeft) {
  const auto file = open("boot 1", 5);
  back_up();
  file->committed(6);
  const auto later = std::chrono::steady_clock::now() + std::chrono::milliseconds(300);
  while (std::chrono::steady_clock::now() < later) std::this_thread::yield();
  std::ofstream(original(), std::ios::binary | std::ios::trunc)
      << std::ifstream(backup(), std::ios::binary).rdbuf();
  EXPECT_EQ(mark_as_found(data(), 5), "");
}

// Or its replicas would not vote about strict keys until all others are back.
TEST_F(BootFileTest, ALossOfPowerTakesTheLastEntriesAndMakesNoCopy) {
  open("boot 1", 5);
  const std::string mark = directory_mark(data());
  const auto end_with_entry_of = [&](std::chrono::seconds age) {
    const std::chrono::nanoseconds at = std::chrono::system_clock::now().time_since_epoch() - age;
    const std::int64_t entry[] = {5, at.count()};
    std::ofstream(original(), std::ios::binary | std::ios::app)
        .write(reinterpret_cast<const char*>(entry), sizeof entry);
  };
  end_with_entry_of(std::chrono::seconds(20));
  EXPECT_EQ(mark_as_found(data(), 9, true), mark);
  EXPECT_EQ(mark_as_found(data(), 9, false), "");
  EXPECT_EQ(mark_as_found(data(), 4, true), "");
  end_with_entry_of(std::chrono::hours(1));
  EXPECT_EQ(mark_as_found(data(), 9, true), "");
}

TEST_F(BootFileTest, ADirectoryThatIsMovedKeepsItsMark) {
  open("boot 1");
  const std::string mark = directory_mark(data());
  fs::rename(data(), root_ / "elsewhere");
  EXPECT_EQ(mark_as_found((root_ / "elsewhere").string(), 0), mark);
}

// Version 0.1.0 wrote the boot id alone, and took the time of its last change for the mark.
TEST_F(BootFileTest, ADirectoryOfTheLastReleaseIsKnownAgain) {
  std::ofstream(original()) << "boot 1";
  const std::string mark = directory_mark(data());
  EXPECT_EQ(mark.find('@'), std::string::npos);
  EXPECT_EQ(mark_as_found(data(), 7), mark);
  open("boot 1");
  EXPECT_NE(directory_mark(data()).find('@'), std::string::npos);
}

TEST_F(BootFileTest, ADistrustedDirectoryHasNoMark) {
  open("boot 1");
  distrust_directory(data());
  EXPECT_EQ(directory_mark(data()), "");
  distrust_directory(data());  // again: nothing to do, no harm
}

}  // namespace
}  // namespace kv::storage::boot_file_test
