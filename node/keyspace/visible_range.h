// A replica's answers to gets and scans, in the form that coordinators of all releases expect.
//
// Objects of other buckets are returned as they are stored. The leaves of a Redis key are changed:
//   - Deleted versions are removed, and so are those of a living key that have expired by `now`.
//   - Leaf `e` holds the key's expiry, wherever that is stored.
//   - The leaves `D`, `E` and `T` have no versions.
// So no replica may store these items. Expired fields, and keys that have expired as a whole, are
// included. The coordinator drops them (node/keyspace/scan_visible.h).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/keyspace/keyspace.h"
#include "node/messages/message.h"

namespace kv {

// Returns the object with this storage key. It is empty if none is stored.
absl::StatusOr<Object> read_visible_object(const Keyspace& keyspace, const storage::View& view,
                                           WallMs now, const std::string& key);

// Reads a range, with the arguments of Replica::read_range(). A string includes the bytes of its
// segments, and its Item::dots names them and their base. The segments' own items have no versions.
// If the range lies within one database, flushed keys may be left out.
absl::Status read_visible_range(const Keyspace& keyspace, const storage::View& view, WallMs now,
                                std::string_view from, std::string_view end, std::size_t max_items,
                                std::size_t max_bytes, std::vector<Item>& items, bool& more);

}  // namespace kv
