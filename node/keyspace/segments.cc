#include "node/keyspace/segments.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/layout/segment_layout.h"

namespace kv {
namespace {

// The replica that replaced a string deletes its segments. Other replicas check after this delay, in
// case that node is gone.
constexpr std::int64_t kPeersCheckOrphansAfterMs = 10'000;

// The most orphaned runs that wait in memory for the other replicas.
constexpr std::size_t kMaxOrphanRuns = 10'000;

// Returns the engine's first key in [from, end) without its first `skipped` bytes, or nullopt.
absl::StatusOr<std::optional<std::string>> seek_first_key(const storage::View& view,
                                                          storage::Family family,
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

absl::StatusOr<std::optional<Segments::Run>> Segments::next_run(const storage::View& view,
                                                                std::string_view prefix,
                                                                std::string_view from) const {
  const std::string key = storage::object_key(replica_.partition(), prefix);
  const std::string end = key + std::string(layout::kSegmentsEnd);
  for (std::string next(from.empty() ? layout::kSegmentsFrom : from.substr(prefix.size()));;) {
    const auto name = seek_first_key(view, storage::Family::kObjects, key + next, end, key.size());
    if (!name.ok()) return replica_.record_if_corrupt(name.status());
    if (!name->has_value()) return std::nullopt;
    next = storage::next_key(**name);
    const auto segment = layout::segment_named(**name);
    if (!segment.has_value()) continue;
    next = std::max(next, storage::prefix_end(layout::segments_of(segment->base)));
    return Run{segment->base, {std::string(prefix) + **name, std::string(prefix) + next}};
  }
}

bool Segments::note_change(Transaction& tx, const ObjectChange& change) {
  const bool is_own = change.cause == ChangeCause::kWrite;
  const std::vector<Version>& before = change.before->versions;
  bool may_leave_orphans = !is_own && layout::is_segment(change.key);
  if (std::any_of(before.begin(), before.end(), layout::may_have_segments) &&
      layout::is_string(change.key)) {
    const absl::Status read = leaves_.visit_records(tx.view, storage::collection_prefix(change.key),
                                                    layout::kSegmentsFrom, layout::kSegmentsEnd,
                                                    [&](std::string_view, std::string_view) {
                                                      may_leave_orphans = true;
                                                      return false;
                                                    });
    may_leave_orphans |= !read.ok();
  }
  if (!may_leave_orphans) return false;
  tx.batch.put(
      storage::Family::kMeta,
      storage::orphans_prefix(replica_.partition()).append(storage::collection_prefix(change.key)),
      "");
  candidates_ = std::max(candidates_, is_own ? Candidates::kOwn : Candidates::kSome);
  return true;
}

absl::StatusOr<std::size_t> Segments::delete_orphans(Transaction& tx, HlcClock& hlc,
                                                     std::size_t limit) {
  if (KV_PLANTED(kOrphansKept)) return 0;
  if (replica_.voted_format() < 2 || !replica_.is_in_sync()) return 0;
  if (!found_at_.has_value() && !cursor_.has_value() && !start_pass(tx.wall)) return 0;
  std::size_t budget = limit;
  absl::Status status;
  while (status.ok() && budget > 0 && !found_at_.has_value() && cursor_.has_value()) {
    status = check_next_candidate(tx, budget);
    const bool is_complete = !cursor_.has_value() || orphans_.size() >= kMaxOrphanRuns;
    if (is_complete && !orphans_.empty()) found_at_ = replica_.clock();
  }
  if (found_at_.has_value() && replica_.stable().covers(*found_at_))
    while (status.ok() && budget > 0 && !orphans_.empty())
      status = delete_last_run(tx, hlc, budget);
  if (orphans_.empty()) found_at_.reset();
  if (!status.ok()) return status;
  return limit - budget;
}

std::uint64_t Segments::backlog(const storage::View& view, std::uint64_t most) const {
  const bool is_idle = candidates_ == Candidates::kNone && !cursor_.has_value();
  if (is_idle || replica_.voted_format() < 2) return 0;
  const std::string index = storage::orphans_prefix(replica_.partition());
  std::uint64_t count = 0;
  const auto add = [&](std::string_view, std::string_view) { return ++count < most; };
  view.scan(storage::Family::kMeta, index, storage::prefix_end(index), add).IgnoreError();
  return std::min(count, most);
}

void Segments::clear() {
  candidates_ = Candidates::kSome;
  waits_since_.reset();
  cursor_.reset();
  orphans_.clear();
  found_at_.reset();
}

bool Segments::start_pass(WallMs now) {
  if (candidates_ == Candidates::kNone) return false;
  if (!waits_since_.has_value()) waits_since_ = now;
  if (candidates_ != Candidates::kOwn &&
      std::abs(now.ms - waits_since_->ms) < kPeersCheckOrphansAfterMs)
    return false;
  candidates_ = Candidates::kNone;
  waits_since_.reset();
  cursor_.emplace();
  return true;
}

// A key leaves the index only when a check finds nothing to delete and nothing to wait for.
absl::Status Segments::check_next_candidate(Transaction& tx, std::size_t& budget) {
  const ByteCharge charge(replica_, budget);
  const std::string index = storage::orphans_prefix(replica_.partition());
  const auto candidate = seek_first_key(tx.view, storage::Family::kMeta, index + *cursor_,
                                        storage::prefix_end(index), index.size());
  if (!candidate.ok()) return replica_.record_if_corrupt(candidate.status());
  if (!candidate->has_value()) {
    cursor_.reset();
    return absl::OkStatus();
  }
  const std::string& prefix = **candidate;
  const auto strings = replica_.read(tx.view, layout::beside(prefix, layout::kStringField));
  if (!strings.ok()) return strings.status();
  const Clock bases =
      dots_of(*strings);  // Hidden ones count, because they may become visible again.
  bool stays = false;
  for (std::string from; orphans_.size() < kMaxOrphanRuns;) {
    spend_budget(budget, kLeafCost);
    const auto next = next_run(tx.view, prefix, from);
    if (!next.ok()) return next.status();
    if (!next->has_value()) break;
    const Run& run = **next;
    from = run.range.end;
    if (bases.contains(run.base)) continue;
    stays = true;
    // An unknown base may still arrive, unless no replica has it any more.
    if (replica_.clock().contains(run.base) || replica_.peers().empty() || replica_.is_converged())
      orphans_.push_back(run.range);
  }
  if (stays)
    candidates_ = std::max(candidates_, Candidates::kSome);
  else
    tx.batch.erase(storage::Family::kMeta, index + prefix);
  cursor_ = storage::next_key(prefix);
  return absl::OkStatus();
}

absl::Status Segments::delete_last_run(Transaction& tx, HlcClock& hlc, std::size_t& budget) {
  const ByteCharge charge(replica_, budget);
  storage::KeyRange& range = orphans_.back();
  std::vector<Item> items;
  bool more = false;
  const absl::Status scanned = replica_.read_range(
      tx.view, range.from, range.end, budget / kLeafCost + 1, kMaxValueBytes, items, more);
  if (!scanned.ok()) return scanned;
  spend_budget(budget, kLeafCost * (items.size() + 1));
  for (const Item& item : items) {
    if (item.object.versions.empty()) continue;
    const absl::Status deleted =
        sweeper_.write(tx, hlc, {.key = item.key, .token = Token{dots_of(item.object), {}}});
    if (!deleted.ok()) return deleted;
    KV_MARK(kOrphanDeleted);
  }
  if (more)
    range.from = storage::next_key(items.back().key);
  else
    orphans_.pop_back();
  return absl::OkStatus();
}

}  // namespace kv
