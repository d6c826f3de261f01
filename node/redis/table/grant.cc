#include "node/redis/table/grant.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/redis/generic/scan.h"
#include "node/redis/glob.h"
#include "node/redis/table/command_table.h"

namespace kv::redis {
namespace {

// An entry is one of these, two bytes of length, and a text.
constexpr char kGrantsRead = 'r';
constexpr char kGrantsWrite = 'w';
constexpr char kLimitsChannels = 'l';
constexpr char kGrantsChannels = 'c';

void add_grant_entry(std::string& grant, char kind, std::string_view text) {
  grant += kind;
  grant += static_cast<char>(text.size() >> 8);
  grant += static_cast<char>(text.size() & 0xff);
  grant += text;
}

template <typename Fits>
bool has_grant_entry(std::string_view grant, const Fits& is_it) {
  const auto byte = [grant](std::size_t at) -> std::size_t {
    return static_cast<unsigned char>(grant[at]);
  };
  for (std::size_t at = 1; at + 3 <= grant.size();) {
    const std::size_t size = byte(at + 1) << 8 | byte(at + 2);
    if (at + 3 + size > grant.size()) break;
    if (is_it(grant[at], grant.substr(at + 3, size))) return true;
    at += 3 + size;
  }
  return false;
}

}  // namespace

void add_to_grant(std::string& grant, std::string_view prefix, bool writes) {
  add_grant_entry(grant, writes ? kGrantsWrite : kGrantsRead, prefix);
}

void limit_channels(std::string& grant) { add_grant_entry(grant, kLimitsChannels, ""); }

void add_channels(std::string& grant, std::string_view pattern) {
  add_grant_entry(grant, kGrantsChannels, pattern);
}

RedisReply check_grant(std::string_view grant, std::string_view key, bool writes) {
  const auto is_for_key = [key, writes](char kind, std::string_view prefix) {
    return (kind == kGrantsWrite || (kind == kGrantsRead && !writes)) && key.starts_with(prefix);
  };
  if (grant.empty() || has_grant_entry(grant, is_for_key)) return {};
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
  if (!limits_channels(grant)) return check_grant(grant, "", true);
  if (grants_channel(grant, channel, false)) return {};
  return RedisReply::error(absl::StrCat("NOPERM this user may not use the channel \"",
                                        absl::CHexEscape(std::string(channel.substr(0, 128))),
                                        "\""));
}

RedisReply check_grant_about_all(std::string_view grant, const Args& args) {
  return check_grant(grant, prefix_used_by(args), has_flag(args, kWrite));
}

bool limits_channels(std::string_view grant) {
  return has_grant_entry(grant,
                         [](char kind, std::string_view) { return kind == kLimitsChannels; });
}

bool grants_channel(std::string_view grant, std::string_view name, bool is_pattern) {
  return has_grant_entry(grant, [name, is_pattern](char kind, std::string_view own) {
    return kind == kGrantsChannels && (is_pattern ? covers(own, name) : matches(own, name));
  });
}

std::string prefix_used_by(const Args& args) {
  if (args[0] == "KEYS") return literal_prefix(args[1]);
  ScanWords words;
  if (args[0] == "SCAN") read_scan_words(args, 2, true, words);  // SCAN itself reports an error
  return literal_prefix(words.pattern.value_or(""));
}

}  // namespace kv::redis
