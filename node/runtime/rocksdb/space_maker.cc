#include "node/runtime/rocksdb/space_maker.h"

#include <chrono>
#include <utility>

namespace kv::storage {

SpaceMaker::SpaceMaker(std::function<void()> make_room)
    : make_room_(std::move(make_room)), thread_([this] { run(); }) {}

SpaceMaker::~SpaceMaker() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void SpaceMaker::want() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(is_wanted_, true)) changed_.notify_all();
}

void SpaceMaker::run() {
  constexpr std::chrono::seconds kPause{3};
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return is_wanted_ || is_stopping_; });
    if (is_stopping_) return;
    lock.unlock();
    make_room_();
    lock.lock();
    changed_.wait_for(lock, kPause, [this] { return is_stopping_; });
    is_wanted_ = false;
  }
}

}  // namespace kv::storage
