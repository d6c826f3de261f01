// ClusterInspector reports what the cores and disks of a simulated cluster hold, and changes nothing.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/core/testing/cluster_options.h"
#include "node/core/testing/disks.h"
#include "node/core/testing/key_places.h"
#include "node/core/testing/nodes.h"
#include "node/core/testing/wall_clocks.h"

namespace kv::sim {

class ClusterInspector {
 public:
  ClusterInspector(const ClusterOptions& options, const WallClocks& clocks, const Disks& disks,
                   const Nodes& nodes, const KeyPlaces& keys)
      : options_(options), clocks_(clocks), disks_(disks), nodes_(nodes), keys_(keys) {}

  CoreStatus status(std::size_t node) const;         // the sum of its shards
  ResourceUse resource_use(std::size_t node) const;  // of each kind, by the shard that holds most
  MaintenanceBacklog maintenance_backlog(std::size_t node) const;
  ReadCounters reads(std::size_t node) const;
  bool is_skewed(std::size_t node) const;  // by its own judgement
  // The replica there is neither damaged nor being rebuilt. The node is up and has one.
  bool is_fit(std::size_t node, Partition partition) const;
  bool is_catching_up(std::size_t node, Partition partition) const;  // see ReplicaInspector
  bool is_replica(std::size_t node, Partition partition) const;

  // Enough others that know what they have voted for are up and know the latest version.
  bool may_lose_voter(std::size_t node) const;
  bool remembers_votes(std::size_t node) const;
  bool is_settled() const;  // all members show the latest version, and nothing moves

  // As committed.
  storage::ReplicaState replica(std::size_t node, Partition partition) const;
  std::map<std::string, std::vector<Version>> objects(std::size_t node,
                                                      Partition partition) const;  // by storage key
  std::map<std::string, Object> whole_objects(std::size_t node, Partition partition) const;
  Object object(std::size_t node, const Place& place) const;  // empty: there is none
  // Objects with a context that should have been stripped. What no replica's clock names is no such: a token may name a
  // write that was lost with its disk, and that context stays.
  std::size_t contexts(std::size_t node) const;
  bool has_staged_pages(std::size_t node) const;    // of a repair
  std::size_t expired(std::size_t node) const;      // versions that have and are still there
  std::size_t forgettable(std::size_t node) const;  // requests that should have been forgotten
  std::optional<std::string> value(std::size_t node, const std::string& key) const;
  std::vector<NotedConflict> conflicts(std::size_t node) const;  // as noted, partition by partition
  std::size_t overdue_conflicts(std::size_t node) const;         // notes beyond their bounds

  // In what the replicas of a partition differ; empty: in nothing.
  std::string difference() const;
  bool clocks_are_equal() const;  // of the replicas of every partition
  // All is done and known to be done: no difference, no request or vote under way, every log empty, no debt, no marker and no
  // context left, and the notes of conflicts within their bounds.
  bool is_quiet() const;

 private:
  bool has_log(std::size_t node) const;  // some entry is stored, or some that was cut still matters

  const ClusterOptions& options_;
  const WallClocks& clocks_;
  const Disks& disks_;
  const Nodes& nodes_;
  const KeyPlaces& keys_;
};

}  // namespace kv::sim
