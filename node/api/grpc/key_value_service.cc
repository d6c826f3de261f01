#include "node/api/grpc/key_value_service.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "node/api/grpc/calls.h"
#include "node/service/operations/scan_stream.h"
#include "node/service/watch/watch_stream.h"

namespace kv {
namespace {

// Asks a ScanStream or WatchStream for each message once gRPC has taken the one before. Owned by
// gRPC from construction until OnDone.
template <typename Stream, typename Response>
class StreamReactor final : public grpc::ServerWriteReactor<Response> {
 public:
  template <typename... Args>
  explicit StreamReactor(const grpc::CallbackServerContext& context, const Args&... args)
      : context_(context), stream_(args..., [this](Response message, const v1::Failure& failure) {
          if (was_admitted(failure)) ClientConnections::note_admitted(context_);
          if (failure.code() != 0) return this->Finish(to_grpc(failure));
          message_ = std::move(message);
          ClientConnections::hold_response(context_, message_.ByteSizeLong());
          this->StartWrite(&message_);
        }) {
    stream_.start(GrpcCall<>(context));
  }

  void OnWriteDone(bool ok) override {
    if (!ok) return give_up();
    Response().Swap(&message_);  // an idle watcher holds nothing
    ClientConnections::hold_response(context_, 0);
    stream_.has_next() ? resume() : this->Finish(grpc::Status::OK);
  }

  void OnCancel() override {
    if constexpr (std::is_same_v<Stream, WatchStream>) stream_.cancel();
  }

  void OnDone() override { delete this; }

 private:
  void give_up() { this->Finish(grpc::Status(grpc::StatusCode::CANCELLED, "the client is gone")); }

  // It pauses in short steps, so that a call that is cancelled ends soon.
  void resume() {
    if constexpr (std::is_same_v<Stream, ScanStream>) {
      constexpr std::int64_t kStepMs = 250;
      if (const std::int64_t ms = stream_.pause_ms(); ms > 0)
        return call_after(context_, std::min(ms, kStepMs),
                          [this](bool is_cancelled) { is_cancelled ? give_up() : resume(); });
    }
    stream_.next();
  }

  const grpc::CallbackServerContext& context_;
  Response message_;
  Stream stream_;
};

// gRPC shows a request as constant, and keeps it for this call alone.
template <typename Request>
Request& own(const Request* request) {
  return const_cast<Request&>(*request);
}

}  // namespace

// So a client that knows only addresses can stay in the region where it began.
void KeyValueService::tell_region(grpc::CallbackServerContext& context) const {
  if (const std::string region = operations_.region(); !region.empty())
    context.AddTrailingMetadata("kv-region", region);
}

grpc::ServerUnaryReactor* KeyValueService::Get(grpc::CallbackServerContext* context,
                                               const v1::GetRequest* request,
                                               v1::GetResponse* response) {
  tell_region(*context);
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 operations_.get(*request, deadline, done, admission_.bill_for(caller));
               });
}

grpc::ServerUnaryReactor* KeyValueService::Put(grpc::CallbackServerContext* context,
                                               const v1::PutRequest* request,
                                               v1::WriteResponse* response) {
  tell_region(*context);
  return serve(
      admission_, context, request, response,
      [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
        operations_.put(own(request), deadline, done, admission_.bill_for(caller));
      },
      request->token().size() + request->session().size());
}

grpc::ServerUnaryReactor* KeyValueService::Delete(grpc::CallbackServerContext* context,
                                                  const v1::DeleteRequest* request,
                                                  v1::WriteResponse* response) {
  tell_region(*context);
  return serve(
      admission_, context, request, response,
      [=, this](const auth::Caller&, Instant deadline, const auto& done) {
        operations_.del(*request, deadline, done);
      },
      request->token().size() + request->session().size());
}

grpc::ServerUnaryReactor* KeyValueService::Update(grpc::CallbackServerContext* context,
                                                  const v1::UpdateRequest* request,
                                                  v1::WriteResponse* response) {
  tell_region(*context);
  return serve(
      admission_, context, request, response,
      [=, this](const auth::Caller&, Instant deadline, const auto& done) {
        operations_.update(*request, deadline, done);
      },
      request->session().size());
}

grpc::ServerUnaryReactor* KeyValueService::Leaves(grpc::CallbackServerContext* context,
                                                  const v1::LeavesRequest* request,
                                                  v1::LeavesResponse* response) {
  tell_region(*context);
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 operations_.leaves(*request, deadline, done, admission_.bill_for(caller));
               });
}

grpc::ServerUnaryReactor* KeyValueService::Batch(grpc::CallbackServerContext* context,
                                                 const v1::BatchRequest* request,
                                                 v1::BatchResponse* response) {
  tell_region(*context);
  auto* reactor = context->DefaultReactor();
  ClientConnections::note_request(*context, request->ByteSizeLong());
  admission_.run_batch(own(request),
                       *new GrpcUnaryCall<v1::BatchResponse>(*context, reactor, response),
                       operations_);
  return reactor;
}

grpc::ServerWriteReactor<v1::ScanResponse>* KeyValueService::Scan(
    grpc::CallbackServerContext* context, const v1::ScanRequest* request) {
  tell_region(*context);
  ClientConnections::note_request(*context, request->ByteSizeLong());
  return new StreamReactor<ScanStream, v1::ScanResponse>(*context, admission_, operations_,
                                                         *request);
}

grpc::ServerUnaryReactor* KeyValueService::TakeSnapshot(grpc::CallbackServerContext* context,
                                                        const v1::TakeSnapshotRequest* request,
                                                        v1::TakeSnapshotResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant deadline, const auto& done) {
                 operations_.take_snapshot(*request, deadline, done);
               });
}

grpc::ServerUnaryReactor* KeyValueService::ReleaseSnapshot(
    grpc::CallbackServerContext* context, const v1::ReleaseSnapshotRequest* request,
    v1::ReleaseSnapshotResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant deadline, const auto& done) {
                 done({}, operations_.release_snapshot(*request, deadline));
               });
}

grpc::ServerUnaryReactor* KeyValueService::RaiseFenceFloor(
    grpc::CallbackServerContext* context, const v1::RaiseFenceFloorRequest* request,
    v1::RaiseFenceFloorResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant deadline, const auto& done) {
                 operations_.raise_fence_floor(*request, deadline, done);
               });
}

grpc::ServerWriteReactor<v1::WatchResponse>* KeyValueService::Watch(
    grpc::CallbackServerContext* context, const v1::WatchRequest* request) {
  ClientConnections::note_request(*context, request->ByteSizeLong());
  return new StreamReactor<WatchStream, v1::WatchResponse>(*context, admission_, watching_,
                                                           *request);
}

}  // namespace kv
