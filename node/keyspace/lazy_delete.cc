#include "node/replica/ending.h"

#include <algorithm>

#include "node/resolution/sums.h"

namespace kv {

void Hidden::join(const Hidden& other) {
  seen.join(other.seen);
  expired = std::max(expired, other.expired);
}

bool Hidden::has(const Policy& policy, const Version& version) const {
  if (is_reset(version)) return false;  // it speaks of sums that were not seen
  if (seen.contains(version.dot)) return true;
  // Another node went on with a sum until the key expired: that holds all that was added before.
  if (!policy.adds() || version.hlc.wall_ms() >= expired.ms) return false;
  const std::uint64_t began = sum_in(version).began;
  return began > 0 && seen.contains({version.dot.actor, began});
}

Clock Hidden::dots_in(const Policy& policy, const Object& object) const {
  Clock dots;
  for (const Version& version : object.versions)
    if (has(policy, version)) dots.add(version.dot);
  return dots;
}

void Hidden::erase_from(const Policy& policy, Object& object) const {
  if (empty()) return;
  std::erase_if(object.versions, [&](const Version& version) { return has(policy, version); });
}

}  // namespace kv
