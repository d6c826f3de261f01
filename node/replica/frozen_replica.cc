#include "node/replica/frozen_replica.h"

#include <string>
#include <vector>

#include "node/storage/keys.h"

namespace kv {

FrozenReplica::FrozenReplica(const Replica& replica, const storage::Engine& engine,
                             const storage::WriteBatch& batch)
    : stored_(engine.snapshot()),
      replica_(std::make_unique<Replica>(replica.partition(), replica.state(),
                                         std::vector<NodeIndex>{})) {
  replica_->use_format(1, replica.voted_format());
  replica_->requests() = replica.requests();  // Both share the filters.
  const std::string prefix = storage::partition_prefix(replica.partition());
  for (const auto& [key, change] : batch.changes()) {
    const auto& [family, name] = key;
    // In the meta family, a letter precedes the partition.
    if (!name.substr(family == storage::Family::kMeta ? 1 : 0).starts_with(prefix)) continue;
    if (change.value.has_value())
      uncommitted_.put(family, name, *change.value);
    else
      uncommitted_.erase(family, name);
  }
  replica.log().copy_open_groups(uncommitted_);
}

}  // namespace kv
