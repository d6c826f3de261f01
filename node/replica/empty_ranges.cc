#include "node/replica/empty_ranges.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/base/simulation.h"

namespace kv {
namespace {

constexpr std::size_t kMaxEmptyRanges = 32;
constexpr std::size_t kMaxErasedSamples = 16;
constexpr std::uint64_t kErasuresPerSample = 8;
constexpr std::size_t kMaxBoundBytes = 256;

// These two shorten a bound so that its range can only shrink.
std::string short_start(std::string_view from) {
  return from.size() <= kMaxBoundBytes ? std::string(from)
                                       : storage::prefix_end(from.substr(0, kMaxBoundBytes));
}
std::string short_end(std::string_view end) { return std::string(end.substr(0, kMaxBoundBytes)); }

}  // namespace

void EmptyRanges::on_erased(std::string_view key) {
  if (erasures_++ % kErasuresPerSample != 0) return;
  if (samples_.size() == kMaxErasedSamples) samples_.erase(samples_.begin());
  samples_.push_back(short_end(key));
}

// Only the side with the erased key stays, or new jobs would split a queue's tail into many ranges.
void EmptyRanges::exclude(std::string_view key) {
  if (KV_PLANTED(kEmptyRangeKept)) return;
  const auto range =
      std::ranges::partition_point(ranges_, [&](const Range& each) { return each.end <= key; });
  if (range == ranges_.end() || key < range->from) return;
  if (key < range->erased)
    range->from = short_start(storage::next_key(key));
  else
    range->end = short_end(key);
  if (range->from >= range->end) ranges_.erase(range);
}

std::vector<storage::KeyRange> EmptyRanges::parts_to_read(std::string_view from,
                                                          std::string_view end) const {
  std::vector<storage::KeyRange> parts;
  for (const Range& range : ranges_) {
    if (range.from >= end) break;
    if (from < range.from) parts.push_back({std::string(from), range.from});
    from = std::max<std::string_view>(from, range.end);
  }
  if (from < end) parts.push_back({std::string(from), std::string(end)});
  return parts;
}

void EmptyRanges::on_scanned(std::string_view from, std::string_view end,
                             const std::vector<Item>& items) {
  std::vector<std::string> passed;  // Erased keys, and a point of each known range.
  for (const Range& range : ranges_)
    if (range.from < end && from < range.end)
      passed.emplace_back(std::max<std::string_view>(from, range.from));
  std::erase_if(samples_, [&](const std::string& key) {
    const bool is_passed = from <= key && key < end;
    if (is_passed) passed.push_back(key);
    return is_passed;
  });
  if (passed.empty()) return;
  std::vector<std::string_view> keys;
  keys.reserve(items.size());
  for (const Item& item : items) keys.emplace_back(item.key);
  if (!keys.empty() && keys.back() < keys.front()) std::ranges::reverse(keys);
  for (const std::string& point : passed) {
    const auto next = std::ranges::lower_bound(keys, std::string_view(point));
    add({next == keys.begin() ? short_start(from)
                              : short_start(storage::next_key(*std::prev(next))),
         short_end(next == keys.end() ? end : *next), short_end(point), ++uses_});
  }
}

void EmptyRanges::add(Range range) {
  if (range.from >= range.end) return;
  std::erase_if(ranges_, [&](const Range& known) {
    if (known.end < range.from || range.end < known.from) return false;
    range.from = std::min(range.from, known.from);
    range.end = std::max(range.end, known.end);
    range.erased = known.erased;
    return true;
  });
  if (ranges_.size() == kMaxEmptyRanges)
    ranges_.erase(std::ranges::min_element(ranges_, {}, &Range::used_at));
  const auto place = std::ranges::lower_bound(ranges_, range.from, {}, &Range::from);
  ranges_.insert(place, std::move(range));
}

}  // namespace kv
