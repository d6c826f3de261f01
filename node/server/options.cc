#include "node/server/options.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <memory>
#include <random>
#include <set>

#include "node/api/resp/calls.h"
#include "node/base/check.h"
#include "node/runtime/rocksdb/damaged_directory.h"
#include "node/runtime/rocksdb/machine_memory.h"
#include "node/server/bootstrap.h"
#include "node/storage/collections.h"

namespace kv {
namespace {

constexpr std::int64_t kScrubRestMs = 3600 * 1000;  // between two passes through everything

// The partitions of the single-partition Redis databases.
std::set<Partition> partitions_of_databases(const Ring& ring) {
  std::set<Partition> partitions;
  for (int i = 0; i < kRedisDatabases; ++i) {
    storage::Bucket database{PolicyKind::kRedis, redis_database(i)};
    database.layout = BucketLayout::kSingle;
    const std::string key = storage::leaves_under(database, "k", {}).from;
    partitions.insert(ring.partition_of(storage::placement_of(key), 0));
  }
  return partitions;
}

const ConfigNode& entry_of(const Config& config, const std::string& id) {
  return *std::find_if(config.nodes.begin(), config.nodes.end(),
                       [&](const ConfigNode& node) { return node.id == id; });
}

// What the file has and the cluster may still lack.
std::shared_ptr<const Topology> topology_in(const Config& config) {
  auto ring = make_ring(config);
  KV_CHECK(ring.ok(), "checked when the node started");
  auto topology = std::make_shared<Topology>(ring->topology());
  for (Member& member : topology->members) {
    member.client_address = entry_of(config, member.id).client;
    member.peer_address = entry_of(config, member.id).peer;
  }
  return topology;
}

}  // namespace

const ConfigNode& own_entry(const ServerOptions& options) {
  return entry_of(options.config, options.node);
}

std::uint32_t shard_count(const Config& config, const Ring& ring) {
  return std::min(memory_plan(config).shards, ring.partitions());
}

MemoryPlan memory_plan(const Config& config) {
  // A container's limits can change, and the number of shards must not.
  static const Machine machine{storage::usable_memory_bytes(), storage::usable_cores()};
  return plan_memory(config, machine);
}

Shard::Options shard_options(const ServerOptions& node, const Ring& ring, std::uint32_t shard) {
  const Config& config = node.config;
  const std::uint32_t shards = shard_count(config, ring);
  const MemoryPlan memory = memory_plan(config);
  Shard::Options options;
  options.core.shard = shard;
  options.core.shards = shards;
  options.core.requests.filter_bytes = memory.request_filters / shards;
  options.core.max_clock_skew_ms = config.clock.max_skew_ms;
  options.core.sync_interval_ms = config.storage.sync_interval_ms;
  const std::int64_t heartbeat_ms = config.replication.heartbeat_interval_ms;
  options.core.process_pause_ms = std::min(
      options.core.process_pause_ms,
      std::max(config.replication.failure_timeout_ms - 2 * heartbeat_ms, heartbeat_ms * 3 / 2));
  options.core.expiry_grace_ms = config.storage.expiry_grace_ms;
  options.core.max_pending = config.limits.max_pending_requests;
  options.core.max_log_entries = config.limits.max_dot_log_entries;
  options.core.replication.probe_interval_ms = config.replication.probe_interval_ms;
  options.core.replication.max_in_flight_bytes = memory.max_replication_in_flight_bytes;
  options.core.replication.max_waiting_bytes = memory.max_waiting_command_bytes();
  options.core.scrub.bytes_per_s =
      static_cast<std::int64_t>(config.replication.scrub_bytes_per_s / shards);
  options.core.scrub.rest_ms = kScrubRestMs;
  options.core.replication.page.bytes = config.replication.page_bytes;
  options.max_queued_requests = config.limits.max_pending_requests;
  options.max_queued_bytes = memory.max_pending_bytes;
  options.seed = random_bits();
  options.core.database_partitions = partitions_of_databases(ring);
  options.core.votes = true;
  options.core.recovers_votes = true;
  options.core.put_aside = storage::put_aside(node.data_dir);
  if (shard == 0 && node.names_members()) options.core.configured = topology_in(config);
  return options;
}

std::vector<std::string> database_names(const std::set<std::uint32_t>& numbers) {
  std::vector<std::string> names;
  names.reserve(numbers.size());
  for (const std::uint32_t number : numbers)
    names.push_back(redis_database(static_cast<int>(number)));
  return names;
}

HostNames host_names(const Config& config, const std::set<std::string>& further) {
  HostNames names;
  for (const std::string& name : further) names.add(name);
  for (const ConfigNode& node : config.nodes)
    for (const std::string& address : {node.client, node.peer, node.metrics, node.redis, node.http})
      if (!address.empty()) names.add(address);
  std::array<char, HOST_NAME_MAX + 1> machine{};
  if (::gethostname(machine.data(), machine.size()) == 0) names.add(machine.data());
  return names;
}

std::uint64_t random_bits() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

}  // namespace kv
