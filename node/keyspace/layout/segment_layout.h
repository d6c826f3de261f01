// *Segments* are the leaves that hold in-place changes of a large Redis string (key_layout.h).
//
// A segment belongs to one version of leaf `v`, its *base*, and has that version's dot in its name. So
// the bytes of two SETs never mix. A segment replaces its whole part of the string. Parts without a
// segment come from the base, or are zeros beyond its end. The string ends with the base or with the
// last segment, whichever reaches further.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "node/resolution/object.h"

namespace kv::layout {

// The size of a segment, and the smallest base that can have any. Both are part of the disk format.
constexpr std::size_t kSegmentBytes = 1024;
constexpr std::size_t kLeastBaseBytes = 4 * kSegmentBytes;

// The names of all segments of a key lie in [kSegmentsFrom, kSegmentsEnd).
constexpr std::string_view kSegmentsFrom = "w";
constexpr std::string_view kSegmentsEnd = "x";

// True if this version of leaf `v` is large enough to be a base.
inline bool may_have_segments(const Version& version) {
  return version.value.has_value() && version.value->size() >= kLeastBaseBytes;
}

struct Segment {
  Dot base;
  std::size_t index = 0;  // The segment starts at byte index * kSegmentBytes.
};

// Returns the common prefix of the leaf names of a base's segments.
std::string segments_of(Dot base);
// Returns a segment's leaf name. Later segments sort first, so one seek finds the end of the
// string.
std::string segment_name(const Segment& segment);
// Parse a leaf name, and a storage key. They return nullopt if it is not that of a segment.
std::optional<Segment> segment_named(std::string_view leaf);
std::optional<Segment> segment_in(std::string_view storage_key);
inline bool is_segment(std::string_view storage_key) { return segment_in(storage_key).has_value(); }

// Copies the `bytes` of segment `index` over `part`, where they overlap. `part` starts at byte
// `from` of the string.
void lay_over(std::string& part, std::size_t from, std::size_t index, std::string_view bytes);
// Copies the `bytes` of segment `index` over the whole string, and extends it if necessary.
void lay_over(std::string& whole, std::size_t index, std::string_view bytes);

}  // namespace kv::layout
