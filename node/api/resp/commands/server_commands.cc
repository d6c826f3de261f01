// CONFIG, TIME and MODULE.
#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/access.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/database/limit_commands.h"
#include "node/api/resp/diagnostics/slow_log.h"
#include "node/api/resp/resp.h"
#include "node/redis/eviction/size_limit.h"
#include "node/redis/glob.h"
#include "node/redis/scripts.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/shard/clock.h"
#include "proto/shared/size_text.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;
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

// A numeric setting that applies to this node only, and lasts until it restarts.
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

// CONFIG SET. A fixed setting can only be set to the value that it already has.
void set_config(RedisClient& client, const Args& args, const Done& done) {
  const auto refuse = [&](std::size_t at, const std::string& why) {
    done(RedisReply::error(absl::StrCat("ERR CONFIG SET failed (possibly related to argument '",
                                        args[at], "') - ", why)));
  };
  const auto settings = fixed_settings(client.access());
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
  const auto set_rest = [&client, classes, numbers, done](RedisReply reply) {
    if (reply.is_error()) return done(std::move(reply));
    if (classes.has_value()) client.access().pubsub.set_event_classes(*classes);
    for (const auto& [setting, value] : numbers) client.access().slow_log.*setting->value = value;
    done(std::move(reply));
  };
  if (!limit.has_max_bytes() && !limit.has_eviction()) return set_rest(RedisReply::ok());
  set_size_limit(client, std::move(limit)).start(set_rest);
}

}  // namespace

void handle_config(RedisClient& client, const Args& args, const Done& done) {
  RedisAccess& access = client.access();
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "GET" && args.size() > 2) {
    std::vector<RedisReply> found;
    auto settings = fixed_settings(access);
    const redis::SizeLimit limit = selected_size_limit(client);
    settings.emplace_back(kMaxMemory, absl::StrCat(limit.max_bytes));
    settings.emplace_back(kMaxMemoryPolicy, redis::name_of(limit.eviction));
    settings.emplace_back(kKeyEvents, access.pubsub.event_classes());
    for (const NumberSetting& each : kNumberSettings)
      settings.emplace_back(each.name, absl::StrCat((access.slow_log.*each.value).load()));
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
  if (what == "SET" && args.size() > 3 && args.size() % 2 == 0)
    return set_config(client, args, done);
  if (what == "RESETSTAT" && args.size() == 2) {
    access.commands = 0;
    access.rejected_clients = access.bytes_in = access.bytes_out = 0;
    access.errors.clear();
    access.counts.reset();
    return done(RedisReply::ok());
  }
  done(no_such_subcommand(args, {"GET", "SET", "RESETSTAT"}));
}

void handle_time(RedisClient&, const Args&, const Done& done) {
  done(redis::time_reply(wall_now()));
}

void handle_module(RedisClient&, const Args& args, const Done& done) {
  if (redis::is_word(args[1], "LIST")) return done(array_reply());
  done(RedisReply::error(
      "ERR there are no modules, since their data types would not merge. Use a script"));
}

}  // namespace kv
