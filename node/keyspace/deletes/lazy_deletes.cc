#include "node/keyspace/deletes/lazy_deletes.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/keyspace/format2/provisional_deletes.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// The due index lists all leaves `D` under this time, which never becomes due.
constexpr WallMs kLazyDeletesAt{1};
static_assert(kLazyDeletesAt.ms < DueIndex::kFirstTime.ms);

}  // namespace

Hidden HiddenInLeaf::joined() const {
  Hidden all;
  if (of_key != nullptr) all = of_key->hidden;
  if (flush != nullptr) all.join(flush->lazy_delete.hidden);
  return all;
}

void HiddenInLeaf::erase_from(std::string_view leaf, Object& object) const {
  if (of_key != nullptr) of_key->hidden.erase_from(storage::policy_of(leaf), object);
  if (flush != nullptr) flush->lazy_delete.hidden.erase_from(storage::policy_of(leaf), object);
}

bool HiddenInLeaf::hides_all(std::string_view leaf, const Object& object) const {
  const auto has_all = [&](const Hidden& hidden) {
    return !hidden.empty() &&
           std::none_of(object.versions.begin(), object.versions.end(), [&](const Version& each) {
             return is_value(each) && !hidden.has(storage::policy_of(leaf), each);
           });
  };
  return (flush != nullptr && has_all(flush->lazy_delete.hidden)) ||
         (of_key != nullptr && has_all(of_key->hidden));
}

LazyDeletes::LazyDeletes(Replica& replica, KeyCache& cache, KeyspaceEvents* events,
                         Sweeper& sweeper)
    : replica_(replica),
      cache_(cache),
      events_(events),
      sweeper_(sweeper),
      flushes_(replica, cache, events, sweeper),
      overtaken_(replica, sweeper) {}

// ---- The copy in memory -------------------------------------------------------------------------

absl::Status LazyDeletes::load(const storage::View& view) const {
  std::vector<std::pair<std::string, Object>> stored;
  const auto list = [&](std::string_view entry, std::string_view) {
    const std::string_view leaf = storage::due_of_key(entry).storage_key;
    if (layout::is_lazy_delete(leaf)) stored.emplace_back(leaf, Object{});
    return true;
  };
  const Partition partition = replica_.partition();
  const absl::Status scanned =
      view.scan(storage::Family::kMeta, storage::due_key(partition, kLazyDeletesAt, ""),
                storage::due_key(partition, WallMs{kLazyDeletesAt.ms + 1}, ""), list);
  if (!scanned.ok()) return replica_.record_if_corrupt(scanned);
  for (auto& [leaf, object] : stored) {
    auto read = replica_.read_uncached(view, leaf);
    if (!read.ok()) return read.status();
    object = *std::move(read);
  }
  for (const auto& [leaf, object] : stored) add(leaf, object);
  is_loaded_ = true;
  return absl::OkStatus();
}

void LazyDeletes::add(std::string_view leaf, const Object& object) const {
  if (object.versions.empty()) return;
  LazyDelete lazy_delete = LazyDelete::decode(std::string(leaf), object);
  if (layout::is_flush(leaf)) return flushes_.add(std::move(lazy_delete));
  Entry& entry = by_prefix_[std::string(storage::collection_prefix(leaf))];
  // What was hidden stays so until the next evaluation.
  lazy_delete.hidden = std::move(entry.lazy_delete.hidden);
  entry = {std::move(lazy_delete)};
}

void LazyDeletes::erase(std::string_view leaf) {
  if (layout::is_flush(leaf)) return flushes_.erase(leaf);
  const std::string prefix(storage::collection_prefix(leaf));
  const auto erased = by_prefix_.extract(prefix);
  // The delete of an expired key may have been withdrawn, and then its leaves are visible again.
  if (!erased.empty() && erased.mapped().lazy_delete.hidden.expired.ms != 0)
    return invalidate_key(prefix);
  cache_.invalidate_indexes({replica_.partition(), prefix}, /*only_truncated=*/true);
}

