// Whether a replica's record has changed since it was last stored. Not thread-safe.
#pragma once

#include <utility>

#include "node/base/types.h"
#include "node/replica/replica_events.h"

namespace kv {

class DirtyMark {
 public:
  // `events` may be null; otherwise it must outlive this object.
  DirtyMark(Partition partition, ReplicaEvents* events) : partition_(partition), events_(events) {}

  // Sets the mark, and asks the shard to flush the replica if it was not set.
  void set() {
    if (!std::exchange(is_set_, true) && events_ != nullptr) events_->changed.push_back(partition_);
  }
  // Clears the mark, and returns whether it was set.
  bool take() { return std::exchange(is_set_, false); }

 private:
  Partition partition_;
  ReplicaEvents* events_;
  bool is_set_ = false;
};

}  // namespace kv
