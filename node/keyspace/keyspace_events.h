// What the keyspaces of one shard report to the layers above them. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/types.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/leaf_watch.h"

namespace kv {

struct KeyspaceEvents {
  // Passes changes of leaves on to key counts, size limits and blocked clients.
  LeafWatch leaves;
  // Tells all three that any leaf of the key with this prefix may have become hidden or visible.
  void note_change_of_key(Partition partition, std::string_view prefix) {
    for (const char kind : layout::kOrdered) leaves.note(layout::ordered_prefix(prefix, kind));
    if (leaves.meter() != nullptr) leaves.meter()->on_change_of_key(partition, prefix);
  }

  // A key or hash field that garbage collection found to have expired.
  struct Expired {
    Partition partition;
    std::string expiry;  // The storage key of the key's or field's expiry leaf.
    // True if this replica set the expiry. Otherwise the one that did is late in deleting the key.
    bool is_own;
  };
  // `expired` is filled only while `wants_expired` is true. Its consumer clears it.
  bool wants_expired = false;
  std::vector<Expired> expired;

  // The number of expired keys that garbage collection has deleted since the start.
  std::uint64_t expired_keys = 0;
};

}  // namespace kv
