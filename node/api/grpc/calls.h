// What the services' calls have in common. Thread-safe.
#pragma once

#include <grpcpp/alarm.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/server_callback.h>
#include <grpcpp/support/status.h>

#include <chrono>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "node/base/time.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/shard.h"
#include "node/runtime/shard/standstill.h"
#include "node/service/convert.h"
#include "node/service/request_meter.h"

namespace kv {

// Of the metadata of one answer: what every client takes, and what ours does.
constexpr std::size_t kMetadataBytes = 8 * 1024;
constexpr std::size_t kMaxMetadataBytes = 256 * 1024;

// A status that carries a Failure where gRPC tools and our client look for it. gRPC drops all details of one that is larger than
// the client takes: so what does not fit into `room` is left out, first the session, then the token. The dot stays.
grpc::Status to_grpc(v1::Failure failure, std::size_t room = kMetadataBytes);

// How much metadata the client of this call takes. `sent_bytes`: of the token and session that it has sent.
std::size_t metadata_room(const grpc::CallbackServerContext& context, std::size_t sent_bytes);

// When the answer to a call must be on its way, or why its deadline is refused.
absl::StatusOr<Instant> deadline_of(const grpc::CallbackServerContext& context);

// A call that is counted when it ends; those of operators are not.
struct Metered {
  RequestMeter* meter = nullptr;
  RequestKind kind{};
  Level level{};

  void count(std::int32_t code, Instant began) const {
    if (meter != nullptr) meter->count(kind, level, code, elapsed_us(began, monotonic_now()));
  }
};

template <typename Response>
struct UnaryCall {
  grpc::ServerUnaryReactor* reactor;
  Response* response;
  std::size_t room;
  Metered metered;
  Instant began = monotonic_now();

  // Once; it is gone then.
  void finish(Response result, const v1::Failure& failure) {
    const std::unique_ptr<UnaryCall> me(this);
    metered.count(failure.code(), began);
    if (failure.code() != 0) return reactor->Finish(to_grpc(failure, room));
    *response = std::move(result);
    reactor->Finish(grpc::Status::OK);
  }
};

// Starts an operation, carries it out on this thread where nobody else is busy, and finishes its call with whatever comes of it.
template <typename Response, typename Start>
void begin(const grpc::CallbackServerContext& context, UnaryCall<Response>* call,
           const Start& start) {
  const auto deadline = deadline_of(context);
  if (!deadline.ok()) return call->finish({}, not_applied(deadline.status()));
  const Shard::Turn turn;
  start(*deadline, [call](Response result, const v1::Failure& failure) {
    call->finish(std::move(result), failure);
  });
}

// `room`: for a failure (to_grpc).
template <typename Response, typename Start>
grpc::ServerUnaryReactor* run(grpc::CallbackServerContext* context, Response* response,
                              const Start& start, std::size_t room = kMetadataBytes,
                              const Metered& metered = {}) {
  auto* reactor = context->DefaultReactor();
  // One pointer: a std::function holds it without asking for memory, however often it is copied.
  begin(*context, new UnaryCall<Response>{reactor, response, room, metered}, start);
  return reactor;
}

// Likewise, for what changes something: after a standstill it waits until it is known whether its client still does. `start` is copied.
// `standstill` may be null.
template <typename Response, typename Start>
grpc::ServerUnaryReactor* run_change(const Standstill* standstill,
                                     grpc::CallbackServerContext* context, Response* response,
                                     const Start& start, std::size_t room, const Metered& metered) {
  if (standstill == nullptr || !standstill->is_just_over(monotonic_now()))
    return run(context, response, start, room, metered);
  auto* reactor = context->DefaultReactor();
  auto* call = new UnaryCall<Response>{reactor, response, room, metered};
  auto alarm = std::make_shared<grpc::Alarm>();
  grpc::Alarm& waits = *alarm;
  waits.Set(std::chrono::system_clock::now() + std::chrono::milliseconds(Standstill::kWaitMs),
            [context, call, start, alarm = std::move(alarm)](bool) mutable {
              const std::shared_ptr<grpc::Alarm> last = std::move(alarm);
              if (context->IsCancelled())
                return call->finish(
                    {}, not_applied(absl::CancelledError("the client had given the request up")));
              begin(*context, call, start);
            });
  return reactor;
}

}  // namespace kv
