// When keys were last used, by their hashes, in a table of a fixed size. It forgets the older of
// those that compete for a place. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "node/base/time.h"

namespace kv::redis {

class UseTimes {
 public:
  static constexpr std::size_t kEntries = 1 << 19;  // of 8 bytes

  // The same at all nodes.
  static std::uint64_t hash_of(std::string_view database, std::string_view key);

  // `entries`: a power of two. They take memory from the first note() on.
  explicit UseTimes(std::size_t entries = kEntries) : size_(entries) {}

  WallMs note(std::uint64_t hash, WallMs now);  // returns what find() did
  WallMs find(std::uint64_t hash) const;        // 0: not known
  void clear() { entries_ = std::vector<std::uint64_t>(); }

 private:
  std::size_t size_;
  std::vector<std::uint64_t> entries_;  // the top of the hash, then the time; 0: free
};

}  // namespace kv::redis
