// What clients and people ask about the server.
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "node/api/resp/client.h"
#include "node/api/resp/resp.h"
#include "node/redis/commands.h"
#include "node/redis/glob.h"
#include "node/redis/scripts.h"
#include "node/runtime/shard/clock.h"
#include "proto/size_text.h"

namespace kv {
namespace {

using Kind = RedisReply::Kind;

// Settings that clients look up on connecting. The write-ahead log is what Redis calls its append-only file.
std::vector<std::pair<std::string, std::string>> fixed_settings(Durability durability) {
  return {{"appendfsync", durability == Durability::kDisk ? "always" : "everysec"},
          {"appendonly", "yes"},
          {"cluster-enabled", "no"},
          {"databases", "16"},
          {"save", ""},
          {"tcp-keepalive", "300"},
          {"timeout", "0"}};
}

constexpr char kKeyEvents[] = "notify-keyspace-events";
constexpr char kMaxMemory[] = "maxmemory";
constexpr char kMaxMemoryPolicy[] = "maxmemory-policy";

std::string in_units(std::uint64_t bytes) {
  constexpr std::array<char, 4> kUnits = {'K', 'M', 'G', 'T'};
  double size = static_cast<double>(bytes);
  std::size_t unit = 0;
  if (bytes < 1024) return absl::StrCat(bytes, "B");
  for (size /= 1024; size >= 1024 && unit + 1 < kUnits.size(); ++unit) size /= 1024;
  return absl::StrFormat("%.2f%c", size, kUnits[unit]);
}

// In bytes, from a line of /proc such as "VmRSS:   1234 kB".
std::uint64_t memory_of(const char* file, const std::string& name) {
  std::ifstream lines(file);
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(name + ":")) return std::stoull(line.substr(name.size() + 1)) * 1024;
  return 0;
}

std::string memory_section() {
  const std::uint64_t used = memory_of("/proc/self/status", "VmRSS");
  const std::uint64_t peak = memory_of("/proc/self/status", "VmHWM");
  const std::uint64_t total = memory_of("/proc/meminfo", "MemTotal");
  return absl::StrCat("used_memory:", used, "\r\nused_memory_human:", in_units(used),
                      "\r\nused_memory_rss:", used, "\r\nused_memory_rss_human:", in_units(used),
                      "\r\nused_memory_peak:", peak, "\r\nused_memory_peak_human:", in_units(peak),
                      "\r\ntotal_system_memory:", total,
                      "\r\ntotal_system_memory_human:", in_units(total), "\r\n");
}

std::string limit_lines(const redis::SizeLimit& limit) {
  return absl::StrCat("maxmemory:", limit.max_bytes,
                      "\r\nmaxmemory_human:", in_units(limit.max_bytes),
                      "\r\nmaxmemory_policy:", redis::name_of(limit.eviction), "\r\n");
}

std::string cpu_section() {
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  const auto seconds = [](const timeval& time) {
    return absl::StrFormat("%d.%06d", time.tv_sec, time.tv_usec);
  };
  return absl::StrCat("used_cpu_sys:", seconds(used.ru_stime),
                      "\r\nused_cpu_user:", seconds(used.ru_utime), "\r\n");
}

}  // namespace

