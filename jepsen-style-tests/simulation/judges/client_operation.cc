#include "jepsen-style-tests/simulation/judges/client_operation.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace kv::sim {

UnfitReplicas unfit_replicas(const Cluster& cluster, Partition partition) {
  UnfitReplicas replicas;
  for (const NodeIndex node : cluster.ring().replicas(partition)) {
    if (!cluster.nodes().is_up(node.value) || cluster.inspect().is_fit(node.value, partition))
      continue;
    const storage::ReplicaState state = cluster.inspect().replica(node.value, partition);
    replicas.insert(
        {node.value, cluster.nodes().incarnation(node.value), state.actor, state.rebuilding});
  }
  return replicas;
}

std::optional<std::pair<Hlc, Dot>> greatest_version(const ReadItem& item) {
  std::optional<std::pair<Hlc, Dot>> seen;
  for (const Version& version : item.versions)
    seen = std::max(seen, std::optional(std::pair{version.hlc, version.dot}));
  return seen;
}

std::string in_words(const WriteResult& result) {
  switch (result.outcome) {
    case kv::Outcome::kApplied:
      return absl::StrCat("ok, ", result.acks, " acks");
    case kv::Outcome::kNotApplied:
      return absl::StrCat("not applied: ", result.message);
    default:
      return absl::StrCat("unknown: ", result.message);
  }
}

}  // namespace kv::sim
