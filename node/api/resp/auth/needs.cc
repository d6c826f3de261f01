#include "node/api/resp/auth/needs.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/api/resp/calls.h"
#include "node/redis/channels.h"
#include "node/redis/table/command_table.h"
#include "node/redis/table/grant.h"

namespace kv {
namespace {

using NeedKind = auth::Permission::Kind;
using redis::Permission;
using Needs = std::vector<RedisNeed>;

RedisNeed all_keys_of(int database, bool writes) {
  return {NeedKind::kPrefix, redis_database(database), "", writes};
}

Needs needs_of_keys(const redis::Args& args, int database) {
  Needs needs;
  for (std::string& key : redis::keys_in(args))
    needs.push_back({NeedKind::kKey, redis_database(database), std::move(key),
                     redis::writes_key(args, needs.size())});
  std::optional<std::int64_t> other;
  if (args[0] == "MOVE") {
    needs.push_back(needs.front());
    other = redis::to_number(args[2]);
  } else if (redis::CopyWords words;
             args[0] == "COPY" && !redis::read_copy_words(args, words).is_error()) {
    other = words.database;
  }
  if (other.has_value() && *other >= 0 && *other < kRedisDatabases)
    needs.back().subject = redis_database(static_cast<int>(*other));
  return needs;
}

Needs needs_to_subscribe(const redis::Args& args, int database) {
  Needs needs{all_keys_of(database, false)};
  for (std::size_t i = 1; i < args.size(); ++i)
    if (std::string other = database_of_events(args[i]); !other.empty())
      needs.push_back({NeedKind::kPrefix, std::move(other)});
  return needs;
}

// The events of a channel or pattern that names no single key are filtered when they come.
Needs needs_to_subscribe_to_own(const redis::Args& args) {
  const bool by_pattern = args[0] == "PSUBSCRIBE";
  Needs needs;
  for (std::size_t i = 1; i < args.size(); ++i) {
    needs.push_back({by_pattern ? NeedKind::kChannelPattern : NeedKind::kChannel, "", args[i]});
    if (const auto key = key_in_channel(args[i]); key.has_value() && !by_pattern)
      needs.push_back({NeedKind::kKey, database_of_events(args[i]), std::string(*key)});
  }
  return needs;
}

Needs needs_of_subcommand(const redis::Args& args, const Permission& permission) {
  std::string what = args.size() > 1 ? absl::AsciiStrToUpper(args[1].substr(0, 32)) : "";
  const std::vector<std::string> except =
      absl::StrSplit(std::string(permission.except), ' ', absl::SkipEmpty());
  const bool is_exception = std::find(except.begin(), except.end(), what) != except.end();
  if ((permission.kind == Permission::kAnyUser) != is_exception) return {};
  std::erase_if(what, [](char c) { return c < '!' || c > '~'; });
  return {{NeedKind::kAdmin, absl::StrCat("use ", args[0], " ", what)}};
}

}  // namespace

std::vector<RedisNeed> needs_of_command(const redis::Args& args, int database, bool has_channels) {
  const redis::Command* command = redis::find_command(args[0]);
  if (command == nullptr) return needs_of_subcommand(args, {Permission::kAdmin});
  const bool writes = command->has(redis::kWrite);
  switch (command->permission.kind) {
    case Permission::kKeys:
      return needs_of_keys(args, database);
    case Permission::kPublish:
      if (redis::is_channel_of_events(args[1]))
        return {{NeedKind::kAdmin, "publish keyspace events"}};
      if (has_channels) return {{NeedKind::kChannel, "", args[1]}};
      [[fallthrough]];
    case Permission::kDatabase:
      return {all_keys_of(database, writes)};
    case Permission::kMatchingKeys:
      return {{NeedKind::kPrefix, redis_database(database), redis::prefix_used_by(args)}};
    case Permission::kSubscribe:
      if (redis::subscribes_only_to_own(args)) return {};
      return has_channels ? needs_to_subscribe_to_own(args) : needs_to_subscribe(args, database);
    case Permission::kChannels:
      return has_channels ? Needs{} : Needs{all_keys_of(database, false)};
    case Permission::kAllDatabases: {
      Needs needs;
      needs.reserve(kRedisDatabases);
      for (int i = 0; i < kRedisDatabases; ++i) needs.push_back(all_keys_of(i, writes));
      return needs;
    }
    case Permission::kAdmin:
    case Permission::kAnyUser:
      break;
  }
  return needs_of_subcommand(args, command->permission);
}

std::size_t requests_in(const redis::Args& args) {
  const redis::Command* command = redis::find_command(args[0]);
  if (command == nullptr || command->is_single_key(args.size())) return 1;
  if (args[0] == "CLIENT" && redis::is_word(args[1], "LIST")) return 1;  // it asks all nodes
  // Libraries send INFO without a section to connect.
  if (command->has(redis::kUnmetered) || (args[0] == "INFO" && args.size() == 1)) return 0;
  return std::max<std::size_t>(1, redis::keys_in(args).size());
}

std::string database_of_events(std::string_view channel) {
  if (!redis::is_channel_of_events(channel)) return "";
  channel.remove_prefix(channel.find('@') + 1);
  const auto number = redis::to_number(std::string(channel.substr(0, channel.find('_'))));
  if (!number.has_value() || *number < 0 || *number >= kRedisDatabases) return "";
  return redis_database(static_cast<int>(*number));
}

std::optional<std::string_view> key_in_channel(std::string_view channel) {
  constexpr std::string_view kBeforeKey = "__:";
  const std::size_t at = channel.find(kBeforeKey);
  if (!channel.starts_with("__keyspace@") || at == std::string_view::npos ||
      database_of_events(channel).empty())
    return std::nullopt;
  return channel.substr(at + kBeforeKey.size());
}

}  // namespace kv
