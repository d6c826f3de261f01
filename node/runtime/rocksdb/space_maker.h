// Reclaims space on a full disk, on a thread of its own that sleeps while there is enough.
// Thread-safe.
#pragma once

#include <condition_variable>
#include <functional>
#include <thread>

#include "node/base/mutex.h"

namespace kv::storage {

class SpaceMaker {
 public:
  // `reclaim_space` is called on that thread, some seconds apart, as long as somebody wants it.
  explicit SpaceMaker(std::function<void()> reclaim_space);
  ~SpaceMaker();
  SpaceMaker(const SpaceMaker&) = delete;
  SpaceMaker& operator=(const SpaceMaker&) = delete;

  void want();  // returns at once

 private:
  void run();

  const std::function<void()> reclaim_space_;
  Mutex mutex_;
  std::condition_variable changed_;
  bool is_wanted_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace kv::storage
