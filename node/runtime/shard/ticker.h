// Calls a function on a thread of its own: once in each period, and sooner when poked.
//
// poke() is thread-safe, also before start() and after stop().
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <optional>
#include <thread>
#include <utility>

#include "node/base/mutex.h"

namespace kv {

class Ticker {
 public:
  struct Times {
    std::optional<std::chrono::milliseconds> period{};  // none: only when poked
    std::chrono::milliseconds pause{0};                 // after each call, whoever pokes
  };

  Ticker() = default;
  ~Ticker() { stop(); }
  Ticker(const Ticker&) = delete;
  Ticker& operator=(const Ticker&) = delete;

  void start(Times times, std::function<void()> call) {
    thread_ = std::thread([this, times, tick = std::move(call)] {
      for (std::chrono::milliseconds pause{0}; wait(pause, times.period); pause = times.pause)
        tick();
    });
  }

  void poke() {
    const MutexLock lock(mutex_);
    if (!std::exchange(is_poked_, true)) changed_.notify_one();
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
  bool wait(std::chrono::milliseconds pause, std::optional<std::chrono::milliseconds> period) {
    const auto is_stopped = [this] {
      mutex_.assert_held();
      return is_stopped_;
    };
    const auto is_due = [this] {
      mutex_.assert_held();
      return is_poked_ || is_stopped_;
    };
    MutexLock lock(mutex_);
    changed_.wait_for(lock.native(), pause, is_stopped);
    if (period.has_value())
      changed_.wait_for(lock.native(), *period, is_due);
    else
      changed_.wait(lock.native(), is_due);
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
