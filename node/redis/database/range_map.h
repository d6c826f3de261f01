// Storage keys, cut into ranges with a tally each. A range is *stale* while its tally has to be
// counted again. Key counts (key_ranges.h) and size limits (eviction/size_ranges.h) keep their
// sums on top of it. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "node/storage/collections.h"

namespace kv::redis {

// Ranges by a number, each named by where it begins.
class RangeIndex {
 public:
  static constexpr std::int64_t kNone = INT64_MAX;  // such a range is left out

  void move(std::string_view from, std::int64_t before, std::int64_t after) {
    if (before == after) return;
    if (before != kNone) ranges_.erase({before, from});
    if (after != kNone) ranges_.emplace(after, from);
  }
  std::int64_t lowest() const { return ranges_.empty() ? kNone : ranges_.begin()->first; }
  std::string_view first() const { return ranges_.begin()->second; }  // precondition: there is one

 private:
  std::set<std::pair<std::int64_t, std::string_view>> ranges_;
};

// `Tally::until_ms`: by the wall clock, when a key of the range expires.
template <typename Tally>
class RangeMap {
 public:
  struct Range {
    Tally tally{};
    bool is_stale = false;
  };
  using Ranges = std::map<std::string, Range, std::less<>>;  // by where they begin
  using Iterator = typename Ranges::iterator;
  using ConstIterator = typename Ranges::const_iterator;

  // Add the first range next. `bytes_of_range`: of memory, in all containers, without its key.
  RangeMap(storage::KeyRange all, std::size_t bytes_of_range)
      : all_(std::move(all)), bytes_of_range_(bytes_of_range) {}
  RangeMap(const RangeMap&) = delete;
  RangeMap& operator=(const RangeMap&) = delete;

  const storage::KeyRange& all() const { return all_; }
  std::size_t bytes() const { return bytes_; }  // of memory, about

  ConstIterator end() const { return ranges_.end(); }
  Iterator find(std::string_view from) { return ranges_.find(from); }
  ConstIterator find(std::string_view from) const { return ranges_.find(from); }
  Iterator holding(std::string_view storage_key) {
    const auto next = ranges_.upper_bound(storage_key);
    return next == ranges_.begin() ? next : std::prev(next);
  }
  storage::KeyRange bounds_of(ConstIterator range) const {
    const auto next = std::next(range);
    return {range->first, next == ranges_.end() ? all_.end : next->first};
  }

  bool has_stale() const { return !stale_.empty(); }
  // The first stale range that begins at `from` or later; if none does, both ends are all().end.
  storage::KeyRange next_stale(std::string_view from) const {
    const auto stale = stale_.lower_bound(from);
    if (stale == stale_.end()) return {all_.end, all_.end};
    return bounds_of(find(*stale));
  }

  // With an empty tally, and not stale.
  Iterator add(const std::string& from) {
    bytes_ += bytes_of_range_ + from.size();
    return ranges_.emplace(from, Range{}).first;
  }
  // Returns what it was.
  Range assign(Iterator range, const Range& next) {
    const auto expiry_of = [](const Range& one) {
      return one.is_stale ? RangeIndex::kNone : one.tally.until_ms;
    };
    const Range last = std::exchange(range->second, next);
    expiring_.move(range->first, expiry_of(last), expiry_of(range->second));
    if (last.is_stale && !next.is_stale) stale_.erase(range->first);
    if (next.is_stale && !last.is_stale) stale_.insert(range->first);
    return last;
  }
  // The range before it grows. Precondition: it is as add() makes it.
  void erase(Iterator range) {
    bytes_ -= bytes_of_range_ + range->first.size();
    ranges_.erase(range);
  }

  // `make_stale` gets each range in which a key has expired.
  template <typename MakeStale>
  void expire(std::int64_t now_ms, const MakeStale& make_stale) {
    while (expiring_.lowest() != RangeIndex::kNone && expiring_.lowest() <= now_ms)
      make_stale(find(expiring_.first()));
  }

  // `join(range, next)` says whether it has joined the two, and erased the second.
  template <typename Join>
  void join_around(std::string_view storage_key, const Join& join) {
    const Iterator range = holding(storage_key);
    join_next(range, join);
    if (range != ranges_.begin()) join_next(std::prev(range), join);
  }
  template <typename Join>
  void join_all(const Join& join) {
    for (auto range = ranges_.begin(); range != ranges_.end();)
      if (!join_next(range, join)) ++range;
  }

 private:
  template <typename Join>
  bool join_next(Iterator range, const Join& join) {
    const auto next = std::next(range);
    return next != ranges_.end() && join(range, next);
  }

  const storage::KeyRange all_;
  const std::size_t bytes_of_range_;
  Ranges ranges_;
  // These two name ranges by the keys of ranges_.
  std::set<std::string_view> stale_;
  RangeIndex expiring_;  // by until_ms; none is stale
  std::size_t bytes_ = 0;
};

}  // namespace kv::redis
