// What a command needs, as far as its arguments tell. By this it is refused before any part of it is done, and before it is queued in a
// transaction. No key depends on this list: each is checked again where it is used (RedisCalls::submit, node/redis/table/grant.h). Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/redis/table/arguments.h"
#include "node/service/auth/caller.h"

namespace kv {

struct RedisNeed {
  auth::Permission::Kind kind;
  std::string subject;  // as in auth::Permission, with the rest
  std::string key{};
  bool writes = false;
};

// Precondition: the name is in capital letters, and the number of arguments is right. A command that is not known here is for admins.
// `has_channels`: the user is limited to some channels, and needs no database for them.
std::vector<RedisNeed> needs_of_command(const redis::Args& args, int database, bool has_channels);

// For the user's rate; the same precondition. None of what later commands of a pipeline rely on, such as SELECT and MULTI.
std::size_t requests_in(const redis::Args& args);

// The database whose keyspace events a channel carries; empty: none.
std::string database_of_events(std::string_view channel);
// The key that such a channel has in its name.
std::optional<std::string_view> key_in_channel(std::string_view channel);

}  // namespace kv
