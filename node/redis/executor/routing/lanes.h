// Keeps the commands of each client connection in their order, at the node where they come in.
//
// A lane holds the commands of one connection about one partition. A command is *away* from when it
// leaves its lane until it is executed or returns. The next command may leave when no earlier one is
// away, or when it has the same destination. A rejected command returns to its place. A command
// without a connection has a lane of its own.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "node/redis/executor/task.h"

namespace kv {

class CommandLanes {
 public:
  // The destination of a lane's commands that are away.
  struct Way {
    enum class Kind : std::uint8_t {
      kFree,     // No command is away.
      kTo,       // They are at `node`, where a further command may follow `request`.
      kInGroup,  // They are in a group of replica reads that is still open.
      kBusy,     // No command may follow them until they are done.
    };
    Kind kind = Kind::kFree;
    NodeIndex node{};
    std::uint64_t request = 0;
  };
  // The connection, the partition and, only if there is no connection, the command's number.
  using Key = std::tuple<std::uint64_t, Partition, std::uint64_t>;
  static Key key_of(const CommandTask& task);

  // Returns the way of a new command's lane, or kBusy if other commands wait in it. Unless they do,
  // adds the lane's earlier writes to `task.after`.
  Way way_of_new(CommandTask& task) const;

  // Puts a new or a returning command into its place in its lane.
  void wait(CommandTask task);
  // Records that the command has left its lane by `way`.
  void leave(CommandTask& task, Way way);
  // Lets no further command follow this one, which is away.
  void hold_back(const CommandTask& task);
  // Returns true if an earlier command of the same lane has come back and waits.
  bool is_behind_waiting(const CommandTask& task) const;

  enum class End : std::uint8_t { kNoEffect, kExecuted, kLost };
  // Records that the command will not come back. `wrote` is its last write at another node, which
  // the lane's later commands must see.
  void end(CommandTask& task, End how, Dot wrote = {});

  // Returns the waiting command that has this number, or null.
  CommandTask* find(const Key& key, std::uint64_t number);
  // Makes the next advance() visit this lane.
  void mark_ready(const Key& key) { ready_.insert(key); }
  // Makes the next advance() visit all lanes, and ends their backoffs.
  void mark_all_ready();

  // Offers the first command of each lane that has changed, or whose backoff has ended.
  // `start` takes it and returns true, or leaves it waiting. `drop` gets those that can no longer
  // be executed in their order.
  template <typename Start, typename Drop>
  void advance(Instant now, Start start, Drop drop);

  Instant next_deadline() const { return due_.empty() ? kNever : due_.begin()->first; }
  std::size_t waiting() const { return waiting_; }
  void sweep(Instant now);  // forgets lanes that have been idle for a while

 private:
  struct Lane {
    std::map<std::uint64_t, CommandTask> waiting;  // by number
    std::size_t away = 0;
    Way way;
    std::uint64_t passed = 0;           // the latest command that has taken effect, or may have
    std::uint64_t offered = 0;          // the latest command that has been first in the lane
    bool is_broken = false;             // an outcome is unknown, so the connection will close
    bool is_used = true;                // the lane was used since the last sweep
    std::map<std::string, Clock> seen;  // the lane's writes at other nodes, by database
  };
  static void add_seen(const Lane& lane, CommandTask& task);
  static void come_back(Lane& lane, CommandTask& task);
  static void offer(Lane& lane, CommandTask& task, Instant now);

  // Idle lanes are kept briefly, because a pipelined command may arrive without the dots of its
  // predecessor's write.
  std::map<Key, Lane> lanes_;
  std::set<Key> ready_;
  std::set<std::pair<Instant, Key>> due_;
  std::size_t waiting_ = 0;
  Instant next_sweep_{};
};

template <typename Start, typename Drop>
void CommandLanes::advance(Instant now, Start start, Drop drop) {
  while (!due_.empty() && due_.begin()->first <= now)
    ready_.insert(due_.extract(due_.begin()).value().second);
  while (!ready_.empty()) {
    const Key key = ready_.extract(ready_.begin()).value();
    const auto it = lanes_.find(key);
    if (it == lanes_.end()) continue;
    Lane& lane = it->second;
    while (!lane.waiting.empty()) {
      CommandTask& task = lane.waiting.begin()->second;
      if (lane.is_broken || task.number < lane.passed) {
        drop(task);
      } else {
        if (task.is_querying || lane.way.kind == Way::Kind::kBusy) break;
        offer(lane, task, now);
        if (task.route.not_before > now || !start(task, lane.way)) {
          if (task.route.not_before > now) due_.emplace(task.route.not_before, key);
          break;
        }
      }
      lane.waiting.erase(lane.waiting.begin());
      --waiting_;
    }
    if (std::get<0>(key) == 0 && lane.waiting.empty() && lane.away == 0) lanes_.erase(it);
  }
}

}  // namespace kv
