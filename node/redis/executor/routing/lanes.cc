#include "node/redis/executor/routing/lanes.h"

#include <algorithm>

#include "node/base/simulation.h"

namespace kv {

CommandLanes::Key CommandLanes::key_of(const CommandTask& task) {
  std::uint64_t connection = task.connection;
  if (KV_PLANTED(kPipelineOvertakes)) connection = 0;
  return {connection, task.partition, connection == 0 ? task.number : 0};
}

void CommandLanes::add_seen(const Lane& lane, CommandTask& task) {
  if (const auto seen = lane.seen.find(task.database); seen != lane.seen.end())
    task.after.join(seen->second);
}

CommandLanes::Way CommandLanes::way_of_new(CommandTask& task) const {
  const auto it = lanes_.find(key_of(task));
  if (it == lanes_.end()) return {};
  const Lane& lane = it->second;
  if (!lane.waiting.empty() || lane.is_broken) return {Way::Kind::kBusy};
  add_seen(lane, task);
  return lane.way;
}

// The time that a command spends behind others of its own connection does not count against it.
void CommandLanes::offer(Lane& lane, CommandTask& task, Instant now) {
  add_seen(lane, task);
  if (task.connection == 0 || task.number <= lane.offered) return;
  task.deadline = after_us(task.deadline, elapsed_us(task.came_at, now));
  task.came_at = now;
  if (lane.away == 0) lane.offered = task.number;
}

void CommandLanes::come_back(Lane& lane, CommandTask& task) {
  task.is_away = false;
  if (--lane.away == 0) lane.way = {};
}

void CommandLanes::wait(CommandTask task) {
  const Key key = key_of(task);
  Lane& lane = lanes_[key];
  if (task.is_away) {
    lane.way = {Way::Kind::kBusy};
    come_back(lane, task);
  }
  // Its own time runs from now on.
  if (lane.waiting.empty() && lane.away == 0) lane.offered = std::max(lane.offered, task.number);
  lane.is_used = true;
  const std::uint64_t number = task.number;
  lane.waiting.emplace(number, std::move(task));
  ++waiting_;
  ready_.insert(key);
}

void CommandLanes::leave(CommandTask& task, Way way) {
  Lane& lane = lanes_[key_of(task)];
  if (!std::exchange(task.is_away, true)) ++lane.away;
  lane.offered = std::max(lane.offered, task.number);
  lane.way = way;
  lane.is_used = true;
}

void CommandLanes::hold_back(const CommandTask& task) {
  lanes_.at(key_of(task)).way = {Way::Kind::kBusy};
}

bool CommandLanes::is_behind_waiting(const CommandTask& task) const {
  const Lane& lane = lanes_.at(key_of(task));
  return !lane.waiting.empty() && lane.waiting.begin()->first < task.number;
}

void CommandLanes::end(CommandTask& task, End how, Dot wrote) {
  if (!task.is_away && (how != End::kLost || task.connection == 0)) return;
  const Key key = key_of(task);
  Lane& lane = lanes_[key];
  if (task.is_away) come_back(lane, task);
  lane.is_used = true;
  if (how != End::kNoEffect) lane.passed = std::max(lane.passed, task.number);
  lane.is_broken |= how == End::kLost;
  if (wrote.counter > 0) lane.seen[task.database].add_run({wrote.actor, 1, wrote.counter});
  if (!lane.waiting.empty() || std::get<0>(key) == 0) ready_.insert(key);
}

CommandTask* CommandLanes::find(const Key& key, std::uint64_t number) {
  const auto lane = lanes_.find(key);
  if (lane == lanes_.end()) return nullptr;
  const auto it = lane->second.waiting.find(number);
  return it == lane->second.waiting.end() ? nullptr : &it->second;
}

void CommandLanes::mark_all_ready() {
  if (waiting_ == 0) return;
  for (auto& [key, lane] : lanes_) {
    if (lane.waiting.empty()) continue;
    lane.waiting.begin()->second.route.not_before = {};
    ready_.insert(key);
  }
}

void CommandLanes::sweep(Instant now) {
  constexpr std::int64_t kIdleMs = 1000;
  if (now < next_sweep_) return;
  next_sweep_ = after_ms(now, kIdleMs);
  for (auto it = lanes_.begin(); it != lanes_.end();) {
    Lane& lane = it->second;
    const bool is_idle =
        !std::exchange(lane.is_used, false) && lane.waiting.empty() && lane.away == 0;
    it = is_idle ? lanes_.erase(it) : std::next(it);
  }
}

}  // namespace kv
