// Tells without a read which collections of a replica may have a stored index, so that small keys pay
// nothing for them. It keeps a hash of each key, which takes about 30 bytes. Every `key` is a
// Collection::key. Not thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "node/base/hash.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv {

class IndexedKeys {
 public:
  // Returns the number of indexes.
  std::size_t size() const { return size_; }

  // False if the key has no index at all, or none of this kind.
  bool may_have(std::string_view key) const {
    return size_ > 0 && by_hash_.contains(stable_hash(key));
  }
  bool may_have(std::string_view key, char kind) const {
    if (size_ == 0) return false;
    const auto found = by_hash_.find(stable_hash(key));
    return found != by_hash_.end() && found->second[slot_of(kind)] > 0;
  }

  void add(std::string_view key, char kind) {
    ++by_hash_[stable_hash(key)][slot_of(kind)];
    ++size_;
  }
  // Precondition: it has been added.
  void remove(std::string_view key, char kind) {
    const auto found = by_hash_.find(stable_hash(key));
    --found->second[slot_of(kind)];
    if (found->second == Counts{}) by_hash_.erase(found);
    --size_;
  }

 private:
  // The indexes of each kind. There are several if the hashes of keys collide.
  using Counts = std::array<std::uint16_t, layout::kOrdered.size()>;

  static std::size_t slot_of(char kind) {
    return static_cast<std::size_t>(std::ranges::find(layout::kOrdered, kind) -
                                    layout::kOrdered.begin());
  }

  // This map is never iterated, because its order is not deterministic.
  absl::flat_hash_map<std::uint64_t, Counts> by_hash_;
  std::size_t size_ = 0;
};

}  // namespace kv
