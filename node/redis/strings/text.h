// The string of a key, for commands that read or change parts of it. What they cost depends on the
// size of those parts, and not on that of the string (node/keyspace/layout/segment_layout.h). Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "node/redis/key/key.h"
#include "node/redis/strings/segmented_string.h"

namespace kv::redis {

class Text {
 public:
  // Precondition: the key is a string, or absent. It outlives this.
  explicit Text(Key& key);

  std::size_t size() const { return size_; }
  // Returns `count` bytes from offset `from`, or fewer at the end. It sees earlier calls of write().
  std::string read(std::size_t from, std::size_t count);

  // Overwrites bytes at offset `from`. A shorter string is first padded with zeros.
  void write(std::size_t from, std::string_view bytes);
  // Puts all that was written into the key's write buffer.
  void save();

 private:
  std::string& changed_segment(std::size_t index);

  Key& key_;
  std::optional<SegmentedString> segmented_;  // Nullopt if the stored string is in `whole_`.
  std::string whole_;
  std::size_t size_ = 0;
  bool is_written_ = false;
  std::map<std::size_t, std::string> changed_;  // segments, by their index
};

}  // namespace kv::redis
