// ClientBlocking: runs one client's commands that can wait for data, such as BLPOP and XREAD.
//
// It defines what one attempt of the command is, and leaves the waiting to blocked_command.h. Between
// commands it keeps the client's progress in the streams that it reads. One command runs at a time.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/api/resp/access.h"
#include "node/api/resp/blocking/blocked_command.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/database/selected_database.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/streams/stream_reader.h"
#include "node/redis/table/arguments.h"

namespace kv {

class ClientBlocking {
 public:
  // All arguments must outlive this object.
  ClientBlocking(RedisAccess& access, const RedisCalls& calls, SelectedDatabase& database,
                 const std::function<bool()>& is_connected)
      : access_(access), calls_(calls), database_(database), is_connected_(is_connected) {}

  // Runs a data command that has the flag kBlocking. Calls `done` once, on any thread, when there is
  // data or an error, the timeout has passed, or the client has disconnected. The selected database
  // must have been opened, and `done` must keep this object alive.
  void run(const redis::Args& args, const RedisCalls::Done& done);

 private:
  // Makes one attempt of XREAD or XREADGROUP, without waiting.
  void read_streams(const redis::Args& args, const RedisCalls::Done& done);
  // Makes one attempt to pop from the key with this index in `waiting`, or else from any of its keys.
  void pop(const redis::Args& args, const redis::Waiting& waiting, std::optional<std::size_t> key,
           const RedisCalls::Done& done) const;
  // Describes a wait for `keys`. The database is looked up again before each attempt, because it may
  // be created as another kind while the client waits.
  BlockedCommand blocked_on(const std::vector<std::string>& keys, Instant until,
                            const BlockedCommand::Attempt& attempt);

  RedisAccess& access_;
  const RedisCalls& calls_;
  SelectedDatabase& database_;
  const std::function<bool()>& is_connected_;
  redis::StreamReader stream_reader_;
};

}  // namespace kv
