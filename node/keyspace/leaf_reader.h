// Reads the stored leaves of one replica's Redis keys through the key cache.
//
// The results include deleted and expired versions; KeyView (key_view.h) filters those out. A read
// that finds corruption marks the replica corrupt. Every `prefix` is the storage::collection_prefix()
// of a key, and a leaf's *name* is the rest of its storage key. Not thread-safe.
#pragma once

#include <cstdint>
#include <string_view>

#include "node/keyspace/cache/key_cache.h"
#include "node/replica/replica.h"

namespace kv {

class LeafReader {
 public:
  // `indexed` may be null. KeyCache::Name says what it is for.
  LeafReader(const Replica& replica, KeyCache& cache, const IndexedKeys* indexed = nullptr)
      : replica_(replica), cache_(cache), indexed_(indexed) {}

  // Returns the encoded object of the leaf with this name, or an empty view if there is none. The
  // result is valid until the next read or write.
  absl::StatusOr<std::string_view> record(const storage::View& view, std::string_view prefix,
                                          std::string_view name) const;

  // Like record(), for a leaf's storage key. It does not load the key into the cache.
  absl::StatusOr<std::string_view> peek(const storage::View& view,
                                        std::string_view storage_key) const {
    return replica_.checked(cache_.get(view, replica_.partition(), storage_key));
  }

  // Calls `visit` for the leaves with names in [from, end), in order. An empty `end` means no upper
  // bound. `visit` may read, but must not write.
  absl::Status visit_records(const storage::View& view, std::string_view prefix,
                             std::string_view from, std::string_view end,
                             CachedKey::Visitor visit) const;

  // Returns a digest of the key's stored versions, which WATCH compares.
  absl::StatusOr<std::uint64_t> digest(const storage::View& view, std::string_view prefix) const;

  // Decodes a record for a caller that needs only dots, timestamps and expiries. Values may come
  // back empty, which saves copying them.
  absl::StatusOr<Object> decode_metadata(std::string_view record) const;

  // Returns decode_metadata() of the string leaf `v` of the key that `storage_key` belongs to. It
  // does not load the key into the cache.
  absl::StatusOr<Object> read_string_metadata(const storage::View& view,
                                              std::string_view storage_key) const;

 private:
  KeyCache::Name cache_name(std::string_view prefix) const {
    return {replica_.partition(), prefix, replica_.live_keys(), indexed_};
  }

  const Replica& replica_;
  KeyCache& cache_;
  const IndexedKeys* const indexed_;
};

}  // namespace kv
