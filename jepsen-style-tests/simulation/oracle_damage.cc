// What the oracle knows of damage: which replicas have some, and what may become of them.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "node/storage/keys.h"

namespace kv::sim {

void Oracle::rots(std::size_t node, storage::Family family, const std::string& key,
                  std::string_view value) {
  Rotten& here = rotten_[{partition_at_start(key), node}];
  if (family == storage::Family::kLog)
    here.log.add_run(storage::dots_in_log_value(storage::dot_of_log_key(key), value));
  else
    here.keys.insert(key.substr(storage::partition_prefix(Partition{}).size()));
}

// What a damaged replica held and no other ever did is lost: only what was damaged may be.
bool Oracle::discarded(std::size_t node, Partition partition) {
  const auto rotten = rotten_.extract({partition, node});
  if (rotten.empty() && cluster_->nodes().has_reformed()) {
    left(node, partition);
    return false;
  }
  if (rotten.empty())
    violate(Check::kOnlyCopyKept, absl::StrCat("n", node + 1, " discarded partition ",
                                               partition.value, ", which was not damaged"));
  Clock lost = replace(node, partition, {});
  Clock alone = lost;
  for (const NodeIndex other : cluster_->ring().replicas(partition)) {
    if (other.value == node) continue;
    alone = alone.minus(mirror(other.value, partition).clock)
                .minus(mirror(other.value, partition).lost);
    lost = lost.minus(mirror(other.value, partition).clock);
  }
  forgotten_[partition].join(lost);
  for_each_dot(alone, [&](Dot dot) {
    const auto written = writes_.find(dot);
    if (rotten.empty() || written == writes_.end() || rotten.mapped().log.contains(dot) ||
        rotten.mapped().keys.contains(*written->second.key->name))
      return;
    violate(Check::kOnlyCopyKept,
            absl::StrCat("n", node + 1, " discarded ", to_string(dot),
                         ", which no other replica ever had and which was not damaged"));
  });
  lost_something_ = lost_a_disk_ = true;
  drop_holders(node);
  conflicts_.dropped_with(node,
                          [&](const std::string& key) { return partition_of(key) == partition; });
  return true;
}

std::uint32_t Oracle::holders_of(Partition partition) const {
  std::uint32_t holders = 0;
  for (const NodeIndex node : cluster_->ring().holders(partition)) holders |= 1U << node.value;
  return holders;
}

// The partition is held by others. They have all that was there, and what was acknowledged is acknowledged by them.
void Oracle::left(std::size_t node, Partition partition) {
  Clock alone = replace(node, partition, {});
  if (alone.empty()) return;
  for (std::size_t other = 0; other < cluster_->size(); ++other)
    if (other != node)
      alone = alone.minus(mirror(other, partition).clock).minus(mirror(other, partition).lost);
  // Two kinds of dot may vanish, because no client was told that they are stored. One is a proposal
  // for a strict key that no other replica has voted for. The other is a replica's own copy of a
  // value that a late attempt had hidden: the remaining replicas make such a copy themselves.
  const auto is_copy = [&](const Written& copy) {
    const auto& times = copy.key->issued;
    if (std::count(times.begin(), times.end(), Hlc{copy.hlc.bits - 1}) == 0) return false;
    for (const auto& [dot, original] : writes_)
      if (original.key == copy.key && original.value == copy.value && !alone.contains(dot))
        return true;
    return false;
  };
  Clock dispensable;
  for_each_dot(alone, [&](Dot dot) {
    const auto written = writes_.find(dot);
    if (written == writes_.end()) {  // The commit that made it has also superseded it.
      if (made_again_.contains(dot)) dispensable.add(dot);
      return;
    }
    if (storage::is_strict(*written->second.key->name) ||
        (!attempts_.contains(dot) && is_copy(written->second)))
      dispensable.add(dot);
  });
  alone = alone.minus(dispensable);
  if (!alone.empty() && !lost_a_disk_)
    violate(Check::kOnlyCopyKept,
            absl::StrCat("partition ", partition.value, " left n", node + 1, " with ",
                         to_string(alone), ", which nobody else has"));
  for (auto& [name, key] : keys_) {
    if (key.partition != partition) continue;
    for (Acknowledged& one : key.acknowledged) {
      if ((one.holders >> node & 1U) == 0) continue;
      one.holders &= ~(1U << node);
      for (std::size_t other = 0; other < cluster_->size(); ++other)
        if (other != node && mirror(other, partition).clock.contains(one.dot))
          one.holders |= 1U << other;
      one.degraded |= one.holders == 0;
    }
  }
  conflicts_.dropped_with(node,
                          [&](const std::string& key) { return partition_of(key) == partition; });
}

bool Oracle::is_rotten_beside(std::size_t node, Partition partition) const {
  return std::any_of(rotten_.begin(), rotten_.end(), [&](const auto& where) {
    return where.first.first == partition && where.first.second != node;
  });
}

bool Oracle::is_rotten(Partition partition) const {
  return std::any_of(rotten_.begin(), rotten_.end(),
                     [&](const auto& where) { return where.first.first == partition; });
}

bool Oracle::is_rotten_on(std::size_t node) const {
  return std::any_of(rotten_.begin(), rotten_.end(),
                     [&](const auto& where) { return where.first.second == node; });
}

bool Oracle::is_rotten_beside(std::size_t node) const {
  for (std::uint32_t p = 0; p < cluster_->ring().all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (cluster_->inspect().is_replica(node, partition) && is_rotten_beside(node, partition))
      return true;
  }
  return false;
}

}  // namespace kv::sim
