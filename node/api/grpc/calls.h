// gRPC's calls as the service layer sees them (node/service/admission/admission.h). Thread-safe.
#pragma once

#include <grpcpp/server_context.h>
#include <grpcpp/support/server_callback.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <utility>

#include "node/api/grpc/listener/client_connections.h"
#include "node/api/grpc/listener/origin.h"
#include "node/service/admission/admission.h"

namespace kv {

// The metadata of one answer: what every client accepts, and what ours does.
constexpr std::size_t kMetadataBytes = 8 * 1024;
constexpr std::size_t kMaxMetadataBytes = 256 * 1024;

// A status that carries a Failure where gRPC tools and our client look for it. gRPC drops all
// details of a status that is larger than the client accepts. So what does not fit into
// `max_bytes` is left out, first the session, then the token. The dot stays.
grpc::Status to_grpc(v1::Failure failure, std::size_t max_bytes = kMetadataBytes);

// How much metadata the client accepts. `sent_bytes`: of the token and session that it has sent.
std::size_t metadata_limit(const grpc::CallbackServerContext& context, std::size_t sent_bytes);

std::string_view authorization_of(const grpc::CallbackServerContext& context);
std::optional<std::int64_t> time_left_us_of(const grpc::CallbackServerContext& context);

// Calls back after `ms`, on any thread, and tells whether the client has given up by then.
void call_after(const grpc::CallbackServerContext& context, std::int64_t ms,
                std::function<void(bool is_cancelled)> then);

template <typename Call = ClientCall>
class GrpcCall : public Call {
 public:
  explicit GrpcCall(const grpc::CallbackServerContext& context) : context_(context) {}

  std::string_view authorization() const override { return authorization_of(context_); }
  tls::Origin origin() const override { return origin_of(context_); }
  std::optional<std::int64_t> time_left_us() const override { return time_left_us_of(context_); }

 protected:
  const grpc::CallbackServerContext& context_;
};

// Deletes itself when it responds.
template <typename Response>
class GrpcUnaryCall final : public GrpcCall<UnaryCall<Response>> {
 public:
  // `sent_bytes`: as for metadata_limit().
  GrpcUnaryCall(const grpc::CallbackServerContext& context, grpc::ServerUnaryReactor* reactor,
                Response* response, std::size_t sent_bytes = 0)
      : GrpcCall<UnaryCall<Response>>(context),
        reactor_(reactor),
        response_(response),
        sent_bytes_(sent_bytes) {}

 private:
  void respond(Response&& response, const v1::Failure& failure) override {
    const std::unique_ptr<GrpcUnaryCall> me(this);
    if (was_admitted(failure)) ClientConnections::note_admitted(this->context_);
    if (failure.code() != 0)
      return reactor_->Finish(to_grpc(failure, metadata_limit(this->context_, sent_bytes_)));
    *response_ = std::move(response);
    ClientConnections::hold_response(this->context_, response_->ByteSizeLong());
    reactor_->Finish(grpc::Status::OK);
  }

  void wait(std::int64_t ms, std::function<void(bool)> then) override {
    call_after(this->context_, ms, std::move(then));
  }

  grpc::ServerUnaryReactor* const reactor_;
  Response* const response_;
  const std::size_t sent_bytes_;
};

// Admission::run() for a call of gRPC. `sent_bytes`: as for metadata_limit().
template <typename Request, typename Response, typename Start>
grpc::ServerUnaryReactor* serve(const Admission& admission, grpc::CallbackServerContext* context,
                                const Request* request, Response* response, const Start& start,
                                std::size_t sent_bytes = 0) {
  auto* reactor = context->DefaultReactor();
  ClientConnections::note_request(*context, request->ByteSizeLong());
  admission.run(*request, *new GrpcUnaryCall<Response>(*context, reactor, response, sent_bytes),
                start);
  return reactor;
}

}  // namespace kv
