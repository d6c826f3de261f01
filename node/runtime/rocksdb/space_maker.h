// Makes room on a full disk, on a thread of its own that sleeps while there is enough. Thread-safe.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>

namespace kv::storage {

class SpaceMaker {
 public:
  // `make_room` is called on that thread, some seconds apart, as long as somebody wants it.
  explicit SpaceMaker(std::function<void()> make_room);
  ~SpaceMaker();
  SpaceMaker(const SpaceMaker&) = delete;
  SpaceMaker& operator=(const SpaceMaker&) = delete;

  void want();  // returns at once

 private:
  void run();

  const std::function<void()> make_room_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_wanted_ = false;  // under mutex_, with the next
  bool is_stopping_ = false;
  std::thread thread_;
};

}  // namespace kv::storage
