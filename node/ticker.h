// Calls a function on a thread of its own: once in each period, and sooner when poked.
//
// poke() is thread-safe, also before start() and after stop().
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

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

  void poke() { set(is_poked_); }

  // Waits for a call that is in progress.
  void stop() {
    set(is_stopped_);
    if (thread_.joinable()) thread_.join();
  }

 private:
  void set(bool& flag) {
    const std::lock_guard lock(mutex_);
    flag = true;
    changed_.notify_one();
  }

  bool wait(std::chrono::milliseconds period) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, period, [this] { return is_poked_ || is_stopped_; });
    is_poked_ = false;
    return !is_stopped_;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_poked_ = false;  // under mutex_, with the next
  bool is_stopped_ = false;
  std::thread thread_;
};

}  // namespace kv
