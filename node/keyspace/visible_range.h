// A replica's answers to gets and scans, in the form that coordinators of all releases expect.
//
// Objects of other buckets are returned as they are stored. The leaves of a Redis key are changed:
//   - Versions that a lazy delete or a flush hides are removed, as KeyView removes them.
//   - An expiry leaf holds only the expiry that applies, even if that is stored with the string.
//   - The leaves `D` and `E` have no versions.
// So no replica may store these items. Expired keys and fields are included, because another replica
// may know of a renewal. The coordinator drops them (node/coordinator/scans/scan_visible.h).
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
                                           const std::string& key);

// Reads a range, with the arguments of Replica::read_range(). A string includes the bytes of its
// segments, and its Item::dots names them and their base. The segments' own items have no versions.
absl::Status read_visible_range(const Keyspace& keyspace, const storage::View& view,
                                std::string_view from, std::string_view end, std::size_t max_items,
                                std::size_t max_bytes, std::vector<Item>& items, bool& more);

}  // namespace kv
