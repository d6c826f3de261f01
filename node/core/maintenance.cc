#include "node/core/maintenance.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace kv {

void MaintenanceScheduler::schedule_all() {
  for (const auto& [partition, replica] : replicas_) scheduled_.insert(partition);
}

void MaintenanceScheduler::run_turn(Step& step, std::size_t changes, bool has_clients) {
  std::size_t left = std::clamp(kBudgetPerChange * changes, kMinBudget, kMaxBudget);
  while (left > 0 && !scheduled_.empty()) {
    auto next = scheduled_.upper_bound(last_visited_);
    if (next == scheduled_.end()) next = scheduled_.begin();
    last_visited_ = *next;
    const auto it = replicas_.find(last_visited_);
    const bool is_usable = it != replicas_.end() && !it->second.is_corrupt() &&
                           !it->second.transactional().is_installing() &&
                           !it->second.transactional().rollback().has_value();
    const std::size_t done = is_usable ? run_tasks(step, it->second, {left, has_clients}) : 0;
    if (done < left) scheduled_.erase(next);
    left -= std::min(left, done);
  }
  paused_until_ = after_us(step.now.mono, kPauseUs);
}

std::size_t MaintenanceScheduler::run_tasks(Step& step, Replica& replica, WorkBudget budget) {
  std::size_t most = 0;
  for (const auto& task : tasks_) {
    const absl::StatusOr<std::size_t> done = task->run(step, replica, budget);
    if (done.ok())
      most = std::max(most, *done);
    else
      step.effects.warnings.push_back(
          absl::StrCat("garbage collection: ", done.status().ToString()));
  }
  return most;
}

MaintenanceBacklog MaintenanceScheduler::backlog(const storage::View& view, WallMs wall) const {
  MaintenanceBacklog all;
  for (const auto& task : tasks_) {
    std::uint64_t& sum = all[std::string(task->name())];
    for (const auto& [partition, replica] : replicas_)
      if (!replica.is_corrupt())
        sum += task->backlog(replica, {view, wall, kMaxScanned - std::min(sum, kMaxScanned)});
  }
  return all;
}

}  // namespace kv
