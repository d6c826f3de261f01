#include "node/api/grpc/queue/outgoing_queue.h"

#include <thread>

#include "node/api/grpc/queue/completion.h"

namespace kv {

grpc::CompletionQueue* outgoing_queue() {
  static grpc::CompletionQueue* const queue = [] {
    auto* const created = new grpc::CompletionQueue;
    std::thread([created] {
      void* tag = nullptr;
      for (bool ok = false; created->Next(&tag, &ok);) Completion::run(tag, ok);
    }).detach();
    return created;
  }();
  return queue;
}

}  // namespace kv
