#include "node/runtime/rocksdb/space_maker.h"

#include <algorithm>
#include <utility>

namespace kv::storage {

SpaceMaker::SpaceMaker(std::chrono::milliseconds interval, std::function<void()> tick,
                       std::function<void()> reclaim_space)
    : interval_(interval),
      tick_(std::move(tick)),
      reclaim_space_(std::move(reclaim_space)),
      thread_([this] { run(); }) {}

SpaceMaker::~SpaceMaker() {
  {
    const MutexLock lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void SpaceMaker::want() {
  const MutexLock lock(mutex_);
  if (!std::exchange(is_wanted_, true)) changed_.notify_all();
}

void SpaceMaker::run() {
  constexpr std::chrono::seconds kPause{3};
  const auto now = [] { return std::chrono::steady_clock::now(); };
  auto tick_at = now() + interval_;
  auto reclaim_at = now();  // at the earliest
  MutexLock lock(mutex_);
  while (!is_stopping_) {
    if (is_wanted_ && now() >= reclaim_at) {
      lock.unlock();
      reclaim_space_();
      reclaim_at = now() + kPause;
      lock.lock();
      is_wanted_ = false;
    } else if (now() >= tick_at) {
      lock.unlock();
      tick_();
      tick_at = now() + interval_;
      lock.lock();
    } else {
      changed_.wait_until(lock.native(), is_wanted_ ? std::min(tick_at, reclaim_at) : tick_at);
    }
  }
}

}  // namespace kv::storage
