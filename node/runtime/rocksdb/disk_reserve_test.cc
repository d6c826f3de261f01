#include "node/runtime/rocksdb/disk_reserve.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <optional>

#include "node/runtime/rocksdb/test_directory.h"

namespace kv::storage::disk_reserve_test {
namespace {

TEST(DiskReserve, NoticesWhatAnotherProgramWrites) {
  const TempDir dir;
  const auto available = [&] { return std::filesystem::space(dir.path()).available; };
  constexpr off_t kStep = 64 << 20;
  ASSERT_GT(available(), std::uintmax_t{4 * kStep});
  std::uint64_t reserved = 0;
  std::optional<DiskReserve> reserve;
  ASSERT_TRUE(comes_true([&] {  // other programs may take the space between two of these lines
    reserved = available() - kStep;
    reserve.emplace(dir.path(), reserved);
    return reserve->admit(0).ok() && reserve->check_free_space().ok();
  }));

  const int file = ::open((dir.path() / "other").c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
  off_t size = 0;
  const bool has_noticed = comes_true([&] {
    // Yet other programs may free space meanwhile.
    if (available() >= reserved) {
      size += kStep;
      EXPECT_EQ(::posix_fallocate(file, 0, size), 0);
    }
    return !reserve->check_free_space().ok();
  });
  ::close(file);
  EXPECT_TRUE(has_noticed);
}

}  // namespace
}  // namespace kv::storage::disk_reserve_test
