// The subcommands of CLIENT that control client-side caching. `args` is the whole command, and the
// caller has checked the number of its arguments.
#pragma once

#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/redis/table/arguments.h"

namespace kv {

// Executes CLIENT TRACKING ON | OFF [options], and calls `done` with the reply, on any thread.
void set_tracking(RedisClient& client, const redis::Args& args, const RedisCalls::Done& done);

// Executes CLIENT CACHING YES | NO, and returns the reply.
RedisReply set_caching(RedisClient& client, const redis::Args& args);

// Returns the reply to CLIENT TRACKINGINFO.
RedisReply tracking_info(RedisClient& client);

}  // namespace kv
