// The tags that the node gives to gRPC's completion queues.
#pragma once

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
    return this;
  }
  // Releases the owner of a tag that gRPC will never return.
  void abandon() { owner_.reset(); }

  // Handles what a completion queue has returned.
  static void run(void* tag, bool ok) {
    Completion& completion = *static_cast<Completion*>(tag);
    const std::shared_ptr<void> owner = std::move(completion.owner_);
    completion.handler_(ok);
  }

 private:
  const std::function<void(bool)> handler_;
  std::shared_ptr<void> owner_;
};

}  // namespace kv
