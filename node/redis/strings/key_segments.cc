// The segments of a key's string (node/storage/segments.h).
#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/redis/key/key.h"
#include "node/redis/strings/hyperloglog.h"
#include "node/storage/segments.h"

namespace kv::redis {

std::string_view Key::base_bytes() {
  if (chosen_base_.has_value()) return *chosen_base_->value;
  const auto plain = shown_plain(record(leaf_at(register_leaf(storage::kStringField))));
  return plain.has_value() ? plain->value.value_or("") : std::string_view();
}

void Key::choose_base() {
  if (KV_PLANTED(kBasesRewritten)) return;
  const Object all = read(register_leaf(storage::kStringField));
  const Version* latest = latest_of(all.versions);
  if (latest == nullptr || !latest->value.has_value()) return;
  chosen_base_ = *latest;
  other_bases_ = dots_of(all).minus(Clock{latest->dot});
}

// So later commands need not read them.
absl::Status Key::drop_other_bases(Replica& replica, Transaction& tx, HlcClock& hlc,
                                   std::vector<Delta>& deltas) {
  if (other_bases_.empty() || changes_.empty() || !storage::is_segment(changes_.front().leaf))
    return absl::OkStatus();
  auto delta = replica.write(tx, hlc,
                             {.key = storage_key(leaf_at(register_leaf(storage::kStringField))),
                              .token = Token{other_bases_, {}}});
  if (!delta.ok()) return delta.status();
  deltas.push_back(*std::move(delta));
  return absl::OkStatus();
}

// Several versions are joined by each read, until a write of the whole string replaces them. Regions
// would do that concurrently again and again, each time losing the changes of one. So they go on
// with the latest version.
std::optional<Dot> Key::segment_base() {
  if (type() != Type::kString) return std::nullopt;
  const auto plain = shown_plain(record(leaf_at(register_leaf(storage::kStringField))));
  if (!plain.has_value() && region_ != 0) choose_base();
  if (!plain.has_value() && !chosen_base_.has_value()) return std::nullopt;
  const std::string_view bytes = plain.has_value() ? plain->value.value_or("") : base_bytes();
  if (bytes.size() < storage::kLeastBaseBytes || HyperLogLog::may_be(bytes)) return std::nullopt;
  if (is_stored(leaf_at(string_place().path, PolicyKind::kCounter))) return std::nullopt;
  return plain.has_value() ? plain->dot : chosen_base_->dot;
}

void Key::visit_segments(const std::string& from, const std::string& end, VisitSegment visit) {
  std::string made;
  visit_records(from, end, [&](std::string_view leaf, std::string_view record) {
    const auto segment = storage::segment_named(leaf);
    if (!segment.has_value()) return true;
    const auto bytes = shown_in(PolicyKind::kRegister, record, made);
    return status_.ok() && (!bytes.has_value() || visit(segment->index, *bytes));
  });
}

std::size_t Key::string_size(Dot base) {
  std::size_t size = base_bytes().size();
  const std::string all = storage::segments_of(base);
  visit_segments(all, storage::prefix_end(all), [&](std::size_t last, std::string_view bytes) {
    size = std::max(size, last * storage::kSegmentBytes + bytes.size());
    return false;
  });
  return size;
}

std::string Key::string_part(Dot base, std::size_t from, std::size_t count) {
  const std::string_view set = base_bytes();
  std::string part(set.substr(std::min(from, set.size()), count));
  part.resize(count, '\0');
  visit_segments(storage::segment_name({base, (from + count - 1) / storage::kSegmentBytes}),
                 storage::next_key(storage::segment_name({base, from / storage::kSegmentBytes})),
                 [&](std::size_t index, std::string_view bytes) {
                   storage::lay_over(part, from, index, bytes);
                   return true;
                 });
  return part;
}

std::string Key::with_segments(Dot base, std::string set) {
  if (set.size() < storage::kLeastBaseBytes) return set;
  const std::string all = storage::segments_of(base);
  visit_segments(all, storage::prefix_end(all), [&](std::size_t index, std::string_view bytes) {
    storage::lay_over(set, index, bytes);
    return true;
  });
  return set;
}

std::string Key::shown_segments() {
  const Object set = strings();
  const Version* shown = latest_of(set.versions);
  return prefix_ + storage::segments_of(shown == nullptr ? Dot{} : shown->dot);
}

std::uint64_t Key::digest_of_other_segments() {
  bool has_some = false;
  visit_records(storage::kSegmentsFrom, storage::kSegmentsEnd,
                [&](std::string_view, std::string_view) {
                  has_some = true;
                  return false;
                });
  if (!has_some) return 0;
  const std::string shown = shown_segments();
  std::uint64_t digest = 0;
  add_dots({prefix_ + std::string(storage::kSegmentsFrom), shown}, digest);
  add_dots({storage::prefix_end(shown), prefix_ + std::string(storage::kSegmentsEnd)}, digest);
  return digest;
}

void Key::put_segment(std::optional<Dot> base, std::size_t index, std::string bytes) {
  KV_MARK(kSegmentWritten);
  write_at_once();
  if (!base.has_value()) {
    new_segments_.emplace_back(index, std::move(bytes));
    return;
  }
  change({storage::segment_name({*base, index}), PolicyKind::kRegister}, std::move(bytes));
}

absl::Status Key::write_new_segments(Replica& replica, Transaction& tx, HlcClock& hlc,
                                     std::vector<Delta>& deltas) {
  if (new_segments_.empty()) return absl::OkStatus();
  const Dot base = std::find_if(deltas.rbegin(), deltas.rend(), [](const Delta& each) {
                     return storage::is_string(each.key);
                   })->version.dot;
  for (auto& [index, bytes] : std::exchange(new_segments_, {}))
    put_segment(base, index, std::move(bytes));
  return write_some(replica, tx, hlc, deltas, kAll);
}

}  // namespace kv::redis
