// Reads parts of a large string without assembling all of it.
//
// Such a string consists of a *base*, which is the version that was assigned, and of segments that
// overwrite or extend it (node/keyspace/layout/segment_layout.h). Not thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/keyspace/key_view.h"

namespace kv::redis {

// Returns `bytes`, the value of the version with the dot `base`, with all its segments applied.
std::string with_segments(KeyView& view, Dot base, std::string bytes);

class SegmentedString {
 public:
  // Returns nullopt if the key has no string, or one that must be read as a whole: a short one, a
  // HyperLogLog, or one with increments. That also goes for concurrent versions, unless
  // `may_choose_base` is true, in which case the latest becomes the base. `view` must outlive the result.
  static std::optional<SegmentedString> open(KeyView& view, bool may_choose_base);

  Dot base() const { return base_; }
  // Returns the dots of the concurrent versions that the base has won against.
  const Clock& losing_bases() const { return losing_bases_; }

  // Returns the string's length in bytes.
  std::size_t size();
  // Returns `count` bytes from offset `from`, padded with zeros. Precondition: `count` is not 0.
  std::string read(std::size_t from, std::size_t count);

 private:
  explicit SegmentedString(KeyView& view) : view_(view) {}

  // Makes the latest of the concurrent versions the base. Returns false if it has no value.
  bool choose_base();
  // Returns the value of the base, which is valid until the next read.
  std::string_view base_bytes();

  KeyView& view_;
  Dot base_{};
  // The value of a base that choose_base() has found. Otherwise it is read in place from the cache.
  std::optional<std::string> chosen_bytes_;
  Clock losing_bases_;
};

}  // namespace kv::redis
