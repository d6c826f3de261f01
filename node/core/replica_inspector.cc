#include "node/core/replica_inspector.h"

#include <algorithm>
#include <iterator>
#include <limits>

namespace kv {

bool ReplicaInspector::is_in_sync(Partition partition) const {
  const auto here = replicas_.find(partition);
  return here != replicas_.end() && here->second.is_in_sync();
}

bool ReplicaInspector::is_catching_up(Partition partition) const {
  const auto here = replicas_.find(partition);
  return here != replicas_.end() && here->second.is_catching_up();
}

std::vector<ReplicaClocks> ReplicaInspector::clocks() const {
  // A corrupt replica can no longer read all that its clock names.
  const std::uint64_t unlike_others = Clock{
      {Actor{std::numeric_limits<std::uint64_t>::max()},
       peer_states_.self.value + 1ULL}}.digest();
  std::vector<ReplicaClocks> all;
  for (const auto& [partition, replica] : replicas_)
    if (replica.is_corrupt())
      all.push_back({partition, unlike_others, unlike_others});
    else
      all.push_back({partition, replica.clock().digest(), replica.durable().digest()});
  return all;
}

std::optional<HeldDot> ReplicaInspector::find(Dot dot) const {
  for (const auto& [partition, replica] : replicas_)
    if (!replica.is_corrupt() && replica.clock().contains(dot))
      return HeldDot{partition, replica.durable().contains(dot)};
  return std::nullopt;
}

std::vector<HeldClock> ReplicaInspector::held_clocks() const {
  std::vector<HeldClock> held;
  for (const auto& [partition, replica] : replicas_) held.push_back({partition, replica.clock()});
  return held;
}

bool ReplicaInspector::is_backed(const HeldClock& held, Level level) const {
  const auto here = replicas_.find(held.partition);
  if (here == replicas_.end()) return true;
  const auto has_it = [&](NodeIndex node) {
    const auto peer = here->second.peers().find(node);
    return peer != here->second.peers().end() && peer_states_.is_up(node) &&
           peer->second.is_in_sync && peer->second.applied.covers(held.clock);
  };
  return peer_states_.quorum(held.partition, level).would_suffice(has_it);
}

absl::StatusOr<Object> ReplicaInspector::object(Partition partition, const std::string& key) const {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end()) return absl::NotFoundError("the key has left this node");
  const storage::WriteBatch none;
  return here->second.read(storage::View(engine_, none), key);
}

absl::StatusOr<std::vector<NotedConflict>> ReplicaInspector::conflicts() const {
  const storage::WriteBatch none;
  std::vector<NotedConflict> all;
  for (const auto& [partition, replica] : replicas_) {
    auto found = read_conflicts(storage::View(engine_, none), partition);
    if (!found.ok()) return found.status();
    std::move(found->begin(), found->end(), std::back_inserter(all));
  }
  return all;
}

}  // namespace kv
