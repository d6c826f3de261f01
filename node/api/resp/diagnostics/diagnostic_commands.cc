// SLOWLOG, LATENCY and MONITOR. Each covers the commands of this node's clients.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/diagnostics/command_counts.h"
#include "node/api/resp/diagnostics/slow_log.h"
#include "node/api/resp/resp.h"
#include "node/redis/table/arguments.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

constexpr char kLatencyEvent[] = "command";

// Of the commands that `args` names after the subcommand, or of all.
RedisReply latency_histograms(const CommandCounts& counts, const redis::Args& args) {
  std::vector<RedisReply> all;
  for (const CommandCounts::Total& total : counts.since_reset()) {
    const auto is_it = [&](const auto& name) { return absl::EqualsIgnoreCase(name, total.name); };
    if (args.size() > 2 && std::none_of(args.begin() + 2, args.end(), is_it)) continue;
    std::vector<RedisReply> classes;
    std::int64_t calls = 0;
    for (std::size_t i = 0; i < total.latencies.requests.size(); ++i) {
      if (total.latencies.requests[i] == 0) continue;
      calls += static_cast<std::int64_t>(total.latencies.requests[i]);
      classes.push_back(RedisReply::of(CommandCounts::bound_us(i)));
      classes.push_back(RedisReply::of(calls));
    }
    all.push_back(RedisReply::of(total.name));
    all.push_back(map_reply("calls", calls, "histogram_usec",
                            RedisReply::list(RedisReply::Kind::kMap, std::move(classes))));
  }
  return RedisReply::list(RedisReply::Kind::kMap, std::move(all));
}

std::string latency_report(const SlowLog::Spikes& spikes, std::int64_t from_ms) {
  if (!spikes.recent.empty())
    return absl::StrCat("Recent seconds with a slow command: ", spikes.recent.size(),
                        ". The longest command took ", spikes.longest_ms,
                        " ms. SLOWLOG GET names the commands.\n");
  if (from_ms > 0) return absl::StrCat("No command has taken ", from_ms, " ms or more.\n");
  return "Latency monitoring is off. Use CONFIG SET latency-monitor-threshold <milliseconds>.\n";
}

}  // namespace

void handle_slowlog(RedisClient& client, const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  SlowLog& log = client.access().slow_log;
  if (what == "LEN" && args.size() == 2) return done(RedisReply::of(std::ssize(log)));
  if (what == "RESET" && args.size() == 2) {
    log.clear();
    return done(RedisReply::ok());
  }
  if (what != "GET" || args.size() > 3)
    return done(no_such_subcommand(args, {"GET", "LEN", "RESET"}));
  const std::int64_t count = args.size() == 3 ? redis::to_number(args[2]).value_or(-2) : 10;
  if (count < -1) return done(RedisReply::error("ERR count should be greater than or equal to -1"));
  RedisReply all = array_reply();
  for (SlowLog::Entry& entry : log.latest(count < 0 ? SIZE_MAX : static_cast<std::size_t>(count)))
    all.items.push_back(
        array_reply(entry.id, entry.at_s, entry.us,
                    RedisReply::texts(RedisReply::Kind::kArray, std::move(entry.args)),
                    entry.address, entry.client_name));
  done(std::move(all));
}

void handle_latency(RedisClient& client, const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "HISTOGRAM") return done(latency_histograms(client.access().counts, args));
  SlowLog& log = client.access().slow_log;
  const bool is_of_event =
      args.size() == 2 || std::find(args.begin() + 2, args.end(), kLatencyEvent) != args.end();
  if (what == "RESET") return done(RedisReply::of(is_of_event && log.clear_spikes() ? 1 : 0));
  const SlowLog::Spikes spikes = is_of_event ? log.spikes() : SlowLog::Spikes{};
  if (what == "DOCTOR" && args.size() == 2)
    return done(verbatim(latency_report(spikes, log.spike_from_ms)));
  if (what == "LATEST" && args.size() == 2) {
    if (spikes.recent.empty()) return done(array_reply());
    const SlowLog::Spike& last = spikes.recent.back();
    return done(array_reply(array_reply(kLatencyEvent, last.at_s, last.ms, spikes.longest_ms)));
  }
  if (what != "HISTORY" || args.size() != 3)
    return done(no_such_subcommand(args, {"DOCTOR", "HISTOGRAM", "HISTORY", "LATEST", "RESET"}));
  RedisReply all = array_reply();
  for (const SlowLog::Spike& each : spikes.recent)
    all.items.push_back(array_reply(each.at_s, each.ms));
  done(std::move(all));
}

void handle_monitor(RedisClient& client, const Args&, const Done& done) {
  if (client.transaction().is_executing())
    return done(RedisReply::error("ERR MONITOR inside MULTI is not allowed"));
  client.request_monitor();
  done(RedisReply::ok());
}

}  // namespace kv
