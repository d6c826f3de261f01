#include "node/keyspace/layout/segment_layout.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv::layout {
namespace {

// The path is: w; actor and counter of the base; the complement of the index. All in hex.
constexpr std::string_view kSegmentStart("w\0\1", 3);
constexpr std::size_t kActorAt = kSegmentStart.size();
constexpr std::size_t kCounterAt = kActorAt + 16;
constexpr std::size_t kIndexAt = kCounterAt + 16 + 2;
constexpr std::size_t kSegmentNameBytes = kIndexAt + 8 + 3;
static_assert(kSegmentStart.front() == kSegmentField && kSegmentsFrom.front() == kSegmentField);

template <typename Number>
bool read_hex(std::string_view leaf, std::size_t at, Number& number) {
  const char* const end = leaf.data() + at + 2 * sizeof number;
  return std::from_chars(leaf.data() + at, end, number, 16).ptr == end;
}

}  // namespace

std::string segments_of(Dot base) {
  if (KV_PLANTED(kSegmentsOfAnySet)) base = {};
  std::string name(kSegmentStart);
  absl::StrAppend(&name, absl::Hex(base.actor.id, absl::kZeroPad16),
                  absl::Hex(base.counter, absl::kZeroPad16));
  return name.append({'\0', '\1'});
}

std::string segment_name(const Segment& segment) {
  std::string name = segments_of(segment.base);
  absl::StrAppend(&name, absl::Hex(~static_cast<std::uint32_t>(segment.index), absl::kZeroPad8));
  return name.append({'\0', '\0', static_cast<char>(PolicyKind::kRegister)});
}

std::optional<Segment> segment_named(std::string_view leaf) {
  if (leaf.size() != kSegmentNameBytes || !leaf.starts_with(kSegmentStart)) return std::nullopt;
  Segment segment;
  std::uint32_t complement = 0;
  if (!read_hex(leaf, kActorAt, segment.base.actor.id) ||
      !read_hex(leaf, kCounterAt, segment.base.counter) || !read_hex(leaf, kIndexAt, complement))
    return std::nullopt;
  segment.index = ~complement;
  return segment.index < kMaxValueBytes / kSegmentBytes ? std::optional(segment) : std::nullopt;
}

std::optional<Segment> segment_in(std::string_view storage_key) {
  if (storage_key.size() <= kSegmentNameBytes || !is_redis(storage_key)) return std::nullopt;
  const std::size_t at = storage_key.size() - kSegmentNameBytes;
  const auto segment = segment_named(storage_key.substr(at));
  return segment.has_value() && storage::collection_prefix(storage_key).size() == at ? segment
                                                                                     : std::nullopt;
}

void lay_over(std::string& part, std::size_t from, std::size_t index, std::string_view bytes) {
  const std::size_t start = index * kSegmentBytes;
  const std::size_t first = std::max(start, from);
  const std::size_t end = std::min(start + bytes.size(), from + part.size());
  if (first < end) bytes.copy(part.data() + (first - from), end - first, first - start);
}

void lay_over(std::string& whole, std::size_t index, std::string_view bytes) {
  whole.resize(std::max(whole.size(), index * kSegmentBytes + bytes.size()), '\0');
  lay_over(whole, 0, index, bytes);
}

}  // namespace kv::layout
