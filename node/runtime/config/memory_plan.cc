#include "node/runtime/config/memory_plan.h"

#include <algorithm>

namespace kv {
namespace {

constexpr std::uint64_t kProgramBytes = 40 * kMiB;
constexpr std::uint64_t kBytesOfShard = 32 * kMiB;  // a group commit, in its several forms
// Counts of keys and sizes, and the times of use for eviction (node/redis/), near their limits.
constexpr std::uint64_t kCountsOfShard = 24 * kMiB;
constexpr std::uint64_t kRequestFiltersOfShard = 64 * kMiB;  // for about 25,000 writes a second
constexpr std::uint64_t kLeastCacheBytes = 8 * kMiB;
constexpr std::uint64_t kBudgetForShard = 256 * kMiB;  // with less, another shard does not pay
constexpr std::uint64_t kUsualPendingBytes = 64 * kMiB;
// A shard holds up to four times max_pending_bytes; one more is for requests that arrive.
constexpr std::uint64_t kClientsPerPending = 5;
// Four families, each with a second buffer while the first is written out.
constexpr std::uint64_t kWriteBuffers = 3;
// kProgramBytes covers two background jobs. Each further one reads ahead in its input tables.
constexpr std::uint64_t kBytesOfJob = 16 * kMiB;
constexpr std::uint64_t kMostJobs = 32;
constexpr std::uint64_t kBudgetForJob = 256 * kMiB;

std::uint64_t given_or(std::uint64_t given, std::uint64_t derived) {
  return given > 0 ? given : derived;
}

std::uint64_t left_of(std::uint64_t all, std::uint64_t taken) { return all - std::min(all, taken); }

// Several nodes may share a machine, and the kernel caches files too. A small one is a container.
std::uint64_t default_budget(const Machine& machine, std::uint32_t shards) {
  const std::uint64_t comfortable = 512 * kMiB * (shards + 1);
  return std::max(machine.memory_bytes / 8, std::min(machine.memory_bytes / 4 * 3, comfortable));
}

MemoryPlan divide(const Config& config, std::uint64_t budget, std::uint32_t shards) {
  MemoryPlan plan;
  plan.shards = shards;
  plan.spare = std::clamp(budget / 16, 8 * kMiB, 64 * kMiB);
  plan.process = kProgramBytes + shards * (kBytesOfShard + kCountsOfShard) + plan.spare;
  plan.write_buffer_bytes =
      given_or(config.storage.write_buffer_bytes, std::clamp(budget / 32, 4 * kMiB, 16 * kMiB));
  plan.write_buffers = kWriteBuffers * plan.write_buffer_bytes;
  plan.max_replication_in_flight_bytes =
      given_or(config.limits.max_replication_in_flight_bytes,
               std::clamp(budget / 32 / shards, kMinQueueBytes, 16 * kMiB));
  plan.replication = plan.max_replication_in_flight_bytes * shards * (config.replicas - 1);
  plan.peer_queues = std::min(left_of(budget, 256 * kMiB) / 16, 256 * kMiB);
  const std::uint64_t rest = left_of(budget, plan.total());

  // Without a given budget, a large cache makes the total grow instead of taking from clients.
  const bool is_given = config.limits.memory_bytes > 0;
  const std::uint64_t given_cache = config.storage.block_cache_bytes;
  const std::uint64_t given_pending = config.limits.max_pending_bytes;
  const std::uint64_t least = kClientsPerPending * given_or(given_pending, kMinQueueBytes);
  const std::uint64_t enough =
      given_pending > 0 ? least * shards
                        : std::max(kClientsPerPending * kUsualPendingBytes * shards, budget / 8);
  plan.clients = std::max(
      least, is_given && given_cache > 0 ? left_of(rest, given_cache) : std::min(rest / 2, enough));
  plan.max_pending_bytes = given_or(
      given_pending,
      std::clamp(plan.clients / kClientsPerPending / shards, kMinQueueBytes, kUsualPendingBytes));

  const std::uint64_t for_cache =
      left_of(rest, is_given ? plan.clients : std::min(rest / 2, enough));
  const std::uint64_t cache = given_or(given_cache, std::max(for_cache, kLeastCacheBytes));
  // A key is found in the key cache at a fraction of what it costs in a block; blocks serve scans.
  plan.key_cache = cache / 2;
  plan.block_cache = cache - plan.key_cache;
  // Waiting commands get up to one replication window. That is taken from a part that can spare it,
  // so it never makes a budget too small.
  const std::uint64_t can_spare =
      given_cache > 0 ? std::min(plan.clients - least, plan.clients / 8) : plan.key_cache / 2;
  plan.waiting_commands = std::min(plan.max_replication_in_flight_bytes * shards, can_spare);
  (given_cache > 0 ? plan.clients : plan.key_cache) -= plan.waiting_commands;
  // The filters of request ids save reads as a cache does, and work with any amount of memory.
  plan.request_filters = std::min(
      kRequestFiltersOfShard * shards,
      given_cache > 0 ? std::min(plan.clients - least, plan.clients / 16) : plan.key_cache / 6);
  (given_cache > 0 ? plan.clients : plan.key_cache) -= plan.request_filters;
  plan.lendable = plan.block_cache / 4 * 3;  // the rest keeps the indexes and filters of tables
  // Each shard may run a script, and clients keep a quarter of their part (victims.cc). Without a
  // given budget, a script has as much on every machine.
  if (is_given) plan.max_script_heap_bytes = (plan.clients / 4 * 3 + plan.lendable) / shards;
  return plan;
}

// Gives RocksDB more background jobs with many cores, and a larger write buffer with a large budget. That
// memory comes from a part that can spare it, so a budget that is valid on one machine is so on all.
MemoryPlan scale_engine(MemoryPlan plan, const Config& config, std::uint32_t cores) {
  const std::uint64_t budget = plan.total();
  const bool has_given_cache = config.storage.block_cache_bytes > 0;
  std::uint64_t& source = has_given_cache ? plan.peer_queues : plan.key_cache;
  const std::uint64_t kept = source / 2;
  const auto move_to = [&](std::uint64_t& part, std::uint64_t bytes) {
    if (source < kept + bytes) return false;
    source -= bytes;
    part += bytes;
    return true;
  };
  const auto jobs = std::min<std::uint64_t>({cores / 2, budget / kBudgetForJob, kMostJobs});
  while (plan.background_jobs < jobs && move_to(plan.process, kBytesOfJob)) ++plan.background_jobs;
  // Two buffers must fit into the disk's reserve, and a log file of four into the log of changes.
  const auto buffer =
      std::min<std::uint64_t>({budget / 64, 32 * kMiB, config.storage.change_log_bytes / 4});
  if (config.storage.write_buffer_bytes == 0 && buffer > plan.write_buffer_bytes &&
      move_to(plan.write_buffers, kWriteBuffers * (buffer - plan.write_buffer_bytes)))
    plan.write_buffer_bytes = buffer;
  return plan;
}

// More than eight shards need 2 GiB of the machine's memory each.
std::uint32_t default_shards(const Machine& machine) {
  const auto most = std::clamp<std::uint64_t>(machine.memory_bytes / (2 * kGiB), 8, 64);
  return std::clamp(machine.cores / 4, 1U, static_cast<std::uint32_t>(most));
}

}  // namespace

// By default a shard for every four cores. Half of a request's work is done outside its shard, and
// nodes may share a machine: with three on two cores, two shards each are up to a fifth slower.
MemoryPlan plan_memory(const Config& config, const Machine& machine) {
  const std::uint32_t given = config.server.shards;
  std::uint32_t shards = given > 0 ? given : default_shards(machine);
  shards = std::max(std::min(shards, config.partitions), 1U);
  const std::uint64_t budget = config.limits.memory_bytes;
  if (budget == 0)
    return scale_engine(divide(config, default_budget(machine, shards), shards), config,
                        machine.cores);
  while (given == 0 && shards > 1 &&
         (shards * kBudgetForShard > budget || divide(config, budget, shards).total() > budget))
    --shards;
  return scale_engine(divide(config, budget, shards), config, machine.cores);
}

}  // namespace kv
