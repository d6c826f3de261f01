// What the client sends again: writes that have a request id, and every kind of read. A connection can die unnoticed, and the
// request that uses it next finds out.
#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "client/testing/clients.h"
#include "client/testing/fake_node.h"
#include "client/testing/sockets.h"
#include "kv/client.h"

namespace kv::client::resend_test {
namespace {

using testing::client_of;
using testing::cut_on;
using testing::failure;
using testing::FakeNode;
using testing::FakeStore;
using testing::kPatience;
using testing::packed;
using testing::reset_on_first;
using testing::Tunnel;

// Answers its first request so.
FakeNode::Hook answer_first(const grpc::Status& status) {
  return [status, first = std::make_shared<std::atomic<bool>>(true)](
             const std::string&, grpc::ServerContext&) -> std::optional<grpc::Status> {
    if (first->exchange(false)) return status;
    return std::nullopt;
  };
}

grpc::Status outcome_unknown() {
  return packed(failure(grpc::StatusCode::DEADLINE_EXCEEDED, "1 of 2 acks", v1::Failure::UNKNOWN,
                        Dot{.actor = 1, .counter = 2}));
}

TEST(RequestIds, SendsAWriteWithARequestIdAgainWhenItsConnectionBroke) {
  const auto store = std::make_shared<FakeStore>();
  FakeNode first(store), second(store);
  Tunnel tunnel(first.address());
  first.set_hook(cut_on("Put", tunnel));
  const auto client = client_of({tunnel.address(), second.address()});
  const Result<WriteResult> put =
      client->put("key", "v", {.timeout = kPatience, .request_id = "once"});
  ASSERT_TRUE(put.ok()) << put.failure().message;
  EXPECT_EQ(first.calls("Put"), 1);
  EXPECT_EQ(second.calls("Put"), 1);
  EXPECT_EQ(first.last_put().request_id(), "once");
  EXPECT_EQ(second.last_put().request_id(), "once");
}

TEST(RequestIds, AnIdThatMayHaveBeenForgottenIsNotRetried) {
  FakeNode node;
  node.set_hook(
      answer_first(packed(failure(grpc::FAILED_PRECONDITION, "forgotten", v1::Failure::UNKNOWN))));
  const Result<WriteResult> put =
      client_of({node.address()})->put("key", "v", {.timeout = kPatience, .request_id = "once"});
  ASSERT_FALSE(put.ok());
  EXPECT_EQ(put.failure().outcome, Outcome::kUnknown);
  EXPECT_EQ(node.calls("Put"), 1);
}

TEST(RequestIds, SendsAWriteWithARequestIdAgainWhenItsOutcomeIsUnknown) {
  const auto store = std::make_shared<FakeStore>();
  FakeNode first(store), second(store);
  first.set_hook(answer_first(outcome_unknown()));
  const auto client = client_of({first.address(), second.address()});
  EXPECT_TRUE(client->del("key", {.timeout = kPatience, .request_id = "once"}).ok());
  EXPECT_EQ(second.last_delete().request_id(), "once");
}

TEST(RequestIds, WhatMayHaveBeenStoredIsNeverSaidNotToBe) {
  FakeNode first, second;
  first.set_hook(answer_first(outcome_unknown()));
  second.set_hook(answer_first(packed(failure(grpc::StatusCode::INVALID_ARGUMENT, "no"))));
  const auto client = client_of({first.address(), second.address()});
  const Result<WriteResult> put =
      client->put("key", "v", {.timeout = kPatience, .request_id = "once"});
  ASSERT_FALSE(put.ok());
  EXPECT_EQ(put.failure().code, absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(put.failure().outcome, Outcome::kUnknown);
  EXPECT_EQ(put.failure().dot, (Dot{.actor = 1, .counter = 2}));
}

TEST(RequestIds, ABatchIsSentAgainIfEveryWriteInItHasARequestId) {
  const auto store = std::make_shared<FakeStore>();
  FakeNode second(store);
  for (const std::string second_id : {"b", ""}) {
    FakeNode first(store);
    Tunnel tunnel(first.address());
    first.set_hook(cut_on("Batch", tunnel));
    const auto client = client_of({tunnel.address(), second.address()});
    const auto answer = client->batch({{.key = "1", .request_id = "a"},
                                       {.kind = Operation::Kind::kGet, .key = "1"},
                                       {.key = "2", .request_id = second_id}},
                                      {.timeout = kPatience});
    EXPECT_EQ(answer.ok(), second_id == "b");
  }
  EXPECT_EQ(second.calls("Batch"), 1);
}

TEST(RequestIds, RefusesARequestIdThatIsTooLong) {
  FakeNode node;
  const auto client = client_of({node.address()});
  const Result<WriteResult> put = client->put("key", "v", {.request_id = std::string(65, 'x')});
  ASSERT_FALSE(put.ok());
  EXPECT_EQ(put.failure().message, "request id has 65 bytes; the limit is 64");
  EXPECT_EQ(node.calls("Put"), 0);
}

struct Read {
  std::string method{};                        // by which the node is asked
  std::function<std::string(Client&)> make{};  // "v", or what went wrong
};

template <typename T>
std::string value_or_failure(const Result<T>& result, const std::string& value) {
  return result.ok() ? value : result.failure().message;
}

std::string get(Client& client) {
  const auto got = client.get("k", {.timeout = kPatience});
  return got.ok() ? got->values.at(0) : got.failure().message;
}

std::string batch(Client& client) {
  const auto results =
      client.batch({{.kind = Operation::Kind::kGet, .key = "k"}}, {.timeout = kPatience});
  if (!results.ok()) return results.failure().message;
  return std::get<GetResult>(*results->at(0)).values.at(0);
}

std::string scan(Client& client) {
  std::string value;
  const auto count = client.scan({.timeout = kPatience}, [&](ScanEntry&& entry) {
    value += entry.values.at(0);
    return true;
  });
  return value_or_failure(count, value);
}

std::string leaves(Client& client) {
  std::string value;
  const auto count = client.leaves("k", {}, {.timeout = kPatience}, [&](LeafEntry&& entry) {
    value += entry.leaf.element;
    return true;
  });
  return value_or_failure(count, value);
}

std::string buckets(Client& client) { return value_or_failure(client.buckets(kPatience), "v"); }

std::string status(Client& client) {
  const auto nodes = client.status(kPatience);
  return nodes.at(0).report.has_value() ? "v" : nodes.at(0).failure;
}

std::string conflicts(Client& client) {
  const auto list = client.conflicts({.timeout = kPatience});
  return list.ok() && !list->unreachable.empty() ? "no answer from " + list->unreachable[0]
                                                 : value_or_failure(list, "v");
}

std::string watch(Client& client) {
  std::string token;
  const auto events = client.watch({.timeout = kPatience}, [&](WatchUpdate&& update) {
    token = update.token;
    return false;
  });
  return value_or_failure(events, token);
}

class EveryRead : public ::testing::TestWithParam<Read> {};

TEST_P(EveryRead, IsSentAgainWhenItsConnectionBroke) {
  FakeNode node;
  node.store().write("k", "v", "");
  node.set_watch_hook([](const v1::WatchRequest&, grpc::ServerWriter<v1::WatchResponse>& writer) {
    v1::WatchResponse begun;
    begun.set_token("v");
    writer.Write(begun);
    return grpc::Status::OK;
  });
  Tunnel tunnel(node.address());
  node.set_hook(reset_on_first(GetParam().method, tunnel));
  const auto client = client_of({tunnel.address()});
  EXPECT_EQ(GetParam().make(*client), "v");
  EXPECT_EQ(node.calls(GetParam().method), 2);
}

INSTANTIATE_TEST_SUITE_P(Client, EveryRead,
                         ::testing::Values(Read{"Get", get}, Read{"Batch", batch},
                                           Read{"Scan", scan}, Read{"Leaves", leaves},
                                           Read{"ListBuckets", buckets}, Read{"Status", status},
                                           Read{"Conflicts", conflicts}, Read{"Watch", watch}),
                         [](const auto& read) { return read.param.method; });

TEST(BrokenConnection, AWriteIsSentAgainOnlyWithARequestId) {
  FakeNode node;
  Tunnel tunnel(node.address());
  node.set_hook(reset_on_first("Put", tunnel));
  const auto client = client_of({tunnel.address()});
  const auto put = client->put("k", "v", {.timeout = kPatience});
  ASSERT_FALSE(put.ok());
  EXPECT_EQ(put.failure().outcome, Outcome::kUnknown);
  EXPECT_EQ(node.calls("Put"), 1);
  node.set_hook(reset_on_first("Put", tunnel));
  const auto repeated = client->put("k", "v", {.timeout = kPatience, .request_id = "once"});
  EXPECT_TRUE(repeated.ok()) << repeated.failure().message;
  EXPECT_EQ(node.calls("Put"), 3);
}

// Nothing is lost but the first request: a write cannot be sent again, so that the next must not meet the same connection.
TEST(BrokenConnection, ARequestAfterOneWithoutAnAnswerHasANewConnection) {
  FakeNode node;
  Tunnel tunnel(node.address());
  const auto client = client_of({tunnel.address()});
  ASSERT_TRUE(client->put("k", "1", {.timeout = kPatience}).ok());
  tunnel.silence();
  const auto unanswered = client->get("k", {.timeout = std::chrono::milliseconds(300)});
  EXPECT_EQ(unanswered.failure().code, absl::StatusCode::kDeadlineExceeded);
  const auto put = client->put("k", "2", {.timeout = kPatience});
  EXPECT_TRUE(put.ok()) << put.failure().message;
}

TEST(BrokenConnection, GivesUpANodeWhoseNewConnectionBreaksToo) {
  FakeNode node;
  Tunnel tunnel(node.address());
  node.set_hook([&](const std::string&, grpc::ServerContext&) -> std::optional<grpc::Status> {
    tunnel.reset();
    return std::nullopt;
  });
  const auto client = client_of({tunnel.address()});
  const auto got = client->get("k", {.timeout = kPatience});
  ASSERT_FALSE(got.ok());
  EXPECT_FALSE(got.failure().reached);
  EXPECT_EQ(node.calls("Get"), 2);
}

}  // namespace
}  // namespace kv::client::resend_test
