// Which commands a node rejects while its disk is nearly full, and with which error.
#pragma once

#include <string>

#include "node/redis/table/arguments.h"

namespace kv::redis {

// Whether the command, or one of a transaction's commands, may do more than read and remove data.
// It is false for a script (kEval), whose commands are known only when it runs.
bool needs_disk_space(const Args& args);

// The reply to a rejected command or transaction. `why` describes the state of the disk.
RedisReply out_of_disk_space(const Args& args, const std::string& why);

}  // namespace kv::redis
