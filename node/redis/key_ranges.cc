#include "node/redis/key_ranges.h"

#include <algorithm>
#include <iterator>

namespace kv::redis {
namespace {

// With its entries in all containers.
std::size_t bytes_of_range(const std::string& from) { return 208 + from.size(); }

}  // namespace

void KeyRanges::Count::add(const Count& other) {
  keys += other.keys;
  names += other.names;
  since_ms = std::max(since_ms, other.since_ms);
  until_ms = std::min(until_ms, other.until_ms);
}

KeyRanges::KeyRanges(storage::KeyRange all) : all_(std::move(all)) { add(all_.from); }

storage::KeyRange KeyRanges::bounds_of(Ranges::const_iterator range) const {
  const auto next = std::next(range);
  return {range->first, next == ranges_.end() ? all_.end : next->first};
}

KeyRanges::Ranges::iterator KeyRanges::holding(std::string_view storage_key) {
  const auto next = ranges_.upper_bound(storage_key);
  return next == ranges_.begin() ? next : std::prev(next);
}

void KeyRanges::add(const std::string& from) {
  const auto range = ranges_.emplace(from, Range{.slot = slots_.size()}).first;
  slots_.push_back(range);
  bytes_ += bytes_of_range(from);
  make_stale(range);
}

void KeyRanges::assign(Ranges::iterator range, const Count& count, bool is_stale) {
  const std::string_view from = range->first;
  Range& known = range->second;
  if (known.is_stale)
    stale_.erase(from);
  else
    expiring_.erase({known.count.until_ms, from});
  keys_ = keys_ - known.count.keys + count.keys;
  names_ = names_ - known.count.names + count.names;
  since_ms_ = std::max(since_ms_, count.since_ms);
  most_keys_ = std::max(most_keys_, count.keys);
  known.count = count;
  known.is_stale = is_stale;
  if (is_stale)
    stale_.insert(from);
  else if (count.until_ms != INT64_MAX)
    expiring_.emplace(count.until_ms, from);
}

void KeyRanges::make_stale(Ranges::iterator range) {
  if (!range->second.is_stale) assign(range, {.names = range->second.count.names}, true);
}

void KeyRanges::note_change(std::string_view storage_key) { make_stale(holding(storage_key)); }

void KeyRanges::note_time(std::int64_t now_ms) {
  while (!expiring_.empty() && expiring_.begin()->first <= now_ms)
    make_stale(ranges_.find(expiring_.begin()->second));
  if (now_ms >= since_ms_) return;
  // The clock has gone back, so keys that had expired may be there again.
  for (const Ranges::iterator& range : slots_)
    if (range->second.count.since_ms > now_ms) make_stale(range);
  since_ms_ = now_ms;
}

void KeyRanges::cut(const std::string& from) {
  const auto range = holding(from);
  if (range->first == from || from >= all_.end) return;
  make_stale(range);
  add(from);
}

storage::KeyRange KeyRanges::next_stale(const std::string& from) const {
  const auto stale = stale_.lower_bound(from);
  if (stale == stale_.end()) return {all_.end, all_.end};
  return bounds_of(ranges_.find(*stale));
}

void KeyRanges::set(const storage::KeyRange& range, const Count& count) {
  cut(range.end);
  assign(ranges_.find(range.from), count, false);
}

std::size_t KeyRanges::keys_in(const storage::KeyRange& span) const {
  if (is_all(span)) return keys_;
  std::size_t keys = 0;
  for (auto it = ranges_.find(span.from); it != ranges_.end() && it->first < span.end; ++it)
    keys += it->second.count.keys;
  return keys;
}

storage::KeyRange KeyRanges::pick(const storage::KeyRange& span, Rng& rng) const {
  // Rejection sampling. Ranges are half full on average, unless most of their keys have expired.
  constexpr int kTries = 64;
  for (int i = 0; i < kTries && is_all(span); ++i) {
    const Ranges::iterator& range = slots_[rng.below(slots_.size())];
    if (rng.below(most_keys_) < range->second.count.keys) return bounds_of(range);
  }
  auto range = ranges_.find(span.from);
  for (std::size_t rank = rng.below(keys_in(span)); rank >= range->second.count.keys; ++range)
    rank -= range->second.count.keys;
  return bounds_of(range);
}

bool KeyRanges::join_next(Ranges::iterator range, std::size_t width) {
  const auto next = std::next(range);
  if (next == ranges_.end() || range->second.is_stale != next->second.is_stale) return false;
  Count both = range->second.count;
  both.add(next->second.count);
  if (both.names > width) return false;
  assign(range, both, range->second.is_stale);
  assign(next, {}, false);
  slots_.back()->second.slot = next->second.slot;
  slots_[next->second.slot] = slots_.back();
  slots_.pop_back();
  bytes_ -= bytes_of_range(next->first);
  ranges_.erase(next);
  return true;
}

void KeyRanges::join_around(std::string_view storage_key, std::size_t width) {
  const auto range = holding(storage_key);
  join_next(range, width);
  if (range != ranges_.begin()) join_next(std::prev(range), width);
}

void KeyRanges::join_all(std::size_t width) {
  for (auto range = ranges_.begin(); range != ranges_.end();)
    if (!join_next(range, width)) ++range;
}

}  // namespace kv::redis
