// A thread that gives disk space back. Thread-safe.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <thread>

#include "node/base/mutex.h"

namespace kv::storage {

class SpaceMaker {
 public:
  // Both are called on that thread: `tick` with pauses of `interval`, and `reclaim_space`, which is
  // for a full disk, some seconds apart as long as somebody wants it.
  SpaceMaker(std::chrono::milliseconds interval, std::function<void()> tick,
             std::function<void()> reclaim_space);
  ~SpaceMaker();
  SpaceMaker(const SpaceMaker&) = delete;
  SpaceMaker& operator=(const SpaceMaker&) = delete;

  void want();  // returns at once

 private:
  void run();

  const std::chrono::milliseconds interval_;
  const std::function<void()> tick_;
  const std::function<void()> reclaim_space_;
  Mutex mutex_;
  std::condition_variable changed_;
  bool is_wanted_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace kv::storage
