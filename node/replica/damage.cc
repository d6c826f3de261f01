// What becomes of a replica whose part of the disk is damaged.
//
// It has a disk that answers what it was given, or that it does not know: so nothing that was read so far is wrong. But it can
// no longer tell which keys it holds, and it cannot take part in what is to come. What it still does is hand over: the pages
// of its log leave out what cannot be read. Once some other replica, itself not damaged, has all the rest, nothing is lost by
// starting anew. As long as there is none this may be the only copy: it stays, and serves nothing. The other one may be under
// reconstruction: if it waited for what this one cannot read, and this one for it to end that, neither would ever serve again.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/replica/replica.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

constexpr std::uint64_t kMaxLookedAt = 10'000;  // writes at once that nobody else is known to have

}  // namespace

absl::Status Replica::noted(absl::Status status) const {
  if (absl::IsDataLoss(status) && damage_.empty()) {
    damage_ = std::string(status.message());
    if (news_ != nullptr) news_->damaged = true;
  }
  return status;
}

void Replica::note_fit(NodeIndex peer, bool is_fit, Instant now, bool is_rebuilding) {
  const auto it = peers_.find(peer);
  KV_CHECK(it != peers_.end(), "only replicas of the partition are noted");
  it->second.fit_at = is_fit ? std::optional(now) : std::nullopt;
  it->second.sound_at = is_fit || is_rebuilding ? std::optional(now) : std::nullopt;
  it->second.is_fit = is_fit;
}

bool Replica::is_backed_by(const storage::View& view, NodeIndex peer) const {
  const Clock alone = state_.clock.minus(peers_.at(peer).durable);
  if (alone.count() > kMaxLookedAt) return false;
  // Of what was cut only single entries are left. Of the others nobody knows what they were.
  bool is_named = true;
  for_each_dot(alone.intersect(state_.pruned), [&](Dot dot) {
    const auto kept = view.get(Family::kLog, storage::log_key(partition_, dot));
    is_named &= kept.ok() ? kept->has_value() : absl::IsDataLoss(kept.status());
  });
  return is_named && std::all_of(alone.runs().begin(), alone.runs().end(),
                                 [&](const Clock::Run& run) { return is_unreadable(view, run); });
}

// Of each of these dots, the entry of the log or the object is damaged.
bool Replica::is_unreadable(const storage::View& view, const Clock::Run& run) const {
  std::uint64_t lost = 0;  // objects
  bool is_any_readable = false;
  const absl::Status looked =
      log_.visit_readable(view, run, [&](Dot, const storage::LogEntry& entry) {
        const std::string key = storage::object_key(partition_, entry.storage_key);
        is_any_readable = !absl::IsDataLoss(read_stored(view, key).status());
        ++lost;
        return !is_any_readable;
      });
  return !is_any_readable && (lost == run.last - run.first + 1 || absl::IsDataLoss(looked));
}

void erase_partition(storage::WriteBatch& batch, Partition partition) {
  const std::string from = storage::partition_prefix(partition);
  const std::string to = storage::partition_end(partition);
  batch.erase_range(Family::kObjects, from, to);
  batch.erase_range(Family::kLog, from, to);
  for (const std::string& index :
       {storage::context_prefix(partition), storage::due_prefix(partition),
        storage::expiry_prefix(partition), storage::conflict_prefix(partition),
        storage::requests_prefix(partition), storage::request_age_prefix(partition),
        storage::orphans_prefix(partition), storage::pins_prefix(partition)})
    batch.erase_range(Family::kMeta, index, storage::prefix_end(index));
  batch.erase(Family::kMeta, storage::replica_key(partition));
}

void Replica::start_anew(storage::WriteBatch& batch, Rng& rng) {
  if (news_ != nullptr) news_->leaves.note_all();
  residents().clear();
  log_.drop_unflushed();
  erase_partition(batch, partition_);
  state_ = {};
  state_.rebuilding = true;
  state_.perishables = 0;
  durable_ = {};
  context_cursor_.clear();
  ahead_.reset();
  announced_.clear();
  next_due_ = {};
  next_expiry_ = {};
  half_deleted_.clear();
  ended_.clear();
  orphans_ = {};
  conflicts_.clear();
  corrected_ = false;
  damage_.clear();
  for (auto& [peer, clock] : peers_) {
    clock.stated.reset();
    clock.settled = {};  // of what they had, nothing has been applied here any more
    clock.covered_since = 0;
    clock.to_be_covered.reset();
  }
  renew_actor(rng);
  KV_MARK(kDiscarded);
}

}  // namespace kv
