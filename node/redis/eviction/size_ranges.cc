#include "node/redis/eviction/size_ranges.h"

#include <algorithm>
#include <iterator>

namespace kv::redis {
namespace {

// With its entries in all containers.
std::size_t memory_of_range(const std::string& from) { return 288 + from.size(); }

std::size_t minus_or_zero(std::size_t a, std::size_t b) { return a - std::min(a, b); }

}  // namespace

SizeRanges::SizeRanges(storage::KeyRange all, std::size_t width)
    : all_(std::move(all)), width_(width) {
  add(all_.from, {});
}

storage::KeyRange SizeRanges::bounds_of(Ranges::const_iterator range) const {
  const auto next = std::next(range);
  return {range->first, next == ranges_.end() ? all_.end : next->first};
}

SizeRanges::Ranges::iterator SizeRanges::holding(std::string_view storage_key) {
  const auto next = ranges_.upper_bound(storage_key);
  return next == ranges_.begin() ? next : std::prev(next);
}

void SizeRanges::add(const std::string& from, const Size& size) {
  assign(ranges_.emplace(from, Range{}).first, {size, true});
  memory_ += memory_of_range(from);
}

void SizeRanges::assign(Ranges::iterator range, const Range& next) {
  const std::string_view from = range->first;
  const Range last = std::exchange(range->second, next);
  const auto refile = [&](ByNumber& index, std::int64_t Size::*member) {
    const std::int64_t before = last.is_stale ? INT64_MAX : last.size.*member;
    const std::int64_t after = next.is_stale ? INT64_MAX : next.size.*member;
    if (before == after) return;
    if (before != INT64_MAX) index.erase({before, from});
    if (after != INT64_MAX) index.emplace(after, from);
  };
  refile(expiring_, &Size::until_ms);
  refile(ranked_, &Size::rank);
  if (last.is_stale && !next.is_stale) stale_.erase(from);
  if (next.is_stale && !last.is_stale) stale_.insert(from);
  live_ = live_ - last.size.live + next.size.live;
  if (last.is_stale) stale_live_ -= last.size.live;
  if (next.is_stale) stale_live_ += next.size.live;
}

void SizeRanges::note_resize(std::string_view storage_key, const LeafWatch::Resize& resize,
                             std::int64_t rank) {
  const auto range = holding(storage_key);
  Range next = range->second;
  Size& size = next.size;
  const std::size_t before = resize.before.value_or(0);
  // What it replaces may not have been counted as live.
  next.is_stale |= !resize.before.has_value() || (before > 0 && size.stored != size.live);
  size.live = minus_or_zero(size.live, before) + resize.after;
  size.stored = minus_or_zero(size.stored, before) + resize.after;
  size.leaves = minus_or_zero(size.leaves, before > 0 ? 1 : 0) + (resize.after > 0 ? 1 : 0);
  if (resize.due.ms != 0) size.until_ms = std::min(size.until_ms, resize.due.ms);
  size.rank = std::min(size.rank, rank);
  const bool is_large =
      size.leaves > 2 * width_ || (size.leaves > 1 && size.stored > 8 * width_ * kBytesPerLeaf);
  next.is_stale |= is_large && resize.after > before;  // counting it again cuts it
  const bool is_emptied = size.leaves == 0 && size.stored == 0 && !next.is_stale;
  if (is_emptied) size = {};
  assign(range, next);
  if (is_emptied) join_around(storage_key);
}

void SizeRanges::note_change(const storage::KeyRange& span, bool is_gone) {
  for (auto range = holding(span.from); range != ranges_.end() && range->first < span.end;
       ++range) {
    Size size = range->second.size;
    const auto next = std::next(range);
    if (is_gone && range->first >= span.from && next != ranges_.end() && next->first <= span.end)
      size.live = 0;
    assign(range, {size, true});
  }
}

void SizeRanges::note_time(std::int64_t now_ms) {
  while (!expiring_.empty() && expiring_.begin()->first <= now_ms) {
    const auto range = ranges_.find(expiring_.begin()->second);
    assign(range, {range->second.size, true});
  }
}

storage::KeyRange SizeRanges::first_stale() const {
  return bounds_of(ranges_.find(*stale_.begin()));
}

storage::KeyRange SizeRanges::lowest_ranked() const {
  return bounds_of(ranges_.find(ranked_.begin()->second));
}

std::optional<bool> SizeRanges::begins_expired(const std::string& from) const {
  const auto range = ranges_.find(from);
  if (range == ranges_.end() || range->second.is_stale) return std::nullopt;
  return range->second.size.begins_expired;
}

void SizeRanges::set(const storage::KeyRange& range, const Size& size) {
  const auto known = ranges_.find(range.from);
  const std::size_t rest = minus_or_zero(known->second.size.live, size.live);
  if (range.end != all_.end && !ranges_.contains(range.end))
    add(range.end, {.live = rest, .stored = rest});
  assign(known, {size, false});
}

void SizeRanges::lower_rank(std::string_view storage_key, std::int64_t rank) {
  const auto range = holding(storage_key);
  Range next = range->second;
  next.size.rank = std::min(next.size.rank, rank);
  assign(range, next);
}

bool SizeRanges::join_next(Ranges::iterator range, std::size_t most_leaves) {
  const auto next = std::next(range);
  if (next == ranges_.end() || range->second.is_stale || next->second.is_stale) return false;
  Size both = range->second.size;
  const Size& other = next->second.size;
  // An empty range may span many of the engine's tombstones, which each read would have to skip.
  if ((both.leaves == 0) != (other.leaves == 0) && most_leaves < width_) return false;
  if (both.leaves == 0) both.begins_expired |= other.begins_expired;
  both.live += other.live;
  both.stored += other.stored;
  both.leaves += other.leaves;
  both.until_ms = std::min(both.until_ms, other.until_ms);
  both.rank = std::min(both.rank, other.rank);
  if (both.leaves > most_leaves || both.stored > most_leaves * kBytesPerLeaf) return false;
  assign(range, {both, false});
  assign(next, {});
  memory_ -= memory_of_range(next->first);
  ranges_.erase(next);
  return true;
}

void SizeRanges::join_around(std::string_view storage_key) {
  const auto range = holding(storage_key);
  join_next(range, width_ / 2);
  if (range != ranges_.begin()) join_next(std::prev(range), width_ / 2);
}

void SizeRanges::widen() {
  width_ *= 2;
  for (auto range = ranges_.begin(); range != ranges_.end();)
    if (!join_next(range, width_)) ++range;
}

}  // namespace kv::redis
