#include "node/runtime/rocksdb/stall_log.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/runtime/log/log.h"

namespace kv::storage {

void StallLog::note(WriteStalls stalls, Instant now) {
  constexpr std::int64_t kSampleMs = 1000;
  constexpr std::uint64_t kNoticeableUs = 100'000;
  if (now < after_ms(sampled_at_, kSampleMs)) return;
  sampled_at_ = now;
  const WriteStalls before = std::exchange(last_, stalls);
  if ((stalls.is_stopped && before.is_stopped) ||
      stalls.waited_us >= before.waited_us + kNoticeableUs) {
    if (std::exchange(stalled_at_, now).has_value()) return;
    waited_before_us_ = before.waited_us;
    log::warn(
        "write stall: RocksDB delays writes, and the requests behind them, because flushes or "
        "compactions are behind. Write less, or give this node a faster disk or more CPU");
  } else if (stalled_at_.has_value() && after_ms(*stalled_at_, kCalmMs) <= now) {
    stalled_at_.reset();
    log::info(absl::StrCat("the write stalls have ended; writes waited for ",
                           (stalls.waited_us - waited_before_us_) / 1000, " ms in total"));
  }
}

}  // namespace kv::storage
