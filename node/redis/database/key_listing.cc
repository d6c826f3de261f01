#include "node/redis/database/key_listing.h"

#include <algorithm>
#include <utility>

#include "node/redis/key/names.h"

namespace kv::redis {

namespace {

using VisitName = absl::FunctionRef<absl::Status(const std::string& stored)>;

// As visit_names(), by reading their leaves. Takes those that it visits off `count`.
absl::StatusOr<std::string> visit_stored(const DatabaseView& keys, const storage::KeyRange& range,
                                         std::size_t& count, VisitName visit) {
  constexpr std::size_t kMostLeaves = 64;
  constexpr std::size_t kMostBytes = 64 * 1024;
  std::string from = range.from;
  // One seek finds many small keys, and the next one skips the rest of a large key.
  for (std::size_t leaves = 4; count > 0;) {
    if (from >= range.end) return "";
    std::vector<Item> items;
    bool more = false;
    const absl::Status read = keys.keyspace.replica().read_range(keys.view, from, range.end, leaves,
                                                                 kMostBytes, items, more);
    if (!read.ok()) return read;
    const std::size_t before = count;
    for (const Item& item : items) {
      if (item.key < from) continue;
      if (count == 0) return from;
      // Skip what a dropped database of the same name and another layout has left behind.
      if (const BucketLayout found = storage::layout_of(item.key); found != keys.database.layout) {
        storage::Bucket dropped = keys.database;
        dropped.layout = found;
        from = storage::keys_with_prefix(dropped, "").end;
        continue;
      }
      from = layout::siblings_of(item.key).end;
      --count;
      if (const absl::Status status = visit(storage::collection_of(item.key)); !status.ok())
        return status;
    }
    if (!more) return "";
    leaves = std::min({4 * (before - count) + 1, 2 * count + 1, kMostLeaves});
  }
  return from;
}

}  // namespace

absl::StatusOr<std::string> visit_names(const DatabaseView& keys, const storage::KeyRange& range,
                                        std::size_t count, VisitName visit) {
  const auto found = keys.keyspace.lazy_deletes().pending_flush(keys.view, range.from);
  if (!found.ok()) return found.status();
  const Flush* const flush = *found;
  if (flush == nullptr || !flush->written.has_value() || range.end <= flush->first)
    return visit_stored(keys, range, count, visit);
  // Ahead of the sweep, only keys that were written after the flush can exist.
  if (range.from < flush->first) {
    auto next = visit_stored(keys, {range.from, flush->first}, count, visit);
    if (!next.ok() || !next->empty()) return next;
  }
  for (auto it = flush->written->lower_bound(range.from);
       it != flush->written->end() && *it < range.end; ++it) {
    if (storage::layout_of(*it) != keys.database.layout) continue;
    if (count == 0) return *it;
    --count;
    if (const absl::Status status = visit(storage::collection_of(*it)); !status.ok()) return status;
  }
  return "";
}

absl::StatusOr<KeyPage> keys_after(const DatabaseView& keys, const std::string& after,
                                   std::size_t count, const std::string& prefix) {
  storage::KeyRange range = storage::keys_with_prefix(keys.database, prefix);
  if (!after.empty())
    range.from = std::max(range.from, storage::leaves_under(keys.database, after, {}).end);
  KeyPage page;
  const auto next = visit_names(keys, range, count, [&](const std::string& stored) {
    page.last = stored;
    const std::string name = shown_key(stored);
    Key key(keys.keyspace, keys.view, keys.now, keys.database, name, keys.orders);
    if (const KeyType type = key.view().type(); type != KeyType::kNone)
      page.keys.push_back({name, type});
    return key.view().status();
  });
  if (!next.ok()) return next.status();
  if (next->empty()) page.last.clear();
  return page;
}

}  // namespace kv::redis
