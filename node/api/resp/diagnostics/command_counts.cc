#include "node/api/resp/diagnostics/command_counts.h"

#include <algorithm>
#include <numeric>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"

namespace kv {
namespace {

bool has_found_nothing(std::string_view command, const RedisReply& reply) {
  switch (reply.kind) {
    case RedisReply::Kind::kText:
    case RedisReply::Kind::kDouble:
      return false;
    case RedisReply::Kind::kStatus:
      return reply.text == "none";
    case RedisReply::Kind::kNumber:
      return reply.number == -2 ||
             (reply.number == 0 && (command.ends_with("EXISTS") || command.ends_with("LEN") ||
                                    command.ends_with("CARD")));
    default:
      return reply.items.empty();
  }
}

std::int64_t percentile_us(const CommandCounts::Total& total, std::uint64_t per_mille) {
  std::size_t time_class = 0;
  for (std::uint64_t within = 0; time_class < RequestMeter::kBoundsUs.size(); ++time_class) {
    within += total.latencies.requests[time_class];
    if (within * 1000 >= (total.calls - total.rejected) * per_mille) break;
  }
  return CommandCounts::bound_us(time_class);
}

}  // namespace

CommandCounts::Sample CommandCounts::sample(const redis::Command& command, std::int64_t us,
                                            const RedisReply& reply) {
  // The time of a command that may wait says nothing about the node.
  Sample sample{command.number, command.has(redis::kBlocking) ? 0 : us};
  if (reply.is_error()) {
    sample.is_rejected = reply.text.starts_with("ERR wrong number of arguments") ||
                         reply.text.starts_with("NOAUTH ");
    sample.has_failed = !sample.is_rejected;
    return sample;
  }
  sample.has_failed = !reply.items.empty() && command.name == "EXEC" &&
                      std::ranges::any_of(reply.items, &RedisReply::is_error);
  if (!command.has(redis::kRead) ||
      (reply.kind == RedisReply::Kind::kStatus && reply.text == "QUEUED"))
    return sample;
  if (command.name == "MGET")
    for (const RedisReply& item : reply.items) ++(item.is_null() ? sample.misses : sample.hits);
  else
    ++(has_found_nothing(command.name, reply) ? sample.misses : sample.hits);
  return sample;
}

void CommandCounts::add(const Sample* first, const Sample* end) {
  const auto add_to = [](std::atomic<std::uint64_t>& count, std::uint64_t more) {
    if (more > 0) count.fetch_add(more, std::memory_order_relaxed);
  };
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  while (first != end) {
    const std::size_t number = first->number;
    Times times{};
    std::uint64_t us = 0;
    std::uint64_t rejected = 0;
    std::uint64_t failed = 0;
    for (; first != end && first->number == number; ++first) {
      ++(first->is_rejected ? rejected : times[RequestMeter::class_of(first->us)]);
      us += first->is_rejected ? 0 : static_cast<std::uint64_t>(first->us);
      failed += first->has_failed ? 1 : 0;
      hits += first->hits;
      misses += first->misses;
    }
    if (number == kNone) continue;
    Count& count = counts_[number];
    for (std::size_t i = 0; i < times.size(); ++i) add_to(count.times[i], times[i]);
    add_to(count.us, us);
    add_to(count.rejected, rejected);
    add_to(count.failed, failed);
  }
  add_to(hits_, hits);
  add_to(misses_, misses);
}

std::vector<CommandCounts::Total> CommandCounts::since_start() const {
  std::vector<Total> totals(counts_.size());
  for (std::size_t i = 0; i < totals.size(); ++i) {
    Total& total = totals[i];
    Times& times = total.latencies.requests;
    total.name = absl::AsciiStrToLower(std::string(redis::command_names()[i]));
    std::copy(counts_[i].times.begin(), counts_[i].times.end(), times.begin());
    total.latencies.sum_us = counts_[i].us;
    total.rejected = counts_[i].rejected;
    total.errors = total.rejected + counts_[i].failed;
    total.calls = std::accumulate(times.begin(), times.end(), total.rejected);
  }
  return totals;
}

CommandCounts::Times CommandCounts::times() const {
  Times times{};
  for (const Count& count : counts_)
    for (std::size_t i = 0; i < times.size(); ++i) times[i] += count.times[i];
  return times;
}

void CommandCounts::reset() {
  hits_ = misses_ = 0;
  const MutexLock lock(mutex_);
  at_reset_ = since_start();
}

std::vector<CommandCounts::Total> CommandCounts::since_reset() const {
  const MutexLock lock(mutex_);
  std::vector<Total> totals = since_start();
  for (std::size_t i = 0; i < at_reset_.size(); ++i) {
    Total& total = totals[i];
    const Total& before = at_reset_[i];
    total.calls -= before.calls;
    total.errors -= before.errors;
    total.rejected -= before.rejected;
    total.latencies.sum_us -= before.latencies.sum_us;
    for (std::size_t each = 0; each < std::tuple_size_v<Times>; ++each)
      total.latencies.requests[each] -= before.latencies.requests[each];
  }
  std::erase_if(totals, [](const Total& total) { return total.calls == 0; });
  return totals;
}

std::string CommandCounts::command_lines() const {
  std::string lines;
  for (const Total& total : since_reset()) {
    const std::uint64_t calls = total.calls - total.rejected;
    const std::uint64_t us = total.latencies.sum_us;
    lines += absl::StrFormat(
        "cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
        total.name, calls, us,
        calls == 0 ? 0.0 : static_cast<double>(us) / static_cast<double>(calls), total.rejected,
        total.errors - total.rejected);
  }
  return lines;
}

std::string CommandCounts::latency_lines() const {
  std::string lines;
  for (const Total& total : since_reset())
    if (total.calls > total.rejected)
      lines += absl::StrFormat("latency_percentiles_usec_%s:p50=%d.000,p99=%d.000,p99.9=%d.000\r\n",
                               total.name, percentile_us(total, 500), percentile_us(total, 990),
                               percentile_us(total, 999));
  return lines;
}

std::int64_t CommandCounts::bound_us(std::size_t time_class) {
  const auto& bounds = RequestMeter::kBoundsUs;
  return time_class < bounds.size() ? bounds.at(time_class) : 2 * bounds.back();
}

}  // namespace kv
