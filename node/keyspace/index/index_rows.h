// Reads and writes the rows of one replica's stored indexes, in the engine's meta family.
//
// Reads go through the key cache. Changes stay in memory until flush(), so a row that changes many
// times in a group commit is written once. Rows are sealed (node/base/sealed.h), and never empty.
//
// A corrupt row is reported as INTERNAL rather than DATA_LOSS, because it can be derived again.
// Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "node/keyspace/cache/key_cache.h"
#include "node/replica/replica.h"
#include "node/storage/collections.h"

namespace kv {

// Appends 8 bytes that sort as the numbers do.
void append_sortable(std::string& out, std::uint64_t number);

// Returns the error for an index that is corrupt, or contradicts the leaves.
absl::Status broken_index_error();

class IndexRows {
 public:
  IndexRows(Replica& replica, KeyCache& cache) : replica_(replica), cache_(cache) {}

  // Returns the row, or an empty view if it is absent. It is valid until the next read or change.
  absl::StatusOr<std::string_view> get(const storage::View& view, std::string_view key);
  // Like get(), for a row that is read only once and was not written through this object.
  absl::StatusOr<std::string> get_uncached(const storage::View& view, std::string_view key) const;

  void put(std::string_view key, std::string row);
  void erase(std::string_view key) { put(key, ""); }
  // Erases the rows in [from, end), which nobody may read or write again.
  void erase_range(std::string from, std::string end);

  // Moves the changes into the batch. The replica's next flush must lead to this call.
  void flush(storage::WriteBatch& batch);
  // Forgets the changes, because the replica has discarded its data.
  void clear();

 private:
  Replica& replica_;
  KeyCache& cache_;
  std::map<std::string, std::string, std::less<>> changed_;
  std::vector<storage::KeyRange> erased_;
  std::string last_read_;
};

}  // namespace kv
