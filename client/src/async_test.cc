#include "kv/async.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <stdexcept>

#include "client/testing/clients.h"
#include "client/testing/fake_node.h"

namespace kv::client::async_test {
namespace {

using std::chrono::milliseconds;
using testing::client_of;
using testing::FakeNode;
using testing::kPatience;

// Holds the first request back until it is told to go on.
class Gate {
 public:
  explicit Gate(FakeNode& node) {
    node.set_hook(
        [this](const std::string&, grpc::ServerContext& context) -> std::optional<grpc::Status> {
          if (requests_++ > 0) return std::nullopt;
          while (!is_open_ && !context.IsCancelled()) testing::pause_before_next_look();
          return std::nullopt;
        });
  }
  void wait_for_first() const {
    while (requests_ == 0) testing::pause_before_next_look();
  }
  void open() { is_open_ = true; }

 private:
  std::atomic<int> requests_{0};
  std::atomic<bool> is_open_{false};
};

TEST(Async, AnswersAsFuturesAndToFunctions) {
  FakeNode node;
  const auto client = client_of({node.address()});
  Async async(*client);
  ASSERT_TRUE(async.put("a", "1").get().ok());
  std::promise<std::string> read;
  async.get("a", {}, [&](Result<GetResult> got) { read.set_value(got->values.at(0)); });
  EXPECT_EQ(read.get_future().get(), "1");
  ASSERT_TRUE(async.del("a").get().ok());
  EXPECT_TRUE(async.get("a").get()->values.empty());
  EXPECT_TRUE(async.add("n", 5).get().ok());
}

TEST(Async, WhatComesWhileARequestIsUnderWayGoesTogether) {
  FakeNode node;
  Gate gate(node);
  const auto client = client_of({node.address()});
  Async async(*client, {.requests = 1});
  auto first = async.put("first", "v", {.timeout = kPatience});
  gate.wait_for_first();
  std::vector<std::future<Result<WriteResult>>> rest;
  rest.reserve(100);
  for (int i = 0; i < 100; ++i)
    rest.push_back(async.put("k" + std::to_string(i), "v", {.timeout = kPatience}));
  gate.open();
  ASSERT_TRUE(first.get().ok());
  for (auto& put : rest) ASSERT_TRUE(put.get().ok());
  EXPECT_EQ(node.store().all().size(), 101U);
  EXPECT_EQ(node.calls("Put"), 1);
  EXPECT_EQ(node.calls("Batch"), 1);
}

TEST(Async, ABadCallSpoilsNoOther) {
  FakeNode node;
  Gate gate(node);
  const auto client = client_of({node.address()});
  Async async(*client, {.requests = 1});
  auto first = async.get("first", {.timeout = kPatience});
  gate.wait_for_first();
  auto good = async.put("good", "v", {.timeout = kPatience});
  auto bad = async.put("", "v", {.timeout = kPatience});
  auto also_bad = async.get("k", {.timeout = milliseconds(-1)});
  gate.open();
  EXPECT_TRUE(good.get().ok());
  EXPECT_EQ(bad.get().failure().code, absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(also_bad.get().failure().code, absl::StatusCode::kInvalidArgument);
  EXPECT_TRUE(first.get().ok());
}

TEST(Async, OneCallTooManyIsRejected) {
  FakeNode node;
  Gate gate(node);
  const auto client = client_of({node.address()});
  Async async(*client, {.requests = 1, .max_calls = 2});
  auto first = async.get("first", {.timeout = kPatience});
  gate.wait_for_first();
  auto second = async.put("second", "v", {.timeout = kPatience});
  auto too_many = async.put("more", "v", {.timeout = kPatience});
  EXPECT_EQ(too_many.get().failure().code, absl::StatusCode::kResourceExhausted);
  gate.open();
  EXPECT_TRUE(first.get().ok());
  EXPECT_TRUE(second.get().ok());
}

TEST(Async, WhatWaitsTooLongIsAnsweredInTime) {
  FakeNode node;
  Gate gate(node);
  const auto client = client_of({node.address()});
  Async async(*client, {.requests = 1});
  auto first = async.get("first", {.timeout = kPatience});
  gate.wait_for_first();
  auto late = async.put("late", "v", {.timeout = milliseconds(20)});
  const Result<WriteResult> answer = late.get();  // while the only request is still under way
  EXPECT_EQ(answer.failure().code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(answer.failure().outcome, Outcome::kNotApplied);
  gate.open();
  EXPECT_TRUE(first.get().ok());
  EXPECT_FALSE(node.store().value("late").has_value());
}

TEST(Async, CallsWithLittleTimeDoNotShortenOthers) {
  FakeNode node;
  Gate gate(node);
  const auto client = client_of({node.address()});
  Async async(*client, {.requests = 1});
  auto first = async.get("first", {.timeout = kPatience});
  gate.wait_for_first();
  auto patient = async.put("k1", "v", {.timeout = kPatience});
  auto hasty = async.put("k2", "v", {.timeout = kPatience / 5});
  gate.open();
  EXPECT_TRUE(patient.get().ok());
  EXPECT_TRUE(hasty.get().ok());
  EXPECT_EQ(node.calls("Put"), 2) << "they went one by one";
}

TEST(Async, OneThatANodeRefusedIsSentAgainAlone) {
  FakeNode node;
  Gate gate(node);
  node.set_operation_hook(
      [](const v1::BatchRequest::Operation& operation) -> std::optional<v1::Failure> {
        if (operation.has_put() && operation.put().key() == "k1")
          return testing::failure(grpc::StatusCode::RESOURCE_EXHAUSTED, "queue full");
        return std::nullopt;
      });
  const auto client = client_of({node.address()});
  Async async(*client, {.requests = 1});
  auto first = async.get("first", {.timeout = kPatience});
  gate.wait_for_first();
  auto one = async.put("k1", "v", {.timeout = kPatience});
  auto two = async.put("k2", "v", {.timeout = kPatience});
  gate.open();
  EXPECT_TRUE(one.get().ok());
  EXPECT_TRUE(two.get().ok());
  EXPECT_EQ(node.calls("Put"), 1);
}

TEST(Async, AFunctionThatThrowsEndsNothing) {
  FakeNode node;
  const auto client = client_of({node.address()});
  Async async(*client, {.requests = 1});
  for (int i = 0; i < 3; ++i) {
    async.get("k", {}, [](const Result<GetResult>&) { throw std::runtime_error("mine"); });
    async.get("", {}, [](const Result<GetResult>&) { throw std::runtime_error("mine"); });
    EXPECT_TRUE(async.put("k", "v", {.timeout = kPatience}).get().ok());
  }
}

TEST(Async, ASessionGoesWithItsCall) {
  FakeNode node;
  const auto client = client_of({node.address()});
  Async async(*client);
  Session session{"seen"};
  ASSERT_TRUE(async.get("k", {.session = &session}).get().ok());
  EXPECT_EQ(node.last_get().session(), "seen");
}

TEST(Async, TouchAndDeleteIfExistsSayWhetherThereWasAValue) {
  FakeNode node;
  node.store().write("k", "v", "");
  const auto client = client_of({node.address()});
  Async async(*client);
  const WriteOptions options{.timeout = kPatience, .ttl = milliseconds(7)};
  EXPECT_FALSE(async.touch("k", options).get()->absent);
  EXPECT_EQ(node.last_update().ttl_ms(), 7U);
  EXPECT_EQ(async.delete_if_exists("k", {.token = "t"}).get().failure().code,
            absl::StatusCode::kInvalidArgument);
  EXPECT_FALSE(async.delete_if_exists("k", options).get()->absent);
  EXPECT_TRUE(async.delete_if_exists("k", options).get()->absent);
  EXPECT_TRUE(async.touch("k", options).get()->absent);
}

}  // namespace
}  // namespace kv::client::async_test
