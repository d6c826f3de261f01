// A Bloom filter of the Redis keys in one partition. It lets a command on a new key skip the engine,
// where a seek costs as much as the rest of a write, even with RocksDB's own filters.
//
// Lookups that find nothing fill the filter, a few leaves each, once there have been enough of them to
// justify the cost. Deleted keys stay in it. When it is full, it starts again. Every `key` is a
// storage::collection_prefix(). Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/types.h"
#include "node/storage/view.h"

namespace kv {

class KeyFilter {
 public:
  explicit KeyFilter(Partition partition) : partition_(partition) {}

  // True only if the key certainly has no leaves.
  bool is_absent(std::string_view key) const;
  // Records that a leaf of the key is being written.
  void add(std::string_view key);

  // Records a lookup that found nothing, and may fill a part of the filter. `leaves` is the number
  // of leaves in the partition, and `most_bytes` is the memory that a new filter may take.
  void note_miss(const storage::View& view, std::uint64_t leaves, std::size_t most_bytes);

  std::size_t bytes() const { return words_.size() * sizeof(std::uint64_t); }

 private:
  void fill_some(const storage::View& view);
  void drop();

  Partition partition_;
  std::vector<std::uint64_t> words_;  // Empty while there is no filter.
  std::size_t keys_ = 0;
  // The storage key at which filling resumes, or nullopt if the filter is complete.
  std::optional<std::string> next_;
  std::uint64_t misses_ = 0;
  // The number of consecutive failures to fill the filter. Each doubles the wait for the next
  // attempt.
  unsigned failures_ = 0;
};

}  // namespace kv
