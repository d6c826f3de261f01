// Reads of a single-partition database at a replica that is not its primary.
//
// The primary's clock, asked for after the reads have come, names every write that was acknowledged
// before them. They are served at the moment when this replica has all of it and no later write of
// the primary: a later one may be a part of a command, or have overtaken another.
//
// Writes of other regions reach the replicas in any order. One that the primary lacks must not be
// shown, for the next read may go there. One that this replica lacks is not waited for.
#include <algorithm>

#include "node/base/simulation.h"
#include "node/redis/executor/executor.h"
#include "node/redis/executor/traits.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv {
namespace {

constexpr std::int64_t kClockWithinMs = 1000;
// What the primary has sent before its clock is here by then, unless this replica lags.
constexpr std::int64_t kInStepUs = 5'000;
constexpr std::int64_t kLagsMs = 50;

bool has_later(const Clock& here, const Clock& primary, Actor actor) {
  const std::uint64_t last = primary.base(actor);
  return std::any_of(here.runs().begin(), here.runs().end(),
                     [&](const Clock::Run& run) { return run.actor == actor && run.last > last; });
}

// The replica can still get into the primary's state by the primary's own writes.
bool lacks_only_own(const Clock& here, const Clock& primary, Actor actor) {
  const Clock lacking = primary.minus(here);
  return primary.covers(here) && std::ranges::all_of(lacking.runs(), [&](const Clock::Run& run) {
           return run.actor == actor;
         });
}

}  // namespace

bool CommandExecutor::may_join_group(const Step& step, const Task& task, NodeIndex primary) const {
  const Partition partition = task.partition;
  if (task.writes || task.must_be_sent || !task.is_single_partition ||
      redis::has_flag(task.args, redis::kOnPrimary) || pin_of(task.database) != nullptr)
    return false;
  if (redis::scans_elements(task.args)) return false;  // the primary has the cursors of all nodes
  const auto lags = lags_until_.find(partition);
  return (lags == lags_until_.end() || lags->second <= step.now.mono) &&
         election_.known(partition) == primary && may_read_here(partition);
}

void CommandExecutor::join_group(Task task) {
  lanes_.leave(task, {Way::Kind::kInGroup});
  ReadGroup& group = gathering_[task.partition];
  group.partition = task.partition;
  group.tasks.push_back(std::move(task));
  ++grouped_;
}

// At the end of a turn.
void CommandExecutor::ask_for_clocks(Step& step) {
  for (auto& [partition, group] : std::exchange(gathering_, {})) {
    for (const Task& task : group.tasks) lanes_.hold_back(task);
    const std::optional<NodeIndex> primary = election_.known(partition);
    if (!primary.has_value() || *primary == neighbours_.self) {
      give_up(step, group);
      continue;
    }
    group.primary = *primary;
    group.until = after_ms(step.now.mono, kClockWithinMs);
    for (const Task& task : group.tasks) group.until = std::min(group.until, task.deadline);
    group.until = std::max(group.until, after_ms(step.now.mono, 1));
    const std::uint64_t request = router_.next_number();
    CommandRequest question{{request, kClockWithinMs}, "", {kReadClock, ""}};
    question.is_single_partition = true;
    question.needs_primary = true;
    question.is_passed_on = true;  // only the primary itself is to answer
    step.effects.send(*primary, partition, std::move(question));
    asked_.emplace(request, std::move(group));
  }
}

// At the primary. In the midst of a command its clock names no state that a client may see.
void CommandExecutor::tell_clock(Step& step, Task& task) {
  if (is_writing_parts(task.partition))
    return answer(step, task, unavailable("a command is executed in parts"));
  const Replica& here = replicas_.at(task.partition);
  task.wrote = {here.actor(), here.clock().base(here.actor())};
  answer(step, task, RedisReply::of(step.now.wall.ms), 0, here.clock());
}

bool CommandExecutor::on_clock(Step& step, NodeIndex from, CommandReply& reply) {
  const auto it = asked_.find(reply.request);
  if (it == asked_.end()) return false;
  ReadGroup& group = it->second;
  if (group.primary != from || group.clock.has_value()) return true;
  group.is_spoiled |= reply.reply.is_error();
  group.clock = std::move(reply.has);
  group.actor = reply.wrote.actor;
  group.wall = WallMs{reply.reply.number};
  group.until = std::min(group.until, after_us(step.now.mono, kInStepUs));
  ++with_clock_;
  serve_reads(step);
  return true;
}

void CommandExecutor::on_page(Partition partition) {
  for (auto& [request, group] : asked_) group.is_spoiled |= group.partition == partition;
}

void CommandExecutor::serve_reads(Step& step) {
  if (asked_.empty()) return;
  if (with_clock_ > 0) notice_pause(step);
  const std::size_t before = asked_.size();
  for (auto it = asked_.begin(); it != asked_.end();) {
    if (!serve(step, it->second)) {
      ++it;
      continue;
    }
    with_clock_ -= it->second.clock.has_value() ? 1U : 0U;
    it = asked_.erase(it);
  }
  if (asked_.size() < before) advance_lanes(step);
}

// False: the group goes on waiting.
bool CommandExecutor::serve(Step& step, ReadGroup& group) {
  const bool is_late = group.until <= step.now.mono;
  if (!group.clock.has_value() && !is_late && !group.is_spoiled) return false;
  bool can_serve = group.clock.has_value() && !group.is_spoiled && may_read_here(group.partition) &&
                   election_.known(group.partition) == group.primary;
  if (can_serve) {
    const Clock& here = replicas_.at(group.partition).clock();
    bool is_ahead = has_later(here, *group.clock, group.actor);
    if (neighbours_.ring.has_regions()) is_ahead = !lacks_only_own(here, *group.clock, group.actor);
    if (KV_PLANTED(kReadAheadOfClock)) is_ahead = false;
    bool has_all = here.covers(*group.clock);
    if (KV_PLANTED(kReadSkipsPrimary)) has_all = true;
    if (!is_ahead && !has_all && !is_late) return false;
    can_serve = has_all && !is_ahead;
  }
  if (!can_serve) {
    give_up(step, group);
    return true;
  }
  KV_MARK(kReadAfterClock);
  grouped_ -= group.tasks.size();
  // A key that has expired since may have been given more time.
  const WallMs wall = std::exchange(step.now.wall, group.wall);
  for (Task& task : group.tasks) {
    // It joins a later group. From the primary its reply would come here all the same.
    if (pacing_.must_wait(step, task) && step.now.mono < task.deadline) {
      task.route.not_before = after_us(step.now.mono, kInStepUs);
      lanes_.wait(std::move(task));
      continue;
    }
    // A read that takes several turns would see what comes in between.
    if (!lanes_.is_behind_waiting(task) && pin_of(task.database) == nullptr &&
        !pacing_.must_wait(step, task) &&
        replicas_.at(group.partition).clock().covers(task.after) && run_turn(step, task, false))
      continue;
    task.progress = {};
    task.must_be_sent = true;
    lanes_.wait(std::move(task));
  }
  step.now.wall = wall;
  return true;
}

void CommandExecutor::give_up(Step& step, ReadGroup& group) {
  KV_MARK(kReadSentToPrimary);
  lags_until_[group.partition] = after_ms(step.now.mono, kLagsMs);
  grouped_ -= group.tasks.size();
  for (Task& task : group.tasks) lanes_.wait(std::move(task));
}

}  // namespace kv
