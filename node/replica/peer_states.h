// What a shard must know of the cluster around it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/base/types.h"
#include "node/membership/skew_guard.h"
#include "node/replica/replica.h"
#include "node/ring/quorum.h"
#include "node/ring/ring.h"

namespace kv {

using Replicas = FlatMap<Partition, Replica>;

// This node's place in the cluster. The references outlive it. Not thread-safe: one shard owns it.
struct PeerStates {
  const Ring& ring;
  const NodeIndex self;
  std::vector<bool> up;     // by NodeIndex: connected now; own entry true
  SkewGuard clocks;         // of those that are connected
  std::string put_aside{};  // CoreOptions

  PeerStates(const Ring& the_ring, NodeIndex me, std::int64_t max_clock_skew_ms)
      : ring(the_ring), self(me), up(the_ring.nodes().size(), false), clocks(max_clock_skew_ms) {
    up[me.value] = true;
  }

  // Who is no member, or was given up as lost, answers for nothing: also this node.
  bool is_up(NodeIndex node) const { return up[node.value] && ring.is_member(node); }

  bool is_near(NodeIndex node) const { return ring.is_near(node, self); }

  // Without regions LOCAL is QUORUM, which peers of earlier releases know.
  Level effective(Level level) const {
    return level == Level::kLocal && !ring.has_regions() ? Level::kQuorum : level;
  }

  // For a request that this node coordinates.
  Quorum quorum(Partition partition, Level level, Durability durability = Durability::kOs) const {
    return {ring, partition, level, durability, self};
  }

  std::vector<NodeIndex> connected_peers() const;

  // Forgets that this node's clock was outvoted, if the cluster has shrunk below a size that could say otherwise.
  void acquit_if_too_few();

  // The partition's replicas that can be reached, this node first if it is one, else in order of preference.
  std::vector<NodeIndex> reachable(Partition partition) const;
  // How many of those the level counts.
  std::size_t count_reachable(Partition partition, Level level = Level::kAll) const;

  // Moves the nodes of this region to the front, and at LOCAL removes the others. Keeps the order otherwise.
  void prefer_near(std::vector<NodeIndex>& nodes, Level level) const;

  // Whether so many replicas can be reached as a write of that level needs. `with_self`: this node's counts.
  bool reaches_enough(Level level, Partition partition, bool with_self = true) const;

  // While a partition's replicas change, the new ones must not decide anything before the old ones do so no more, and all that they
  // have decided is here: one of the old ones of which that is not known yet.
  std::optional<NodeIndex> still_deciding(const Replica& here) const;

  // "QUORUM needs 2 of the key's 3 replicas and 1 is reachable (not: n2, n3)"
  std::string too_few(Partition partition, Level level) const;

  // What is to be said of this node's replica while it is being rebuilt: "n1 began empty and has yet to catch up with the others"
  std::string being_rebuilt() const;

  // "n1's wall clock is 5003 ms ahead of most of those that it hears; the limit is 500 ms"
  std::string clock_off(Now now) const;
};

}  // namespace kv
