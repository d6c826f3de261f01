// One limit for what waits to be sent to all peers. Past it the longest queue is given up, with its
// connection: anti-entropy catches that peer up.
//
// The largest message of that queue does not count, so that one of any allowed size gets through.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "node/base/mutex.h"

namespace kv {

class SendQueues {
 public:
  // Closes the connection, and removes all its bytes.
  using Cut = std::function<void(const std::string& reason)>;

  // Of one connection. It is changed by one thread at a time, and goes before the SendQueues.
  class Queue {
   public:
    Queue(SendQueues& all, Cut cut) : all_(all), cut_(std::move(cut)) {}
    ~Queue() { remove(bytes_); }

    void add(std::size_t bytes);
    void remove(std::size_t bytes);
    std::size_t bytes() const { return bytes_; }

   private:
    friend class SendQueues;
    SendQueues& all_;
    const Cut cut_;
    std::atomic<std::size_t> bytes_{0};
    std::atomic<std::size_t> largest_{0};  // that was added since it was empty
  };

  explicit SendQueues(std::size_t limit) : limit_(limit) {}

  std::shared_ptr<Queue> open(Cut cut);
  void enforce();  // after add(), without a lock that a Cut takes
  std::size_t bytes() const { return bytes_; }
  std::size_t limit() const { return limit_; }

 private:
  const std::size_t limit_;
  std::atomic<std::size_t> bytes_{0};
  Mutex mutex_;
  std::vector<std::weak_ptr<Queue>> queues_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
