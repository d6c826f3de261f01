#include "jepsen-style-tests/simulation/judges/additions.h"

#include <algorithm>

#include "node/resolution/sums.h"

namespace kv::sim {

void Additions::forget(Dot dot) {
  const auto failed = key_of_.extract(dot);
  if (failed.empty()) return;
  keys_[failed.mapped()].additions.erase(dot);
  keys_[failed.mapped()].deletes.erase(dot);
}

void Additions::issued(const Delta& delta, const Clock& known) {
  const Dot dot = delta.version.dot;
  key_of_[dot] = delta.key;
  OfKey& key = keys_[delta.key];
  const bool is_delete = !delta.version.value.has_value() || is_reset(delta.version);
  std::map<Actor, std::uint64_t> superseded;
  for (const auto& [other, addition] : key.additions)  // ascending
    if (delta.context.contains(other)) superseded[other.actor] = other.counter;
  if (is_delete) {
    // A token may have seen what has not come here: then nobody can say how much it was.
    for (const auto& [actor, counter] : superseded)
      key.is_known &= known.contains({actor, counter}) || actor == dot.actor;
    key.deletes[dot] = std::move(superseded);
    return;
  }
  const auto before = superseded.find(dot.actor);
  Addition addition{sum_in(delta.version).number, {}};
  if (before != superseded.end()) addition.before = {dot.actor, before->second};
  key.additions[dot] = addition;
}

std::optional<FixedPoint> Additions::total(const std::string& storage_key,
                                           const Clock& clock) const {
  const auto found = keys_.find(storage_key);
  if (found == keys_.end()) return FixedPoint();
  const OfKey& key = found->second;
  if (!key.is_known) return std::nullopt;
  const auto is_deleted = [&](Dot dot) {
    return std::any_of(key.deletes.begin(), key.deletes.end(), [&](const auto& each) {
      const auto taken = each.second.find(dot.actor);
      return clock.contains(each.first) && taken != each.second.end() &&
             dot.counter <= taken->second;
    });
  };
  FixedPoint total;
  for (const auto& [dot, addition] : key.additions) {
    if (!clock.contains(dot) || is_deleted(dot)) continue;
    const auto before = key.additions.find(addition.before);
    total =
        total + addition.sum - (before == key.additions.end() ? FixedPoint() : before->second.sum);
  }
  return total;
}

}  // namespace kv::sim
