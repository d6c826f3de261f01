#include "node/redis/strings/segmented_string.h"

#include <algorithm>

#include "absl/functional/function_ref.h"
#include "node/base/simulation.h"
#include "node/keyspace/layout/segment_layout.h"
#include "node/redis/strings/hyperloglog.h"

namespace kv::redis {
namespace {

using VisitSegment = absl::FunctionRef<bool(std::size_t index, std::string_view bytes)>;

// Visits the segments with leaf names in [from, end), highest index first, until `visit` returns false.
void visit_segments(KeyView& view, const std::string& from, const std::string& end,
                    VisitSegment visit) {
  std::string buffer;
  view.visit_records(from, end, [&](std::string_view leaf, std::string_view record) {
    const auto segment = layout::segment_named(leaf);
    if (!segment.has_value()) return true;
    const auto bytes = view.value_in(PolicyKind::kRegister, record, buffer);
    return view.status().ok() && (!bytes.has_value() || visit(segment->index, *bytes));
  });
}

}  // namespace

std::string with_segments(KeyView& view, Dot base, std::string bytes) {
  if (bytes.size() < layout::kLeastBaseBytes) return bytes;
  const std::string all = layout::segments_of(base);
  visit_segments(view, all, storage::prefix_end(all),
                 [&](std::size_t index, std::string_view segment) {
                   layout::lay_over(bytes, index, segment);
                   return true;
                 });
  return bytes;
}

std::optional<SegmentedString> SegmentedString::open(KeyView& view, bool may_choose_base) {
  if (view.type() != KeyType::kString) return std::nullopt;
  SegmentedString string(view);
  const auto plain = view.plain_in(view.record(layout::kStringLeaf));
  if (plain.has_value())
    string.base_ = plain->dot;
  else if (!may_choose_base || !string.choose_base())
    return std::nullopt;
  const std::string_view bytes =
      plain.has_value() ? plain->value.value_or("") : string.base_bytes();
  if (bytes.size() < layout::kLeastBaseBytes || HyperLogLog::may_be(bytes)) return std::nullopt;
  if (view.may_have_value(layout::kIncrementLeaf)) return std::nullopt;
  return string;
}

bool SegmentedString::choose_base() {
  if (KV_PLANTED(kBasesRewritten)) return false;
  const Object all = view_.read(layout::kStringLeaf);
  const Version* latest = latest_of(all.versions);
  if (latest == nullptr || !latest->value.has_value()) return false;
  base_ = latest->dot;
  chosen_bytes_ = latest->value;
  losing_bases_ = dots_of(all).minus(Clock{base_});
  return true;
}

std::string_view SegmentedString::base_bytes() {
  if (chosen_bytes_.has_value()) return *chosen_bytes_;
  const auto plain = view_.plain_in(view_.record(layout::kStringLeaf));
  return plain.has_value() ? plain->value.value_or("") : std::string_view();
}

std::size_t SegmentedString::size() {
  std::size_t size = base_bytes().size();
  const std::string all = layout::segments_of(base_);
  visit_segments(view_, all, storage::prefix_end(all),
                 [&](std::size_t last, std::string_view bytes) {
                   size = std::max(size, last * layout::kSegmentBytes + bytes.size());
                   return false;
                 });
  return size;
}

std::string SegmentedString::read(std::size_t from, std::size_t count) {
  const std::string_view set = base_bytes();
  std::string part(set.substr(std::min(from, set.size()), count));
  part.resize(count, '\0');
  visit_segments(view_, layout::segment_name({base_, (from + count - 1) / layout::kSegmentBytes}),
                 storage::next_key(layout::segment_name({base_, from / layout::kSegmentBytes})),
                 [&](std::size_t index, std::string_view bytes) {
                   layout::lay_over(part, from, index, bytes);
                   return true;
                 });
  return part;
}

}  // namespace kv::redis
