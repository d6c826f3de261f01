// Owns the replicas of one shard, each with its keyspace, and the key cache that they share.
//
// It loads the replicas at the start, creates and releases them as the topology changes, and gives a
// replica a new actor whenever the old one might issue a dot twice. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <set>
#include <vector>

#include "absl/status/statusor.h"
#include "node/core/options.h"
#include "node/keyspace/keyspace.h"
#include "node/replica/peer_states.h"
#include "node/replica/replica.h"
#include "node/replica/requests/name_filter.h"
#include "node/storage/engine.h"

namespace kv {

class LocalReplicas {
 public:
  // All arguments outlive this object. `ring` is the shard's current topology, and `rng` draws actors.
  LocalReplicas(const CoreOptions& options, const Ring& ring, NodeIndex self,
                const storage::Engine& engine, Rng& rng)
      : options_(options),
        ring_(ring),
        self_(self),
        engine_(engine),
        rng_(rng),
        key_cache_(options.key_cache_bytes),
        filter_budget_(
            std::make_shared<FilterBudget>(FilterBudget{options.requests.filter_bytes})) {}
  LocalReplicas(const LocalReplicas&) = delete;
  LocalReplicas& operator=(const LocalReplicas&) = delete;

  // Callers may change the replicas, but not add or remove any.
  Replicas& replicas() { return replicas_; }
  ReplicaEvents& events() { return events_; }
  const ReplicaEvents& events() const { return events_; }
  KeyspaceEvents& keyspace_events() { return keyspace_events_; }
  const KeyspaceEvents& keyspace_events() const { return keyspace_events_; }
  KeyCache& key_cache() { return key_cache_; }
  const KeyCache& key_cache() const { return key_cache_; }
  // Returns the memory that the filters of request ids take.
  std::size_t request_filter_bytes() const { return filter_budget_->used; }
  // Returns the disk format that the replicas may write now.
  std::uint32_t format() const { return std::max(options_.format, ring_.format()); }

  // Loads the replicas, and returns whether the engine had a record of any. The flags are those of
  // Core::recover(). New actors go into `batch`, which must be durable before the first write.
  // So do the replicas that depend on the journal of another shard, which must not run before then.
  absl::StatusOr<bool> load(const storage::StoredJournal& journal, bool keep_actors,
                            bool is_same_disk, storage::WriteBatch& batch);

  // A partition that the node is to hold anew must start empty. This marks for erasure whatever is
  // left of such partitions of `next`, and returns the replicas that it had to release for that.
  std::set<Partition> prepare_for(const Ring& next);

  struct Changes {
    std::set<Partition> created;
    std::set<Partition> released;
  };
  // Creates, updates and releases replicas to match the topology, which has just replaced `before`.
  Changes follow_ring(const Ring& before, storage::WriteBatch& batch);

  // Returns true if the data of some partition is marked for erasure.
  bool has_leftovers() const { return !leftovers_.empty(); }
  // Erases that data. Nothing may read those partitions until the batch is committed.
  void erase_leftovers(storage::WriteBatch& batch);

  // Renews the replica's actor, with a warning, if a peer's clock `claims` has dots of that actor
  // which the replica lacks. That happens when the data directory has been rolled back.
  void guard_actor(Step& step, Replica& replica, const Clock& claims);

  // Tells the keyspaces how far the wall clock may be off, by which they end TTLs early.
  void set_clock_uncertainty(TimeDoubt doubt);
  // Does the same if that has changed. It is cheap enough for every step.
  void follow_clock(TimeDoubt doubt) {
    if (std::abs(doubt.other_clock_ms) != clock_uncertainty_ms_) set_clock_uncertainty(doubt);
  }
  // On a low disk, the keyspaces build no stored indexes.
  void set_low_disk(bool is_low);

  // Erases a corrupt replica, which starts again empty under a new actor.
  void discard(Partition partition, storage::WriteBatch& batch);

 private:
  // Adds a replica and its keyspace.
  Replica& add(Partition partition, storage::ReplicaState state,
               const std::vector<NodeIndex>& others);
  // Adds the replica whose state was stored at the start, or is empty if there was none.
  void restore(Partition partition, storage::ReplicaState state,
               const storage::StoredJournal& journal, bool keep_actors, bool is_same_disk,
               storage::WriteBatch& batch);
  // Adds an empty replica for a partition that is moving here.
  void create(Partition partition, const std::vector<NodeIndex>& others,
              storage::WriteBatch& batch);
  // Removes a replica from memory, and leaves its data on the disk.
  void release(Partition partition);
  // Bars the replica from voting on strict keys until it has recovered its votes from its peers.
  void forget_votes(Replica& replica) const;
  // Returns the partition's other holders, except those that were given up as lost.
  std::vector<NodeIndex> other_holders(Partition partition) const;
  // Returns true if the engine has the partition's replica record, or fails to tell.
  bool has_record(Partition partition) const;

  const CoreOptions& options_;
  const Ring& ring_;
  const NodeIndex self_;
  const storage::Engine& engine_;
  Rng& rng_;
  ReplicaEvents events_;
  KeyspaceEvents keyspace_events_;
  KeyCache key_cache_;
  std::shared_ptr<FilterBudget> filter_budget_;
  Replicas replicas_;
  Keyspaces keyspaces_;
  std::set<Partition> leftovers_;  // The partitions whose data is to be erased.
  std::int64_t clock_uncertainty_ms_ = 0;
};

}  // namespace kv
