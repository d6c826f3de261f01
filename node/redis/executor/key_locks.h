// KeyLocks is the lock table of long commands: Redis commands that take several turns of the shard.
// A long command holds its keys, so that no other command sees or changes a half-done state.
//
// The table points to the commands and does not own them. CommandScheduler keeps it up to date.
// Not thread-safe: one shard owns it.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/executor/task.h"

namespace kv {

class KeyLocks {
 public:
  // Records that `task` holds `keys`. Both must keep their addresses until unlock() or clear().
  void lock(const CommandTask& task, const std::set<std::string>& keys) {
    holders_.push_back({&task, &keys});
  }
  void unlock(const CommandTask& task);
  // Records that a command with undeclared keys, such as a script, waits for its whole database.
  void add_database_waiter(const ClientCommand& command) {
    awaited_databases_.emplace(command.partition, command.database);
  }
  // Removes all locks and all waiters.
  void clear();

  // Returns true if `task` must wait for another command's keys. A holder that has done a part of
  // its work blocks every command. Any other holder does not block a task that `is_long` itself.
  bool blocks(const CommandTask& task, bool is_long) const;
  // Returns true if a command waits for the whole database of `command`. Other commands must then
  // not begin to work in parts, or the waiter could starve.
  bool has_database_waiter(const ClientCommand& command) const {
    return !awaited_databases_.empty() &&
           awaited_databases_.contains({command.partition, command.database});
  }
  // Returns true if a long command holds this key, or may use any key of its database.
  bool is_locked(Partition partition, const std::string& database, const std::string& key) const;

  // Returns true if a command has made some of its writes in the partition, and more will follow.
  bool is_writing_parts(Partition partition) const;
  // Returns true if is_writing_parts() holds for any partition.
  bool is_any_writing_parts() const;
  // Returns the earliest wall time by which a long command of the partition judges expiry, at most
  // `now`. Garbage collection must keep the keys that had not expired at that time.
  WallMs oldest_time(Partition partition, WallMs now) const;

 private:
  struct Holder {
    const CommandTask* task;
    const std::set<std::string>* keys;
  };

  std::vector<Holder> holders_;
  std::set<std::pair<Partition, std::string>> awaited_databases_;
};

}  // namespace kv
