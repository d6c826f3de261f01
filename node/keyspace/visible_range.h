// A replica's answers to gets and scans, in the form that coordinators of all releases expect.
//
// Objects of other buckets are returned as they are stored. The leaves of a Redis key are changed:
//   - Versions that are deleted, or have expired by `now`, are removed, as KeyView removes them.
//   - Leaf `e` holds the key's expiry, wherever that is stored.
//   - The leaves `D`, `E` and `T` have no versions.
// So no replica may store these items. Expired fields are included, and before format 3 expired keys
// too. The coordinator drops them (node/coordinator/scans/scan_visible.h).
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
absl::Status read_visible_range(const Keyspace& keyspace, const storage::View& view, WallMs now,
                                std::string_view from, std::string_view end, std::size_t max_items,
                                std::size_t max_bytes, std::vector<Item>& items, bool& more);

}  // namespace kv
