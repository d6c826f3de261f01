#include "node/runtime/rocksdb/disk_reserve.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <thread>

#include "node/runtime/rocksdb/test_directory.h"

namespace kv::storage {
namespace {

TEST(DiskReserve, NoticesWhatAnotherProgramWrites) {
  const TempDir dir;
  const auto available = [&] { return std::filesystem::space(dir.path()).available; };
  constexpr off_t kStep = 64 << 20;
  ASSERT_GT(available(), std::uintmax_t{4 * kStep});
  const std::uint64_t reserved = available() - kStep;
  DiskReserve reserve(dir.path(), reserved);
  ASSERT_TRUE(reserve.admit(0).ok());
  ASSERT_TRUE(reserve.check_free_space().ok());

  const int file = ::open((dir.path() / "other").c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
  off_t size = 0;
  bool has_noticed = false;
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (!has_noticed && std::chrono::steady_clock::now() < end) {
    // Yet other programs may free space meanwhile.
    if (available() >= reserved) {
      size += kStep;
      EXPECT_EQ(::posix_fallocate(file, 0, size), 0);
    }
    std::this_thread::yield();
    has_noticed = !reserve.check_free_space().ok();
  }
  ::close(file);
  EXPECT_TRUE(has_noticed);
}

}  // namespace
}  // namespace kv::storage
