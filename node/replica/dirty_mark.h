// How much of a replica must be stored with the next commit. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>

#include "node/base/types.h"
#include "node/replica/replica_events.h"

namespace kv {

class DirtyMark {
 public:
  enum class Level : std::uint8_t {
    kClean,
    kJournal,  // Only new dots and the counts have changed, which the journal can store.
    kRecord,   // The replica record must be written.
  };

  // `events` may be null; otherwise it must outlive this object.
  DirtyMark(Partition partition, ReplicaEvents* events) : partition_(partition), events_(events) {}

  // Raises the mark, and asks the shard to flush the replica if it was clean.
  void set(Level level = Level::kRecord) {
    if (level_ == Level::kClean && events_ != nullptr) events_->changed.push_back(partition_);
    level_ = std::max(level_, level);
  }
  Level level() const { return level_; }
  void clear() { level_ = Level::kClean; }

 private:
  Partition partition_;
  ReplicaEvents* events_;
  Level level_ = Level::kClean;
};

}  // namespace kv
