// What a shard says of itself, for operators. The fields of StatusResponse in proto/kv/v1/admin.proto have the same names, and
// say what each number is.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/base/counter.h"
#include "node/coordinator/reads.h"
#include "node/core/maintenance.h"
#include "node/core/options.h"
#include "node/redis/eviction/size_limit.h"
#include "node/replica/full_keys.h"
#include "node/replication/replication.h"
#include "node/replication/scrub.h"
#include "node/strict/rounds.h"

namespace kv {

#define KV_PEER_COUNTERS(X) X(debt_dots) X(transfers_owed)
KV_COUNTERS(PeerCounters, KV_PEER_COUNTERS);
struct PeerStatus : PeerCounters {
  std::int64_t debt_age_ms = 0;  // It is sampled once per maintenance interval.
  bool up = false;
};

// Another region. StatusResponse.Region explains the numbers.
struct RegionStatus {
  std::int64_t lag_ms = 0;
  std::optional<std::int64_t> full_transfer_in_ms{};  // Unset while nothing is being written.

  void join(const RegionStatus& other);  // Keeps the worse value of each field.
};

// clang-format off
#define KV_CORE_COUNTERS(X)                                                            \
  X(partitions) X(keys) X(markers) X(dot_log_entries) X(max_dot_log_entries)           \
  X(replicas_unfit) X(replicas_filling) X(replicas_discarded)                          \
  X(pending_requests) X(queued_requests) X(queued_bytes) X(redis_homes)                \
  X(strict_waiting) X(membership_waiting) X(key_cache_bytes) X(max_key_cache_bytes) \
  X(replicas_installing) X(staged_repair_bytes) X(waiting_command_bytes) X(rolled_back_writes) \
  X(request_ids) X(request_filter_bytes) X(stored_indexes) X(stored_index_resets)
// clang-format on
// The core's caller owns the queue, and fills in queued_requests and queued_bytes.
KV_COUNTERS(CoreCounters, KV_CORE_COUNTERS);
struct CoreStatus : CoreCounters {
  bool skewed = false;
  std::int64_t clock_skew_ms = 0;
  std::vector<PeerStatus> peers;                // Indexed by NodeIndex.
  std::map<std::string, RegionStatus> regions;  // The other regions, by name.
  AntiEntropyCounters anti_entropy;
  ReadCounters reads;
  ScrubCounters scrub;
  StrictCounters strict;
  std::map<std::string, redis::DatabaseStatus> databases;  // Those with a size limit, by name.
  MaintenanceBacklog maintenance_backlog;
  std::vector<FullKey> full_keys;
};

// Returns a status in which only the figures about the replicas, their peers and other regions are set.
CoreStatus replica_status(const CoreOptions& options, const PeerStates& peer_states,
                          const Replicas& replicas, const Replication& replication, Instant now);

// Returns the status of a whole node, which is all zero if `shards` is empty.
CoreStatus sum_of(const std::vector<CoreStatus>& shards);

}  // namespace kv
