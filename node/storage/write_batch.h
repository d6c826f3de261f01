// Changes to be made together. Later changes of a key replace earlier ones, so a batch holds final
// states only: first the ranges go, then the changes are made.
//
// Keys and values are copied into memory that the batch keeps from one use to the next, so a small
// change allocates nothing. Views of them are valid until the key changes again, or clear().
// Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <memory_resource>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/causality/clock.h"

namespace kv::storage {

enum class Family : std::uint8_t {
  kObjects,  // keys.h: object_key -> ObjectRecord
  kLog,      // keys.h: log_key -> entries of the dot log
  kMeta,     // keys.h: records of the replicas and the node, and indexes
};
constexpr int kFamilies = 3;

class WriteBatch {
 public:
  using Key = std::pair<Family, std::string_view>;
  struct Change {
    std::optional<std::string_view> value;  // none: erase
    std::optional<Clock> announced;
    std::unique_ptr<const std::string> large;  // holds a large value, until another takes its place
  };
  using Changes = std::pmr::map<Key, Change>;
  struct Range {
    Family family;
    std::string from;
    std::string to;
  };

  WriteBatch();
  WriteBatch(const WriteBatch& other);
  WriteBatch(WriteBatch&& other) noexcept;
  WriteBatch& operator=(WriteBatch other) noexcept;
  ~WriteBatch();

  void put(Family family, std::string_view key, std::string_view value);
  void erase(Family family, std::string_view key);
  // Everything in [from, to) goes, without being read: also what is damaged. No View sees it.
  void erase_range(Family family, std::string from, std::string to);
  // Erases a range that nobody will read or write again. Views stay usable, but may still show its
  // keys. It is cheaper than erase_range(), because the engine frees the space later.
  void erase_obsolete_range(Family family, std::string from, std::string to);
  // What the change of an object means to those who watch it: the dots that it reflects from now
  // on, perhaps none. Kept with the batch for Engine::changes() and nowhere else.
  // Precondition: the batch changes the object.
  void announce(std::string_view object_key, const Clock& dots);
  // Before any of the changes is stored, the directory is durably marked as of this disk format at
  // least. Releases that do not know the format cannot open it from then on.
  void require_format(std::uint32_t format) { format_ = format; }
  std::uint32_t format() const { return format_; }
  // Adds all that `later` changes and announces, as if it had been done to this batch.
  void append(const WriteBatch& later);
  void clear();

  bool empty() const { return changes().empty() && ranges_.empty(); }
  const Changes& changes() const;
  const std::vector<Range>& ranges() const { return ranges_; }  // Of both kinds.
  // True after erase_range(). No View may read through the batch then.
  bool erases_live_range() const { return erases_live_range_ && !ranges_.empty(); }

 private:
  struct Memory;

  Change& change(Family family, std::string_view key);

  std::unique_ptr<Memory> memory_;  // null until the first change
  std::vector<Range> ranges_;
  bool erases_live_range_ = false;
  std::uint32_t format_ = 1;
};

}  // namespace kv::storage
