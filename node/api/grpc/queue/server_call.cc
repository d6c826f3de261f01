#include "node/api/grpc/queue/server_call.h"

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

void ServerCall::call_after(std::int64_t ms, std::function<void()> then) {
  struct Timer {
    explicit Timer(std::function<void(bool)> handler) : fired(std::move(handler)) {}

    Completion fired;
    grpc::Alarm alarm;
  };
  const auto timer = std::make_shared<Timer>(
      [call = shared_from_this(), then = std::move(then)](bool) { then(); });
  timer->alarm.Set(
      method_->queue,
      gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_millis(ms, GPR_TIMESPAN)),
      timer->fired.tag(timer));
}

}  // namespace kv
