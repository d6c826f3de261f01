#include "node/keyspace/index/index_rows.h"

#include <utility>

#include "node/base/sealed.h"

namespace kv {

absl::Status broken_index_error() {
  return absl::InternalError(
      "the index of a large collection is corrupt, and is being rebuilt; try again");
}

absl::StatusOr<std::string_view> IndexRows::get(const storage::View& view, std::string_view key) {
  if (const auto found = changed_.find(key); found != changed_.end())
    return std::string_view(found->second);
  if (const auto cached = cache_.find_row({replica_.partition(), key})) return *cached;
  auto stored = view.get(storage::Family::kMeta, key);
  if (!stored.ok()) return replica_.record_if_corrupt(stored.status());
  if (!stored->has_value()) return std::string_view();
  last_read_ = **std::move(stored);
  const auto row = unseal(last_read_);
  if (!row.ok()) return broken_index_error();
  cache_.put_row({replica_.partition(), key}, *row);
  return *row;
}

absl::StatusOr<std::string*> IndexRows::edit(const storage::View& view, std::string_view key) {
  const auto at = changed_.lower_bound(key);
  if (at != changed_.end() && at->first == key && !at->second.empty()) return &at->second;
  const auto row = get(view, key);
  if (!row.ok()) return row.status();
  if (row->empty()) return broken_index_error();
  replica_.mark_dirty();
  return &changed_.emplace_hint(at, key, *row)->second;
}

void IndexRows::put(std::string_view key, std::string row) {
  replica_.mark_dirty();
  if (const auto at = changed_.lower_bound(key); at != changed_.end() && at->first == key)
    at->second = std::move(row);
  else
    changed_.emplace_hint(at, key, std::move(row));
}

void IndexRows::erase_range(std::string from, std::string end) {
  replica_.mark_dirty();
  erased_.push_back({std::move(from), std::move(end)});
}

void IndexRows::flush(storage::WriteBatch& batch) {
  for (auto it = changed_.begin(); it != changed_.end(); it = changed_.erase(it)) {
    if (it->second.empty())
      batch.erase(storage::Family::kMeta, it->first);
    else
      batch.put(storage::Family::kMeta, it->first, seal(it->second));
    cache_.put_row({replica_.partition(), it->first}, it->second);
  }
  for (storage::KeyRange& range : erased_)
    batch.erase_obsolete_range(storage::Family::kMeta, std::move(range.from), std::move(range.end));
  erased_.clear();
}

void IndexRows::clear() {
  changed_.clear();
  erased_.clear();
}

}  // namespace kv
