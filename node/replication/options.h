// The settings of pushes and anti-entropy. Plain data.
#pragma once

#include <cstddef>
#include <cstdint>

#include "node/replica/anti_entropy.h"

namespace kv {

struct ReplicationOptions {
  // On average; each is drawn from half to one and a half times this.
  std::int64_t probe_interval_ms = 1000;
  std::int64_t overdue_ms = 5000;  // an acknowledgement or a page
  std::size_t max_in_flight_bytes = 16 * 1024 * 1024;
  std::size_t max_sessions_per_peer = 4;  // and that of the catalog
  PageLimits page;
  bool has_groups = true;  // else it sends and asks for single deltas, as older releases do
  // The memory for pushed commands that wait for their predecessors, for all partitions of the shard.
  std::size_t max_waiting_bytes = 16 * 1024 * 1024;
  // A larger command is not pushed. It reaches the other replicas by anti-entropy.
  std::size_t max_command_bytes = 12 * 1024 * 1024;
};

}  // namespace kv
