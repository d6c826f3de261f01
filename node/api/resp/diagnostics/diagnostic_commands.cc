// SLOWLOG, LATENCY and MONITOR. Each covers the commands of this node's clients.
#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "node/api/resp/client.h"
#include "node/api/resp/resp.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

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

void append_quoted(std::string& line, const std::string& arg) {
  constexpr std::string_view kSpecial = "\\\"\n\r\t\a\b";
  constexpr std::string_view kEscaped = "\\\"nrtab";
  line += " \"";
  for (const char c : arg) {
    if (const std::size_t at = kSpecial.find(c); at != std::string_view::npos)
      line.append({'\\', kEscaped[at]});
    else if (c >= ' ' && c <= '~')
      line += c;
    else
      absl::StrAppendFormat(&line, "\\x%02x", static_cast<unsigned char>(c));
  }
  line += '"';
}

}  // namespace

void RedisClient::log_slow(std::span<const CommandCounts::Sample> samples, std::size_t first,
                           const SentCommands& sent) const {
  // One slow command delays the whole pipeline behind it, which would push it out of the log.
  constexpr std::size_t kMostOfPipeline = 8;
  constexpr std::size_t kLongestName = 128;
  SlowLog& log = access_.slow_log;
  const std::int64_t from_us = log.slower_than_us;
  std::size_t left = from_us < 0 ? 0 : from_us == 0 ? samples.size() : kMostOfPipeline;
  std::int64_t longest_us = 0;
  for (std::size_t i = first; i < samples.size(); ++i) {
    const CommandCounts::Sample& sample = samples[i];
    if (sample.number == CommandCounts::kNone || sample.is_rejected) continue;
    longest_us = std::max(longest_us, sample.us);
    if (sample.us < from_us || left == 0) continue;
    --left;
    log.add({wall_now().ms / 1000, sample.us, sent.excerpt(i), info_->address,
             name_.substr(0, kLongestName)});
  }
  if (const std::int64_t from_ms = log.spike_from_ms; from_ms > 0 && longest_us / 1000 >= from_ms)
    log.add_spike({wall_now().ms / 1000, longest_us / 1000});
}

void RedisClient::slowlog(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  SlowLog& log = access_.slow_log;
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

void RedisClient::latency(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "HISTOGRAM") return done(latency_histograms(access_.counts, args));
  SlowLog& log = access_.slow_log;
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

void RedisClient::monitor(const Args&, const Done& done) {
  if (is_executing_) return done(RedisReply::error("ERR MONITOR inside MULTI is not allowed"));
  info_->is_monitor = true;  // it begins in after_replies(), so that no line comes before the reply
  done(RedisReply::ok());
}

void RedisClient::start_monitor() {
  access_.monitors.add(id_, [login = login_, info = info_](const SharedMessage& line) {
    login->may_do_all() ? info->push(line) : info->close();
  });
}

void RedisClient::stop_monitor() {
  if (info_->is_monitor.exchange(false)) access_.monitors.remove(id_);
}

void RedisClient::show_to_monitors(const Args& args) const {
  constexpr std::size_t kMostArgs = 256;
  constexpr std::size_t kMostBytes = 1024;
  if (info_->is_monitor) return;
  const std::int64_t ms = wall_now().ms;
  std::string line =
      absl::StrFormat("%d.%03d000 [%d %s]", ms / 1000, ms % 1000, database_, info_->address);
  for (const std::string& arg : excerpt_of(args, kMostArgs, kMostBytes)) append_quoted(line, arg);
  access_.monitors.show(
      std::make_shared<PushedMessage>(RedisReply{RedisReply::Kind::kStatus, std::move(line)}, 2));
}

}  // namespace kv
