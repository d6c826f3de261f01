// Tells whether the disk has room for the repair of a partition with transactional keys.
#pragma once

#include <functional>

#include "node/base/time.h"
#include "node/base/types.h"

namespace kv {

struct RepairSpace {
  bool is_low = false;
  Instant full_until{};  // Nothing can be stored before this time.
  // Returns true if the partition can serve no commands without a repair, which may then use some of
  // the reserve of a low disk. May be null.
  std::function<bool(Partition)> is_essential{};

  bool allows(Partition partition) const {
    return !is_low || (is_essential != nullptr && is_essential(partition));
  }
};

}  // namespace kv
