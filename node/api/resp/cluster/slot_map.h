// SlotMap: which node of this region cluster clients are sent to for each hash slot. Immutable.
//
// Each partition is one range of slots. Its *owner* is its first reachable replica in the region,
// which is also where the partition's primary settles. An owner forwards commands while another node
// is the primary, so a wrong map costs time and never correctness.
//
// A node always reaches itself, so a replica never names an owner behind itself in the preference
// list. Redirections therefore cannot loop when nodes disagree about who is reachable.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "node/api/resp/cluster/primary_finder.h"
#include "node/ring/ring.h"

namespace kv {

class SlotMap {
 public:
  using Node = PrimaryFinder::Node;
  struct Range {
    std::int64_t first = 0;
    std::int64_t last = 0;
    std::size_t owner = 0;  // An index into nodes().
  };

  // `nodes` are the nodes of one region that have a Redis address, in the same order at all of them.
  // At least one must be reachable. `ring` must not change during the call.
  SlotMap(const Ring& ring, std::vector<Node> nodes);

  std::uint64_t topology_version() const { return topology_version_; }
  const std::vector<Node>& nodes() const { return nodes_; }
  std::uint32_t partitions() const { return static_cast<std::uint32_t>(owners_.size()); }
  const Node& owner(std::uint32_t partition) const { return nodes_[owners_.at(partition).node]; }
  // Returns false if the region has no reachable replica of the partition. Clients need a node for
  // every slot, so owner() is then another reachable node, and nobody redirects to it.
  bool is_at_replica(std::uint32_t partition) const { return owners_.at(partition).is_replica; }

  // Returns all slots in ascending order. Adjacent partitions with one owner form one range.
  std::vector<Range> ranges() const;

 private:
  struct Owner {
    std::size_t node = 0;
    bool is_replica = false;
  };

  std::uint64_t topology_version_;
  std::vector<Node> nodes_;
  std::vector<Owner> owners_;
};

}  // namespace kv
