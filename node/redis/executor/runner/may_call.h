// What redis.acl_check_cmd answers. Pure.
#pragma once

#include <string_view>

#include "node/redis/table/arguments.h"

namespace kv::redis {

// 1 if the grant (grant.h) permits the command in the database of that name, else 0; an error if it
// is no command. A grant is about one database, so it permits nothing in another.
RedisReply may_call(std::string_view grant, std::string_view database, const Args& command);

}  // namespace kv::redis
