#include "node/runtime/shard/pause_detector.h"

#include <chrono>

#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

constexpr std::int64_t kLookEveryMs = 100;
// A busy machine lets a thread wait, too. Taking that for a pause costs a wait, no more.
constexpr std::int64_t kPauseUs = 300'000;
// Until what lay in the sockets has been read.
constexpr std::int64_t kReadUs = 1'000'000;

}  // namespace

PauseDetector::PauseDetector() : looked_at_us_(monotonic_now().us), thread_([this] { look(); }) {}

PauseDetector::~PauseDetector() {
  {
    const MutexLock lock(mutex_);
    is_ending_ = true;
  }
  ends_.notify_all();
  thread_.join();
}

void PauseDetector::look() {
  MutexLock lock(mutex_);
  const auto is_ending = [this] {
    mutex_.assert_held();
    return is_ending_;
  };
  while (!ends_.wait_for(lock.native(), std::chrono::milliseconds(kLookEveryMs), is_ending)) {
    const Instant now = monotonic_now();
    if (now.us - looked_at_us_.load() > kPauseUs) over_at_us_ = now.us;
    looked_at_us_ = now.us;
  }
}

bool PauseDetector::is_just_over(Instant now) const {
  const bool is_paused = now.us - looked_at_us_ > kPauseUs;  // first: it is written last
  const std::int64_t over_at_us = over_at_us_;
  return is_paused || (over_at_us > 0 && now.us - over_at_us < kReadUs);
}

}  // namespace kv
