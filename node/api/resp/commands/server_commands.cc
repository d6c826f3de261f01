// What clients and people ask about the server.
#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/api/resp/resp.h"
#include "node/redis/glob.h"
#include "node/redis/scripts.h"
#include "node/redis/table/commands.h"
#include "node/runtime/shard/clock.h"
#include "proto/shared/size_text.h"

namespace kv {
namespace {

using Kind = RedisReply::Kind;

// Settings that clients look up on connecting. The write-ahead log is what Redis calls its append-only file.
std::vector<std::pair<std::string, std::string>> fixed_settings(const RedisAccess& access) {
  return {{"appendfsync", access.durability == Durability::kDisk ? "always" : "everysec"},
          {"appendonly", "yes"},
          {"cluster-enabled", access.mode == RedisMode::kCluster ? "yes" : "no"},
          {"databases", "16"},
          {"maxclients", absl::StrCat(access.max_clients)},
          {"save", ""},
          {"tcp-keepalive", "300"},
          {"timeout", "0"}};
}

constexpr char kKeyEvents[] = "notify-keyspace-events";
constexpr char kMaxMemory[] = "maxmemory";
constexpr char kMaxMemoryPolicy[] = "maxmemory-policy";

// Of this node, until it restarts.
struct NumberSetting {
  const char* name;
  std::atomic<std::int64_t> SlowLog::*value;
  std::int64_t least;
  std::int64_t most;
};
constexpr std::array<NumberSetting, 3> kNumberSettings{{
    {"slowlog-log-slower-than", &SlowLog::slower_than_us, -1, INT64_MAX},
    {"slowlog-max-len", &SlowLog::max_entries, 0, SlowLog::kMostEntries},
    {"latency-monitor-threshold", &SlowLog::spike_from_ms, 0, INT64_MAX},
}};

}  // namespace

// Of a fixed setting, only its current value can be set.
void RedisClient::set_config(const Args& args, const Done& done) const {
  const auto refuse = [&](std::size_t at, const std::string& why) {
    done(RedisReply::error(absl::StrCat("ERR CONFIG SET failed (possibly related to argument '",
                                        args[at], "') - ", why)));
  };
  const auto settings = fixed_settings(access_);
  std::optional<std::string> classes;
  v1::SetBucketLimitRequest limit;
  std::vector<std::pair<const NumberSetting*, std::int64_t>> numbers;
  for (std::size_t i = 2; i < args.size(); i += 2) {
    const std::string name = absl::AsciiStrToLower(args[i]);
    if (const auto* setting = std::ranges::find_if(
            kNumberSettings, [&](const auto& each) { return name == each.name; });
        setting != kNumberSettings.end()) {
      const std::int64_t value = redis::to_number(args[i + 1]).value_or(INT64_MIN);
      if (value < setting->least || value > setting->most)
        return refuse(i, absl::StrCat("argument must be between ", setting->least, " and ",
                                      setting->most, " inclusive"));
      numbers.emplace_back(setting, value);
      continue;
    }
    if (name == kKeyEvents) {
      classes = args[i + 1];
      if (redis::key_events::Classes().set(*classes)) continue;
      return refuse(i, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
    }
    if (name == kMaxMemory) {
      const std::optional<std::uint64_t> bytes = size_in(args[i + 1]);
      if (!bytes.has_value()) return refuse(i, "argument must be a memory value");
      limit.set_max_bytes(*bytes);
      continue;
    }
    if (name == kMaxMemoryPolicy) {
      const auto eviction = redis::eviction_named(absl::AsciiStrToLower(args[i + 1]));
      if (!eviction.has_value())
        return refuse(
            i, absl::StrCat("argument(s) must be one of the following: ", redis::kEvictionNames));
      limit.set_eviction(redis::name_of(*eviction));
      continue;
    }
    // Setup scripts send it, and lose nothing if their data is logged anyway.
    if (name == "appendonly" && redis::is_word(args[i + 1], "NO")) continue;
    const auto known = std::find_if(settings.begin(), settings.end(),
                                    [&](const auto& each) { return each.first == name; });
    if (known == settings.end())
      return done(RedisReply::error(absl::StrCat(
          "ERR Unknown option or number of arguments for CONFIG SET - '", args[i], "'")));
    if (!absl::EqualsIgnoreCase(args[i + 1], known->second))
      return refuse(i, "can't set immutable config");
  }
  const auto set_rest = [this, classes, numbers, done](RedisReply reply) {
    if (reply.is_error()) return done(std::move(reply));
    if (classes.has_value()) access_.pubsub.set_event_classes(*classes);
    for (const auto& [setting, value] : numbers) access_.slow_log.*setting->value = value;
    done(std::move(reply));
  };
  if (!limit.has_max_bytes() && !limit.has_eviction()) return set_rest(RedisReply::ok());
  set_size_limit(std::move(limit)).start(set_rest);
}

RedisReply RedisClient::no_such_subcommand(const Args& args,
                                           std::initializer_list<std::string_view> known) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  const std::string command = absl::AsciiStrToLower(args[0]);
  if (what == "HELP" && args.size() == 2) {
    std::vector<std::string> lines{
        absl::StrCat(args[0], " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")};
    for (const std::string_view name : known) lines.emplace_back(name);
    lines.insert(lines.end(), {"HELP", "    Print this help."});
    return RedisReply::texts(Kind::kArray, std::move(lines));
  }
  if (std::find(known.begin(), known.end(), what) != known.end())
    return redis::wrong_number_of_arguments(
        absl::StrCat(command, "|", absl::AsciiStrToLower(what)));
  return RedisReply::error(absl::StrCat("ERR unknown subcommand '", args[1].substr(0, 128),
                                        "'. Try ", absl::AsciiStrToUpper(command), " HELP."));
}

void RedisClient::config(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "GET" && args.size() > 2) {
    std::vector<RedisReply> found;
    auto settings = fixed_settings(access_);
    const redis::SizeLimit limit = size_limit();
    settings.emplace_back(kMaxMemory, absl::StrCat(limit.max_bytes));
    settings.emplace_back(kMaxMemoryPolicy, redis::name_of(limit.eviction));
    settings.emplace_back(kKeyEvents, access_.pubsub.event_classes());
    for (const NumberSetting& each : kNumberSettings)
      settings.emplace_back(each.name, absl::StrCat((access_.slow_log.*each.value).load()));
    for (const auto& [name, value] : settings) {
      bool is_asked = false;
      for (std::size_t i = 2; i < args.size(); ++i)
        is_asked |= redis::matches(absl::AsciiStrToLower(args[i]), name);
      if (!is_asked) continue;
      found.push_back(RedisReply::of(name));
      found.push_back(RedisReply::of(value));
    }
    return done(RedisReply::list(Kind::kMap, std::move(found)));
  }
  if (what == "SET" && args.size() > 3 && args.size() % 2 == 0) return set_config(args, done);
  if (what == "RESETSTAT" && args.size() == 2) {
    access_.commands = 0;
    access_.rejected_clients = access_.bytes_in = access_.bytes_out = 0;
    access_.errors.clear();
    access_.counts.reset();
    return done(RedisReply::ok());
  }
  done(no_such_subcommand(args, {"GET", "SET", "RESETSTAT"}));
}

void RedisClient::time(const Args&, const Done& done) { done(redis::time_reply(wall_now())); }

void RedisClient::modules(const Args& args, const Done& done) {
  if (redis::is_word(args[1], "LIST")) return done(array_reply());
  done(RedisReply::error(
      "ERR there are no modules, since their data types would not merge. Use a script"));
}

}  // namespace kv
