// The keys of one partition of a database, cut into ranges, and how many each range had when it was
// counted. Reads no keys itself. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/rng.h"
#include "node/redis/database/range_map.h"

namespace kv::redis {

class KeyRanges {
 public:
  struct Count {
    std::size_t keys = 0;
    std::size_t names = 0;  // with those of deleted and expired keys: what counting costs
    // It holds in [since_ms, until_ms) by the wall clock, unless a key changes.
    std::int64_t since_ms = INT64_MIN;
    std::int64_t until_ms = INT64_MAX;
    std::int64_t expiring = 0;      // keys with a TTL
    std::int64_t expiry_sum_s = 0;  // of the times at which they expire

    void add(const Count& other);
  };

  // One stale range. All ranges, here and below, are of storage keys.
  explicit KeyRanges(storage::KeyRange all);

  const storage::KeyRange& all() const { return ranges_.all(); }
  std::size_t names() const { return total_.names; }     // as last counted
  std::size_t bytes() const { return ranges_.bytes(); }  // of memory, about

  // A range is stale until it is set, and again after a change or when its count no longer holds.
  void note_change(std::string_view storage_key);
  void note_time(std::int64_t now_ms);

  // A range begins there from now on. If one is cut in two for that, both parts are stale.
  void cut(const std::string& from);
  storage::KeyRange next_stale(const std::string& from) const { return ranges_.next_stale(from); }
  // Precondition: the range is a stale one, or the beginning of one.
  void set(const storage::KeyRange& range, const Count& count);

  // Precondition of both: `span` consists of whole ranges, none of them stale.
  Count count_in(const storage::KeyRange& span) const;  // without the time for which it holds
  // Each with a probability in proportion to its keys. Precondition: there is a key.
  storage::KeyRange pick(const storage::KeyRange& span, Rng& rng) const;

  // Joins the range that holds this key with its neighbours, up to `width` names together.
  void join_around(std::string_view storage_key, std::size_t width);
  void join_all(std::size_t width);

 private:
  struct Slotted : Count {
    std::size_t slot = 0;
  };
  using Ranges = RangeMap<Slotted>;
  static constexpr std::size_t kBytesOfRange = 224;

  bool is_all(const storage::KeyRange& span) const {
    return span.from == all().from && span.end == all().end;
  }
  void add(const std::string& from);
  void assign(Ranges::Iterator range, const Count& count, bool is_stale);
  void make_stale(Ranges::Iterator range);
  bool join(Ranges::Iterator range, Ranges::Iterator next, std::size_t width);

  Ranges ranges_;
  std::vector<Ranges::Iterator> slots_;  // all ranges, in any order
  std::int64_t since_ms_ = INT64_MIN;    // no range has a later one
  std::size_t most_keys_ = 0;            // no range has more
  Count total_;
};

}  // namespace kv::redis
