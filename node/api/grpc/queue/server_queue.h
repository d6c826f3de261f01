// The completion queue of one gRPC server, and the threads that serve its calls.
//
// A thread handles all events that are ready in one Shard::Turn, so that their requests share a
// group commit and are usually answered without waking another thread. Handlers must therefore
// never wait for a shard. docs/design/grpc.md has the reasons.
//
// Every thread that waits in gRPC costs wake-ups, so there are few. A standby thread serves calls
// only while all of them are stuck, for example in a long script or on a hung disk.
//
// One thread sets it up and stops it.
#pragma once

#include <grpcpp/completion_queue.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "node/api/grpc/queue/server_call.h"
#include "node/runtime/shard/shard.h"

namespace kv {

// The type of a generated function such as KeyValue::AsyncService::RequestGet.
template <typename Service, typename Request, typename Response>
using UnaryMethod = void (Service::*)(grpc::ServerContext*, Request*,
                                      grpc::ServerAsyncResponseWriter<Response>*,
                                      grpc::CompletionQueue*, grpc::ServerCompletionQueue*, void*);

class ServerQueue {
 public:
  // `clients` outlives it, or is null.
  ServerQueue(std::unique_ptr<grpc::ServerCompletionQueue> queue, ClientConnections* clients,
              std::size_t threads, Shard::Turn::Length turn_length)
      : queue_(std::move(queue)),
        clients_(clients),
        thread_count_(threads),
        turn_length_(turn_length) {}

  // Serves each call of `method` with a new `Call(arguments...)`, a class derived from one in
  // server_call.h. The arguments are copied here, and the copies outlive all calls. The server must
  // have been started.
  template <typename Call, typename Service, typename Generated, typename... Arguments>
  void serve(Service& service, Generated method, Arguments... arguments) {
    add([&service, method, arguments...](const std::shared_ptr<const ServerCall::Method>& shared) {
      const auto call = std::make_shared<Call>(arguments...);
      call->expect([&](auto*... parts) {
        (service.*method)(&call->context(), parts..., shared->queue, shared->queue,
                          call->arrival_tag(shared));
      });
    });
  }

  template <typename Service, typename Base, typename Request, typename Response>
  void serve_unary(Service& service, UnaryMethod<Base, Request, Response> method,
                   typename UnaryServerCall<Request, Response>::Handler handler) {
    serve<UnaryServerCall<Request, Response>>(service, method, std::move(handler));
  }

  // Starts the threads, unless they run already. Thread-safe.
  void start();
  // Waits until all calls are destroyed, and ends the threads. The server must have been shut down.
  void stop();

 private:
  void add(std::function<void(const std::shared_ptr<const ServerCall::Method>&)> expect_call);
  void run();
  void stand_by(const std::future<void>& stopped);
  // Handles this event, and all others that are ready.
  void take_turn(void* tag, bool ok);

  const std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  ClientConnections* const clients_;
  const std::size_t thread_count_;
  const Shard::Turn::Length turn_length_;
  std::vector<std::future<void>> methods_ended_;  // Each is ready when its last call is destroyed.
  // These two do not count the standby thread.
  std::atomic<std::uint64_t> turns_begun_ = 0;
  std::atomic<std::uint64_t> turns_ended_ = 0;
  std::once_flag started_;
  std::promise<void> stopped_;
  std::vector<std::thread> threads_;
};

}  // namespace kv
