#include "node/keyspace/deletes/lazy_delete.h"

#include <algorithm>
#include <utility>

#include "node/keyspace/layout/key_layout.h"
#include "node/resolution/sums.h"

namespace kv {
namespace {

enum class Standing { kHolds, kUndecided, kVoid };

// Returns whether a provisional write holds. `all` are the writes in the same leaf.
Standing standing_of(const LazyDeleteWrite& write, const std::vector<LazyDeleteWrite>& all,
                     const Object& expiries, const Clock& clock) {
  const auto cause = std::find_if(expiries.versions.begin(), expiries.versions.end(),
                                  [&](const Version& each) { return each.dot == *write.expiry; });
  if (cause == expiries.versions.end())
    return clock.contains(*write.expiry) || expiries.context.contains(*write.expiry)
               ? Standing::kVoid
               : Standing::kUndecided;
  Standing standing = Standing::kHolds;
  for (const Version& other : expiries.versions) {
    if (write.hidden.seen.contains(other.dot) || !is_earlier(*cause, other)) continue;
    // A cancellation applies only to an expiry that is stored in the string itself.
    const bool cancels = layout::expiry_ms(other.value.value_or("")) == 0;
    if (cancels && cause->until.ms == 0) continue;
    const bool is_of_recreated_key =
        std::any_of(all.begin(), all.end(), [&](const LazyDeleteWrite& known) {
          return known.dot.actor == other.dot.actor && known.dot.counter < other.dot.counter &&
                 known.at >= write.hidden.expired;
        });
    if (is_of_recreated_key) continue;
    if (clock.base(other.dot.actor) >= other.dot.counter) return Standing::kVoid;
    // Earlier writes of that actor are missing, and its own lazy delete may be among them.
    standing = Standing::kUndecided;
  }
  return standing;
}

}  // namespace

void Hidden::join(const Hidden& other) {
  seen.join(other.seen);
  expired = std::max(expired, other.expired);
}

bool Hidden::has(const Policy& policy, const Version& version) const {
  if (is_reset(version)) return false;  // It may apply to sums that the delete had not seen.
  if (seen.contains(version.dot)) return true;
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

void LazyDelete::evaluate(const Object& expiries, const Clock& clock) {
  holding.reset();
  is_undecided = false;
  for (const LazyDeleteWrite& write : writes) {
    if (!write.is_provisional()) continue;
    const Standing standing = standing_of(write, writes, expiries, clock);
    is_undecided |= standing == Standing::kUndecided;
    const bool is_later = !holding.has_value() || write.hidden.expired > holding->hidden.expired;
    if (standing != Standing::kVoid && is_later) holding = write;
  }
  // If the key has expired at a later time, the writes for all earlier times apply too.
  hidden = {};
  for (const LazyDeleteWrite& write : writes)
    if (!write.is_provisional() ||
        (holding.has_value() && write.hidden.expired <= holding->hidden.expired))
      hidden.join(write.hidden);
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
