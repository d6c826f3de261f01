// The leaves of one partition of a database, cut into ranges: the bytes of each, and the rank of the
// key that it would give up first. Reads no keys itself.
//
// Unlike those of key_ranges.h, a range may end within a key, and a write adjusts it without making
// it stale. So a write costs the same whatever its key holds. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/keyspace/leaf_watch.h"
#include "node/redis/database/range_map.h"

namespace kv::redis {

class SizeRanges {
 public:
  static constexpr std::int64_t kNoRank = RangeIndex::kNone;
  // A range of so many leaves has up to this many bytes for each, unless it has a single one.
  static constexpr std::size_t kBytesPerLeaf = 1024;

  struct Size {
    std::size_t live = 0;    // bytes, as in LeafWatch::Resize
    std::size_t stored = 0;  // with those of expired and deleted keys
    std::size_t leaves = 0;
    std::int64_t until_ms = INT64_MAX;  // by the wall clock: then keys have expired
    std::int64_t rank = kNoRank;        // no key has a lower one; the lowest is evicted first
    bool begins_expired = false;        // within a key that has expired
  };

  // One stale range. `width`: leaves of a range. All ranges are of storage keys.
  SizeRanges(storage::KeyRange all, std::size_t width);

  const storage::KeyRange& all() const { return ranges_.all(); }
  std::size_t width() const { return width_; }
  // Stale ranges count with what is known of them, which may be too much or too little.
  std::size_t live() const { return live_; }
  std::size_t certainly_live() const { return live_ - stale_live_; }
  bool has_stale() const { return ranges_.has_stale(); }
  std::size_t memory() const { return ranges_.bytes(); }  // bytes, about

  // `rank`: that the leaf's key may have now.
  void note_resize(std::string_view storage_key, const LeafWatch::Resize& resize,
                   std::int64_t rank);
  // Makes the ranges stale that overlap `span`. `is_gone`: hardly anything in it is live.
  void note_change(const storage::KeyRange& span, bool is_gone);
  void note_time(std::int64_t now_ms);

  storage::KeyRange first_stale() const {
    return ranges_.next_stale("");
  }  // precondition: has_stale()
  // Among the ranges that are not stale.
  std::int64_t lowest_rank() const { return ranked_.lowest(); }
  storage::KeyRange lowest_ranked() const;  // precondition: there is a rank
  // Of the range that begins there; none: it is stale.
  std::optional<bool> begins_expired(const std::string& from) const;

  // Precondition: it is a range, or the beginning of one. The rest of that is stale.
  void set(const storage::KeyRange& range, const Size& size);
  void lower_rank(std::string_view storage_key, std::int64_t rank);
  void join_around(std::string_view storage_key);  // with small neighbours
  void widen();                                    // to twice the width

 private:
  using Ranges = RangeMap<Size>;
  using Range = Ranges::Range;
  static constexpr std::size_t kBytesOfRange = 288;

  void add(const std::string& from, const Size& size) { assign(ranges_.add(from), {size, true}); }
  void assign(Ranges::Iterator range, const Range& next);
  bool join(Ranges::Iterator range, Ranges::Iterator next, std::size_t most_leaves);

  std::size_t width_;
  Ranges ranges_;
  RangeIndex ranked_;  // none is stale
  std::size_t live_ = 0;
  std::size_t stale_live_ = 0;
};

}  // namespace kv::redis