LazyDelete* LazyDeletes::find(std::string_view prefix) const {
  const auto it = by_prefix_.find(prefix);
  return it == by_prefix_.end() ? nullptr : &it->second.lazy_delete;
}

void LazyDeletes::note_change(storage::WriteBatch& batch, const ObjectChange& change) {
  const std::string_view leaf = change.key;
  if (change.cause == ChangeCause::kJoin && may_hide() && storage::policy_of(leaf).adds()) {
    const HiddenInLeaf hidden = last_hidden_in_leaf(leaf);
    Hidden own;
    if (hidden.of_key != nullptr) own = hidden.of_key->final_by(replica_.actor());
    if (hidden.flush != nullptr) own.join(hidden.flush->lazy_delete.final_by(replica_.actor()));
    if (KV_PLANTED(kDeletedSumReturns)) own = {};
    overtaken_.note(leaf, *change.before, *change.after, own.seen);
  }
  if (change.cause != ChangeCause::kCopy && layout::is_lazy_delete(leaf)) {
    const std::string entry = storage::due_key(replica_.partition(), kLazyDeletesAt, leaf);
    if (change.after->versions.empty()) {
      batch.erase(storage::Family::kMeta, entry);
      erase(leaf);
    } else {
      batch.put(storage::Family::kMeta, entry, "");
      if (is_loaded_) add(leaf, *change.after);
    }
  }
  if (flushes_.has_pending() && !change.record.empty()) flushes_.note_stored(leaf);
}

void LazyDeletes::clear() {
  is_loaded_ = false;
  by_prefix_.clear();
  flushes_.clear();
  overtaken_.clear();
}

// ---- Reads --------------------------------------------------------------------------------------

absl::StatusOr<HiddenInLeaf> LazyDeletes::hidden_in_leaf(const storage::View& view,
                                                         std::string_view leaf) const {
  if (const absl::Status status = ensure_loaded(view); !status.ok()) return status;
  if (flushes_.has_pending() && layout::is_flush(leaf)) flushes_.announce(view, leaf);
  LazyDelete* const of_key = by_prefix_.empty() ? nullptr : find(storage::collection_prefix(leaf));
  if (of_key != nullptr)
    if (const absl::Status status = evaluate(view, *of_key); !status.ok()) return status;
  return HiddenInLeaf{of_key, flushes_.covering(leaf)};
}

HiddenInLeaf LazyDeletes::last_hidden_in_leaf(std::string_view leaf) const {
  return {find(storage::collection_prefix(leaf)), flushes_.covering(leaf)};
}

absl::StatusOr<HiddenInKey> LazyDeletes::hidden_in_key(const storage::View& view,
                                                       const storage::Bucket& database,
                                                       const std::string& name) const {
  if (const absl::Status status = ensure_loaded(view); !status.ok()) return status;
  if (!may_hide()) return HiddenInKey{};
  const std::string leaf = layout::lazy_delete_key(database, name);
  const auto found = hidden_in_leaf(view, leaf);
  if (!found.ok()) return found.status();
  const auto [of_key, flush] = *found;
  HiddenInKey result;
  if (of_key != nullptr) result = {of_key->hidden, of_key->holding.has_value()};
  result.is_of_key = !result.hidden.empty();
  if (flush != nullptr) {
    result.flushed = &flush->lazy_delete.hidden;
    result.hidden.join(*result.flushed);
    result.is_everything =
        flush->written.has_value() && !flush->written->contains(storage::collection_prefix(leaf));
  }
  return result;
}

absl::StatusOr<Object> LazyDeletes::read_undeleted(const storage::View& view,
                                                   std::string_view leaf) const {
  const auto hidden = hidden_in_leaf(view, leaf);
  if (!hidden.ok()) return hidden.status();
  auto object = replica_.read(view, leaf);
  if (object.ok()) hidden->erase_from(leaf, *object);
  return object;
}

