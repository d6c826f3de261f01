#include "node/api/grpc/queue/server_queue.h"

#include <grpc/support/time.h>

#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

// This many calls of each method are expected at a time. Further ones wait inside gRPC.
constexpr int kExpectedCalls = 4;
// A thread collects events for at most this long before it executes their requests.
constexpr std::int64_t kCollectEventsUs = 1000;

}  // namespace

void ServerQueue::add(
    std::function<void(const std::shared_ptr<const ServerCall::Method>&)> expect_call) {
  const auto ended = std::make_shared<std::promise<void>>();
  methods_ended_.push_back(ended->get_future());
  const std::shared_ptr<const ServerCall::Method> method(
      new ServerCall::Method{queue_.get(), clients_, std::move(expect_call)},
      [ended](const ServerCall::Method* unused) {
        delete unused;
        ended->set_value();
      });
  for (int i = 0; i < kExpectedCalls; ++i) method->expect_call(method);
}

void ServerQueue::start(std::size_t threads, Shard::Turn::Length turn_length) {
  while (threads_.size() < threads)
    threads_.emplace_back([this, turn_length] { run(turn_length); });
}

void ServerQueue::run(Shard::Turn::Length turn_length) {
  void* tag = nullptr;
  for (bool ok = false; queue_->Next(&tag, &ok);) {
    const Shard::Turn turn(turn_length);
    const Instant until = after_us(monotonic_now(), kCollectEventsUs);
    do {
      Completion::run(tag, ok);
    } while (monotonic_now() < until &&
             queue_->AsyncNext(&tag, &ok, gpr_inf_past(GPR_CLOCK_MONOTONIC)) ==
                 grpc::CompletionQueue::GOT_EVENT);
  }
}

// gRPC aborts the process if a call starts an operation on a queue that has been shut down.
void ServerQueue::stop() {
  for (const std::future<void>& ended : methods_ended_) ended.wait();
  queue_->Shutdown();
  for (std::thread& thread : threads_) thread.join();
}

}  // namespace kv
