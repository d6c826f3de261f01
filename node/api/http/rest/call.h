// One request of the data API on its way through Admission. A call lives on the server's thread;
// what waits for the service layer keeps it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include "node/api/http/rest/data_api.h"
#include "node/api/http/rest/input.h"

namespace kv::rest {

class Call;
using CallPtr = std::shared_ptr<Call>;

class Call final : public ClientCall {
 public:
  // The last three: as for Input.
  Call(const Services& node, std::unique_ptr<HttpExchange> taken, const std::string& bucket,
       const std::string& key, const Names& query);

  std::string_view authorization() const override { return http.header("authorization"); }
  tls::Origin origin() const override { return http.origin; }
  std::optional<std::int64_t> time_left_us() const override;

  // With the bucket, key, level, session and options of writes that the HTTP request names.
  template <typename Request>
  Request request_for_key();

  std::optional<std::string> session();
  // For a call of several steps: later requests and the answer carry this session, unless it is empty.
  void advance_session(const std::string& session);

  bool is_valid();                       // if not, it has answered
  void note(const v1::Failure& result);  // of each answer of the service layer
  // From any thread: a failure if there is no memory for an answer of this size.
  v1::Failure check_room(std::size_t bytes) const;

  void respond(HttpAnswer answer, const std::string& session = "");
  void fail(v1::Failure failure);

  const Services services;
  const std::unique_ptr<HttpExchange> exchange;
  HttpRequest& http;
  Input in;
  bool has_written = false;  // then no failure may say "not applied"

 private:
  std::string request_id();

  const Instant deadline_;
};

template <typename Request>
Request Call::request_for_key() {
  Request request;
  request.set_bucket(in.bucket());
  request.set_key(in.key());
  request.set_level(in.level());
  if constexpr (requires { request.session(); }) {
    if (auto sent = session(); sent.has_value()) request.set_session(*std::move(sent));
  }
  if constexpr (requires { request.durability(); }) {
    request.set_durability(in.durability());
    request.set_request_id(request_id());
    request.set_first_attempt(in.is_true("first_attempt"));
  }
  if constexpr (requires { request.ttl_ms(); }) {
    request.set_ttl_ms(in.positive("ttl_ms"));
    request.set_expires_ms(in.positive("expires_ms"));
  }
  return request;
}

using OnFailure = std::function<void(const v1::Failure&)>;

// A request that the service layer works on. It deletes itself after the answer.
template <typename Request, typename Response>
class Pending final : public UnaryCall<Response> {
 public:
  using Then = std::function<void(Response&)>;

  Pending(CallPtr call, Request asked, Then then, OnFailure otherwise)
      : request(std::move(asked)),
        call_(std::move(call)),
        then_(std::move(then)),
        otherwise_(std::move(otherwise)) {}

  std::string_view authorization() const override { return call_->authorization(); }
  tls::Origin origin() const override { return call_->origin(); }
  std::optional<std::int64_t> time_left_us() const override { return call_->time_left_us(); }

  Request request;

 private:
  void respond(Response&& response, const v1::Failure& failure) override {
    failure_ = failure.code() != 0 ? failure : call_->check_room(response.ByteSizeLong());
    if (failure_.code() == 0) response_ = std::move(response);
    call_->exchange->post(response_.ByteSizeLong(), [this] {
      const std::unique_ptr<Pending> me(this);
      call_->note(failure_);
      if (failure_.code() == 0) return then_(response_);
      otherwise_ != nullptr ? otherwise_(failure_) : call_->fail(failure_);
    });
  }

  void wait(std::int64_t ms, std::function<void(bool)> then) override {
    call_->exchange->after(
        ms, [this, then = std::move(then)] { then(call_->exchange->is_client_gone()); });
  }

  const CallPtr call_;
  const Then then_;
  const OnFailure otherwise_;
  Response response_;
  v1::Failure failure_;
};

// What the operation of an admitted request needs.
template <typename Response>
struct Admitted {
  const Operations& operations;
  auth::Caller caller;
  Bill bill;
  Instant deadline;
  std::function<void(Response, v1::Failure)> done;
};

// Admits the request, and calls `start(request, admitted)` on any thread. Then calls `then` on the
// server's thread. A failure goes to `otherwise`, or without that to the client.
template <typename Response, typename Request, typename Start>
void ask(const CallPtr& call, Request request, const Start& start,
         typename Pending<Request, Response>::Then then, OnFailure otherwise = nullptr) {
  if (!call->is_valid()) return;
  auto* const pending = new Pending<Request, Response>(call, std::move(request), std::move(then),
                                                       std::move(otherwise));
  call->services.admission.run(
      pending->request, *pending,
      [pending, start, node = call->services](const auth::Caller& caller, Instant deadline,
                                              const auto& done) {
        start(pending->request,
              Admitted<Response>{node.operations, caller, node.admission.bill_for(caller), deadline,
                                 done});
      });
}

// Without `policies`: any but set and map.
v1::Failure check_policy(const storage::Bucket& bucket, const Names& policies);

// A `start` for ask() that first checks that the bucket has one of `policies`.
template <typename Start>
auto in_bucket_of(Names policies, const Start& start) {
  return [policies = std::move(policies), start](auto& request, const auto& admitted) {
    admitted.operations.buckets().find(
        request.bucket(), admitted.deadline,
        [policies, start, &request, admitted](const storage::Bucket& bucket,
                                              const v1::Failure& unknown) {
          const v1::Failure failure =
              unknown.code() != 0 ? unknown : check_policy(bucket, policies);
          failure.code() == 0 ? start(request, admitted) : admitted.done({}, failure);
        });
  };
}

}  // namespace kv::rest
