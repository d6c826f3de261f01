#include "node/api/grpc/queue/server_call.h"

#include <grpc/grpc.h>
#include <grpc/support/time.h>
#include <grpcpp/alarm.h>

namespace kv {

ServerCall::ServerCall()
    : arrived_([this](bool ok) { on_arrived(ok); }),
      closed_([this](bool) {
        if (!context_.IsCancelled()) return;
        is_cancelled_ = true;
        report_cancellation();
      }),
      finished_([](bool) {}) {}

void* ServerCall::arrival_tag(std::shared_ptr<const Method> method) {
  method_ = std::move(method);
  context_.AsyncNotifyWhenDone(closed_.tag(shared_from_this()));
  return arrived_.tag(shared_from_this());
}

void ServerCall::on_arrived(bool ok) {
  // The server stops. gRPC does not report the end of a call that never began.
  if (!ok) return closed_.abandon();
  method_->expect_call(method_);
  finished_.tag(shared_from_this());  // The call lives until it is finished.
  if (method_->clients != nullptr) connection_.attach(*method_->clients, context_);
  note_arrival();
  start();
  report_cancellation();
}

void ServerCall::report_cancellation() {
  if (--events_before_report_ == 0) on_cancelled();
}

std::optional<bool> ServerCall::try_at_once(Completion& completion,
                                            absl::FunctionRef<void()> start) {
  grpc_completion_queue* const queue = method_->queue->cq();
  // The cache takes the first event that this thread causes, in place of the queue.
  grpc_completion_queue_thread_local_cache_init(queue);
  start();
  void* event = nullptr;
  int verdict = 0;
  if (grpc_completion_queue_thread_local_cache_flush(queue, &event, &verdict) == 0)
    return std::nullopt;
  void* tag = event;
  bool ok = verdict != 0;
  if (!static_cast<grpc::internal::CompletionQueueTag*>(event)->FinalizeResult(&tag, &ok))
    return std::nullopt;
  if (tag == &completion) {
    completion.abandon();
    return ok;
  }
  call_at(gpr_inf_past(GPR_CLOCK_MONOTONIC), [tag, ok] { Completion::run(tag, ok); });
  return std::nullopt;
}

void ServerCall::call_after(std::int64_t ms, std::function<void()> then) {
  call_at(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_millis(ms, GPR_TIMESPAN)),
          std::move(then));
}

void ServerCall::call_at(gpr_timespec time, std::function<void()> then) {
  struct Timer {
    explicit Timer(std::function<void(bool)> handler) : fired(std::move(handler)) {}

    Completion fired;
    grpc::Alarm alarm;
  };
  const auto timer = std::make_shared<Timer>(
      [call = shared_from_this(), then = std::move(then)](bool) { then(); });
  timer->alarm.Set(method_->queue, time, timer->fired.tag(timer));
}

}  // namespace kv
