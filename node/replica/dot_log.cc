#include "node/replica/dot_log.h"

#include <algorithm>

#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

constexpr std::uint64_t kFewDots = 4;

// False: `visit` has said so.
bool visit_within(const Clock::Run& run, Dot last, std::string_view value,
                  storage::LogVisitor visit) {
  return storage::visit_log_value(last, value, [&](Dot dot, const storage::LogEntry& entry) {
    return dot.counter < run.first || dot.counter > run.last || visit(dot, entry);
  });
}

}  // namespace

void DotLog::add(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry) {
  if (!open_.has_room_for(dot)) flush(batch);
  if (!open_.empty()) KV_MARK(kLogGrouped);
  open_.add(dot, entry);
  if (!has_groups_) flush(batch);
}

void DotLog::flush(storage::WriteBatch& batch) {
  if (open_.empty()) return;
  batch.put(Family::kLog, storage::log_key(partition_, open_.last()), open_.value());
  open_.clear();
}

// The value that names the run's last dot may be stored under a later one.
absl::Status DotLog::scan(const storage::View& view, const Clock::Run& run,
                          absl::FunctionRef<bool(Dot, std::string_view)> visit) const {
  return view.scan(Family::kLog, storage::log_key(partition_, {run.actor, run.first}),
                   storage::log_key(partition_, {run.actor, run.last + storage::kMaxLogGroup}),
                   [&](std::string_view key, std::string_view value) {
                     const Dot last = storage::dot_of_log_key(key);
                     return visit(last, value) && last.counter < run.last;
                   });
}

bool DotLog::visit_open(const Clock::Run& run, storage::LogVisitor visit) const {
  return visit_within(run, open_.last(), open_.value(), visit);
}

absl::Status DotLog::visit(const storage::View& view, const Clock::Run& run,
                           storage::LogVisitor visit) const {
  bool is_open_due = !open_.empty() && open_.last().actor == run.actor;
  bool goes_on = true;
  const absl::Status scanned = scan(view, run, [&](Dot last, std::string_view value) {
    if (is_open_due && open_.last() < last) {
      is_open_due = false;
      goes_on = visit_open(run, visit);
    }
    goes_on = goes_on && visit_within(run, last, value, visit);
    return goes_on;
  });
  if (scanned.ok() && goes_on && is_open_due) visit_open(run, visit);
  return scanned;
}

// By single reads, for a scan ends at the first damage, also in tables that do not hold the key.
absl::Status DotLog::visit_readable(const storage::View& view, const Clock::Run& run,
                                    storage::LogVisitor visit) const {
  absl::Status status;
  for (Dot last{run.actor, run.first}; last.counter < run.last + storage::kMaxLogGroup;
       ++last.counter) {
    const auto value = !open_.empty() && open_.last() == last
                           ? std::optional(open_.value())
                           : view.get(Family::kLog, storage::log_key(partition_, last));
    if (!value.ok() && (status.ok() || absl::IsDataLoss(status))) status = value.status();
    if (!value.ok() || !value->has_value()) continue;
    if (!visit_within(run, last, **value, visit) || last.counter >= run.last) break;
  }
  return status;
}

absl::StatusOr<DotLog::Values> DotLog::read(storage::WriteBatch& batch, const storage::View& view,
                                            const Clock::Run& run) {
  flush(batch);
  Values values;
  const absl::Status scanned = scan(view, run, [&](Dot last, std::string_view value) {
    if (storage::dots_in_log_value(last, value).first <= run.last) values.emplace_back(last, value);
    return true;
  });
  if (!scanned.ok()) return scanned;
  return values;
}

void DotLog::forget(storage::WriteBatch& batch, const Values& values, const Clock& dots,
                    const Clock& kept) {
  for (const auto& [last, value] : values) {
    Clock named;
    named.add_run(storage::dots_in_log_value(last, value));
    if (named.intersect(dots).empty()) continue;
    batch.erase(Family::kLog, storage::log_key(partition_, last));
    bool is_gone = dots.covers(named) && named.intersect(kept).empty();
    if (KV_PLANTED(kLogGroupForgottenWhole)) is_gone = true;
    // An engine erases keys that follow each other as one range, which is cheaper than a few values.
    if (is_gone && named.count() < kFewDots)
      for_each_dot(named, [&](Dot dot) { forget_kept(batch, dot); });
    if (is_gone) continue;
    if (named.count() > 1) KV_MARK(kLogGroupSplit);
    storage::visit_log_value(last, value, [&](Dot dot, const storage::LogEntry& entry) {
      if (kept.contains(dot))
        keep(batch, dot, entry);
      else if (!dots.contains(dot))
        add(batch, dot, entry);
      return true;
    });
    flush(batch);
  }
}

void DotLog::keep(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry) const {
  batch.put(Family::kLog, storage::log_key(partition_, dot), storage::log_value(entry));
}

void DotLog::forget_kept(storage::WriteBatch& batch, Dot dot) const {
  batch.erase(Family::kLog, storage::log_key(partition_, dot));
}

}  // namespace kv
