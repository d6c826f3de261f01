// The tags that the node gives to gRPC's completion queues.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

namespace kv {

// Handles the end of one kind of asynchronous gRPC operation, such as the reads of one stream. At
// most one operation may use it at a time.
class Completion {
 public:
  // `handler` gets gRPC's verdict on the operation, on a thread of the completion queue.
  explicit Completion(std::function<void(bool ok)> handler) : handler_(std::move(handler)) {}
  Completion(const Completion&) = delete;
  Completion& operator=(const Completion&) = delete;

  // Returns the tag for the next operation. `owner` is the object that contains this one, and is
  // kept alive until the handler has returned.
  void* tag(std::shared_ptr<void> owner) {
    owner_ = std::move(owner);
    return publish();
  }
  // Returns the tag again, for an operation that starts some time after tag(). The handler sees
  // everything that this thread has written until now.
  void* publish() {
    is_published_.store(true, std::memory_order_release);
    return this;
  }
  // Releases the owner of a tag that the queue will never return.
  void abandon() { owner_.reset(); }

  // Handles what a completion queue has returned.
  static void run(void* tag, bool ok) {
    Completion& completion = *static_cast<Completion*>(tag);
    static_cast<void>(completion.is_published_.load(std::memory_order_acquire));
    const std::shared_ptr<void> owner = std::move(completion.owner_);
    completion.handler_(ok);
  }

 private:
  const std::function<void(bool)> handler_;
  std::shared_ptr<void> owner_;
  // gRPC orders the start of an operation before its completion, but inside the packaged library,
  // where the thread sanitizer cannot see it. This variable makes that order visible.
  std::atomic<bool> is_published_ = false;
};

}  // namespace kv
