#include "node/keyspace/deletes/flushes.h"

#include <algorithm>
#include <utility>

#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv {
namespace {

// The most memory for Flush::written. Beyond it, listing the keys reads the hidden ones too.
constexpr std::size_t kMaxWrittenBytes = 1 << 20;

// A replica takes over the sweep if the flush's writer makes no progress for this long.
constexpr std::int64_t kSweepStallsMs = 30'000;

std::size_t bytes_of_written(std::string_view prefix) { return 80 + prefix.size(); }

std::string_view database_prefix(std::string_view storage_key) {
  return storage_key.substr(0, storage_key.find('\0') + 1);
}

// Returns the pending flush of the storage key's database, or null. It is const if the map is.
template <typename Map>
auto* find_pending_flush(Map& by_prefix, std::string_view storage_key) {
  const auto it = by_prefix.find(database_prefix(storage_key));
  return it == by_prefix.end() || it->second.is_swept ? nullptr : &it->second;
}

}  // namespace

const Flush* Flushes::stored(std::string_view storage_key) const {
  const auto it = by_prefix_.find(database_prefix(storage_key));
  return it == by_prefix_.end() ? nullptr : &it->second;
}

const Flush* Flushes::pending(std::string_view storage_key) const {
  return has_pending_ ? find_pending_flush(by_prefix_, storage_key) : nullptr;
}

const Flush* Flushes::covering(std::string_view storage_key) const {
  const Flush* const flush = pending(storage_key);
  return flush != nullptr && storage_key >= flush->first ? flush : nullptr;
}

std::uint64_t Flushes::generation(std::string_view storage_key) const {
  const auto it = generations_.find(database_prefix(storage_key));
  return it == generations_.end() ? 0 : it->second;
}

void Flushes::add(LazyDelete lazy_delete) {
  std::string prefix = layout::flushed_prefix(lazy_delete.storage_key);
  Flush& flush = by_prefix_[prefix];
  if (flush.lazy_delete.dots == lazy_delete.dots) return;
  for (const LazyDeleteWrite& write : lazy_delete.writes) lazy_delete.hidden.join(write.hidden);
  ++generations_[prefix];
  flush = {std::move(lazy_delete), std::move(prefix)};
  update_has_pending();
}

void Flushes::erase(std::string_view flush_key) {
  by_prefix_.erase(layout::flushed_prefix(flush_key));
  update_has_pending();
}

void Flushes::clear() {
  by_prefix_.clear();
  generations_.clear();
  has_pending_ = false;
}

void Flushes::copy_progress(const Flushes& original) {
  for (auto& [prefix, flush] : by_prefix_) {
    const auto known = original.by_prefix_.find(prefix);
    if (known != original.by_prefix_.end() &&
        known->second.lazy_delete.dots == flush.lazy_delete.dots)
      flush = known->second;
  }
  update_has_pending();
}

void Flushes::update_has_pending() {
  has_pending_ = std::any_of(by_prefix_.begin(), by_prefix_.end(),
                             [](const auto& each) { return !each.second.is_swept; });
}

// ---- Keys that survive a flush ------------------------------------------------------------------

void Flushes::announce(const storage::View& view, std::string_view flush_key) {
  const std::string prefix = layout::flushed_prefix(flush_key);
  Flush* const flush = find_pending_flush(by_prefix_, prefix);
  if (events_ == nullptr || flush == nullptr || std::exchange(flush->is_announced, true)) return;
  cache_.invalidate_indexes_under({replica_.partition(), prefix});
  events_->leaves.note_under(prefix);
  const auto survivors = surviving_leaves(replica_, view, flush->lazy_delete, prefix);
  if (!survivors.has_value()) return;
  flush->written.emplace();
  for (auto it = survivors->begin(); it != survivors->end();) {
    const std::string_view key = storage::collection_prefix(*it);
    std::vector<std::string_view> leaves;
    for (; it != survivors->end() && storage::collection_prefix(*it) == key; ++it)
      leaves.push_back(std::string_view(*it).substr(key.size()));
    add_written(*flush, key, leaves);
  }
}

void Flushes::note_stored(std::string_view storage_key) {
  Flush* const flush = find_pending_flush(by_prefix_, storage_key);
  if (flush == nullptr || storage_key < flush->first) return;
  const std::string_view prefix = storage::collection_prefix(storage_key);
  const std::string_view leaf = storage_key.substr(prefix.size());
  add_written(*flush, prefix, {&leaf, 1});
}

