#include "node/redis/executor/key_locks.h"

#include <algorithm>

#include "node/base/simulation.h"
#include "node/redis/executor/traits.h"

namespace kv {

void KeyLocks::unlock(const CommandTask& task) {
  std::erase_if(holders_, [&](const Holder& holder) { return holder.task == &task; });
}

void KeyLocks::clear() {
  holders_.clear();
  awaited_databases_.clear();
}

bool KeyLocks::blocks(const CommandTask& task, bool is_long) const {
  if (KV_PLANTED(kPartsHoldNothing)) return false;
  return std::ranges::any_of(holders_, [&](const Holder& holder) {
    const CommandTask& other = *holder.task;
    if (&other == &task || other.partition != task.partition || other.database != task.database)
      return false;
    const bool has_part = other.progress.has_part();
    if (may_use_undeclared_keys(task)) return has_part;
    if (has_part && may_use_undeclared_keys(other)) return true;
    return (has_part || !is_long) && may_name(task, *holder.keys);
  });
}

bool KeyLocks::is_locked(Partition partition, const std::string& database,
                         const std::string& key) const {
  return std::ranges::any_of(holders_, [&](const Holder& holder) {
    const CommandTask& task = *holder.task;
    return task.partition == partition && task.database == database &&
           (holder.keys->contains(key) ||
            (may_use_undeclared_keys(task) && task.progress.has_part()));
  });
}

bool KeyLocks::is_writing_parts(Partition partition) const {
  return std::ranges::any_of(holders_, [&](const Holder& holder) {
    return holder.task->partition == partition && holder.task->progress.has_begun();
  });
}

bool KeyLocks::is_any_writing_parts() const {
  return std::ranges::any_of(
      holders_, [](const Holder& holder) { return holder.task->progress.has_begun(); });
}

WallMs KeyLocks::oldest_time(Partition partition, WallMs now) const {
  for (const Holder& holder : holders_)
    if (holder.task->partition == partition)
      now = std::min(now, holder.task->progress.wall.value_or(now));
  return now;
}

}  // namespace kv
