#include "node/redis/eviction/size_ranges.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kv::redis {
namespace {

std::size_t minus_or_zero(std::size_t a, std::size_t b) { return a - std::min(a, b); }

}  // namespace

SizeRanges::SizeRanges(storage::KeyRange all, std::size_t width)
    : width_(width), ranges_(std::move(all), kBytesOfRange) {
  add(ranges_.all().from, {});
}

void SizeRanges::assign(Ranges::Iterator range, const Range& next) {
  const auto rank_of = [](const Range& one) { return one.is_stale ? kNoRank : one.tally.rank; };
  const Range last = ranges_.assign(range, next);
  ranked_.move(range->first, rank_of(last), rank_of(next));
  live_ = live_ - last.tally.live + next.tally.live;
  if (last.is_stale) stale_live_ -= last.tally.live;
  if (next.is_stale) stale_live_ += next.tally.live;
}

void SizeRanges::note_resize(std::string_view storage_key, const LeafWatch::Resize& resize,
                             std::int64_t rank) {
  const auto range = ranges_.holding(storage_key);
  Range next = range->second;
  Size& size = next.tally;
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
  for (auto range = ranges_.holding(span.from); range != ranges_.end() && range->first < span.end;
       ++range) {
    Size size = range->second.tally;
    const auto next = std::next(range);
    if (is_gone && range->first >= span.from && next != ranges_.end() && next->first <= span.end)
      size.live = 0;
    assign(range, {size, true});
  }
}

void SizeRanges::note_time(std::int64_t now_ms) {
  ranges_.expire(now_ms, [this](Ranges::Iterator range) {
    assign(range, {range->second.tally, true});
  });
}

storage::KeyRange SizeRanges::lowest_ranked() const {
  return ranges_.bounds_of(ranges_.find(ranked_.first()));
}

std::optional<bool> SizeRanges::begins_expired(const std::string& from) const {
  const auto range = ranges_.find(from);
  if (range == ranges_.end() || range->second.is_stale) return std::nullopt;
  return range->second.tally.begins_expired;
}

void SizeRanges::set(const storage::KeyRange& range, const Size& size) {
  const auto known = ranges_.find(range.from);
  const std::size_t rest = minus_or_zero(known->second.tally.live, size.live);
  if (range.end != all().end && ranges_.find(range.end) == ranges_.end())
    add(range.end, {.live = rest, .stored = rest});
  assign(known, {size, false});
}

void SizeRanges::lower_rank(std::string_view storage_key, std::int64_t rank) {
  const auto range = ranges_.holding(storage_key);
  Range next = range->second;
  next.tally.rank = std::min(next.tally.rank, rank);
  assign(range, next);
}

bool SizeRanges::join(Ranges::Iterator range, Ranges::Iterator next, std::size_t most_leaves) {
  if (range->second.is_stale || next->second.is_stale) return false;
  Size both = range->second.tally;
  const Size& other = next->second.tally;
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
  ranges_.erase(next);
  return true;
}

void SizeRanges::join_around(std::string_view storage_key) {
  ranges_.join_around(storage_key,
                      [this](auto range, auto next) { return join(range, next, width_ / 2); });
}

void SizeRanges::widen() {
  width_ *= 2;
  ranges_.join_all([this](auto range, auto next) { return join(range, next, width_); });
}

}  // namespace kv::redis
