#include "node/api/resp/cluster/slot_map.h"

#include <algorithm>
#include <map>
#include <utility>

#include "node/base/check.h"
#include "proto/shared/hash_slot.h"

namespace kv {

SlotMap::SlotMap(const Ring& ring, std::vector<Node> nodes)
    : topology_version_(ring.version()), nodes_(std::move(nodes)) {
  std::vector<std::size_t> reachable;
  std::map<NodeIndex, std::size_t> by_index;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    if (!nodes_[i].is_reachable) continue;
    reachable.push_back(i);
    if (const auto index = ring.find(nodes_[i].name); index.has_value()) by_index[*index] = i;
  }
  KV_CHECK(!reachable.empty(), "a slot map needs a reachable node");

  owners_.reserve(ring.partitions());
  for (std::uint32_t number = 0; number < ring.partitions(); ++number) {
    const auto& replicas = ring.replicas(Partition{static_cast<std::uint16_t>(number)});
    const auto first =
        std::ranges::find_if(replicas, [&](NodeIndex node) { return by_index.contains(node); });
    owners_.push_back(first != replicas.end() ? Owner{by_index.at(*first), true}
                                              : Owner{reachable[number % reachable.size()], false});
  }
}

std::vector<SlotMap::Range> SlotMap::ranges() const {
  const std::int64_t width = kHashSlots / partitions();
  std::vector<Range> all;
  std::int64_t next = 0;
  for (const Owner& each : owners_) {
    if (all.empty() || all.back().owner != each.node) all.push_back({next, next, each.node});
    next += width;
    all.back().last = next - 1;
  }
  return all;
}

}  // namespace kv
