#include "node/keyspace/index/index_rows.h"

#include <array>
#include <utility>

#include "node/base/sealed.h"

namespace kv {

void append_sortable(std::string& out, std::uint64_t number) {
  std::array<char, sizeof number> bytes{};
  for (std::size_t i = bytes.size(); i-- > 0; number >>= 8U) bytes[i] = static_cast<char>(number);
  out.append(bytes.data(), bytes.size());
}

absl::Status broken_index_error() {
  return absl::InternalError(
      "the index of a large collection is corrupt, and is being rebuilt; try again");
}

absl::StatusOr<std::string_view> IndexRows::get(const storage::View& view, std::string_view key) {
  if (const auto found = changed_.find(key); found != changed_.end())
    return std::string_view(found->second);
  if (const auto cached = cache_.find_row({replica_.partition(), key})) return *cached;
  auto stored = get_uncached(view, key);
  if (!stored.ok()) return stored.status();
  last_read_ = *std::move(stored);
  cache_.put_row({replica_.partition(), key}, last_read_);
  return std::string_view(last_read_);
}

absl::StatusOr<std::string> IndexRows::get_uncached(const storage::View& view,
                                                    std::string_view key) const {
  const auto stored = view.get(storage::Family::kMeta, key);
  if (!stored.ok()) return replica_.record_if_corrupt(stored.status());
  if (!stored->has_value()) return std::string();
  const auto row = unseal(**stored);
  if (!row.ok()) return broken_index_error();
  return std::string(*row);
}

void IndexRows::put(std::string_view key, std::string row) {
  replica_.request_flush();
  if (const auto at = changed_.lower_bound(key); at != changed_.end() && at->first == key)
    at->second = std::move(row);
  else
    changed_.emplace_hint(at, key, std::move(row));
}

void IndexRows::erase_range(std::string from, std::string end) {
  replica_.request_flush();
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
