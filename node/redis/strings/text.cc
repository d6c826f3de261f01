#include "node/redis/strings/text.h"

#include <algorithm>
#include <utility>

#include "node/base/limits.h"
#include "node/keyspace/layout/segment_layout.h"

namespace kv::redis {
namespace {

using layout::kSegmentBytes;

// More writes would take longer than one of the whole string.
constexpr std::size_t kMostChangedSegments = 256;

}  // namespace

// Concurrent versions are normally replaced by a write of the whole string. Regions would do that
// concurrently again and again, each time losing the changes of one. So they go on with the latest.
Text::Text(Key& key)
    : key_(key),
      segmented_(SegmentedString::open(key.view(), /*may_choose_base=*/key.region() != 0)) {
  if (!segmented_.has_value()) whole_ = key.string().get().value_or("");
  size_ = segmented_.has_value() ? segmented_->size() : whole_.size();
}

std::string Text::read(std::size_t from, std::size_t count) {
  count = std::min(count, size_ - std::min(from, size_));
  if (count == 0) return "";
  std::string part = segmented_.has_value() ? segmented_->read(from, count)
                                            : whole_.substr(std::min(from, whole_.size()), count);
  part.resize(count, '\0');
  for (auto it = changed_.lower_bound(from / kSegmentBytes);
       it != changed_.end() && it->first * kSegmentBytes < from + count; ++it)
    layout::lay_over(part, from, it->first, it->second);
  return part;
}

std::string& Text::changed_segment(std::size_t index) {
  const std::size_t from = index * kSegmentBytes;
  auto it = changed_.find(index);
  if (it == changed_.end()) it = changed_.emplace(index, read(from, kSegmentBytes)).first;
  it->second.resize(std::min(kSegmentBytes, size_ - from), '\0');
  return it->second;
}

void Text::write(std::size_t from, std::string_view bytes) {
  is_written_ = true;
  size_ = std::max(size_, from + bytes.size());
  // To append nothing is a write, too.
  if (bytes.empty() && from > 0) changed_segment((from - 1) / kSegmentBytes);
  while (!bytes.empty()) {
    const std::size_t at = from % kSegmentBytes;
    const std::size_t count =
        bytes.copy(changed_segment(from / kSegmentBytes).data() + at, kSegmentBytes - at);
    from += count;
    bytes.remove_prefix(count);
  }
}

void Text::save() {
  if (!is_written_) return;
  if (key_.view().keyspace().replica().voted_format() < 2 || size_ > kMaxValueBytes ||
      changed_.size() > kMostChangedSegments)
    return key_.string().set(read(0, size_));
  std::optional<Dot> base;
  if (segmented_.has_value()) {
    base = segmented_->base();
    key_.writes().set_losing_bases(segmented_->losing_bases());
  } else {
    // A new base takes all but what lies behind a gap.
    std::size_t in_base =
        (std::max(whole_.size(), layout::kLeastBaseBytes) + kSegmentBytes - 1) / kSegmentBytes;
    while (changed_.contains(in_base)) ++in_base;
    key_.string().set(read(0, in_base * kSegmentBytes));
    changed_.erase(changed_.begin(), changed_.lower_bound(in_base));
  }
  for (auto& [index, bytes] : changed_) key_.writes().put_segment(base, index, std::move(bytes));
}

}  // namespace kv::redis
