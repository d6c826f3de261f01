// What the client does when a node refuses its user, or asks it to wait. TLS and real nodes: jepsen-style-tests/process/manuals/.
#include <gtest/gtest.h>

#include "client/src/connected/course.h"
#include "client/src/secure/identity.h"
#include "client/testing/clients.h"
#include "client/testing/fake_cluster.h"
#include "kv/batch_pipeline.h"
#include "kv/cache.h"

namespace kv::client::login_test {
namespace {

// The first so many writes.
testing::FakeNode::Hook over_rate(int times, std::uint64_t wait_ms) {
  return [wait_ms, left = std::make_shared<std::atomic<int>>(times)](
             const std::string& method, grpc::ServerContext&) -> std::optional<grpc::Status> {
    if ((method != "Put" && method != "Batch") || --*left < 0) return std::nullopt;
    v1::Failure refusal = testing::failure(grpc::RESOURCE_EXHAUSTED, "over its rate");
    refusal.set_retry_after_ms(wait_ms);
    return testing::packed(refusal);
  };
}

TEST(Credentials, HalfALoginIsRefused) {
  for (const Credentials& bad : {Credentials{.user = "ada"},
                                 {.password = "secret"},
                                 {.user = "a:b", .password = "c"},
                                 {.key_file = "ada.key"},
                                 {.certificate_file = "ada.crt", .key_file = "ada.key"},
                                 {.authority_file = "/dev/null"}})
    EXPECT_TRUE(absl::IsInvalidArgument(Identity::make(bad, {}).status()));
}

// Only texts are compared: an Identity connects to nothing.
TEST(Credentials, WithoutTlsAPasswordStaysOnThisMachine) {
  Credentials ada{.user = "ada", .password = "secret"};
  EXPECT_TRUE(Identity::make(ada, {"127.0.0.2:1", "localhost:1", "[::1]:1"}).ok());
  EXPECT_FALSE(Identity::make(ada, {"127.0.0.1:1", "127.0.0.1.invalid:1"}).ok());
  ada.plain_password = true;
  EXPECT_TRUE(Identity::make(ada, {"127.0.0.1.invalid:1"}).ok());
}

TEST(Denial, IsNotRepeatedAndNothingStandsInForTheValue) {
  testing::FakeNode node;
  node.set_hook([](const std::string&, grpc::ServerContext&) {
    return testing::packed(testing::failure(grpc::PERMISSION_DENIED, "no right"));
  });
  const auto client = testing::client_of({node.address()});
  const auto cache = Cache::make(
      *client, {.timeout = testing::kPatience,
                .watch = false,
                .fallback = [](const std::string&, const Failure&) { return "other"; }});
  EXPECT_FALSE((*cache)->get("k").ok());
  EXPECT_EQ(node.calls("Get"), 1);
}

TEST(RetryAfter, NothingIsSentEarlierAlsoNotToAnotherNode) {
  testing::FakeCluster cluster(2);
  const auto once_each = [&](Client& client) {
    const testing::FakeNode::Hook hook = over_rate(1, 600'000);
    for (std::size_t i = 0; i < 2; ++i) cluster.node(i).set_hook(hook);
    const auto put = client.put("k", "v", {.timeout = testing::kPatience});
    ASSERT_FALSE(put.ok());
    EXPECT_EQ(put.failure().retry_after, std::chrono::minutes(10));
    EXPECT_EQ(put.failure().outcome, Outcome::kNotApplied);
  };
  once_each(*testing::client_of(cluster.addresses()));
  once_each(*Client::connect(cluster.addresses(), {.timeout = testing::kPatience}).value());
}

TEST(RetryAfter, ThePauseIsThatLongAndNeedsNoBudget) {
  const Course::Time now{};
  const std::chrono::seconds asked_for(5);
  Course course(RequestKind::kWrite, now, testing::kPatience, 1);
  course.after(0, {.failure = {.retry_after = asked_for}, .next = Next::kBackoff}, now);
  EXPECT_GE(course.pause(now).value(), now + asked_for);
  RetryBudget none(0, 0);
  EXPECT_TRUE(course.may_send(none));
}

TEST(RetryAfter, WhatWasRefusedIsStillAFirstAttempt) {
  testing::FakeNode node;
  node.set_hook(over_rate(2, 10));
  const WriteOptions named{
      .timeout = testing::kPatience, .request_id = "id", .first_attempt = true};
  EXPECT_TRUE(testing::client_of({node.address()})->put("k", "v", named).ok());
  EXPECT_TRUE(node.last_put().first_attempt());
}

TEST(RetryAfter, APipelineOutwaitsALimitThatIsLongerThanItsPatience) {
  testing::FakeNode node;
  node.set_hook(over_rate(1, 600'000));
  const auto client = testing::client_of({node.address()});
  bool goes_on = false;
  BatchPipeline pipeline(
      *client, {.batch = {.timeout = testing::kPatience}, .on_retry = [&](const Failure&) {
                  goes_on = true;
                  pipeline.cancel();
                }});
  pipeline.submit({{.key = "a"}, {.key = "b"}}, [](const auto&) {});
  pipeline.drain();
  EXPECT_TRUE(goes_on);
  EXPECT_EQ(node.calls("Batch"), 1);
}

}  // namespace
}  // namespace kv::client::login_test
