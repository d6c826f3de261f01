// The shape of a simulated cluster, and the helpers that all its parts share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/core/core.h"

namespace kv::sim {

struct ClusterOptions {
  std::vector<std::uint32_t> shards = {1, 1,
                                       1};  // one entry per node: into how many shards it is split
  std::uint32_t partitions = 8;
  std::uint32_t voted_format = 1;  // from the start
  std::uint32_t n = 3;
  std::set<std::uint32_t> bucket_n{};  // other numbers of replicas that buckets have
  std::size_t members =
      0;  // at first: so many nodes from the first on; the others may be added. 0: all
  std::vector<std::string> regions{};  // one entry per node; none: the cluster has no regions
  std::int64_t region_delay_us = 0;    // one way between two of them, on top of LinkFaults
  bool topology_has_regions = true;    // false: `regions` only says where the machines stand
  std::uint64_t seed = 1;
  CoreOptions core;                      // shard and shards are set for each core
  std::int64_t max_turn_delay_us = 100;  // from an event's arrival to its step
  std::int64_t max_sync_us = 5'000;
  std::int64_t heartbeat_interval_ms = 250;
  // Peers that share no partition but the catalog are asked at every so many of them.
  std::uint32_t distant_heartbeats = 1;
  // A new connection comes with the peer's clock, as its first heartbeat precedes all messages. If false,
  // the clock is known only after the next regular heartbeat.
  bool hears_clock_on_connect = true;
  std::size_t kept_changes = 1000;                    // for watchers, by each engine
  BucketLayout redis_layout = BucketLayout::kHashed;  // of the database redis0
};

inline NodeIndex index_of(std::size_t node) { return NodeIndex{static_cast<std::uint16_t>(node)}; }

// An independent generator for each name.
Rng stream(std::uint64_t seed, std::string_view name);

}  // namespace kv::sim
