// gRPC's calls as the service layer sees them (node/service/admission/admission.h). Thread-safe.
#pragma once

#include <grpcpp/server_context.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <utility>

#include "node/api/grpc/listener/origin.h"
#include "node/api/grpc/queue/server_queue.h"
#include "node/service/admission/admission.h"

namespace kv {

// The metadata of one answer: what every client accepts, and what ours does.
constexpr std::size_t kMetadataBytes = 8 * 1024;
constexpr std::size_t kMaxMetadataBytes = 256 * 1024;

// Cuts a long message, which may quote a whole key, to the length that clients get.
v1::Failure with_short_message(v1::Failure failure);

// A status that carries a Failure where gRPC tools and our client look for it. gRPC drops all
// details of a status that is larger than the client accepts. So what does not fit into
// `max_bytes` is left out, first the session, then the token. The dot stays.
grpc::Status to_grpc(v1::Failure failure, std::size_t max_bytes = kMetadataBytes);

// How much metadata the client accepts. `sent_bytes`: of the token and session that it has sent.
std::size_t metadata_limit(const grpc::ServerContext& context, std::size_t sent_bytes);

std::string_view authorization_of(const grpc::ServerContext& context);
std::optional<std::int64_t> time_left_us_of(const grpc::ServerContext& context);

template <typename Call = ClientCall>
class GrpcCall : public Call {
 public:
  explicit GrpcCall(const grpc::ServerContext& context) : context_(context) {}

  std::string_view authorization() const override { return authorization_of(context_); }
  tls::Origin origin() const override { return origin_of(context_); }
  std::optional<std::int64_t> time_left_us() const override { return time_left_us_of(context_); }

 private:
  const grpc::ServerContext& context_;
};

// Deletes itself when it responds.
template <typename Request, typename Response>
class GrpcUnaryCall final : public GrpcCall<UnaryCall<Response>> {
 public:
  explicit GrpcUnaryCall(UnaryServerCall<Request, Response>& call)
      : GrpcCall<UnaryCall<Response>>(call.context()), call_(call) {}

 private:
  // The size of the request's token and session.
  static std::size_t sent_bytes(const Request& request) {
    std::size_t bytes = 0;
    if constexpr (requires { request.token(); }) bytes += request.token().size();
    if constexpr (requires { request.session(); }) bytes += request.session().size();
    return bytes;
  }

  void respond(Response&& response, const v1::Failure& failure) override {
    const std::unique_ptr<GrpcUnaryCall> me(this);
    if (was_admitted(failure)) call_.connection().note_admitted();
    if (failure.code() == 0) return call_.finish(response);
    call_.fail(to_grpc(failure, metadata_limit(call_.context(), sent_bytes(call_.request()))));
  }

  void wait(std::int64_t ms, std::function<void(bool)> then) override {
    call_.call_after(ms, [this, then = std::move(then)] { then(call_.is_cancelled()); });
  }

  UnaryServerCall<Request, Response>& call_;
};

// Wraps a call for Admission, to which the result must be passed.
template <typename Request, typename Response>
UnaryCall<Response>& to_admit(UnaryServerCall<Request, Response>& call) {
  return *new GrpcUnaryCall<Request, Response>(call);
}

// A unary call that has passed admission. `request` lives until `done` or a copy of it is called.
template <typename Request, typename Response>
struct AdmittedCall {
  const Request& request;
  const auth::Caller& caller;
  Instant deadline;
  std::function<void(Response, const v1::Failure&)> done;
};

// Registers unary methods of one generated service whose calls must pass admission.
template <typename Service>
class AdmittedMethods {
 public:
  // `service` and `admission` outlive the server.
  AdmittedMethods(ServerQueue& queue, Service& service, const Admission& admission)
      : queue_(queue), service_(service), admission_(admission) {}

  // `start` is called with an AdmittedCall, on any thread.
  template <typename Base, typename Request, typename Response, typename Start>
  void serve(UnaryMethod<Base, Request, Response> method, Start start) const {
    queue_.serve_unary(
        service_, method,
        [admission = &admission_, start](UnaryServerCall<Request, Response>& call) {
          admission->run(
              call.request(), to_admit(call),
              [&call, start](const auth::Caller& caller, Instant deadline, const auto& done) {
                start(AdmittedCall<Request, Response>{call.request(), caller, deadline, done});
              });
        });
  }

 private:
  ServerQueue& queue_;
  Service& service_;
  const Admission& admission_;
};

}  // namespace kv
