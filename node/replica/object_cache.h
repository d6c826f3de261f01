// Objects that the replicas of a shard have read or written lately, so that the next to read one need not ask the engine: most writes
// read what they are about to change. What is not there is known, too.
//
// A Redis command reads three leaves of its key (storage/database.h), and most keys have only the string. That the other two are not there
// is noted in the entry of the string, so that such a key takes one entry, and one wait for memory.
//
// It holds what the engine will have once the batch under construction is committed. After a commit that fails, begin with an empty one.
// Not thread-safe: the shard owns it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/resolution/object.h"

namespace kv {

class ObjectCache {
 public:
  // `most_bytes`: of all that it takes; with less than a few hundred nothing is kept.
  explicit ObjectCache(std::size_t most_bytes);

  // Null: not known. Valid until the next change.
  const Object* find(std::string_view object_key);
  void put(std::string_view object_key, Object object);
  void clear();

  std::size_t bytes() const { return bytes_; }

 private:
  struct Entry {
    std::string key;
    Object object;
    std::size_t bytes = 0;
    bool is_used = false;     // since it came, or since room was made
    bool is_known = false;    // the object; else the entry is there for `absent` alone
    std::uint8_t absent = 0;  // a bit for each companion of the key that is known not to be there
  };
  // A key can be in any of the few places of its row.
  static constexpr std::size_t kPlaces = 8;
  // The hashes lie together: most entries of a row are not in the processor's cache, and need not be looked at.
  struct Row {
    std::array<std::uint64_t, kPlaces> hashes{};  // 0: there is no entry
    std::array<Entry, kPlaces> entries{};
  };

  struct Companion {
    std::string_view of;   // the key in whose entry its absence is noted; valid until the next call
    std::uint8_t bit = 0;  // 0: it is none
  };

  Companion as_companion(std::string_view object_key);
  Entry* entry_of(std::string_view object_key);  // null: there is none
  Entry& add_entry(std::string_view object_key);
  std::unique_ptr<Row>& row_of(std::uint64_t hash) { return rows_[hash & (rows_.size() - 1)]; }
  static std::size_t find_in(const Row& row, std::uint64_t hash,
                             std::string_view key);  // kPlaces: not there
  static std::size_t place_in(Row& row, std::uint64_t hash);
  void drop(Row& row, std::size_t place);
  void set(Entry& entry, std::optional<Object> object);
  void make_room();

  const std::size_t most_bytes_;
  std::size_t bytes_ = 0;                   // beside the rows themselves
  std::vector<std::unique_ptr<Row>> rows_;  // null: nothing was ever there
  std::size_t next_row_ = 0;                // where to go on to make room
  std::string companion_of_;
};

}  // namespace kv
