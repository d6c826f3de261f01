// Giving up lost regions, and which topologies may follow each other afterwards.
//
// A recovery begins a *generation*. The lost side may still run, and may go on to later versions or
// to a generation of its own. So a topology lists the recoveries that led to it, and a node takes
// none whose list does not continue its own (docs/design/membership.md#giving-up-a-region).
//
// Pure functions, like those of plan.h.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "node/ring/topology.h"

namespace kv {

// The first version of the next generation. The regions' members are lost, and a plan moves their
// partitions to the others. It continues a plan that runs, and replaces one that has not begun.
// The regions that are left keep their replicas, and get more only if that makes fewer than three.
// Pins of the lost regions go to the region with the most replicas.
absl::StatusOr<Topology> recovered(const Topology& now, const std::set<std::string>& without,
                                   bool is_forced, std::int64_t wall_ms);

// The refusal of a recovery: `self` reaches this member of a region that it names, or is that member.
absl::Status not_lost(const Member& member, const std::string& self);

// Why such a node is rejected, and rejects its clients.
std::string given_up_with_region(const std::string& node);

constexpr std::uint64_t generation_of(std::uint64_t version) {
  return version / kVersionsPerGeneration;
}

// Null: it is no member, or is lost.
const Member* live_member(const Topology& topology, const std::string& id);

// Whether `later` has come through all recoveries of `earlier`.
bool descends_from(const Topology& later, const Topology& earlier);

// Whether two nodes with these topologies are on the same side of every recovery. One that was given
// up and added again may still have its old directory. Of the earlier one only the recoveries count.
bool may_exchange(const Topology& a, const std::string& id_a, const Topology& b,
                  const std::string& id_b);

// Whether the node `self`, which has `own`, goes on to `other`. A majority never yields to a
// generation that has given it up: a mistake on a few nodes must not end the cluster.
bool succeeds(const Topology& other, const Topology& own, const std::string& self);

}  // namespace kv
