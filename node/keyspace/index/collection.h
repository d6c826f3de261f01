// A *collection* is the part of a Redis key that one index covers: its leaves of one kind, such as
// the fields of a hash or the entries of a stream.
#pragma once

#include <optional>
#include <string_view>

#include "node/keyspace/layout/key_layout.h"

namespace kv {

// Names a collection. It does not own the bytes.
struct Collection {
  std::string_view key;     // The storage::collection_prefix() of the Redis key.
  std::string_view prefix;  // The layout::ordered_prefix() that its storage keys share.
  char kind;                // One of layout::kOrdered.

  // Returns the collection of a leaf's storage key or of a `prefix`, or nullopt if it is in none.
  static std::optional<Collection> of(std::string_view storage_key) {
    if (!layout::is_redis(storage_key)) return std::nullopt;
    const std::string_view key = storage::collection_prefix(storage_key);
    const std::string_view leaf = storage_key.substr(key.size());
    if (leaf.size() < 2 || leaf[1] != '\0') return std::nullopt;
    if (leaf[0] == layout::kHashField || leaf[0] == layout::kListField ||
        leaf[0] == layout::kSetField || leaf[0] == layout::kSortedField)
      return Collection{key, storage_key.substr(0, key.size() + 2), leaf[0]};
    if (leaf[0] == layout::kStreamField && leaf.size() >= 4 && leaf[2] == '\1' &&
        (leaf[3] == layout::kStreamEntries || leaf[3] == layout::kStreamGroups))
      return Collection{key, storage_key.substr(0, key.size() + 4), leaf[3]};
    return std::nullopt;
  }

  // True if it is indexed as soon as it is large. A stream stores its own length, so its entries are
  // indexed only once a command has had to count them.
  bool is_indexed_eagerly() const { return kind != layout::kStreamEntries; }
};

}  // namespace kv
