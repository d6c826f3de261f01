#include "node/api/grpc/multiplex/paused_writes.h"

#include <utility>

namespace kv {

void PausedWrites::hold(std::uint32_t tag, Instant now, Instant deadline, Resume resume) {
  if (is_idle()) fall_behind(now);
  writes_.emplace(tag, Write{after_ms(now, wait_ms_), deadline, std::move(resume)});
}

void PausedWrites::fall_behind(Instant now) {
  is_behind_ = true;
  behind_since_ = now;
  checked_at_ = now;
  operations_ = 0;
  is_quiet_ = false;
}

PausedWrites::Resume PausedWrites::take(std::uint32_t tag) {
  const auto write = writes_.extract(tag);
  return write.empty() ? nullptr : std::move(write.mapped().resume);
}

void PausedWrites::begin_message(std::size_t operations) {
  operations_ += operations;
  is_handling_ = true;
  is_quiet_ = false;
}

std::vector<PausedWrites::Released> PausedWrites::release(Instant now) {
  // A gap of this length between two calls is another pause.
  constexpr std::int64_t kPauseMs = 300;
  if (after_ms(std::exchange(checked_at_, now), kPauseMs) < now) fall_behind(now);
  const bool was_quiet = std::exchange(is_quiet_, !is_handling_);
  if (after_ms(behind_since_, wait_ms_) <= now &&
      (was_quiet || (operations_ > window_ && !is_handling_)))
    is_behind_ = false;
  std::vector<Released> released;
  for (auto next = writes_.begin(); next != writes_.end();) {
    const auto it = next++;
    Write& write = it->second;
    const bool has_expired = write.deadline <= now;
    if (!has_expired && (is_behind_ || now < write.until)) continue;
    released.push_back(
        {std::move(write.resume), has_expired ? Verdict::kExpired : Verdict::kStart});
    writes_.erase(it);
  }
  return released;
}

}  // namespace kv
