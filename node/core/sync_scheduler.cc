#include "node/core/sync_scheduler.h"

#include <utility>

#include "node/base/check.h"
#include "node/base/simulation.h"

namespace kv {

bool SyncScheduler::start_if_due(const Replicas& replicas, bool has_unsynced_votes, Instant now) {
  if (unsynced_.empty() && !has_unsynced_votes) {
    is_urgent_ &= is_running_;  // Nothing is new, so a request can only wait for the running sync.
    due_at_ = kNever;
    return false;
  }
  is_urgent_ |= has_unsynced_votes;
  if (KV_PLANTED(kDebtNeverSynced) && !is_urgent_) return false;
  if (is_urgent_ && is_running_) KV_MARK(kSyncShared);
  if (due_at_ == kNever) due_at_ = after_ms(now, interval_ms_);
  if (is_running_ || (!is_urgent_ && due_at_ > now)) return false;
  for (const Partition partition : unsynced_) syncing_[partition] = replicas.at(partition).clock();
  unsynced_.clear();
  is_urgent_ = false;
  due_at_ = kNever;
  is_running_ = true;
  return true;
}

FlatMap<Partition, Clock> SyncScheduler::finish() {
  KV_CHECK(is_running_, "a sync that ends had begun");
  is_running_ = false;
  return std::exchange(syncing_, {});
}

void SyncScheduler::forget(Partition partition) {
  unsynced_.erase(partition);
  syncing_.erase(partition);
}

}  // namespace kv