void Flushes::add_written(Flush& flush, std::string_view prefix,
                          std::span<const std::string_view> leaves) {
  if (!flush.written.has_value() || flush.written->contains(prefix)) return;
  if (KV_PLANTED(kFlushHidesNew)) return;
  flush.written->emplace(prefix);
  flush.written_bytes += bytes_of_written(prefix);
  if (flush.written_bytes > kMaxWrittenBytes) {
    flush.written.reset();
    ++generations_[std::string(database_prefix(prefix))];
  }
  // With truncated indexes, commands find these leaves without reading the hidden ones. Strings are
  // numerous and need no index.
  const auto is_string = [](std::string_view leaf) {
    return leaf.starts_with(layout::kStringField);
  };
  if (!std::all_of(leaves.begin(), leaves.end(), is_string))
    cache_.truncate_indexes({replica_.partition(), prefix},
                            std::vector<std::string_view>(leaves.begin(), leaves.end()));
}

// ---- Sweeps -------------------------------------------------------------------------------------

absl::Status Flushes::sweep_all(Transaction& tx, HlcClock& hlc, const Clock& stable,
                                std::size_t& budget, std::vector<std::string>& finished) {
  // Every sweep advances in every turn, or the other replicas would consider it stalled.
  std::size_t sweeps = 0;
  for (const auto& [prefix, flush] : by_prefix_) sweeps += flush.is_swept ? 0 : 1;
  const std::size_t share = std::max<std::size_t>(budget / std::max<std::size_t>(sweeps, 1), 1);
  std::size_t for_bytes = budget;
  for (auto& [prefix, flush] : by_prefix_) {
    const ByteCharge charge(replica_, for_bytes);
    // Once large values have used up the turn, each further sweep takes a single leaf.
    std::size_t unused = for_bytes == 0 ? 1 : share;
    if (const absl::Status status = sweep(tx, hlc, flush, prefix, unused); !status.ok())
      return status;
    spend_budget(budget, unused == 0 ? budget : share - unused);
    // A replica that only followed the sweep removes the flush if its writer has failed to.
    const bool is_overdue = tx.wall.ms >= flush.lazy_delete.at.ms + kPeersCleanUpAfterMs;
    if (flush.is_swept && is_overdue && !flush.progress.final_clock.has_value())
      flush.progress.final_clock = replica_.clock();
    if (flush.progress.is_stable(stable)) finished.push_back(flush.lazy_delete.storage_key);
  }
  budget = std::min(budget, for_bytes);
  return absl::OkStatus();
}

absl::Status Flushes::sweep(Transaction& tx, HlcClock& hlc, Flush& flush, const std::string& prefix,
                            std::size_t& budget) {
  if (flush.is_swept) return absl::OkStatus();
  announce(tx.view, flush.lazy_delete.storage_key);  // After a restart, nothing else does this.
  if (sweeper_.awaits_writes(flush.lazy_delete)) return absl::OkStatus();
  flush.is_taken_over |=
      flush.waits_since.has_value() && tx.wall.ms >= flush.waits_since->ms + kSweepStallsMs;
  if (!flush.is_taken_over && !flush.lazy_delete.is_by(replica_.actor()))
    return follow_sweep(tx, flush, prefix, budget);
  const absl::Status status =
      sweeper_.sweep(tx, hlc, flush.lazy_delete.hidden, prefix, flush.progress, budget);
  if (status.ok()) note_progress(flush, flush.progress.final_clock.has_value());
  return status;
}

absl::Status Flushes::follow_sweep(const Transaction& tx, Flush& flush, const std::string& prefix,
                                   std::size_t& budget) {
  std::string& next = flush.progress.next;
  std::vector<Item> items;
  bool more = false;
  const std::size_t max_items = flush.waits_since.has_value() ? 1 : budget / 8 + 1;
  const absl::Status scanned =
      replica_.read_range(tx.view, next.empty() ? prefix : next, storage::prefix_end(prefix),
                          max_items, kMaxValueBytes, items, more);
  if (!scanned.ok()) return scanned;
  auto hidden = std::find_if(items.begin(), items.end(), [&](const Item& item) {
    return !layout::is_lazy_delete(item.key) &&
           !flush.lazy_delete.hidden.dots_in(storage::policy_of(item.key), item.object).empty();
  });
  if (KV_PLANTED(kFlushEndsEarly)) hidden = items.end();
  if (hidden != items.end()) {
    if (hidden->key != next || !flush.waits_since.has_value()) flush.waits_since = tx.wall;
    next = hidden->key;
  } else if (more) {
    flush.waits_since.reset();
    next = storage::next_key(items.back().key);
    budget = 0;  // A spent budget asks for another turn.
  }
  note_progress(flush, hidden == items.end() && !more);
  return absl::OkStatus();
}

void Flushes::note_progress(Flush& flush, bool is_complete) {
  if (is_complete) {
    flush.is_swept = true;
    flush.written.reset();
    return update_has_pending();
  }
  if (!flush.progress.next.empty()) flush.first = storage::collection_prefix(flush.progress.next);
  while (flush.written.has_value() && !flush.written->empty() &&
         *flush.written->begin() < flush.first) {
    flush.written_bytes -= bytes_of_written(*flush.written->begin());
    flush.written->erase(flush.written->begin());
  }
}

}  // namespace kv
