#include "node/adapters/redis/needs.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/adapters/redis/calls.h"
#include "node/redis/grant.h"
#include "node/redis/key_positions.h"

namespace kv {
namespace {

using NeedKind = auth::Need::Kind;
using Needs = std::vector<RedisNeed>;

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::find(words.begin(), words.end(), word) != words.end();
}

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

// What concerns no other client. CLIENT LIST shows those of the same user.
bool is_for_any_user(const std::string& name, const std::string& what) {
  if (name == "CLIENT") return !is_among(what, {"KILL", "PAUSE", "UNPAUSE"});
  if (name == "CONFIG") return is_among(what, {"GET", "HELP"});
  if (name == "SCRIPT") return is_among(what, {"LOAD", "EXISTS", "HELP"});
  if (name == "FUNCTION") return is_among(what, {"LIST", "HELP"});
  if (name == "ACL") return is_among(what, {"WHOAMI", "HELP"});
  return is_among(name, {"AUTH",      "COMMAND", "DISCARD", "ECHO",         "EXEC", "HELLO",
                         "INFO",      "MULTI",   "PING",    "PUNSUBSCRIBE", "QUIT", "READONLY",
                         "READWRITE", "RESET",   "SELECT",  "SENTINEL",     "TIME", "UNSUBSCRIBE",
                         "UNWATCH",   "WAIT",    "WAITAOF"});
}

}  // namespace

std::vector<RedisNeed> needs_of_command(const redis::Args& args, int database) {
  const std::string& name = args[0];
  if (const auto keys = redis::key_positions(name); keys.first > 0 || keys.has_others)
    return needs_of_keys(args, database);
  if (is_among(name, {"DBSIZE", "KEYS", "PUBSUB", "RANDOMKEY", "SCAN"}))
    return {all_keys_of(database, false)};
  if (name == "PUBLISH" && redis::is_channel_of_events(args[1]))
    return {{NeedKind::kAdmin, "publish keyspace events"}};
  if (is_among(name, {"FLUSHDB", "PUBLISH"})) return {all_keys_of(database, true)};
  if (is_among(name, {"SUBSCRIBE", "PSUBSCRIBE"})) return needs_to_subscribe(args, database);
  if (name == "FLUSHALL") {
    Needs needs;
    needs.reserve(kRedisDatabases);
    for (int i = 0; i < kRedisDatabases; ++i) needs.push_back(all_keys_of(i, true));
    return needs;
  }
  std::string what = args.size() > 1 ? absl::AsciiStrToUpper(args[1].substr(0, 32)) : "";
  if (is_for_any_user(name, what)) return {};
  std::erase_if(what, [](char c) { return c < '!' || c > '~'; });
  return {{NeedKind::kAdmin, absl::StrCat("use ", name, " ", what)}};
}

std::size_t requests_in(const redis::Args& args) {
  if (redis::find_several(args) != nullptr || args[0] == "WATCH" || args[0].starts_with("EVAL"))
    return std::max<std::size_t>(1, redis::keys_in(args).size());
  // Among them all that libraries send to connect.
  const bool is_free = is_among(args[0], {"AUTH", "CLIENT", "DISCARD", "HELLO", "MULTI", "PING",
                                          "PUNSUBSCRIBE", "QUIT", "READONLY", "READWRITE", "RESET",
                                          "SELECT", "SENTINEL", "UNSUBSCRIBE", "UNWATCH"}) ||
                       (args[0] == "INFO" && args.size() == 1);
  return is_free ? 0 : 1;
}

std::string database_of_events(std::string_view channel) {
  if (!redis::is_channel_of_events(channel)) return "";
  channel.remove_prefix(channel.find('@') + 1);
  const auto number = redis::to_number(std::string(channel.substr(0, channel.find('_'))));
  if (!number.has_value() || *number < 0 || *number >= kRedisDatabases) return "";
  return redis_database(static_cast<int>(*number));
}

}  // namespace kv