absl::StatusOr<const Flush*> LazyDeletes::pending_flush(const storage::View& view,
                                                        std::string_view storage_key) const {
  if (const absl::Status status = ensure_loaded(view); !status.ok()) return status;
  return flushes_.pending(storage_key);
}

// If loading fails, the first read of the snapshot tries again and reports the error.
void LazyDeletes::copy_flush_progress(const storage::View& view, const LazyDeletes& original) {
  if (original.flushes_.has_pending() && ensure_loaded(view).ok())
    flushes_.copy_progress(original.flushes_);
}

absl::Status LazyDeletes::evaluate(const storage::View& view, LazyDelete& lazy_delete) const {
  const std::string& leaf = lazy_delete.storage_key;
  Hidden hidden;
  if (lazy_delete.is_provisional) {
    auto held =
        format2::evaluate_provisional(replica_, LeafReader(replica_, cache_), view, lazy_delete);
    if (!held.ok()) return held.status();
    hidden = *std::move(held);
  }
  for (const LazyDeleteWrite& write : lazy_delete.writes)
    if (!write.is_provisional()) hidden.join(write.hidden);
  const Hidden before = std::exchange(lazy_delete.hidden, std::move(hidden));
  if (lazy_delete.hidden == before) return absl::OkStatus();
  if (!lazy_delete.hidden.empty() && lazy_delete.hidden.seen.covers(before.seen))
    truncate_indexes(view, lazy_delete);
  else
    invalidate_key(storage::collection_prefix(leaf));
  return absl::OkStatus();
}

void LazyDeletes::truncate_indexes(const storage::View& view, const LazyDelete& lazy_delete) const {
  if (events_ == nullptr) return;
  const std::string_view prefix = storage::collection_prefix(lazy_delete.storage_key);
  const auto survivors = surviving_leaves(replica_, view, lazy_delete, prefix);
  if (!survivors.has_value()) return invalidate_key(prefix);
  std::vector<std::string_view> names;
  names.reserve(survivors->size());
  for (const std::string_view leaf : *survivors) names.push_back(leaf.substr(prefix.size()));
  cache_.truncate_indexes({replica_.partition(), prefix}, names);
}

void LazyDeletes::invalidate_key(std::string_view prefix) const {
  if (events_ == nullptr) return;
  cache_.invalidate_indexes({replica_.partition(), prefix});
  events_->note_change_of_key(replica_.partition(), prefix);
}

// ---- Writes -------------------------------------------------------------------------------------

absl::StatusOr<Delta> LazyDeletes::delete_key(Transaction& tx, HlcClock& hlc,
                                              const storage::Bucket& database,
                                              const std::string& name) {
  auto known = hidden_in_key(tx.view, database, name);
  if (!known.ok()) return known.status();
  known->hidden.seen.join(replica_.clock());
  return replica_.write(tx, hlc,
                        {.key = layout::lazy_delete_key(database, name),
                         .value = encode_lazy_delete({known->hidden})});
}

absl::StatusOr<bool> LazyDeletes::is_worth_flush(const storage::View& view,
                                                 const storage::Bucket& database,
                                                 std::size_t few) const {
  if (replica_.voted_format() < 2) return false;
  const storage::KeyRange all = storage::keys_with_prefix(database, "");
  const auto flush = pending_flush(view, all.from);
  if (!flush.ok()) return flush.status();
  // To count the leaves, the engine would have to skip all those that the sweep has deleted.
  if (*flush != nullptr && !(*flush)->progress.next.empty()) return true;
  std::vector<Item> items;
  bool more = false;
  const absl::Status read =
      replica_.read_range(view, all.from, all.end, few, kMaxValueBytes, items, more);
  if (!read.ok()) return read;
  return more;
}