std::string RedisClient::server_section() const {
  const std::int64_t uptime_s = elapsed_us(access_.started, monotonic_now()) / 1'000'000;
  return absl::StrCat(
      "redis_version:", redis::kVersion, "\r\ndunlin_version:", access_.version,
      "\r\nredis_mode:standalone\r\nos:Linux\r\narch_bits:", 8 * sizeof(void*),
      "\r\nprocess_id:", getpid(),
      "\r\ntcp_port:", info_->local_address.substr(info_->local_address.rfind(':') + 1),
      "\r\nuptime_in_seconds:", uptime_s, "\r\nuptime_in_days:", uptime_s / 86'400, "\r\n");
}

void RedisClient::info(const Args& args, const Done& done) {
  const redis::SizeLimit limit = size_limit();
  const bool shows_usage =
      args.size() == 1 || std::any_of(args.begin() + 1, args.end(), [](const std::string& word) {
        return std::ranges::any_of(std::array{"ALL", "DEFAULT", "EVERYTHING", "MEMORY", "STATS"},
                                   [&](const char* name) { return redis::is_word(word, name); });
      });
  if (!shows_usage) return answer_info(args, limit, {}, done);
  usage_for_info(limit).start(
      [this, args, limit, done](const Usage& usage) { answer_info(args, limit, usage, done); });
}

// Figures that a primary has not told are left out.
void RedisClient::answer_info(const Args& args, const redis::SizeLimit& limit, const Usage& usage,
                              const Done& done) {
  const std::string dataset = limit.max_bytes > 0 && usage.is_complete
                                  ? absl::StrCat("used_memory_dataset:", usage.bytes, "\r\n")
                                  : "";
  const std::string evicted =
      usage.is_complete ? absl::StrCat("\r\nevicted_keys:", usage.evicted_keys) : "";
  const std::vector<std::pair<std::string, std::string>> sections = {
      {"Server", server_section()},
      {"Clients", absl::StrCat("connected_clients:", access_.clients.load(),
                               "\r\nmaxclients:", access_.max_clients,
                               "\r\nblocked_clients:", access_.blocked.load(), "\r\n")},
      {"Memory", memory_section() + dataset + limit_lines(limit) + budget_lines()},
      {"Persistence",
       "loading:0\r\naof_enabled:1\r\naof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0\r\n"},
      {"Stats", absl::StrCat("total_connections_received:", access_.client_list.connections(),
                             "\r\ntotal_commands_processed:", access_.commands.load(),
                             "\r\ntotal_error_replies:", access_.errors.count(), evicted,
                             "\r\npubsub_channels:", access_.pubsub.channels().size(),
                             "\r\npubsub_patterns:", access_.pubsub.patterns(), "\r\n")},
      {"Replication", replication_section()},
      {"CPU", cpu_section()},
      {"Errorstats", access_.errors.lines()},
      {"Cluster", "cluster_enabled:0\r\n"},
  };
  const auto is_asked_for = [&](std::string_view name) {
    return std::any_of(args.begin() + 1, args.end(), [&](const std::string& word) {
      return redis::is_word(word, absl::AsciiStrToUpper(std::string(name)));
    });
  };
  const bool shows_all = args.size() == 1 || is_asked_for("all") || is_asked_for("default") ||
                         is_asked_for("everything");
  std::string text;
  if (is_asked_for("all") || is_asked_for("everything") || is_asked_for("commandstats"))
    text = "# Commandstats\r\n" + access_.counts.lines();
  for (const auto& [name, lines] : sections)
    if (shows_all || is_asked_for(name))
      absl::StrAppend(&text, text.empty() ? "" : "\r\n", "# ", name, "\r\n", lines);
  if (!is_asked_for("keyspace")) return done(verbatim(std::move(text)));
  // All keys are counted for it, so it has to be asked for by its name.
  calls_.count_all().start([text, done](RedisReply lines) {
    if (lines.is_error()) return done(std::move(lines));
    done(verbatim(absl::StrCat(text, text.empty() ? "" : "\r\n", "# Keyspace\r\n", lines.text)));
  });
}

// Which keyspace events this node's clients get, and the size limit of the selected database. Of
// anything else only what is so already can be set.
void RedisClient::set_config(const Args& args, const Done& done) const {
  const auto refuse = [&](std::size_t at, const std::string& why) {
    done(RedisReply::error(absl::StrCat("ERR CONFIG SET failed (possibly related to argument '",
                                        args[at], "') - ", why)));
  };
  const auto settings = fixed_settings(access_.durability);
  std::optional<std::string> classes;
  v1::SetBucketLimitRequest limit;
  for (std::size_t i = 2; i < args.size(); i += 2) {
    const std::string name = absl::AsciiStrToLower(args[i]);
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
  const auto set_rest = [this, classes, done](RedisReply reply) {
    if (classes.has_value() && !reply.is_error()) access_.pubsub.set_event_classes(*classes);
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
    auto settings = fixed_settings(access_.durability);
    const redis::SizeLimit limit = size_limit();
    settings.emplace_back(kMaxMemory, absl::StrCat(limit.max_bytes));
    settings.emplace_back(kMaxMemoryPolicy, redis::name_of(limit.eviction));
    settings.emplace_back(kKeyEvents, access_.pubsub.event_classes());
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
    access_.errors.clear();
    access_.counts.clear();
    return done(RedisReply::ok());
  }
  done(no_such_subcommand(args, {"GET", "SET", "RESETSTAT"}));
}

void RedisClient::time(const Args&, const Done& done) { done(redis::time_reply(wall_now())); }

}  // namespace kv
