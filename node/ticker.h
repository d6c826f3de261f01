// Calls a function on a thread of its own: once in each period, and sooner when poked.
//
// poke() is thread-safe, also before start() and after stop().
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <thread>
#include <utility>

#include "node/base/mutex.h"

namespace kv {

class Ticker {
 public:
  Ticker() = default;
  ~Ticker() { stop(); }
  Ticker(const Ticker&) = delete;
  Ticker& operator=(const Ticker&) = delete;

  // The first call is made before this returns.
  void start(std::chrono::milliseconds period, std::function<void()> call) {
    call();
    thread_ = std::thread([this, period, tick = std::move(call)] {
      while (wait(period)) tick();
    });
  }

  void poke() {
    const MutexLock lock(mutex_);
    is_poked_ = true;
    changed_.notify_one();
  }

  // Waits for a call that is in progress.
  void stop() {
    {
      const MutexLock lock(mutex_);
      is_stopped_ = true;
      changed_.notify_one();
    }
    if (thread_.joinable()) thread_.join();
  }

 private:
  bool wait(std::chrono::milliseconds period) {
    MutexLock lock(mutex_);
    changed_.wait_for(lock.native(), period, [this] {
      mutex_.assert_held();
      return is_poked_ || is_stopped_;
    });
    is_poked_ = false;
    return !is_stopped_;
  }

  Mutex mutex_;
  std::condition_variable changed_;
  bool is_poked_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace kv
