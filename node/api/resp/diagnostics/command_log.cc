#include "node/api/resp/diagnostics/command_log.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_format.h"
#include "node/api/resp/diagnostics/slow_log.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Args = redis::Args;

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

void log_slow_commands(const RedisClient& client, std::span<const CommandCounts::Sample> samples,
                       std::size_t first, const SentCommands& sent) {
  // One slow command delays the whole pipeline behind it, which would push it out of the log.
  constexpr std::size_t kMostOfPipeline = 8;
  constexpr std::size_t kLongestName = 128;
  SlowLog& log = client.access().slow_log;
  const std::int64_t from_us = log.slower_than_us;
  std::size_t left = from_us < 0 ? 0 : from_us == 0 ? samples.size() : kMostOfPipeline;
  std::int64_t longest_us = 0;
  for (std::size_t i = first; i < samples.size(); ++i) {
    const CommandCounts::Sample& sample = samples[i];
    if (sample.number == CommandCounts::kNone || sample.is_rejected) continue;
    longest_us = std::max(longest_us, sample.us);
    if (sample.us < from_us || left == 0) continue;
    --left;
    log.add({wall_now().ms / 1000, sample.us, sent.excerpt(i), client.info().address,
             client.name().substr(0, kLongestName)});
  }
  if (const std::int64_t from_ms = log.spike_from_ms; from_ms > 0 && longest_us / 1000 >= from_ms)
    log.add_spike({wall_now().ms / 1000, longest_us / 1000});
}

void show_to_monitors(RedisClient& client, const Args& args) {
  constexpr std::size_t kMostArgs = 256;
  constexpr std::size_t kMostBytes = 1024;
  if (client.info().is_monitor) return;
  const std::int64_t ms = wall_now().ms;
  std::string line = absl::StrFormat("%d.%03d000 [%d %s]", ms / 1000, ms % 1000,
                                     client.database().number(), client.info().address);
  for (const std::string& arg : excerpt_of(args, kMostArgs, kMostBytes)) append_quoted(line, arg);
  client.access().monitors.show(
      std::make_shared<PushedMessage>(RedisReply{RedisReply::Kind::kStatus, std::move(line)}, 2));
}

}  // namespace kv
