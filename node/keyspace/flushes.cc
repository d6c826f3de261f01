// Databases that were flushed by one write (ended.h). It hides what it had seen of all their keys in the
// partition, and is deleted when every replica has deleted that.
#include <algorithm>
#include <utility>
#include <vector>

#include "node/base/simulation.h"
#include "node/replica/ended.h"
#include "node/replica/replica.h"
#include "node/storage/database.h"

namespace kv {
namespace {

// Of the names of keys that were written after a flush. Beyond that, whoever lists keys reads the hidden
// ones too.
constexpr std::size_t kMostWrittenBytes = 1 << 20;

// Whoever has flushed deletes the leaves. Others do it if that makes no progress for so long.
constexpr std::int64_t kSweepStallsMs = 30'000;

std::size_t bytes_of_written(std::string_view prefix) { return 80 + prefix.size(); }

std::string_view database_prefix(std::string_view storage_key) {
  return storage_key.substr(0, storage_key.find('\0') + 1);
}

}  // namespace

void Ended::add_flush(Delete end) {
  std::string prefix = storage::flushed_prefix(end.end_key);
  Flush& flush = flushes_[prefix];
  if (flush.end.writes == end.writes) return;
  for (const Ending& ending : end.endings) end.hidden.join(ending.hidden);
  ++generations_[prefix];
  flush = {std::move(end), std::move(prefix)};
  note_flushes();
}

std::uint64_t Ended::generation(std::string_view storage_key) const {
  const auto it = generations_.find(database_prefix(storage_key));
  return it == generations_.end() ? 0 : it->second;
}

void Ended::note_flushes() {
  is_flushing_ = std::any_of(flushes_.begin(), flushes_.end(),
                             [](const auto& each) { return !each.second.is_swept; });
}

Ended::Flush* Ended::flush_of(std::string_view storage_key) {
  if (!is_flushing_) return nullptr;
  const auto it = flushes_.find(database_prefix(storage_key));
  return it == flushes_.end() || it->second.is_swept ? nullptr : &it->second;
}

Ended::Flush* Ended::flush_over(std::string_view storage_key) {
  Flush* const flush = flush_of(storage_key);
  return flush != nullptr && storage_key >= flush->first ? flush : nullptr;
}

bool Ended::note_written(std::string_view storage_key) {
  Flush* const flush = flush_over(storage_key);
  if (flush == nullptr || !flush->written.has_value()) return false;
  if (KV_PLANTED(kFlushHidesNew)) return false;
  const std::string_view prefix = storage::collection_prefix(storage_key);
  if (flush->written->contains(prefix)) return false;
  flush->written->emplace(prefix);
  flush->written_bytes += bytes_of_written(prefix);
  if (flush->written_bytes <= kMostWrittenBytes) return true;
  flush->written.reset();
  ++generations_[std::string(database_prefix(storage_key))];
  return true;
}

void Ended::note_swept(Flush& flush, bool is_all) {
  if (is_all) {
    flush.is_swept = true;
    flush.written.reset();
    return note_flushes();
  }
  if (!flush.end.next.empty()) flush.first = storage::collection_prefix(flush.end.next);
  while (flush.written.has_value() && !flush.written->empty() &&
         *flush.written->begin() < flush.first) {
    flush.written_bytes -= bytes_of_written(*flush.written->begin());
    flush.written->erase(flush.written->begin());
  }
}

// ---- Of a replica -------------------------------------------------------------------------------

absl::StatusOr<const Ended::Flush*> Replica::flush_of(const storage::View& view,
                                                      std::string_view storage_key) const {
  const absl::Status ready = ended_.ready(view);
  if (!ready.ok()) return noted(ready);
  return ended_.flush_of(storage_key);
}

void Replica::hide_flushed(std::string_view leaf, Object& object) const {
  if (const Ended::Flush* flush = ended_.flush_over(leaf); flush != nullptr)
    flush->end.hidden.erase_from(storage::policy_of(leaf), object);
}

void Replica::judge_flush(const storage::View& view, std::string_view flush_key) const {
  const std::string prefix = storage::flushed_prefix(flush_key);
  Ended::Flush* const flush = ended_.flush_of(prefix);
  if (news_ == nullptr || flush == nullptr || std::exchange(flush->is_judged, true)) return;
  residents().lose_indexes_under({partition_, prefix});
  news_->leaves.note_under(prefix);
  const std::optional<LeafWatch::Keys> unseen = unseen_by(view, flush->end, prefix);
  if (!unseen.has_value()) return;
  flush->written.emplace();
  for (auto it = unseen->begin(); it != unseen->end();) {
    const std::string_view key = storage::collection_prefix(*it);
    const bool is_new = ended_.note_written(*it);
    std::vector<std::string_view> leaves;
    for (; it != unseen->end() && storage::collection_prefix(*it) == key; ++it)
      leaves.push_back(std::string_view(*it).substr(key.size()));
    if (is_new) cut_flushed(key, leaves);
  }
}

// So nobody reads the hidden leaves to find these. Strings are many, and need no index.
void Replica::cut_flushed(std::string_view prefix,
                          const std::vector<std::string_view>& leaves) const {
  const auto is_string = [](std::string_view leaf) {
    return leaf.starts_with(storage::kStringField);
  };
  if (residents_ != nullptr && !std::all_of(leaves.begin(), leaves.end(), is_string))
    residents_->cut_indexes({partition_, prefix}, leaves);
}

absl::StatusOr<bool> Replica::is_worth_flush(const storage::View& view,
                                             const storage::Bucket& database,
                                             std::size_t few) const {
  if (voted_format_ < 2) return false;
  const storage::KeyRange all = storage::keys_with_prefix(database, "");
  const auto flush = flush_of(view, all.from);
  if (!flush.ok()) return flush.status();
  // The engine would have to skip all that the sweep has deleted.
  if (*flush != nullptr && !(*flush)->end.next.empty()) return true;
  std::vector<Item> items;
  bool more = false;
  const absl::Status read = read_range(view, all.from, all.end, few, kMaxValueBytes, items, more);
  if (!read.ok()) return read;
  return more;
}

absl::StatusOr<Delta> Replica::end_database(Transaction& tx, HlcClock& hlc,
                                            const std::string& flush_key) {
  const auto earlier = read(tx.view, flush_key);
  if (!earlier.ok()) return earlier.status();
  Hidden hidden{state_.clock};
  for (const Version& version : earlier->versions) hidden.join(ending_in(version).hidden);
  KV_MARK(kDatabaseFlushed);
  return write(tx, hlc, {.key = flush_key, .value = encode_ending({hidden})});
}

absl::Status Replica::sweep(Transaction& tx, HlcClock& hlc, Ended::Flush& flush,
                            const std::string& prefix, std::size_t& left) {
  if (flush.is_swept) return absl::OkStatus();
  judge_flush(tx.view, flush.end.end_key);  // after a restart
  if (awaits_writes(flush.end)) return absl::OkStatus();
  flush.is_taken_over |=
      flush.waits_since.has_value() && tx.wall.ms >= flush.waits_since->ms + kSweepStallsMs;
  if (!flush.is_taken_over && !flush.end.is_by(state_.actor))
    return follow_sweep(tx, flush, prefix, left);
  const absl::Status status = delete_some(tx, hlc, flush.end, prefix, left);
  if (status.ok()) ended_.note_swept(flush, flush.end.after.has_value());
  return status;
}

// Up to the first leaf that is hidden.
absl::Status Replica::follow_sweep(const Transaction& tx, Ended::Flush& flush,
                                   const std::string& prefix, std::size_t& left) {
  std::string& next = flush.end.next;
  std::vector<Item> items;
  bool more = false;
  const std::size_t most = flush.waits_since.has_value() ? 1 : left / 8 + 1;
  const absl::Status scanned =
      read_range(tx.view, next.empty() ? prefix : next, storage::prefix_end(prefix), most,
                 kMaxValueBytes, items, more);
  if (!scanned.ok()) return scanned;
  auto hidden = std::find_if(items.begin(), items.end(), [&](const Item& item) {
    return !storage::is_end(item.key) &&
           !flush.end.hidden.dots_in(storage::policy_of(item.key), item.object).empty();
  });
  if (KV_PLANTED(kFlushEndsEarly)) hidden = items.end();
  if (hidden != items.end()) {
    if (hidden->key != next || !flush.waits_since.has_value()) flush.waits_since = tx.wall;
    next = hidden->key;
  } else if (more) {
    flush.waits_since.reset();
    next = storage::next_key(items.back().key);
    left = 0;  // it goes on in the next turn
  }
  ended_.note_swept(flush, hidden == items.end() && !more);
  return absl::OkStatus();
}

}  // namespace kv
