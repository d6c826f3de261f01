#include "node/runtime/config/memory_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <regex>

namespace kv::memory_plan_test {
namespace {

absl::StatusOr<Config> config_with(const std::string& sections) {
  return parse_config(
      "cluster = 'c'\n[[node]]\nid = 'n'\nclient = '127.0.0.1:1'\npeer = '127.0.0.1:2'\n" +
          sections,
      "test.toml");
}

TEST(MemoryPlan, UsesAllOfAGivenBudgetOnAnyMachine) {
  for (const std::uint64_t mib : {192U, 256U, 512U, 1000U, 4096U, 100'000U})
    for (const std::uint32_t cores : {1U, 8U, 64U}) {
      const Config config =
          config_with("[limits]\nmemory_bytes = '" + std::to_string(mib) + "MiB'").value();
      const MemoryPlan plan = plan_memory(config, {kGiB, cores});
      EXPECT_EQ(plan.total(), mib * kMiB) << cores;
      EXPECT_GE(plan.max_pending_bytes, kMinQueueBytes);
      EXPECT_GE(plan.max_replication_in_flight_bytes, kMinQueueBytes);
      EXPECT_LE(plan.shards * plan.max_waiting_command_bytes(), plan.waiting_commands);
      EXPECT_GT(plan.request_filters, 0U);
      EXPECT_GT(plan.clients, 4 * plan.max_pending_bytes);
      EXPECT_LT(plan.shards * plan.max_script_heap_bytes.value(), plan.clients + plan.lendable);
    }
}

TEST(MemoryPlan, TheDefaultLeavesRoomInAContainerAndOnASharedMachine) {
  const Config config = config_with("").value();
  EXPECT_EQ(plan_memory(config, {512 * kMiB, 2}).total(), 384 * kMiB);
  EXPECT_EQ(plan_memory(config, {4 * kGiB, 2}).total(), kGiB);
  EXPECT_FALSE(plan_memory(config, {512 * kMiB, 2}).max_script_heap_bytes.has_value());
  const MemoryPlan large = plan_memory(config, {64 * kGiB, 16});
  EXPECT_EQ(large.total(), 8 * kGiB);
  EXPECT_EQ(large.shards, 4U);
  EXPECT_EQ(large.max_pending_bytes, 64 * kMiB);
  EXPECT_EQ(large.write_buffer_bytes, 32 * kMiB);
  EXPECT_GT(plan_memory(config, {64 * kMiB, 2}).block_cache, 0U) << "a tiny machine starts too";
}

TEST(MemoryPlan, ThreadsFollowTheCoresAsFarAsMemoryAllows) {
  const Config config = config_with("").value();
  const MemoryPlan two = plan_memory(config, {64 * kGiB, 2});
  EXPECT_EQ(two.shards, 1U);
  EXPECT_EQ(two.background_jobs, 2U);
  EXPECT_EQ(two.write_buffer_bytes, 32 * kMiB);
  EXPECT_EQ(plan_memory(config, {4 * kGiB, 2}).write_buffer_bytes, 16 * kMiB);
  const MemoryPlan many = plan_memory(config, {256 * kGiB, 64});
  EXPECT_EQ(many.shards, 16U);
  EXPECT_EQ(many.background_jobs, 32U);
  EXPECT_EQ(many.total(), 32 * kGiB);
  const Config small = config_with("[limits]\nmemory_bytes = '512MiB'").value();
  EXPECT_EQ(plan_memory(small, {256 * kGiB, 64}).background_jobs, 2U);
}

TEST(MemoryPlan, GivenSizesAreTakenOutOfAGivenBudgetAndMakeTheDefaultGrow) {
  const std::string cache = "[storage]\nblock_cache_bytes = '2GiB'\nwrite_buffer_bytes = '64MiB'\n";
  const MemoryPlan within =
      plan_memory(config_with(cache + "[limits]\nmemory_bytes = '3GiB'").value(), {});
  EXPECT_EQ(within.total(), 3 * kGiB);
  const MemoryPlan grown = plan_memory(config_with(cache).value(), {2 * kGiB, 2});
  EXPECT_GT(grown.clients, 256 * kMiB);
  for (const MemoryPlan& plan : {within, grown}) {
    EXPECT_EQ(plan.block_cache + plan.key_cache, 2 * kGiB);
    EXPECT_EQ(plan.write_buffer_bytes, 64 * kMiB);
  }
}

TEST(MemoryPlan, ABudgetThatIsTooSmallIsRejectedWithOneThatSuffices) {
  for (const std::string other :
       {"[storage]\nblock_cache_bytes = '1GiB'\n", "[server]\nshards = 16\n"}) {
    const auto with = [&](const std::string& size) {
      return config_with(other + "[limits]\nmemory_bytes = '" + size + "'");
    };
    const std::string error(with("512MiB").status().message());
    EXPECT_THAT(error, testing::StartsWith("test.toml:9: found limits.memory_bytes = 512 MiB"));
    std::smatch advice;
    ASSERT_TRUE(std::regex_search(error, advice, std::regex("at least \"(\\d+MiB)\"")));
    EXPECT_TRUE(with(advice[1]).ok()) << error;
  }
}

}  // namespace
}  // namespace kv::memory_plan_test
