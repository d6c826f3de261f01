#include "node/runtime/rocksdb/space_maker.h"

#include <chrono>
#include <utility>

namespace kv::storage {

SpaceMaker::SpaceMaker(std::function<void()> reclaim_space)
    : reclaim_space_(std::move(reclaim_space)), thread_([this] { run(); }) {}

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
  MutexLock lock(mutex_);
  while (true) {
    while (!is_wanted_ && !is_stopping_) changed_.wait(lock.native());
    if (is_stopping_) return;
    lock.unlock();
    reclaim_space_();
    lock.lock();
    changed_.wait_for(lock.native(), kPause, [this] {
      mutex_.assert_held();
      return is_stopping_;
    });
    is_wanted_ = false;
  }
}

}  // namespace kv::storage
