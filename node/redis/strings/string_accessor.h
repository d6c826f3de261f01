// Reads and changes a key's string as a whole. Text (text.h) does so for parts of it.
// Reads do not see the command's own changes. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "node/keyspace/key_view.h"
#include "node/redis/key/write_buffer.h"

namespace kv::redis {

class StringAccessor {
 public:
  StringAccessor(KeyView& view, WriteBuffer& writes) : view_(view), writes_(writes) {}

  // Returns the string with its segments and increments applied, or nullopt if there is none.
  std::optional<std::string> get();
  // Replaces the string. The key keeps its expiry unless the command sets another.
  void set(std::string value) { writes_.assign(string_place(), std::move(value)); }
  // Adds to the number that the string holds. Concurrent increments add up.
  void increment(std::int64_t by) { writes_.increment(string_place(), by); }

 private:
  // Returns the string without its increments.
  std::optional<std::string> assigned();

  KeyView& view_;
  WriteBuffer& writes_;
};

}  // namespace kv::redis
