#include "node/replica/dot_log.h"

#include <algorithm>

#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

constexpr std::uint64_t kFewDots = 4;

// Returns a visitor that passes on only the entries of `run`.
auto within(const Clock::Run& run, storage::LogVisitor visit) {
  return [&run, visit](Dot dot, const storage::LogEntry& entry) {
    return dot.counter < run.first || dot.counter > run.last || visit(dot, entry);
  };
}

}  // namespace

const storage::LogGroup* DotLog::find_open(Actor actor) const {
  for (const storage::LogGroup& group : open_)
    if (group.last().actor == actor) return &group;
  return nullptr;
}

storage::LogGroup& DotLog::open_group(Actor actor) {
  for (storage::LogGroup& group : open_)
    if (group.last().actor == actor) return group;
  return open_.emplace_back();
}

void DotLog::add(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry) {
  storage::LogGroup* group = &open_group(dot.actor);
  if (!group->has_room_for(dot)) {
    flush(batch);
    group = &open_.emplace_back();
  }
  if (!group->empty()) KV_MARK(kLogGrouped);
  group->add(dot, entry);
  if (!has_groups_) flush(batch);
}

void DotLog::copy_open_groups(storage::WriteBatch& batch) const {
  for (const storage::LogGroup& group : open_)
    batch.put(Family::kLog, storage::log_key(partition_, group.last()), group.value());
}

void DotLog::flush(storage::WriteBatch& batch) {
  if (open_.empty()) return;
  copy_open_groups(batch);
  open_.clear();
  dirty_.set();
}

DotLog::Runs DotLog::take_unjournaled() {
  Runs runs;
  for (storage::LogGroup& group : open_)
    if (const auto run = group.take_new(); run.has_value()) runs.push_back(*run);
  return runs;
}

void DotLog::replay(const storage::LogRun& run) {
  if (KV_PLANTED(kReplayOmitsLog)) return;
  storage::LogGroup& group = open_group(run.dots.actor);
  storage::visit_log_run(run, [&](Dot dot, const storage::LogEntry& entry) {
    group.add(dot, entry);
    return true;
  });
  group.take_new();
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

absl::Status DotLog::visit(const storage::View& view, const Clock::Run& run,
                           storage::LogVisitor visit) const {
  const storage::LogGroup* open = find_open(run.actor);  // Null once it has been visited.
  if (open != nullptr && open->all().dots.first <= run.first && run.last <= open->last().counter) {
    storage::visit_log_run(open->all(), within(run, visit));
    return absl::OkStatus();
  }
  bool goes_on = true;
  const absl::Status scanned = scan(view, run, [&](Dot last, std::string_view value) {
    if (open != nullptr && open->last() < last)
      goes_on = storage::visit_log_run(std::exchange(open, nullptr)->all(), within(run, visit));
    goes_on = goes_on && storage::visit_log_value(last, value, within(run, visit));
    return goes_on;
  });
  if (scanned.ok() && goes_on && open != nullptr)
    storage::visit_log_run(open->all(), within(run, visit));
  return scanned;
}

// By single reads, for a scan ends at the first damage, also in tables that do not hold the key.
absl::Status DotLog::visit_readable(const storage::View& view, const Clock::Run& run,
                                    storage::LogVisitor visit) const {
  const storage::LogGroup* const open = find_open(run.actor);
  absl::Status status;
  for (Dot last{run.actor, run.first}; last.counter < run.last + storage::kMaxLogGroup;
       ++last.counter) {
    const auto value = open != nullptr && open->last() == last
                           ? std::optional(open->value())
                           : view.get(Family::kLog, storage::log_key(partition_, last));
    if (!value.ok() && (status.ok() || absl::IsDataLoss(status))) status = value.status();
    if (!value.ok() || !value->has_value()) continue;
    if (!storage::visit_log_value(last, **value, within(run, visit)) || last.counter >= run.last)
      break;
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
