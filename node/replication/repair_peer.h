// What anti-entropy keeps for each node that shares a partition with this shard, and the probe that it
// sends to such nodes.
#pragma once

#include <vector>

#include "node/base/flat_map.h"
#include "node/replica/replica.h"
#include "node/replication/options.h"
#include "node/replication/sessions.h"

namespace kv {

struct RepairPeer {
  Sessions sessions;
  bool is_up = false;
  Instant next_probe = kNever;
  std::vector<Partition> shared{};  // In ascending order.
  bool is_distant = false;          // It shares only the catalog.
};
using RepairPeers = FlatMap<NodeIndex, RepairPeer>;

inline Probe probe_of(const Replica& replica, const ReplicationOptions& options) {
  return {.applied = replica.clock().digest(),
          .durable = replica.durable().digest(),
          .unfit = !replica.is_in_sync(),
          .lost_data = replica.lost_data(),
          .takes_groups = options.has_groups};
}

}  // namespace kv
