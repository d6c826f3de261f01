#include "node/redis/keyspace.h"

#include <utility>

#include "node/redis/names.h"

namespace kv::redis {

absl::StatusOr<KeyPage> keys_after(const Replica& replica, const storage::View& view, WallMs now,
                                   const storage::Bucket& database, const std::string& after,
                                   std::size_t count, Orders* orders) {
  const storage::KeyRange all = storage::keys_with_prefix(database, "");
  std::string from = after.empty() ? all.from : storage::leaves_under(database, after, {}).end;
  // What a single-partition database of the same name has left behind when it was dropped.
  storage::Bucket whole = database;
  whole.is_single_partition = true;
  const storage::KeyRange others = storage::keys_with_prefix(whole, "");
  KeyPage page;
  // What was deleted or has expired is looked at, too.
  for (std::size_t looked_at = 0; looked_at < count; ++looked_at) {
    std::vector<Item> items;
    bool more = false;
    absl::Status read = replica.read_range(view, from, all.end, 1, 1, items, more);
    const bool is_other = read.ok() && !database.is_single_partition && !items.empty() &&
                          items.front().key >= others.from && items.front().key < others.end;
    if (is_other) {
      items.clear();
      read = replica.read_range(view, others.end, all.end, 1, 1, items, more);
    }
    if (!read.ok()) return read;
    if (items.empty()) {
      page.last.clear();
      return page;
    }
    page.last = storage::collection_of(items.front().key);
    from = storage::leaves_under(database, page.last, {}).end;
    const std::string name = shown_key(page.last);
    Key key(replica, view, now, database, name, orders);
    if (const Type type = key.type(); type != Type::kNone) page.keys.push_back({name, type});
    if (!key.status().ok()) return key.status();
  }
  return page;
}

}  // namespace kv::redis
