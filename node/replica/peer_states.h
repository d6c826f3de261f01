// What a shard knows about the other nodes: which are connected, which are in its region, and what
// their wall clocks show. From that it tells whether enough replicas of a partition can be reached.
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

// The ring must outlive this object. Not thread-safe: one shard owns it.
struct PeerStates {
  const Ring& ring;
  const NodeIndex self;
  std::vector<bool> up;     // Whether each node is connected, by NodeIndex. True for this node.
  SkewGuard clocks;         // Compares this node's wall clock with those of connected peers.
  std::string put_aside{};  // Where this node's corrupt data was set aside, or "".

  PeerStates(const Ring& the_ring, NodeIndex me, std::int64_t max_clock_skew_ms)
      : ring(the_ring), self(me), up(the_ring.nodes().size(), false), clocks(max_clock_skew_ms) {
    up[me.value] = true;
    follow_members({});
  }

  // True if the node is connected and a member. A node that has left or was given up is never up, not
  // even this one.
  bool is_up(NodeIndex node) const { return up[node.value] && ring.is_member(node); }

  // True if the node is in this node's region.
  bool is_near(NodeIndex node) const { return ring.is_near(node, self); }

  // Returns the level to use. Without regions LOCAL becomes QUORUM, which older releases understand.
  Level effective(Level level) const {
    return level == Level::kLocal && !ring.has_regions() ? Level::kQuorum : level;
  }

  // Returns an empty quorum for a request that this node coordinates.
  Quorum quorum(Partition partition, Level level, Durability durability = Durability::kOs) const {
    return {ring, partition, level, durability, self};
  }

  // Returns all other nodes that are up.
  std::vector<NodeIndex> connected_peers() const;

  // Tells `clocks` who the members are. It forgets that this node's clock was outvoted, if too few are
  // left to vote again.
  void follow_members(Now now);

  // Returns the partition's replicas that are up: this node first, then in order of preference.
  std::vector<NodeIndex> reachable(Partition partition) const;
  // Returns how many of those count towards the level.
  std::size_t count_reachable(Partition partition, Level level = Level::kAll) const;

  // Moves the nodes of this region to the front, and at LOCAL removes the others. Keeps the order otherwise.
  void prefer_near(std::vector<NodeIndex>& nodes, Level level) const;

  // True if enough replicas are up for a write at this level. This node counts only if `with_self`.
  bool reaches_enough(Level level, Partition partition, bool with_self = true) const;

  // While a partition moves, its new replicas must not decide anything until the old ones have stopped
  // and their writes have arrived. Returns an old replica that `here` still waits for, if any.
  std::optional<NodeIndex> still_deciding(const Replica& here) const;

  // Returns the error text for a level that cannot be reached, such as
  // "QUORUM needs 2 of the key's 3 replicas and 1 is reachable (not: n2, n3)"
  std::string too_few(Partition partition, Level level) const;

  // Returns the error text for a local replica that is rebuilding.
  std::string being_rebuilt() const;

  // Returns the error text for a skewed clock, such as
  // "n1's wall clock is 5003 ms ahead of most of those that it hears; the limit is 500 ms"
  std::string clock_off(Now now) const;
};

}  // namespace kv
