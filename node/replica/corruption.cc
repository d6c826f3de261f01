#include "node/replica/corruption.h"

#include <algorithm>

#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

// A peer that lacks more writes than this is no backup, and they are not examined.
constexpr std::uint64_t kMaxLookedAt = 10'000;

// True if, for every dot of the run, the log entry or the object is corrupt.
bool is_unreadable(const Replica& replica, const storage::View& view, const Clock::Run& run) {
  std::uint64_t lost = 0;
  bool is_any_readable = false;
  const absl::Status looked =
      replica.log().visit_readable(view, run, [&](Dot, const storage::LogEntry& entry) {
        is_any_readable =
            !absl::IsDataLoss(replica.read_uncached(view, entry.storage_key).status());
        ++lost;
        return !is_any_readable;
      });
  return !is_any_readable && (lost == run.last - run.first + 1 || absl::IsDataLoss(looked));
}

}  // namespace

bool is_backed_by(const Replica& replica, const storage::View& view, NodeIndex peer) {
  const Clock alone = replica.clock().minus(replica.peers().at(peer).durable);
  if (alone.count() > kMaxLookedAt) return false;
  // The key of a pruned dot is unknown, unless its entry was kept when the log was cut.
  bool is_named = true;
  for_each_dot(alone.intersect(replica.pruned()), [&](Dot dot) {
    const auto kept = view.get(Family::kLog, storage::log_key(replica.partition(), dot));
    is_named &= kept.ok() ? kept->has_value() : absl::IsDataLoss(kept.status());
  });
  return is_named &&
         std::all_of(alone.runs().begin(), alone.runs().end(),
                     [&](const Clock::Run& run) { return is_unreadable(replica, view, run); });
}

}  // namespace kv
