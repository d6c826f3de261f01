#include "node/redis/grant.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/redis/command_table.h"

namespace kv::redis {

// "r" or "w", two bytes of length, the prefix.
void add_to_grant(std::string& grant, std::string_view prefix, bool writes) {
  grant += writes ? 'w' : 'r';
  grant += static_cast<char>(prefix.size() >> 8);
  grant += static_cast<char>(prefix.size() & 0xff);
  grant += prefix;
}

RedisReply check_grant(std::string_view grant, std::string_view key, bool writes) {
  if (grant.empty()) return {};
  const auto byte = [grant](std::size_t at) -> std::size_t {
    return static_cast<unsigned char>(grant[at]);
  };
  for (std::size_t at = 1; at + 3 <= grant.size();) {
    const std::size_t size = byte(at + 1) << 8 | byte(at + 2);
    if (at + 3 + size > grant.size()) break;
    if ((grant[at] == 'w' || !writes) && key.starts_with(grant.substr(at + 3, size))) return {};
    at += 3 + size;
  }
  const std::string shown = absl::CHexEscape(std::string(key.substr(0, 128)));
  return RedisReply::error(absl::StrCat("NOPERM this user may not ", writes ? "write " : "read ",
                                        key.empty() ? "all keys" : "the key \"" + shown + "\""));
}

RedisReply check_grant_of_named(std::string_view grant, const Args& args) {
  const std::vector<std::string> keys = keys_in(args);
  for (std::size_t i = 0; i < keys.size(); ++i)
    if (RedisReply error = check_grant(grant, keys[i], writes_key(args, i)); error.is_error())
      return error;
  return {};
}

RedisReply check_grant_to_publish(std::string_view grant, std::string_view channel) {
  if (!grant.empty() && is_channel_of_events(channel))
    return RedisReply::error("NOPERM only an admin may publish keyspace events");
  return check_grant(grant, "", true);
}

}  // namespace kv::redis
