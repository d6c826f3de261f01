// The settings of one shard's core (core.h). Plain data.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "node/coordinator/reads.h"
#include "node/coordinator/router.h"
#include "node/redis/redis_layer.h"
#include "node/replication/replication.h"
#include "node/replication/scrub.h"

namespace kv {

struct CoreOptions : RedisOptions {
  // The core owns the partitions p for which p % shards == shard.
  std::uint32_t shard = 0;
  std::uint32_t shards = 1;
  std::int64_t max_clock_skew_ms = 500;
  // The longest time between a commit and the start of its sync.
  std::int64_t sync_interval_ms = 100;
  // How often the maintenance tasks look for work on every replica.
  std::int64_t maintenance_interval_ms = 250;
  // This long after a Redis key has expired, a majority suffices to delete it. 0 means never.
  std::int64_t expiry_grace_ms = 0;
  // A read asks a spare replica if it has had no answer for this long.
  std::int64_t spare_read_after_ms = 50;
  // The rate limit of read repair.
  std::int64_t repair_bytes_per_s = Reads::kRepairBytesPerS;
  // The most requests in progress. Reads, writes, commands and strict requests count separately.
  std::size_t max_pending = 10'000;
  // The length beyond which a partition's dot log is cut.
  std::uint64_t max_log_entries = 250'000;
  // The number of rows at which the shard's journal is full (journal_writer.h).
  std::uint64_t max_journal_rows = 1024;
  RequestLimits requests;
  // How many forwarded requests the router remembers in order to recognize repetitions.
  std::size_t max_remembered = Router::kRemembered;
  // After a gap this long between two groups, the node assumes that peers may have given it up.
  std::int64_t process_pause_ms = Router::kPauseMs;
  // The size of the key cache, including the indexes of its keys.
  std::size_t key_cache_bytes = 0;
  ReplicationOptions replication;
  ScrubOptions scrub;
  // The bytes that large reads in progress may hold together.
  std::size_t read_window_bytes = kReadWindowBytes;
  // If true, shard 0 votes on the topology. Otherwise the topology never changes.
  bool votes = false;
  // If true, a replica that starts empty asks its peers before it votes on strict keys
  // (node/strict/acceptor_recovery.h). Otherwise strict keys must not be used.
  bool recovers_votes = false;
  // Version 1 of the topology according to this node's configuration, which may list more nodes
  // than it did at first. May be null.
  std::shared_ptr<const Topology> configured;
  // Where the node moved its corrupt data, for error messages. Empty if it has lost no data.
  std::string put_aside{};
  // The format of the data directory when the node started. See Core::format().
  std::uint32_t format = 1;
};

// Returns the number of entries beyond which the dot log of `partition` is cut.
inline std::uint64_t dot_log_limit(const CoreOptions& options, const Ring& ring,
                                   Partition partition) {
  const std::uint64_t shares =
      options.database_partitions.contains(partition) ? ring.partitions() : 1;
  return shares * options.max_log_entries;
}

}  // namespace kv
