#include "node/api/resp/command_counts.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"

namespace kv {

CommandCounts::Sample CommandCounts::sample(std::size_t number, std::int64_t us,
                                            const RedisReply& reply) {
  if (!reply.is_error()) return {number, us};
  const bool is_rejected =
      reply.text.starts_with("ERR wrong number of arguments") || reply.text.starts_with("NOAUTH ");
  return {number, us, is_rejected, !is_rejected};
}

void CommandCounts::add(const Sample* first, const Sample* end) {
  Times times{};
  for (const Sample* each = first; each != end; ++each)
    if (each->number != kNone) ++times[RequestMeter::class_of(each->us)];
  for (std::size_t i = 0; i < times.size(); ++i)
    if (times[i] > 0) times_[i] += times[i];
  while (first != end) {
    const std::size_t number = first->number;
    std::uint64_t calls = 0;
    std::uint64_t us = 0;
    std::uint64_t rejected = 0;
    std::uint64_t failed = 0;
    for (; first != end && first->number == number; ++first) {
      calls += first->is_rejected ? 0 : 1;
      us += first->is_rejected ? 0 : static_cast<std::uint64_t>(first->us);
      rejected += first->is_rejected ? 1 : 0;
      failed += first->has_failed ? 1 : 0;
    }
    if (number == kNone) continue;
    Count& count = counts_[number];
    count.calls += calls;
    count.us += us;
    if (rejected > 0) count.rejected += rejected;
    if (failed > 0) count.failed += failed;
  }
}

CommandCounts::Times CommandCounts::times() const {
  Times times;
  std::copy(times_.begin(), times_.end(), times.begin());
  return times;
}

void CommandCounts::clear() {
  for (Count& count : counts_) count.calls = count.us = count.rejected = count.failed = 0;
}

std::string CommandCounts::lines() const {
  std::string lines;
  for (std::size_t i = 0; i < counts_.size(); ++i) {
    const Count& count = counts_[i];
    const std::uint64_t calls = count.calls;
    if (calls + count.rejected == 0) continue;
    const std::uint64_t us = count.us;
    lines += absl::StrFormat(
        "cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
        absl::AsciiStrToLower(std::string(names_[i])), calls, us,
        calls == 0 ? 0.0 : static_cast<double>(us) / static_cast<double>(calls),
        count.rejected.load(), count.failed.load());
  }
  return lines;
}

}  // namespace kv
