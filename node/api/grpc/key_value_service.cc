#include "node/api/grpc/key_value_service.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "node/api/grpc/calls.h"
#include "node/service/operations/scan_stream.h"
#include "node/service/watch/watch_stream.h"

namespace kv {
namespace {

// So a client that knows only addresses can stay in the region where it began.
void tell_region(const Operations& operations, ServerCall& call) {
  if (const std::string region = operations.region(); !region.empty())
    call.context().AddTrailingMetadata("kv-region", region);
}

// Asks a ScanStream or WatchStream for each message once gRPC has taken the one before. `Source` is
// what that stream reads from.
template <typename Stream, typename Source, typename Request, typename Response>
class StreamedCall final : public WritingServerCall<Request, Response> {
 public:
  StreamedCall(const Admission* admission, const Source* source)
      : admission_(*admission), source_(*source) {}

 private:
  static constexpr bool kIsScan = std::is_same_v<Stream, ScanStream>;

  void start() override {
    if constexpr (kIsScan) tell_region(source_, *this);
    stream_.emplace(admission_, source_, std::move(this->request()),
                    std::bind_front(&StreamedCall::deliver, this));
    stream_->start(GrpcCall<>(this->context()));
  }

  void deliver(const Response& message, const v1::Failure& failure) {
    if (was_admitted(failure)) this->connection().note_admitted();
    if (failure.code() != 0) return this->finish(to_grpc(failure));
    this->connection().hold_response(message.ByteSizeLong());
    if (kIsScan && !stream_->has_next()) return this->write_last(message);
    this->write(message);
  }

  void on_written(bool ok) override {
    if (!ok) return give_up();
    this->connection().hold_response(0);
    stream_->has_next() ? resume() : this->finish(grpc::Status::OK);
  }

  void on_cancelled() override {
    if constexpr (!kIsScan) stream_->cancel();
  }

  void give_up() { this->finish({grpc::StatusCode::CANCELLED, "the client is gone"}); }

  // It pauses in short steps, so that a call that is cancelled ends soon.
  void resume() {
    if constexpr (kIsScan) {
      constexpr std::int64_t kStepMs = 250;
      if (const std::int64_t ms = stream_->pause_ms(); ms > 0)
        return this->call_after(std::min(ms, kStepMs),
                                [this] { this->is_cancelled() ? give_up() : resume(); });
    }
    stream_->next();
  }

  const Admission& admission_;
  const Source& source_;
  std::optional<Stream> stream_;
};

using ScanCall = StreamedCall<ScanStream, Operations, v1::ScanRequest, v1::ScanResponse>;
using WatchCall = StreamedCall<WatchStream, Watching, v1::WatchRequest, v1::WatchResponse>;

}  // namespace

void KeyValueService::serve(ServerQueue& queue) {
  const auto run_operation = [this](auto& call) {
    tell_region(operations_, call);
    admission_.run_operation(call.request(), to_admit(call), operations_);
  };
  queue.serve_unary(generated_, &Generated::RequestGet, run_operation);
  queue.serve_unary(generated_, &Generated::RequestPut, run_operation);
  queue.serve_unary(generated_, &Generated::RequestDelete, run_operation);
  queue.serve_unary(generated_, &Generated::RequestUpdate, run_operation);
  queue.serve_unary(generated_, &Generated::RequestLeaves, run_operation);
  queue.serve_unary(generated_, &Generated::RequestCountLeaves, run_operation);
  queue.serve_unary(generated_, &Generated::RequestDeleteLeaves, run_operation);
  queue.serve_unary(generated_, &Generated::RequestBatch, [this](auto& call) {
    tell_region(operations_, call);
    admission_.run_batch(call.request(), to_admit(call), operations_);
  });
  multiplex_.serve(queue, generated_);
  queue.serve<ScanCall>(generated_, &Generated::RequestScan, &admission_, &operations_);
  queue.serve<WatchCall>(generated_, &Generated::RequestWatch, &admission_, &watching_);

  const AdmittedMethods methods(queue, generated_, admission_);
  methods.serve(&Generated::RequestTakeSnapshot, [this](const auto& call) {
    operations_.take_snapshot(call.request, call.deadline, call.done);
  });
  methods.serve(&Generated::RequestReleaseSnapshot, [this](const auto& call) {
    call.done({}, operations_.release_snapshot(call.request, call.deadline));
  });
  methods.serve(&Generated::RequestRaiseFenceFloor, [this](const auto& call) {
    operations_.raise_fence_floor(call.request, call.deadline, call.done);
  });
}

}  // namespace kv
