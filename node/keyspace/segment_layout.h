// Segments: the leaves that hold what was changed in place in a large Redis string (database.h).
//
// They belong to one version of leaf v, their *base*, and are named by its dot. So the bytes of two
// SETs never mix. A segment holds all of its part of the string. Where there is none, the base
// counts, and zeros behind that. The string ends with the base or with the last segment.
//
// Only a base of kLeastBaseBytes or more has segments, so nobody looks for those of a small string.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "node/resolution/object.h"

namespace kv::storage {

// Both are part of the format.
constexpr std::size_t kSegmentBytes = 1024;
constexpr std::size_t kLeastBaseBytes = 4 * kSegmentBytes;

// The names of all segments of a key are in [from, end).
constexpr std::string_view kSegmentsFrom = "w";
constexpr std::string_view kSegmentsEnd = "x";

inline bool may_have_segments(const Version& version) {
  return version.value.has_value() && version.value->size() >= kLeastBaseBytes;
}

struct Segment {
  Dot base;
  std::size_t index = 0;
};

// What the names of a base's segments begin with.
std::string segments_of(Dot base);
// Later segments come first, so that one seek finds the end of the string.
std::string segment_name(const Segment& segment);
std::optional<Segment> segment_named(std::string_view leaf);
std::optional<Segment> segment_in(std::string_view storage_key);
inline bool is_segment(std::string_view storage_key) { return segment_in(storage_key).has_value(); }

// Copies what a segment has of `part`, which begins at byte `from` of the string.
void lay_over(std::string& part, std::size_t from, std::size_t index, std::string_view bytes);
// The same of the whole string, which grows if need be.
void lay_over(std::string& whole, std::size_t index, std::string_view bytes);

}  // namespace kv::storage
