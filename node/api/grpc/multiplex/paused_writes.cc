#include "node/api/grpc/multiplex/paused_writes.h"

#include <utility>

namespace kv {

void PausedWrites::hold(std::uint32_t tag, Instant until, Resume resume) {
  writes_.emplace(tag, Write{until, messages_, std::move(resume)});
}

PausedWrites::Resume PausedWrites::take(std::uint32_t tag) {
  const auto write = writes_.extract(tag);
  return write.empty() ? nullptr : std::move(write.mapped().resume);
}

void PausedWrites::begin_message() {
  ++messages_;
  is_handling_ = true;
  is_quiet_ = false;
}

std::vector<PausedWrites::Resume> PausedWrites::release(Instant now) {
  const bool has_caught_up = std::exchange(is_quiet_, !is_handling_);
  std::vector<Resume> released;
  while (!writes_.empty()) {
    Write& first = writes_.begin()->second;
    if (now < first.until || (!has_caught_up && messages_ - first.message <= max_backlog_)) break;
    released.push_back(std::move(first.resume));
    writes_.erase(writes_.begin());
  }
  return released;
}

}  // namespace kv
