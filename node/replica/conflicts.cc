#include "node/replica/conflicts.h"

#include <algorithm>
#include <tuple>

#include "node/base/check.h"
#include "node/base/hash.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

// The memory for the retractions of one replica. Beyond it, the oldest are forgotten, and their
// overwrites may be listed.
constexpr std::size_t kMaxRetractionBytes = 64 << 10;

// How far a writer's clock is assumed to be ahead at most: 500 ms. With more skew, an ordinary
// overwrite may be listed.
constexpr Hlc kSkewAllowance{std::uint64_t{500} << 16};

std::size_t memory_of(const Retraction& retraction) {
  return sizeof retraction + retraction.key.size() +
         retraction.replaced.runs().size() * sizeof(Clock::Run);
}

// Whether the loser was overwritten by the winner, or by a write between the two.
bool explains(const Retraction& overwrite, const storage::Conflict& conflict) {
  const auto at = std::tie(overwrite.hlc, overwrite.by);
  return overwrite.replaced.contains(conflict.lost.dot) && overwrite.key == conflict.key &&
         at <= std::tie(conflict.winner_hlc, conflict.winner);
}

}  // namespace

absl::Status Conflicts::ready(const storage::View& view) {
  if (is_ready_) return absl::OkStatus();
  const std::string prefix = storage::conflict_prefix(partition_);
  std::vector<std::pair<storage::NotedAt, std::size_t>> found;
  const absl::Status status = view.scan(Family::kMeta, prefix, storage::prefix_end(prefix),
                                        [&](std::string_view key, std::string_view record) {
                                          found.emplace_back(storage::noted_at(key), record.size());
                                          return true;
                                        });
  if (!status.ok()) return status;
  for (const auto& [entry, bytes] : found) add(entry.at, entry.lost, bytes);
  is_ready_ = true;
  return absl::OkStatus();
}

void Conflicts::note(Transaction& tx, const std::string& key, const std::vector<Version>& versions,
                     const Version& winner) {
  KV_CHECK(is_ready_, "what is noted has been read before");
  if (KV_PLANTED(kConflictsUnnoted)) return;
  for (const Version& version : versions) {
    // An equal value is not lost here, but elsewhere it may meet the next write before this one.
    // So lost_to() reports it until the next trim().
    if (version.value == winner.value && version.dot != winner.dot &&
        by_winner_.size() < 2 * kMaxConflicts)
      by_winner_.emplace(winner.dot, version.dot);
    if (version.value == winner.value || is_expired(version, tx.expired_by())) continue;
    if (noted_.contains(version.dot)) continue;
    storage::Conflict conflict{key, version, 0, winner.dot, winner.hlc};
    const auto is_retracted_by = [&](const Retraction& each) { return explains(each, conflict); };
    if (std::any_of(retractions_.begin(), retractions_.end(), is_retracted_by)) continue;
    KV_MARK(kConflictNoted);
    if (version.value.has_value() && version.value->size() > kMaxConflictValueBytes) {
      conflict.left_out = version.value->size();
      conflict.lost = {version.dot, version.hlc, std::nullopt, {}};
    }
    std::string record = storage::encode_conflict(conflict);
    add(tx.latest(), version.dot, record.size(), winner.dot);
    tx.batch.put(Family::kMeta, storage::conflict_key(partition_, tx.latest(), version.dot),
                 std::move(record));
  }
}

absl::Status Conflicts::take_back_seen(Transaction& tx, const Delta& write) {
  if (KV_PLANTED(kConflictsKeptSeen)) return absl::OkStatus();
  if (noted_.empty()) return absl::OkStatus();
  Retraction overwrite{write.key, write.version.dot, write.version.hlc,
                       write.context.minus(Clock{write.version.dot})};
  const auto erased = erase_overwritten(tx, overwrite);
  if (!erased.ok()) return erased.status();
  if (*erased > 0) KV_MARK(kConflictTakenBack);

  // A fast clock makes a write look later than a winner that in fact followed it. Such a write has
  // seen the loser but not the winner, and is judged by an earlier timestamp.
  Clock seen_without_winner;
  for (const Clock::Run& run : overwrite.replaced.runs())
    for (auto it = noted_.lower_bound({run.actor, run.first});
         it != noted_.end() && it->first <= Dot{run.actor, run.last}; ++it)
      if (it->second.winner != Dot{} && !write.context.contains(it->second.winner))
        seen_without_winner.add(it->first);
  overwrite.replaced = std::move(seen_without_winner);
  overwrite.hlc.bits -= std::min(overwrite.hlc.bits, kSkewAllowance.bits);
  return erase_overwritten(tx, overwrite).status();
}

