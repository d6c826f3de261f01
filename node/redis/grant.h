// Which keys of its database a command may use, as bytes that travel with it: only the replica that carries out a script or a SORT
// learns which keys those are. No bytes mean all keys. Pure.
#pragma once

#include <string>
#include <string_view>

#include "node/redis/arguments.h"

namespace kv::redis {

constexpr char kGrantOfNothing[] = "g";
// Precondition: `grant` began as that, and the prefix is no longer than a key.
void add_to_grant(std::string& grant, std::string_view prefix, bool writes);

// Each is an error, or null. The key "" stands for all.
RedisReply check_grant(std::string_view grant, std::string_view key, bool writes);
RedisReply check_grant_of_named(std::string_view grant, const Args& args);  // keys_in()
RedisReply check_grant_to_publish(std::string_view grant, std::string_view channel);

// Such channels tell of keys in any database, so only who may do everything sends there.
inline bool is_channel_of_events(std::string_view channel) {
  return channel.starts_with("__keyspace@") || channel.starts_with("__keyevent@");
}

}  // namespace kv::redis
