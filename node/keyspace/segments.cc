// What a replica does about the segments of Redis strings: it folds them into what scans show, and
// deletes orphans (orphans.h).
#include "node/storage/segments.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <set>

#include "node/base/simulation.h"
#include "node/replica/replica.h"
#include "node/storage/database.h"

namespace kv {

using storage::Family;

namespace {

// The replica that replaced a string deletes its segments. Others check later, in case it is gone.
constexpr std::int64_t kOthersCheckOrphansAfterMs = 10'000;

constexpr std::size_t kMostOrphanRanges = 10'000;  // that wait in memory for the other replicas
constexpr std::size_t kOrphanCosts = 4;            // a seek or a delete, in entries of the log

// The first key in [from, end), without the partition's prefix of `skipped` bytes.
absl::StatusOr<std::optional<std::string>> first_key_in(const storage::View& view, Family family,
                                                        const std::string& from,
                                                        const std::string& end,
                                                        std::size_t skipped) {
  std::optional<std::string> first;
  const absl::Status scanned =
      view.scan(family, from, end, [&](std::string_view key, std::string_view) {
        first.emplace(key.substr(skipped));
        return false;
      });
  if (!scanned.ok()) return scanned;
  return first;
}

}  // namespace

// ---- What scans show ----------------------------------------------------------------------------

absl::Status Replica::fold_segments(const storage::View& view, std::size_t max_bytes,
                                    std::vector<Item>& items, bool& more) const {
  std::size_t bytes = 0;
  bool has_folded = false;
  for (auto item = items.begin(); item != items.end(); ++item) {
    if (has_folded && bytes >= max_bytes) {
      items.erase(item, items.end());
      more = true;
      break;
    }
    if (storage::is_segment(item->key)) item->object.versions.clear();
    for (Version& version : item->object.versions) {
      if (storage::may_have_segments(version) && storage::is_string(item->key)) {
        const absl::Status folded = fold_into(view, *item, version.dot, &*version.value);
        if (!folded.ok()) return folded;
        has_folded |= !item->dots.empty();
      }
      if (version.value.has_value()) bytes += version.value->size();
    }
  }
  return absl::OkStatus();
}

absl::Status Replica::fold_into(const storage::View& view, Item& item, Dot base,
                                std::string* value) const {
  const std::string_view prefix = storage::collection_prefix(item.key);
  const std::string from = std::string(prefix) + storage::segments_of(base);
  std::vector<Item> segments;
  bool more = false;
  absl::Status status =
      read_range(view, from, storage::prefix_end(from), SIZE_MAX, SIZE_MAX, segments, more);
  if (status.ok()) status = hide_ended(view, segments);
  if (!status.ok()) return status;
  for (const Item& each : segments) {
    const auto segment = storage::segment_named(std::string_view(each.key).substr(prefix.size()));
    const std::vector<Version>& all = each.object.versions;
    const Version* shown = latest_of(all);
    if (!segment.has_value() || shown == nullptr || !shown->value.has_value()) continue;
    if (value != nullptr) storage::lay_over(*value, segment->index, *shown->value);
    item.dots.add(base);
    item.dots.add(shown->dot);
  }
  return absl::OkStatus();
}

absl::Status Replica::name_early_segments(const storage::View& view, std::string_view from,
                                          std::string_view end, std::vector<Item>& items,
                                          bool more) const {
  if (voted_format_ < 2) return absl::OkStatus();
  std::set<std::string> strings;
  for (const Item& item : items) {
    // The page may end between a string and its segments.
    const bool is_last =
        &item == &items.back() && PolicyKind{item.key.front()} == PolicyKind::kRedis;
    if (!is_last && !storage::is_segment(item.key)) continue;
    std::string key = storage::beside(item.key, storage::kStringField);
    if (from <= key && key <= item.key) strings.insert(std::move(key));
  }
  // A range of that leaf alone.
  const std::string first = std::string(from) + static_cast<char>(PolicyKind::kRegister);
  if (!more && first < end && storage::is_leaf_key(first) && storage::is_string(first))
    strings.insert(first);

  for (const std::string& key : strings) {
    const auto at = std::ranges::lower_bound(items, key, {}, &Item::key);
    const bool is_stored = at != items.end() && at->key == key;
    Item absent{key, {}, {}};
    const absl::Status named = name_early_segments_of(view, is_stored ? *at : absent);
    if (!named.ok()) return named;
    if (!absent.dots.empty()) items.insert(at, std::move(absent));
  }
  return absl::OkStatus();
}

absl::Status Replica::name_early_segments_of(const storage::View& view, Item& item) const {
  const std::string all = storage::object_key(partition_, storage::collection_prefix(item.key));
  const std::string end = all + std::string(storage::kSegmentsEnd);
  for (std::string from(storage::kSegmentsFrom);;) {
    const auto leaf = first_key_in(view, Family::kObjects, all + from, end, all.size());
    if (!leaf.ok()) return noted(leaf.status());
    if (!leaf->has_value()) return absl::OkStatus();
    from = storage::next_key(**leaf);
    const auto segment = storage::segment_named(**leaf);
    if (!segment.has_value()) continue;
    from = std::max(from, storage::prefix_end(storage::segments_of(segment->base)));
    if (state_.clock.contains(segment->base)) continue;  // it is here, or superseded
    const absl::Status named = fold_into(view, item, segment->base, nullptr);
    if (!named.ok()) return named;
  }
}

// ---- Orphans ------------------------------------------------------------------------------------

bool Replica::file_orphans(Transaction& tx, const std::string& key, const Object& before,
                           bool is_own) {
  bool may_leave_some = !is_own && storage::is_segment(key);
  if (std::any_of(before.versions.begin(), before.versions.end(), storage::may_have_segments) &&
      storage::is_string(key)) {
    const absl::Status read =
        visit_records(tx.view, storage::collection_prefix(key), storage::kSegmentsFrom,
                      storage::kSegmentsEnd, [&](std::string_view, std::string_view) {
                        may_leave_some = true;
                        return false;
                      });
    may_leave_some |= !read.ok();
  }
  if (!may_leave_some) return false;
  tx.batch.put(Family::kMeta,
               storage::orphans_prefix(partition_).append(storage::collection_prefix(key)), "");
  orphans_.is_filed = true;
  orphans_.is_own |= is_own;
  return true;
}

absl::StatusOr<std::size_t> Replica::delete_orphans(Transaction& tx, HlcClock& hlc,
                                                    std::size_t limit) {
  if (KV_PLANTED(kOrphansKept)) return 0;
  if (voted_format_ < 2 || !is_fit()) return 0;
  if (!orphans_.after.has_value() && !orphans_.cursor.has_value()) {
    if (!orphans_.is_filed) return 0;
    if (!orphans_.since.has_value()) orphans_.since = tx.wall;
    if (!orphans_.is_own && std::abs(tx.wall.ms - orphans_.since->ms) < kOthersCheckOrphansAfterMs)
      return 0;
    orphans_ = {.is_filed = false, .cursor = ""};
  }
  std::size_t left = limit;
  absl::Status status;
  while (status.ok() && left > 0 && !orphans_.after.has_value() && orphans_.cursor.has_value()) {
    status = check_next_filed(tx, left);
    const bool is_complete =
        !orphans_.cursor.has_value() || orphans_.found.size() >= kMostOrphanRanges;
    if (is_complete && !orphans_.found.empty()) orphans_.after = state_.clock;
  }
  if (orphans_.after.has_value() && state_.pruned.minus(state_.cut).covers(*orphans_.after))
    while (status.ok() && left > 0 && !orphans_.found.empty()) status = delete_found(tx, hlc, left);
  if (orphans_.found.empty()) orphans_.after.reset();
  if (!status.ok()) return status;
  return limit - left;
}

// A key leaves the index only when a check finds nothing to delete or to wait for.
absl::Status Replica::check_next_filed(Transaction& tx, std::size_t& left) {
  const std::string index = storage::orphans_prefix(partition_);
  const auto filed = first_key_in(tx.view, Family::kMeta, index + *orphans_.cursor,
                                  storage::prefix_end(index), index.size());
  if (!filed.ok()) return noted(filed.status());
  if (!filed->has_value()) {
    orphans_.cursor.reset();
    return absl::OkStatus();
  }
  const std::string& prefix = **filed;
  const std::string all = storage::object_key(partition_, prefix);
  const std::string end = all + std::string(storage::kSegmentsEnd);
  const auto strings = read(tx.view, storage::beside(prefix, storage::kStringField));
  if (!strings.ok()) return strings.status();
  for (const Version& version : strings->versions)
    if (version.value.has_value())
      left -= std::min(left, version.value->size() / storage::kLeastBaseBytes);
  const Clock stored = dots_of(*strings);  // also those that are hidden, for they may return
  bool stays = false;
  for (std::string from(storage::kSegmentsFrom); orphans_.found.size() < kMostOrphanRanges;) {
    left -= std::min(left, kOrphanCosts);
    const auto leaf = first_key_in(tx.view, Family::kObjects, all + from, end, all.size());
    if (!leaf.ok()) return noted(leaf.status());
    if (!leaf->has_value()) break;
    from = storage::next_key(**leaf);
    const auto segment = storage::segment_named(**leaf);
    if (!segment.has_value()) continue;
    from = std::max(from, storage::prefix_end(storage::segments_of(segment->base)));
    if (stored.contains(segment->base)) continue;
    stays = true;
    // The base may yet arrive, unless no replica has it any more.
    if (state_.clock.contains(segment->base) || peers_.empty() || is_level())
      orphans_.found.push_back({prefix + **leaf, prefix + from});
  }
  orphans_.is_filed |= stays;
  if (!stays) tx.batch.erase(Family::kMeta, index + prefix);
  orphans_.cursor = storage::next_key(prefix);
  return absl::OkStatus();
}

absl::Status Replica::delete_found(Transaction& tx, HlcClock& hlc, std::size_t& left) {
  Orphans::Range& range = orphans_.found.back();
  std::vector<Item> items;
  bool more = false;
  const absl::Status scanned = read_range(tx.view, range.from, range.end, left / kOrphanCosts + 1,
                                          kMaxValueBytes, items, more);
  if (!scanned.ok()) return scanned;
  left -= std::min(left, kOrphanCosts * (items.size() + 1));
  for (const Item& item : items) {
    if (item.object.versions.empty()) continue;
    auto deleted = write(tx, hlc, {.key = item.key, .token = Token{dots_of(item.object), {}}});
    if (!deleted.ok()) return deleted.status();
    deletes_.push_back(*std::move(deleted));
    KV_MARK(kOrphanDeleted);
  }
  if (more)
    range.from = storage::next_key(items.back().key);
  else
    orphans_.found.pop_back();
  return absl::OkStatus();
}

}  // namespace kv
