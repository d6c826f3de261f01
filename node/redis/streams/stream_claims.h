// Commands about what the consumers of a stream's group were given and have yet to acknowledge, and XINFO.
#pragma once

#include "node/redis/table/commands.h"

namespace kv::redis {

RedisReply xpending(Call& call);
RedisReply xclaim(Call& call);
RedisReply xautoclaim(Call& call);

RedisReply describe_stream(Call& call);  // stream_info.cc

}  // namespace kv::redis
