#include "node/redis/executor/runner/may_call.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "node/redis/channels.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/table/command_table.h"
#include "node/redis/table/grant.h"

namespace kv::redis {
namespace {

bool is_database(std::string_view name, std::int64_t number) {
  return name == "redis" + std::to_string(number);
}

bool names_other_database(std::string_view database, const Args& args) {
  std::optional<std::int64_t> number;
  if (args[0] == "MOVE") number = to_number(args[2]);
  if (CopyWords words; args[0] == "COPY" && !read_copy_words(args, words).is_error())
    number = words.database;
  return number.has_value() && !is_database(database, *number);
}

// SORT's BY and GET may name any key that begins as they do.
bool may_read_patterns(std::string_view grant, const Args& args) {
  for (std::size_t i = 2; i + 1 < args.size(); ++i) {
    const bool is_pattern = is_word(args[i], "BY") || is_word(args[i], "GET");
    if (!is_pattern && !is_word(args[i], "STORE")) continue;
    const std::string& pattern = args[++i];
    const std::size_t star = pattern.find('*');
    if (is_pattern && star != std::string::npos &&
        check_grant(grant, pattern.substr(0, star), false).is_error())
      return false;
  }
  return true;
}

bool has_events_of_other(std::string_view database, std::string_view channel) {
  if (!is_channel_of_events(channel)) return false;
  channel.remove_prefix(channel.find('@') + 1);
  const auto number = to_number(std::string(channel.substr(0, channel.find('_'))));
  return number.has_value() && !is_database(database, *number);
}

bool may_subscribe(std::string_view grant, std::string_view database, const Args& args) {
  return std::all_of(args.begin() + 1, args.end(), [&](const std::string& name) {
    if (has_events_of_other(database, name)) return false;
    if (!limits_channels(grant)) return !check_grant(grant, "", false).is_error();
    if (args[0] == "PSUBSCRIBE") return grants_channel(grant, name, true);
    const std::size_t at = name.starts_with("__keyspace@") ? name.find("__:") : std::string::npos;
    return grants_channel(grant, name, false) &&
           (at == std::string::npos || !check_grant(grant, name.substr(at + 3), false).is_error());
  });
}

bool is_for_any_user(const Permission& permission, const Args& args) {
  const std::vector<std::string> except =
      absl::StrSplit(std::string(permission.except), ' ', absl::SkipEmpty());
  const bool is_exception = args.size() > 1 && std::ranges::any_of(except, [&](const auto& word) {
                              return is_word(args[1], word);
                            });
  return (permission.kind == Permission::kAnyUser) != is_exception;
}

bool permits(std::string_view grant, std::string_view database, const Command& command,
             const Args& args) {
  switch (command.permission.kind) {
    case Permission::kKeys:
      return !check_grant_of_named(grant, args).is_error() &&
             !names_other_database(database, args) &&
             (!command.has(kKeyPatterns) || may_read_patterns(grant, args));
    case Permission::kDatabase:
    case Permission::kMatchingKeys:
      return !check_grant_about_all(grant, args).is_error();
    case Permission::kChannels:
      return limits_channels(grant) || !check_grant(grant, "", false).is_error();
    case Permission::kPublish:
      return !check_grant_to_publish(grant, args[1]).is_error();
    case Permission::kSubscribe:
      return subscribes_only_to_own(args) || may_subscribe(grant, database, args);
    case Permission::kAllDatabases:
      return false;
    case Permission::kAdmin:
    case Permission::kAnyUser:
      break;
  }
  return is_for_any_user(command.permission, args);
}

}  // namespace

RedisReply may_call(std::string_view grant, std::string_view database, const Args& command) {
  const Command* const row = command.empty() ? nullptr : find_command(command.front());
  if (row == nullptr)
    return RedisReply::error("ERR Invalid command passed to redis.acl_check_cmd()");
  if (!fits(row->arity, command.size()))
    return RedisReply::error("ERR Wrong number of args for redis.acl_check_cmd()");
  return RedisReply::of(grant.empty() || permits(grant, database, *row, command) ? 1 : 0);
}

}  // namespace kv::redis
