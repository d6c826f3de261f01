// What has happened to the replicas of a shard. The replicas add to it and the core consumes it, so
// that the core need not poll every replica in every step.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "node/base/time.h"
#include "node/base/types.h"
#include "node/replica/full_keys.h"

namespace kv {

struct ReplicaEvents {
  // The partitions that need Replica::flush(). A partition may be listed twice.
  std::vector<Partition> changed;
  std::size_t logged = 0;  // The number of entries added to dot logs.
  bool corrupt = false;    // Some replica has found that it is corrupt.

  // A strict key that has expired. No replica drops one by itself: a majority has to delete it.
  struct ToExpire {
    Partition partition;
    std::string key;
    WallMs expires;
    bool is_overdue;    // The key's coordinator should have deleted it by now.
    std::size_t bytes;  // The size of the value.
  };
  std::vector<ToExpire> to_expire;

  FullKeys full_keys;
};

}  // namespace kv
