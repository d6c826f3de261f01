// Decides when a shard asks for a sync of the disk, and remembers which writes that sync covers.
//
// Only one sync runs at a time. All commits made while it runs share the next one.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <set>

#include "node/base/flat_map.h"
#include "node/base/time.h"
#include "node/replica/replica.h"

namespace kv {

class SyncScheduler {
 public:
  // A change that nobody waits for is synced after `interval_ms`.
  explicit SyncScheduler(std::int64_t interval_ms) : interval_ms_(interval_ms) {}

  // Records that the partition's replica has changed, so that the next sync must cover it.
  void mark_unsynced(Partition partition) { unsynced_.insert(partition); }
  // Makes the next sync start as early as possible, because a request waits for the disk.
  void hurry() { is_urgent_ = true; }

  // Returns true if the caller must start a sync after committing the current batch.
  // `has_unsynced_votes` forces an urgent sync even if no replica has changed.
  bool start_if_due(const Replicas& replicas, bool has_unsynced_votes, Instant now);
  // Ends the running sync, and returns the replica clocks that it has made durable.
  FlatMap<Partition, Clock> finish();
  // Returns when start_if_due() must be called again, or kNever.
  Instant next_wake() const { return is_running_ ? kNever : due_at_; }

  // The replica has started again empty, so the running sync says nothing about it.
  void on_discarded(Partition partition) { syncing_.erase(partition); }
  // The shard no longer holds the partition.
  void forget(Partition partition);

 private:
  const std::int64_t interval_ms_;
  std::set<Partition> unsynced_;       // The partitions changed since the last sync started.
  FlatMap<Partition, Clock> syncing_;  // The clocks that the running sync covers.
  bool is_running_ = false;
  bool is_urgent_ = false;
  Instant due_at_ = kNever;
};

}  // namespace kv
