#include "node/api/grpc/queue/server_queue.h"

#include <grpc/support/time.h>

#include <chrono>

#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/thread_name.h"

namespace kv {
namespace {

// This many calls of each method are expected at a time. Further ones wait inside gRPC.
constexpr int kExpectedCalls = 4;
// A thread collects events for at most this long before it executes their requests.
constexpr std::int64_t kCollectEventsUs = 1000;
// The standby thread takes over if no turn has begun or ended for this long.
constexpr std::chrono::milliseconds kThreadsStuckAfter{25};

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

void ServerQueue::start() {
  std::call_once(started_, [this] {
    while (threads_.size() < thread_count_) threads_.emplace_back([this] { run(); });
    threads_.emplace_back([this, stopped = stopped_.get_future()] { stand_by(stopped); });
  });
}

void ServerQueue::run() {
  name_this_thread("grpc");
  void* tag = nullptr;
  for (bool ok = false; queue_->Next(&tag, &ok); ++turns_ended_) {
    ++turns_begun_;
    take_turn(tag, ok);
  }
}

void ServerQueue::stand_by(const std::future<void>& stopped) {
  for (std::uint64_t begun = 0; stopped.wait_for(kThreadsStuckAfter) != std::future_status::ready;
       begun = turns_begun_) {
    while (begun == turns_ended_ + thread_count_) {
      void* tag = nullptr;
      bool ok = false;
      const auto next = queue_->AsyncNext(
          &tag, &ok, gpr_time_from_millis(kThreadsStuckAfter.count(), GPR_TIMESPAN));
      if (next == grpc::CompletionQueue::SHUTDOWN) return;
      if (next == grpc::CompletionQueue::GOT_EVENT) take_turn(tag, ok);
    }
  }
}

void ServerQueue::take_turn(void* tag, bool ok) {
  const Shard::Turn turn(turn_length_);
  const Instant until = after_us(monotonic_now(), kCollectEventsUs);
  do {
    Completion::run(tag, ok);
  } while (turn.has_work() && monotonic_now() < until &&
           queue_->AsyncNext(&tag, &ok, gpr_inf_past(GPR_CLOCK_MONOTONIC)) ==
               grpc::CompletionQueue::GOT_EVENT);
}

// gRPC aborts the process if a call starts an operation on a queue that has been shut down.
void ServerQueue::stop() {
  start();
  for (const std::future<void>& ended : methods_ended_) ended.wait();
  queue_->Shutdown();
  stopped_.set_value();
  for (std::thread& thread : threads_) thread.join();
}

}  // namespace kv
