// The string of a key, for commands that read or change parts of it. What they cost depends on the
// size of those parts, and not on that of the string (node/storage/segments.h). Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "node/redis/key/key.h"

namespace kv::redis {

class Text {
 public:
  // Precondition: the key is a string, or absent. It outlives this.
  explicit Text(Key& key);

  std::size_t size() const { return size_; }
  // With what has been written. Shorter where the string ends.
  std::string read(std::size_t from, std::size_t count);

  // The string grows if need be, with zeros up to `from`.
  void write(std::size_t from, std::string_view bytes);
  // Notes what has been written as changes of the key.
  void save();

 private:
  std::string& changed_segment(std::size_t index);

  Key& key_;
  const std::optional<Dot> base_;  // none: the string is in `whole_`
  std::string whole_;
  std::size_t size_ = 0;
  bool is_written_ = false;
  std::map<std::size_t, std::string> changed_;  // segments, by their index
};

}  // namespace kv::redis