absl::StatusOr<Delta> LazyDeletes::flush_database(Transaction& tx, HlcClock& hlc,
                                                  const std::string& flush_key) {
  const auto earlier = replica_.read(tx.view, flush_key);
  if (!earlier.ok()) return earlier.status();
  Hidden hidden{replica_.clock()};
  for (const Version& version : earlier->versions) hidden.join(decode_lazy_delete(version).hidden);
  KV_MARK(kDatabaseFlushed);
  return replica_.write(tx, hlc, {.key = flush_key, .value = encode_lazy_delete({hidden})});
}

// ---- Garbage collection -------------------------------------------------------------------------

absl::StatusOr<std::size_t> LazyDeletes::collect_garbage(Transaction& tx, HlcClock& hlc,
                                                         std::size_t limit) {
  std::size_t budget = limit;
  absl::Status status = ensure_loaded(tx.view);
  if (status.ok()) status = overtaken_.write_resets(tx, hlc, budget);
  if (!status.ok()) return status;
  if (by_prefix_.empty() && flushes_.size() == 0) return limit - budget;

  const Clock stable = replica_.stable();
  // Writing a leaf `D` changes the maps, so those writes wait until the maps have been traversed.
  std::vector<std::string> to_decide;
  std::vector<std::string> finished;
  for (auto& [prefix, entry] : by_prefix_) {
    if (budget == 0 || !status.ok()) break;
    const ByteCharge charge(replica_, budget);
    LazyDelete& lazy_delete = entry.lazy_delete;
    const std::int64_t delay_ms =
        lazy_delete.is_provisional ? format2::kPeersDecideAfterMs : kPeersCleanUpAfterMs;
    if (!lazy_delete.is_by(replica_.actor()) && tx.wall.ms < lazy_delete.at.ms + delay_ms) continue;
    if (lazy_delete.is_provisional && !stable.covers(lazy_delete.dots)) {
      status = sweep_final(tx, hlc, entry, prefix, budget);
      continue;
    }
    if (!entry.progress.final_clock.has_value()) {
      status = evaluate(tx.view, lazy_delete);
      if (!status.ok() || sweeper_.awaits_writes(lazy_delete)) continue;
      if (lazy_delete.is_provisional) {
        spend_budget(budget, kLeafCost);
        to_decide.push_back(lazy_delete.storage_key);
        continue;
      }
      status = sweeper_.sweep(tx, hlc, lazy_delete.hidden, prefix, entry.progress, budget);
    }
    // Every replica must have deleted the leaves before any learns that they are no longer hidden.
    if (entry.progress.is_stable(stable)) finished.push_back(lazy_delete.storage_key);
  }
  if (status.ok()) status = flushes_.sweep_all(tx, hlc, stable, budget, finished);
  for (const std::string& leaf : to_decide)
    if (status.ok())
      status =
          sweeper_.write(tx, hlc, format2::decision_on(*find(storage::collection_prefix(leaf))));
  for (const std::string& leaf : finished)
    if (status.ok()) status = sweeper_.write(tx, hlc, {.key = leaf});
  if (!status.ok()) return status;
  return limit - budget;
}

// A key that expires faster than its deletes become stable always has a provisional one. Without this
// sweep, its old contents would pile up.
absl::Status LazyDeletes::sweep_final(Transaction& tx, HlcClock& hlc, Entry& entry,
                                      const std::string& prefix, std::size_t& budget) {
  if (entry.has_swept_final) return absl::OkStatus();
  const Hidden hidden = entry.lazy_delete.final_by(replica_.actor());
  if (!hidden.empty()) {
    const absl::Status status = sweeper_.sweep(tx, hlc, hidden, prefix, entry.progress, budget);
    if (!status.ok() || !entry.progress.final_clock.has_value()) return status;
  }
  entry.has_swept_final = true;
  entry.progress = {};
  return absl::OkStatus();
}

}  // namespace kv
