// The answer to a command that is not in the table. For one of Redis or its modules, it says why and
// what to use.
#pragma once

#include "node/redis/table/arguments.h"

namespace kv {

RedisReply unknown_command(const redis::Args& args);

}  // namespace kv
