#include "node/redis/executor/routing/replica_reads.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "node/base/simulation.h"
#include "node/redis/executor/traits.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv {
namespace {

// How long a group waits for the primary's clock.
constexpr std::int64_t kClockWithinMs = 1000;
// How long it then waits for the writes in that clock, which the primary has sent earlier.
constexpr std::int64_t kInStepUs = 5'000;
// How long reads go straight to the primary after a group was given up.
constexpr std::int64_t kLagsMs = 50;

// Returns true if `here` has a write of `actor` that is later than those in `primary`.
bool has_later(const Clock& here, const Clock& primary, Actor actor) {
  const std::uint64_t last = primary.base(actor);
  return std::any_of(here.runs().begin(), here.runs().end(),
                     [&](const Clock::Run& run) { return run.actor == actor && run.last > last; });
}

// Returns true if the primary's own writes alone can bring this replica into the primary's state.
bool lacks_only_own(const Clock& here, const Clock& primary, Actor actor) {
  const Clock lacking = primary.minus(here);
  return primary.covers(here) && std::ranges::all_of(lacking.runs(), [&](const Clock::Run& run) {
           return run.actor == actor;
         });
}

}  // namespace

bool ReplicaReads::may_join_group(const Step& step, const CommandTask& task,
                                  NodeIndex primary) const {
  const Partition partition = task.partition;
  if (task.writes || task.skips_replica_reads || redis::has_flag(task.args, redis::kOnPrimary) ||
      placement_.pin_of(task.database) != nullptr)
    return false;
  // Only the primary knows which of its writes are confirmed.
  if (placement_.is_fenced(task) || placement_.is_installing(partition)) return false;
  if (redis::scans_elements(task.args)) return false;  // The primary keeps all cursors.
  const auto lags = lags_until_.find(partition);
  return (lags == lags_until_.end() || lags->second <= step.now.mono) &&
         election_.known(partition) == primary && placement_.may_read_here(partition);
}

void ReplicaReads::join_group(CommandTask task) {
  lanes_.leave(task, {CommandLanes::Way::Kind::kInGroup});
  ReadGroup& group = gathering_[task.partition];
  group.partition = task.partition;
  group.tasks.push_back(std::move(task));
  ++grouped_;
}

void ReplicaReads::ask_for_clocks(Step& step) {
  for (auto& [partition, group] : std::exchange(gathering_, {})) {
    for (const CommandTask& task : group.tasks) lanes_.hold_back(task);
    const std::optional<NodeIndex> primary = election_.known(partition);
    if (!primary.has_value() || *primary == peer_states_.self) {
      give_up(step, group);
      continue;
    }
    group.primary = *primary;
    group.until = after_ms(step.now.mono, kClockWithinMs);
    for (const CommandTask& task : group.tasks) group.until = std::min(group.until, task.deadline);
    group.until = std::max(group.until, after_ms(step.now.mono, 1));
    const std::uint64_t request = router_.next_number();
    CommandRequest question{{request, kClockWithinMs}, "", {kReadClock, ""}};
    question.layout = BucketLayout::kSingle;
    question.needs_primary = true;
    question.is_passed_on = true;  // Only the primary itself may answer.
    step.effects.send(*primary, partition, std::move(question));
    asked_.emplace(request, std::move(group));
  }
}

bool ReplicaReads::on_clock(Step& step, NodeIndex from, CommandReply reply) {
  ReadGroup& group = asked_.at(reply.request);
  if (group.primary != from || group.clock.has_value()) return false;
  group.is_invalid |= reply.reply.is_error();
  group.clock = std::move(reply.has);
  group.actor = reply.wrote.actor;
  group.wall = WallMs{reply.reply.number};
  group.until = std::min(group.until, after_us(step.now.mono, kInStepUs));
  ++with_clock_;
  return true;
}

void ReplicaReads::on_partial_repair(Partition partition) {
  for (auto& [request, group] : asked_) group.is_invalid |= group.partition == partition;
}

void ReplicaReads::on_peer_down(NodeIndex peer) {
  for (auto& [request, group] : asked_) group.is_invalid |= group.primary == peer;
}

Instant ReplicaReads::next_deadline() const {
  Instant next = kNever;
  for (const auto& [request, group] : asked_) next = std::min(next, group.until);
  return next;
}

bool ReplicaReads::serve_ready(Step& step) {
  const std::size_t before = asked_.size();
  for (auto it = asked_.begin(); it != asked_.end();) {
    if (!serve(step, it->second)) {
      ++it;
      continue;
    }
    with_clock_ -= it->second.clock.has_value() ? 1U : 0U;
    it = asked_.erase(it);
  }
  return asked_.size() < before;
}

bool ReplicaReads::serve(Step& step, ReadGroup& group) {
  const bool is_late = group.until <= step.now.mono;
  if (!group.clock.has_value() && !is_late && !group.is_invalid) return false;
  bool can_serve = group.clock.has_value() && !group.is_invalid &&
                   placement_.may_read_here(group.partition) &&
                   !placement_.is_installing(group.partition) &&
                   election_.known(group.partition) == group.primary;
  if (can_serve) {
    const Clock& here = replicas_.at(group.partition).clock();
    bool is_ahead = has_later(here, *group.clock, group.actor);
    if (peer_states_.ring.has_regions())
      is_ahead = !lacks_only_own(here, *group.clock, group.actor);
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
  // Expiry is judged at the primary's time, because a TTL may have been extended since then.
  const WallMs wall = std::exchange(step.now.wall, group.wall);
  for (CommandTask& task : group.tasks) {
    // The read joins a later group. A reply from the primary would fill the same buffers.
    if (pacing_.must_wait(step, task) && step.now.mono < task.deadline) {
      task.route.not_before = after_us(step.now.mono, kInStepUs);
      lanes_.wait(std::move(task));
      continue;
    }
    // A read that takes several turns would see writes between them, so it goes to the primary.
    if (!lanes_.is_behind_waiting(task) && placement_.pin_of(task.database) == nullptr &&
        !pacing_.must_wait(step, task) &&
        replicas_.at(group.partition).clock().covers(task.after) &&
        execution_.run_turn(step, task, false))
      continue;
    task.progress = {};
    task.skips_replica_reads = true;
    lanes_.wait(std::move(task));
  }
  step.now.wall = wall;
  return true;
}

void ReplicaReads::give_up(Step& step, ReadGroup& group) {
  KV_MARK(kReadSentToPrimary);
  lags_until_[group.partition] = after_ms(step.now.mono, kLagsMs);
  grouped_ -= group.tasks.size();
  for (CommandTask& task : group.tasks) lanes_.wait(std::move(task));
}

}  // namespace kv
