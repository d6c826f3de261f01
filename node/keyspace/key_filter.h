// A Bloom filter of the keys that the databases of one partition have, so that a command about a new
// key reads nothing: even with RocksDB's own filters, a seek costs as much as the rest of a write.
//
// It is filled by the lookups that found nothing, a few leaves each, and only once there have been
// enough of them to pay for that. Deleted keys stay in it; when it is full, it begins again.
// Not thread-safe.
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

  // Keys are named by storage::collection_prefix.
  bool is_absent(std::string_view key) const;  // certainly
  void add(std::string_view key);              // a leaf of it is written

  // A lookup has found nothing. `leaves`: how many the partition has. `most_bytes`: that it may take.
  void note_miss(const storage::View& view, std::uint64_t leaves, std::size_t most_bytes);

  std::size_t bytes() const { return words_.size() * sizeof(std::uint64_t); }

 private:
  void fill_some(const storage::View& view);
  void drop();

  Partition partition_;
  std::vector<std::uint64_t> words_;  // empty: there is no filter
  std::size_t keys_ = 0;
  std::optional<std::string> next_;  // it knows the storage keys before this one; none: all
  std::uint64_t misses_ = 0;
  unsigned failures_ = 0;  // to fill it, in a row; each doubles the wait for the next attempt
};

}  // namespace kv
