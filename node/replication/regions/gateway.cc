#include "node/replication/regions/gateway.h"

namespace kv {

std::optional<NodeIndex> gateway_of(const PeerStates& peer_states, const Replica& replica,
                                    const std::string& region) {
  return gateway_of(peer_states, replica, region, [](NodeIndex) { return false; });
}

std::optional<NodeIndex> gateway_of(const PeerStates& peer_states, const Replica& replica,
                                    const std::string& region,
                                    absl::FunctionRef<bool(NodeIndex)> is_shunned) {
  const Ring& ring = peer_states.ring;
  const Partition partition = replica.partition();
  std::optional<NodeIndex> second_best;
  for (const auto* nodes : {&ring.replicas(partition), &ring.holders(partition)}) {
    for (const NodeIndex node : *nodes) {
      if (ring.region_of(node) != region) continue;
      bool is_in_sync = replica.is_in_sync();
      if (node != peer_states.self) {
        const auto known = replica.peers().find(node);
        if (known == replica.peers().end() || !peer_states.up[node.value]) continue;
        is_in_sync = known->second.is_in_sync && !is_shunned(node);
      }
      if (is_in_sync) return node;
      if (!second_best.has_value()) second_best = node;
    }
  }
  return second_best;
}

}  // namespace kv
