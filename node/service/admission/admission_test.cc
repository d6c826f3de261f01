// Admission through a transport that is not gRPC. Each kind of request and its permission are
// tested in node/api/grpc/rights_test.cc.
#include "node/service/admission/admission.h"

#include <gtest/gtest.h>

#include <future>

#include "absl/strings/escaping.h"
#include "node/service/auth/testing/users.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv::admission_test {
namespace {

class PlainCall final : public UnaryCall<v1::WriteResponse> {
 public:
  PlainCall(const std::string& login, std::optional<std::int64_t> left_us)
      : header_("Basic " + absl::Base64Escape(login)), left_us_(left_us) {}

  std::string_view authorization() const override { return header_; }
  tls::Origin origin() const override { return {.address = "127.0.0.1:1", .is_loopback = true}; }
  std::optional<std::int64_t> time_left_us() const override { return left_us_; }

  std::future<int> code() { return code_->get_future(); }

 private:
  void respond(v1::WriteResponse&&, const v1::Failure& failure) override {
    std::exchange(code_, nullptr)->set_value(failure.code());
  }
  void wait(std::int64_t, std::function<void(bool)>) override { FAIL() << "there was no pause"; }

  const std::string header_;
  const std::optional<std::int64_t> left_us_;
  std::shared_ptr<std::promise<int>> code_ = std::make_shared<std::promise<int>>();
};

TEST(Admission, ChecksAndMetersTheRequestsOfAnyTransport) {
  using absl::StatusCode;
  const ShardsInMemory node;
  auth::Authorizer authorizer(node.shards(), node.ring(), NodeIndex{0}, {.has_tls = true});
  ASSERT_EQ(auth::as_admin(authorizer, auth::set_user, auth::user_with("ada", "w=default/a")),
            StatusCode::kOk);
  RequestMeter meter;
  const Admission admission(meter, &authorizer);
  const auto put = [&](const std::string& login, const std::string& key, std::int64_t left_s) {
    v1::PutRequest request;
    request.set_key(key);
    PlainCall call(login, left_s * 1'000'000);
    std::future<int> code = call.code();
    admission.run(request, call, [&](const auth::Caller&, Instant deadline, const auto& done) {
      node.operations().put(request, deadline, done);
    });
    return static_cast<StatusCode>(code.get());
  };

  EXPECT_EQ(put("ada:secret", "a1", 60), StatusCode::kOk);
  EXPECT_EQ(put("ada:secret", "b1", 60), StatusCode::kPermissionDenied);
  EXPECT_EQ(put("ada:wrong", "a1", 60), StatusCode::kUnauthenticated);
  EXPECT_EQ(put("ada:secret", std::string(5000, 'a'), 60), StatusCode::kInvalidArgument);
  for (const StatusCode code : {StatusCode::kOk, StatusCode::kPermissionDenied,
                                StatusCode::kUnauthenticated, StatusCode::kInvalidArgument})
    EXPECT_EQ(meter.ended(RequestKind::kPut, static_cast<int>(code)), 1U) << code;
}

TEST(Admission, TheDeadlineLeavesTimeForTheAnswer) {
  const auto expect_in_ms = [](std::optional<std::int64_t> left_us, std::int64_t ms) {
    const Instant before = monotonic_now();
    const Instant deadline = deadline_of(PlainCall("", left_us));
    EXPECT_GE(deadline.us, after_ms(before, ms).us);
    EXPECT_LE(deadline.us, after_ms(monotonic_now(), ms).us);
  };
  expect_in_ms(100'000, 90);
  expect_in_ms(10'000'000, 9900);
  expect_in_ms(std::nullopt, 1900);
  expect_in_ms(3'600'000'000, 59'900);
}

}  // namespace
}  // namespace kv::admission_test
