// Which keys of its database and which channels a command may use, as bytes that travel with it:
// only the replica that executes a script or a SORT learns which those are. No bytes mean all.
// Pure.
#pragma once

#include <string>
#include <string_view>

#include "node/redis/table/arguments.h"

namespace kv::redis {

constexpr char kGrantOfNothing[] = "g";
// Precondition: `grant` began as that, and the prefix is no longer than a key.
void add_to_grant(std::string& grant, std::string_view prefix, bool writes);
// From then on it publishes to the channels that are added, whichever keys it may write. A release
// before disk format 2 would take these for prefixes; no user has channels until that is voted.
void limit_channels(std::string& grant);
void add_channels(std::string& grant, std::string_view pattern);

// Each is an error, or null. The key "" stands for all.
RedisReply check_grant(std::string_view grant, std::string_view key, bool writes);
RedisReply check_grant_of_named(std::string_view grant, const Args& args);  // keys_in()
RedisReply check_grant_to_publish(std::string_view grant, std::string_view channel);
RedisReply check_grant_about_all(std::string_view grant, const Args& args);  // kAllKeys

bool limits_channels(std::string_view grant);  // else its keys decide
bool grants_channel(std::string_view grant, std::string_view name, bool is_pattern);  // if it does

// What all keys begin with that a command with kAllKeys uses. Precondition: its arity fits.
std::string prefix_used_by(const Args& args);

// Such channels tell of keys in any database, so only who may do everything sends there.
inline bool is_channel_of_events(std::string_view channel) {
  return channel.starts_with("__keyspace@") || channel.starts_with("__keyevent@");
}

}  // namespace kv::redis