absl::Status Conflicts::retract(Transaction& tx, const Retraction& retraction) {
  retractions_.push_back(retraction);
  retraction_bytes_ += memory_of(retraction);
  for (; retraction_bytes_ > kMaxRetractionBytes; retractions_.pop_front())
    retraction_bytes_ -= memory_of(retractions_.front());
  const auto erased = erase_overwritten(tx, retraction);
  if (erased.value_or(0) > 0) KV_MARK(kConflictRetracted);
  return erased.status();
}

void Conflicts::forget_retractions(const Clock& processed) {
  std::erase_if(retractions_, [&](const Retraction& retraction) {
    const bool is_done = processed.contains(retraction.by) && processed.covers(retraction.replaced);
    if (is_done) retraction_bytes_ -= memory_of(retraction);
    return is_done;
  });
}

absl::StatusOr<std::size_t> Conflicts::erase_overwritten(Transaction& tx,
                                                         const Retraction& overwrite) {
  std::vector<Dot> candidates;
  const std::uint64_t key_hash = stable_hash(overwrite.key);
  for (const Clock::Run& run : overwrite.replaced.runs())
    for (auto it = noted_.lower_bound({run.actor, run.first});
         it != noted_.end() && it->first <= Dot{run.actor, run.last}; ++it)
      if (it->second.key_hash.value_or(key_hash) == key_hash) candidates.push_back(it->first);
  std::size_t erased = 0;
  for (const Dot dot : candidates) {
    const auto record =
        tx.view.get(Family::kMeta, storage::conflict_key(partition_, noted_[dot].at, dot));
    if (!record.ok()) return record.status();
    if (!record->has_value()) continue;
    const auto conflict = storage::decode_conflict(**record);
    if (!conflict.ok()) return conflict.status();
    noted_[dot].key_hash = stable_hash(conflict->key);
    if (!explains(overwrite, *conflict)) continue;
    erase(tx, dot);
    ++erased;
  }
  return erased;
}

Clock Conflicts::lost_to(Dot winner) const {
  Clock losers;
  for (auto it = by_winner_.lower_bound({winner, Dot{}});
       it != by_winner_.end() && it->first == winner; ++it)
    losers.add(it->second);
  return losers;
}

void Conflicts::trim(Transaction& tx, std::size_t limit) {
  if (by_winner_.size() > noted_.size())
    std::erase_if(by_winner_,
                  [&](const auto& pair) { return !has_lost_to(pair.second, pair.first); });
  if (KV_PLANTED(kConflictsUntrimmed)) return;
  while (!by_time_.empty() && limit-- > 0) {
    const auto [at, lost] = *by_time_.begin();
    const bool is_old = at.ms + kMaxConflictAgeMs <= std::min(tx.wall, tx.confirmed).ms;
    if (!is_old && noted_.size() <= kMaxConflicts && bytes_ <= kMaxConflictBytes) return;
    KV_MARK(kConflictTrimmed);
    erase(tx, lost);
  }
}

std::uint64_t Conflicts::backlog() const {
  if (noted_.size() > kMaxConflicts) return noted_.size() - kMaxConflicts;
  return bytes_ > kMaxConflictBytes ? 1 : 0;
}

void Conflicts::add(WallMs at, Dot lost, std::size_t bytes, Dot winner) {
  noted_[lost] = {at, bytes, winner};
  by_time_.emplace(at, lost);
  by_winner_.emplace(winner, lost);
  bytes_ += bytes;
}

void Conflicts::erase(Transaction& tx, Dot lost) {
  const Noted noted = noted_.at(lost);
  tx.batch.erase(Family::kMeta, storage::conflict_key(partition_, noted.at, lost));
  noted_.erase(lost);
  by_time_.erase({noted.at, lost});
  by_winner_.erase({noted.winner, lost});
  bytes_ -= noted.bytes;
}

absl::StatusOr<std::vector<NotedConflict>> read_conflicts(const storage::View& view,
                                                          Partition partition) {
  std::vector<NotedConflict> found;
  absl::Status damaged;
  const std::string prefix = storage::conflict_prefix(partition);
  const absl::Status status =
      view.scan(Family::kMeta, prefix, storage::prefix_end(prefix),
                [&](std::string_view key, std::string_view record) {
                  auto conflict = storage::decode_conflict(record);
                  damaged = conflict.status();
                  if (!damaged.ok()) return false;
                  found.push_back({storage::noted_at(key).at, *std::move(conflict)});
                  return true;
                });
  if (!status.ok()) return status;
  if (!damaged.ok()) return damaged;
  std::reverse(found.begin(), found.end());
  return found;
}

}  // namespace kv
