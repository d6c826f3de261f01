#include "node/keyspace/deletes/lazy_delete.h"

#include <algorithm>
#include <utility>

#include "node/resolution/sums.h"

namespace kv {

void Hidden::join(const Hidden& other) {
  seen.join(other.seen);
  expired = std::max(expired, other.expired);
  horizon = std::max(horizon, other.horizon);
}

bool Hidden::has(const Policy& policy, const Version& version) const {
  if (is_reset(version)) return false;  // It may apply to sums that the delete had not seen.
  if (version.hlc < horizon || seen.contains(version.dot)) return true;
  // A sum that another node continued until the key expired includes the increments that were seen.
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

LazyDelete LazyDelete::decode(std::string storage_key, const Object& object) {
  LazyDelete result{std::move(storage_key)};
  for (const Version& version : object.versions) {
    const LazyDeleteWrite& write = result.writes.emplace_back(decode_lazy_delete(version));
    result.dots.add(version.dot);
    result.at = std::max(result.at, write.at);
    result.is_provisional |= write.is_provisional();
  }
  return result;
}

bool LazyDelete::is_by(Actor actor) const {
  return std::any_of(dots.runs().begin(), dots.runs().end(),
                     [&](const Clock::Run& run) { return run.actor == actor; });
}

Hidden LazyDelete::final_by(Actor actor) const {
  Hidden all;
  for (const LazyDeleteWrite& write : writes)
    if (!write.is_provisional() && write.dot.actor == actor) all.join(write.hidden);
  return all;
}

}  // namespace kv
