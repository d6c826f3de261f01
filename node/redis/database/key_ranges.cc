#include "node/redis/database/key_ranges.h"

#include <algorithm>
#include <utility>

namespace kv::redis {

void KeyRanges::Count::add(const Count& other) {
  keys += other.keys;
  names += other.names;
  expiring += other.expiring;
  expiry_sum_s += other.expiry_sum_s;
  since_ms = std::max(since_ms, other.since_ms);
  until_ms = std::min(until_ms, other.until_ms);
}

KeyRanges::KeyRanges(storage::KeyRange all) : ranges_(std::move(all), kBytesOfRange) {
  add(ranges_.all().from);
}

void KeyRanges::add(const std::string& from) {
  const auto range = ranges_.add(from);
  range->second.tally.slot = slots_.size();
  slots_.push_back(range);
  make_stale(range);
}

void KeyRanges::assign(Ranges::Iterator range, const Count& count, bool is_stale) {
  const Count last = ranges_.assign(range, {{count, range->second.tally.slot}, is_stale}).tally;
  total_.keys = total_.keys - last.keys + count.keys;
  total_.names = total_.names - last.names + count.names;
  total_.expiring = total_.expiring - last.expiring + count.expiring;
  total_.expiry_sum_s = total_.expiry_sum_s - last.expiry_sum_s + count.expiry_sum_s;
  since_ms_ = std::max(since_ms_, count.since_ms);
  most_keys_ = std::max(most_keys_, count.keys);
}

void KeyRanges::make_stale(Ranges::Iterator range) {
  if (!range->second.is_stale) assign(range, {.names = range->second.tally.names}, true);
}

void KeyRanges::note_change(std::string_view storage_key) {
  make_stale(ranges_.holding(storage_key));
}

void KeyRanges::note_time(std::int64_t now_ms) {
  ranges_.expire(now_ms, [this](Ranges::Iterator range) { make_stale(range); });
  if (now_ms >= since_ms_) return;
  // The clock has gone back, so keys that had expired may be there again.
  for (const Ranges::Iterator& range : slots_)
    if (range->second.tally.since_ms > now_ms) make_stale(range);
  since_ms_ = now_ms;
}

void KeyRanges::cut(const std::string& from) {
  const auto range = ranges_.holding(from);
  if (range->first == from || from >= all().end) return;
  make_stale(range);
  add(from);
}

void KeyRanges::set(const storage::KeyRange& range, const Count& count) {
  cut(range.end);
  assign(ranges_.find(range.from), count, false);
}

KeyRanges::Count KeyRanges::count_in(const storage::KeyRange& span) const {
  if (is_all(span)) return total_;
  Count count;
  for (auto it = ranges_.find(span.from); it != ranges_.end() && it->first < span.end; ++it)
    count.add(it->second.tally);
  return count;
}

storage::KeyRange KeyRanges::pick(const storage::KeyRange& span, Rng& rng) const {
  // Rejection sampling. Ranges are half full on average, unless most of their keys have expired.
  constexpr int kTries = 64;
  for (int i = 0; i < kTries && is_all(span); ++i) {
    const Ranges::Iterator& range = slots_[rng.below(slots_.size())];
    if (rng.below(most_keys_) < range->second.tally.keys) return ranges_.bounds_of(range);
  }
  auto range = ranges_.find(span.from);
  for (std::size_t rank = rng.below(count_in(span).keys); rank >= range->second.tally.keys; ++range)
    rank -= range->second.tally.keys;
  return ranges_.bounds_of(range);
}

bool KeyRanges::join(Ranges::Iterator range, Ranges::Iterator next, std::size_t width) {
  if (range->second.is_stale != next->second.is_stale) return false;
  Count both = range->second.tally;
  both.add(next->second.tally);
  if (both.names > width) return false;
  assign(range, both, range->second.is_stale);
  assign(next, {}, false);
  const std::size_t slot = next->second.tally.slot;
  slots_.back()->second.tally.slot = slot;
  slots_[slot] = slots_.back();
  slots_.pop_back();
  ranges_.erase(next);
  return true;
}

void KeyRanges::join_around(std::string_view storage_key, std::size_t width) {
  ranges_.join_around(storage_key, [&](auto range, auto next) { return join(range, next, width); });
}

void KeyRanges::join_all(std::size_t width) {
  ranges_.join_all([&](auto range, auto next) { return join(range, next, width); });
}

}  // namespace kv::redis
