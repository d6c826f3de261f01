// Slows the commands that have large replies, while earlier replies still fill their buffers.
//
// The size of a reply is known only once it is built. So a large one delays the next commands of
// its name in its database, until there is room or for a time that grows with its size. A client
// that reads nothing thus stops nobody; the memory budget disconnects it.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>

#include "node/base/byte_budget.h"
#include "node/redis/executor/task.h"

namespace kv {

class ReplyPacing {
 public:
  // If `is_full` is null, no command is ever delayed.
  explicit ReplyPacing(BuffersAreFull is_full) : is_full_(std::move(is_full)) {}

  // Records the size of a reply that has just been built.
  void note(const CommandTask& task, const RedisReply& reply, Instant now);
  // Returns true if the command must not run yet. Logs a warning at most once a minute.
  bool must_wait(Step& step, const CommandTask& task) {
    return !until_.empty() && is_delayed(step, task);
  }
  // Call this when the turn's replies are handed to the transports' buffers.
  void end_turn(Instant now);

 private:
  bool is_delayed(Step& step, const CommandTask& task);

  const BuffersAreFull is_full_;
  ByteBudget unsent_;  // The large replies of this turn.
  // For each database and command name, the time until which such commands may be delayed.
  std::map<std::pair<std::string, std::string>, Instant> until_;
  Instant warn_from_{};  // The earliest time of the next warning.
};

}  // namespace kv
