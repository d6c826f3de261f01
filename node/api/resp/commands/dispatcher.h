// ClientDispatcher: decides whether and when each command of one client runs.
//
// It checks login, arity, connection mode and rate limit. Then it queues the command if a
// transaction is open, and otherwise passes it to run_command() (handlers.h). It defers commands
// during CLIENT PAUSE, and while the node reloads its users.
#pragma once

#include <atomic>
#include <string>

#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/redis/table/arguments.h"
#include "node/redis/table/command_table.h"

namespace kv {

class ClientDispatcher {
 public:
  // `client` must outlive the dispatcher.
  explicit ClientDispatcher(RedisClient& client) : client_(client) {}

  // Returns true if no other command of the client may be in flight together with this one.
  // Single-key commands can usually be pipelined, because their shard keeps them in order.
  // Must be called before each execute().
  bool must_run_alone(const redis::Args& args);

  // Starts a command that arrived at `now`, and calls `done` once, on any thread, with its reply.
  // `done` must keep the dispatcher and the client alive for as long as a copy of it exists.
  void execute(redis::Args args, Instant now, RedisCalls::Done done);

 private:
  // Each of these returns true if it has arranged for resume() to be called later.
  bool defer_until_users_loaded(const redis::Args& args, const RedisCalls::Done& done);
  bool defer_while_paused(const redis::Args& args, const RedisCalls::Done& done);
  // Executes a deferred command, unless the connection has ended meanwhile.
  void resume(const redis::Args& args, const RedisCalls::Done& done);

  RedisClient& client_;
  std::atomic<bool> is_paused_{false};  // CLIENT PAUSE is holding back the latest command.
  bool are_users_stale_ = false;        // must_run_alone() found that the users must be reloaded.
};

// Returns the command table's row for a name in any letter case, or null if there is none.
// It never returns an internal command.
const redis::Command* find_client_command(const std::string& name);

// Returns true if the command may wait for as long as its client chooses, as BLPOP does.
bool may_block(const redis::Args& args);

}  // namespace kv
