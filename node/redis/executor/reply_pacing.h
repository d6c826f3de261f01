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

#include "node/coordinator/read_window.h"
#include "node/redis/executor/task.h"

namespace kv {

class ReplyPacing {
 public:
  using IsFull = ReadWindow::IsFull;

  explicit ReplyPacing(IsFull is_full) : is_full_(std::move(is_full)) {}  // none: never

  void note(const CommandTask& task, const RedisReply& reply, Instant now);
  bool must_wait(Step& step, const CommandTask& task) {
    return !until_.empty() && is_delayed(step, task);
  }
  void end_turn(Instant now);  // its replies go to the buffers

 private:
  bool is_delayed(Step& step, const CommandTask& task);

  const IsFull is_full_;
  std::size_t unsent_ = 0;
  std::map<std::pair<std::string, std::string>, Instant> until_;  // by database and command
  Instant warn_from_{};
};

}  // namespace kv
