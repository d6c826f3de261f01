// How a node divides its memory budget (`memory_bytes`). Sizes that the configuration names are
// taken as they are; the others follow from the budget. Pure functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "node/runtime/config/config.h"

namespace kv {

struct Machine {
  std::uint64_t memory_bytes = 0;  // that the process may use
  std::uint32_t cores = 1;
};

struct MemoryPlan {
  std::uint32_t shards = 1;
  std::uint32_t background_jobs = 2;  // RocksDB's flushes and compactions that may run at once.

  // The parts of the budget.
  std::uint64_t process = 0;  // the program, the writes being stored, and `spare`
  std::uint64_t block_cache = 0;
  std::uint64_t key_cache = 0;
  std::uint64_t write_buffers = 0;
  std::uint64_t replication = 0;
  std::uint64_t waiting_commands =
      0;  // replicated commands that have arrived before their predecessors
  std::uint64_t request_filters = 0;  // Bloom filters of the stored request ids
  std::uint64_t peer_queues = 0;      // what waits for other nodes beside replicated writes
  std::uint64_t clients = 0;          // shared by all that is held for clients

  // The sizes that keep to them.
  std::uint64_t spare = 0;     // freed, and kept for reuse
  std::uint64_t lendable = 0;  // of the block cache, to running Lua code
  // A script's heap, with its garbage; if none is set, only the script's own limit counts.
  std::optional<std::uint64_t> max_script_heap_bytes{};
  std::uint64_t write_buffer_bytes = 0;
  std::uint64_t max_pending_bytes = 0;
  std::uint64_t max_replication_in_flight_bytes = 0;

  std::uint64_t total() const {
    return process + block_cache + key_cache + write_buffers + replication + waiting_commands +
           request_filters + peer_queues + clients;
  }
  // For one shard. If the budget has no room for them, the minimum comes out of `process`.
  std::uint64_t max_waiting_command_bytes() const {
    return std::max(waiting_commands / shards, kMiB);
  }
  // In the send queues of all peers together. With less, a few large replies would break a connection.
  std::uint64_t max_peer_queue_bytes() const {
    return std::max(replication + peer_queues, 32 * kMiB);
  }
};

// total() exceeds a given `memory_bytes` only if that is too small for the other settings.
MemoryPlan plan_memory(const Config& config, const Machine& machine);

}  // namespace kv
