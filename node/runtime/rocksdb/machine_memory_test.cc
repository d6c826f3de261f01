#include "node/runtime/rocksdb/machine_memory.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "node/runtime/rocksdb/test_directory.h"

namespace kv::storage::machine_memory_test {
namespace {

class MachineMemory : public testing::Test {
 protected:
  void write(const std::string& path, const std::string& content) {
    const std::filesystem::path file = root_.path().string() + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << content << "\n";
  }
  std::uint64_t usable() const { return usable_memory_bytes(root_.path().string()); }

  TempDir root_;
};

TEST_F(MachineMemory, IsAllThereIsWithoutAControlGroup) {
  EXPECT_GT(usable(), 64U << 20);
  write("/proc/self/cgroup", "0::/service");
  write("/sys/fs/cgroup/service/memory.max", "max");
  EXPECT_GT(usable(), 64U << 20);
}

TEST_F(MachineMemory, IsTheLeastLimitOfAllGroupsAround) {
  write("/proc/self/cgroup", "0::/limited/service");
  write("/sys/fs/cgroup/limited/service/memory.max", "5000000");
  EXPECT_EQ(usable(), 5'000'000U);
  write("/sys/fs/cgroup/limited/memory.max", "4000000");
  EXPECT_EQ(usable(), 4'000'000U);
}

TEST_F(MachineMemory, FindsTheLimitOfAContainerThatSeesItsOwnGroupAsTheRoot) {
  write("/proc/self/cgroup", "3:cpu,cpuacct:/docker/1f\n2:memory:/docker/1f\n0::/");
  write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "3000000");
  EXPECT_EQ(usable(), 3'000'000U);
  write("/sys/fs/cgroup/memory.max", "2000000");
  EXPECT_EQ(usable(), 2'000'000U);
}

TEST_F(MachineMemory, CoresFollowTheCpuLimitRoundedUp) {
  const auto cores = [&] { return usable_cores(root_.path().string()); };
  const std::uint32_t all = cores();
  write("/proc/self/cgroup", "3:cpu,cpuacct:/docker/1f\n0::/pod/node");
  write("/sys/fs/cgroup/pod/node/cpu.max", "max 100000");
  write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1");
  write("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000");
  EXPECT_EQ(cores(), all);
  write("/sys/fs/cgroup/pod/cpu.max", "25000 100000");
  EXPECT_EQ(cores(), 1U);
  write("/sys/fs/cgroup/pod/cpu.max", "150000 100000");
  EXPECT_EQ(cores(), std::min(all, 2U));
  write("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "100000");
  EXPECT_EQ(cores(), 1U);
}

}  // namespace
}  // namespace kv::storage::machine_memory_test
