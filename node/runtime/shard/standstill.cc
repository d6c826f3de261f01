#include "node/runtime/shard/standstill.h"

#include <chrono>

#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

constexpr std::int64_t kLookEveryMs = 100;
// A busy machine lets a thread wait, too. Taking that for a standstill costs a wait, no more.
constexpr std::int64_t kStandstillUs = 300'000;
// Until what lay in the sockets has been read.
constexpr std::int64_t kReadUs = 1'000'000;

}  // namespace

Standstill::Standstill() : looked_at_us_(monotonic_now().us), thread_([this] { look(); }) {}

Standstill::~Standstill() {
  {
    const MutexLock lock(mutex_);
    is_ending_ = true;
  }
  ends_.notify_all();
  thread_.join();
}

void Standstill::look() {
  MutexLock lock(mutex_);
  const auto is_ending = [this] {
    mutex_.assert_held();
    return is_ending_;
  };
  while (!ends_.wait_for(lock.native(), std::chrono::milliseconds(kLookEveryMs), is_ending)) {
    const Instant now = monotonic_now();
    if (now.us - looked_at_us_.load() > kStandstillUs) over_at_us_ = now.us;
    looked_at_us_ = now.us;
  }
}

bool Standstill::is_just_over(Instant now) const {
  const bool stands_still = now.us - looked_at_us_ > kStandstillUs;  // first: it is written last
  const std::int64_t over_at_us = over_at_us_;
  return stands_still || (over_at_us > 0 && now.us - over_at_us < kReadUs);
}

}  // namespace kv
