// The timelines of a shard's replicas, by which an unacknowledged command either takes effect before
// the next primary's commands or is rolled back (replica_timeline.h).
//
// They apply to a partition with three replicas that is not moving, in a cluster of format 3 without
// regions. Such a partition leaves timeline 0 with its first command above ONE. All other partitions stay
// in timeline 0, where all writes merge. Not thread-safe: one shard owns it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "node/base/rng.h"
#include "node/primary/failover/replica_timeline.h"

namespace kv {

class Timelines {
 public:
  // `peer_states`, `replicas` and `host` outlive this object. A rollback asks for its keys by name if they
  // take at most `max_key_bytes`.
  Timelines(const PeerStates& peer_states, Replicas& replicas, PrimaryHost& host,
            std::size_t max_key_bytes, Rng rng)
      : context_{peer_states, host, max_key_bytes}, replicas_(replicas), rng_(rng) {}

  // Reads the records of the loaded replicas, and adds those that change to `batch`. `is_same_disk` is
  // false if the disk was replaced or restored. A corrupt record counts as a lost one.
  absl::Status load(const storage::Engine& engine, bool is_same_disk, storage::WriteBatch& batch);

  // Gives these partitions a record, if they have none. A replica without one cannot be told from one
  // that has lost its disk, so the replicas should meet before any of them fails. Call it after load()
  // and on_new_ring().
  void prepare(const std::set<Partition>& partitions);
  // Call it for each command of a sharded database. If `used` has no record yet, prepares all of the
  // shard's partitions over which such a database is spread.
  void prepare_sharded(Partition used);

  // ---- Commands ----

  // Returns true if the primary may execute a command above ONE. Otherwise it starts to open a
  // timeline, and the command must ask again later.
  bool may_serve(Partition partition);
  // Returns the dots that peers have reported as withheld_dots(). Commands need not wait for them.
  Clock withheld_by_peers(Partition partition) const;
  // Must be called before a command that writes, or reads above ONE, starts on this replica.
  // `may_be_rolled_back` says that it is answered only once a second replica has all that it wrote
  // and saw. After any other command, nothing that this replica holds is rolled back.
  void note_command(Partition partition, bool may_be_rolled_back);

  // ---- Events ----

  // Returns false if the message brings writes from another timeline, and must be dropped.
  bool admits(NodeIndex from, const Message& message);
  // `version` is the version of the sender's topology.
  void on_status(NodeIndex from, Partition partition, TimelineStatus status, std::uint64_t version);
  void on_connection_changed(NodeIndex peer);
  // Nothing is stored before `full_until`.
  void set_disk(bool is_low, Instant full_until);
  // Resets each partition whose set of replicas has changed to timeline 0.
  void on_new_ring(Step& step);
  // The shard no longer holds the partition.
  void forget(Partition partition) {
    by_partition_.erase(partition);
    dormant_.erase(partition);
  }

  // ---- The end of a group of events ----

  // Takes the protocol's next steps. It may leave exchanges in the step's outbox.
  void advance(Step& step);
  Instant next_wake() const;
  // Adds the changed records to the batch, and marks the outgoing writes with their timeline. Call
  // it after the last change and the last push. Returns true if a record waits for a sync.
  bool flush(Step& step);
  void on_sync_begun();
  void on_synced();

  // Returns how many writes this shard has rolled back since it started.
  std::uint64_t rolled_back_writes() const { return context_.rolled_back_writes; }

 private:
  struct Seating {
    std::array<NodeIndex, kSeats> nodes;
    std::uint64_t digest;
  };
  // Returns nullopt if timelines do not apply to the partition.
  std::optional<Seating> seating_of(Partition partition) const;
  ReplicaTimeline& add(Partition partition, const Seating& seating, storage::TimelineRecord record);
  // Returns null if timelines do not apply to the partition.
  ReplicaTimeline* find_or_add(Partition partition);

  TimelineContext context_;
  Replicas& replicas_;
  Rng rng_;
  std::map<Partition, ReplicaTimeline> by_partition_;
  std::map<Partition, ReplicaTimeline> dormant_;  // Kept apart, so that they cost a commit nothing.
  Instant full_until_{};
};

}  // namespace kv
