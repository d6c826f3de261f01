#include "node/redis/executor/reply_pacing.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace kv {

void ReplyPacing::note(const CommandTask& task, const RedisReply& reply, Instant now) {
  constexpr std::size_t kLargeReplyBytes = 16 * 1024;
  const std::size_t bytes = bytes_of(reply);
  if (bytes < kLargeReplyBytes || is_full_ == nullptr) return;
  unsent_.acquire(bytes);
  unsent_.release_after_turn(bytes);
  Instant& until = until_[{task.database, task.args.front()}];
  until = std::max(until, after_us(now, slow_transfer_us(bytes)));
}

bool ReplyPacing::is_delayed(Step& step, const CommandTask& task) {
  constexpr std::int64_t kWarnEveryMs = 60'000;
  const bool is_for_peer = task.route.from.has_value();
  if (!is_full_(is_for_peer, unsent_.used()) ||
      !until_.contains({task.database, task.args.front()}))
    return false;
  if (warn_from_ <= step.now.mono && is_full_(is_for_peer, 0)) {
    warn_from_ = after_ms(step.now.mono, kWarnEveryMs);
    step.effects.warnings.push_back(
        absl::StrCat("slowed ", task.args.front(), " in ", task.database,
                     ": its replies are large, and earlier ones have not been read yet. Ask for "
                     "less at once, or raise limits.memory_bytes"));
  }
  return true;
}

void ReplyPacing::end_turn(Instant now) {
  unsent_.end_turn();
  std::erase_if(until_, [now](const auto& each) { return each.second <= now; });
}

}  // namespace kv
