// The library's use of shared streams, against a fake node whose answers depend on the key.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <future>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "client/testing/clients.h"
#include "client/testing/fake_cluster.h"
#include "kv/async.h"

namespace kv::client::stream_test {
namespace {

using std::chrono::milliseconds;
using testing::kPatience;

class SharedStream : public ::testing::Test {
 protected:
  static constexpr std::uint32_t kWindow = 128;
  using Puts = std::vector<std::future<Result<WriteResult>>>;

  // What the node's streams have received.
  struct Received {
    std::vector<v1::MultiplexRequest::Operation> held{};
    std::vector<std::uint32_t> cancelled{};
    std::set<std::string> keys{};
    std::size_t largest_stream = 0;
    std::size_t opened = 0;
    std::size_t ended = 0;
    std::string peer{};
  };

  SharedStream() {
    node_.set_multiplex_hook(
        [this](grpc::ServerContext& context, testing::FakeNode::Stream& stream) {
          return serve(context, stream);
        });
  }

  grpc::Status serve(grpc::ServerContext& context, testing::FakeNode::Stream& stream) {
    std::unique_lock lock(mutex_);
    ++received_.opened;
    received_.peer = context.peer();
    lock.unlock();
    v1::MultiplexResponse greeting;
    greeting.mutable_greeting()->set_window(kWindow);
    stream.Write(greeting);
    std::size_t bytes = 0;
    for (v1::MultiplexRequest request; stream.Read(&request);) {
      const std::lock_guard guard(mutex_);
      bytes += request.ByteSizeLong();
      received_.largest_stream = std::max(received_.largest_stream, bytes);
      for (const std::uint32_t tag : request.cancel()) received_.cancelled.push_back(tag);
      v1::MultiplexResponse response;
      for (const auto& operation : request.operations())
        // This status claims "not applied", which must not be believed of the operations.
        if (!answer(operation, response))
          return testing::packed(testing::failure(grpc::UNAVAILABLE, "broken"));
      if (response.ByteSizeLong() > 0) stream.Write(response);
    }
    lock.lock();
    ++received_.ended;
    return grpc::Status::OK;
  }

  // "hold" gets no result until "release" arrives. Returns false for the first "break".
  bool answer(const v1::MultiplexRequest::Operation& operation, v1::MultiplexResponse& response) {
    const std::string& key = operation.has_get() ? operation.get().key() : operation.put().key();
    const bool is_new = received_.keys.insert(key).second;
    const auto result_for = [&](const v1::MultiplexRequest::Operation& answered) {
      auto* result = response.add_results();
      result->set_tag(answered.tag());
      result->mutable_write()->set_token(answered.put().value());
      result->mutable_write()->set_session(answered.put().session() + "+");
      if (answered.has_get()) result->mutable_get()->add_values(answered.get().key());
      return result;
    };
    if (key == "break" && is_new) return false;
    if (key == "hold" && !received_.keys.contains("break")) {
      received_.held.push_back(operation);
    } else if (key == "drain" && is_new) {
      response.mutable_drain()->set_last_tag(operation.tag() - 1);
    } else if (key == "forbidden") {
      *result_for(operation)->mutable_failure() = testing::failure(grpc::PERMISSION_DENIED, "no");
    } else if (key == "large" || key == "limited") {
      v1::Failure& failure = *result_for(operation)->mutable_failure();
      failure = testing::failure(grpc::RESOURCE_EXHAUSTED, key);
      failure.set_left_out(key == "large");
      failure.set_retry_after_ms(key == "limited" ? 50'000 : 0);
    } else {
      result_for(operation);
    }
    if (key == "release" || key == "drain")
      for (const auto& held : std::exchange(received_.held, {})) result_for(held);
    return true;
  }

  Received received() {
    const std::lock_guard lock(mutex_);
    return received_;
  }

  static bool comes_true(const std::function<bool()>& condition) {
    const auto until = std::chrono::steady_clock::now() + kPatience;
    while (std::chrono::steady_clock::now() < until) {
      if (condition()) return true;
      testing::pause_before_next_look();
    }
    return false;
  }

  // Returns the client once its stream is open.
  static std::unique_ptr<Client> streaming(std::unique_ptr<Client> client) {
    EXPECT_TRUE(comes_true([&] {
      return client->get("k", {.timeout = kPatience}).ok() && client->counters().streamed > 0;
    }));
    return client;
  }
  std::unique_ptr<Client> created() { return streaming(testing::client_of({node_.address()})); }
  std::unique_ptr<Client> connected() {
    return streaming(Client::connect(node_.address(), {.timeout = kPatience}).value());
  }

  // Returns once the node holds all of these puts.
  Puts hold(Async& async, std::size_t count) {
    Puts puts(count);
    for (std::size_t i = 0; i < count; ++i)
      puts[i] = async.put("hold", std::to_string(i), patient_);
    EXPECT_TRUE(comes_true([&] { return received().held.size() == count; }));
    return puts;
  }

  const WriteOptions patient_{.timeout = kPatience};
  std::mutex mutex_;
  Received received_;
  testing::FakeCluster cluster_{1};
  testing::FakeNode& node_ = cluster_.node(0);
};

TEST_F(SharedStream, EachOperationHasItsOwnOutcomeAndDelaysNoOther) {
  const auto client = connected();
  Async async(*client, {.requests = 1});
  Puts held = hold(async, 20);
  EXPECT_EQ(async.get("other", {.timeout = kPatience}).get()->values.at(0), "other");
  EXPECT_EQ(client->put("forbidden", "", patient_).failure().code,
            absl::StatusCode::kPermissionDenied);
  EXPECT_EQ(async.put("limited", "", patient_).get().failure().retry_after, milliseconds(50'000));
  Session session{"seen"};
  ASSERT_TRUE(async.put("release", "", {.timeout = kPatience, .session = &session}).get().ok());
  EXPECT_EQ(session.bytes, "seen+");
  for (std::size_t i = 0; i < held.size(); ++i) EXPECT_EQ(held[i].get()->token, std::to_string(i));
  EXPECT_EQ(node_.calls("Put") + node_.calls("Batch"), 0);
  EXPECT_EQ(received().opened, 1U);
}

TEST_F(SharedStream, AFunctionThatGetsAnAnswerMayCallTheClient) {
  const auto client = created();
  std::promise<bool> written;
  Async async(*client);
  async.get("k", {}, [&](const Result<GetResult>&) {
    written.set_value(client->put("k", "v", patient_).ok());
  });
  EXPECT_TRUE(written.get_future().get());
}

TEST_F(SharedStream, AWriteThatTimesOutIsCancelledAndASilentStreamIsReset) {
  const auto client = created();
  const Failure failure = client->put("hold", "", {.timeout = milliseconds(300)}).failure();
  EXPECT_EQ(failure.code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(failure.outcome, Outcome::kUnknown);
  ASSERT_TRUE(comes_true([&] { return received().ended == 1; }));
  EXPECT_THAT(received().cancelled, ::testing::ElementsAre(received().held.at(0).tag()));
  EXPECT_LE(received().held.at(0).timeout_ms(), 300U);
}

TEST_F(SharedStream, WritesBeyondTheWindowStayInTheClientAndAreNotApplied) {
  testing::Tunnel tunnel(node_.address());
  const auto client = streaming(testing::client_of({tunnel.address()}));
  Async async(*client);
  Puts sent = hold(async, kWindow);
  auto unsent = async.put("unsent", "", patient_);
  const Failure expired = client->put("expired", "", {.timeout = milliseconds(50)}).failure();
  EXPECT_EQ(expired.code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(expired.outcome, Outcome::kNotApplied);
  tunnel.cut();
  for (auto& put : sent) EXPECT_EQ(put.get().failure().outcome, Outcome::kUnknown);
  EXPECT_EQ(unsent.get().failure().outcome, Outcome::kNotApplied);
  EXPECT_THAT(received().keys, ::testing::ElementsAre("hold", "k"));
}

TEST_F(SharedStream, AWriteWithoutAnIdIsNotRepeatedAfterABreak) {
  EXPECT_EQ(created()->put("break", "", patient_).failure().outcome, Outcome::kUnknown);
  EXPECT_EQ(node_.calls("Put"), 0);
}

TEST_F(SharedStream, ARetryKeepsItsIdAndIsNoFirstAttempt) {
  const auto client = created();
  ASSERT_TRUE(
      client->put("break", "", {.timeout = kPatience, .request_id = "id", .first_attempt = true})
          .ok());
  EXPECT_EQ(node_.last_put().request_id(), "id");
  EXPECT_FALSE(node_.last_put().first_attempt());
}

TEST_F(SharedStream, AnAsynchronousRetryKeepsItsIdAndItsUnknownOutcome) {
  const auto client = connected();
  node_.set_hook(
      [](const std::string& method, grpc::ServerContext&) -> std::optional<grpc::Status> {
        if (method != "Put") return std::nullopt;
        return testing::packed(testing::failure(grpc::PERMISSION_DENIED, "no"));
      });
  Async async(*client);
  Puts held = hold(async, 1);
  const v1::PutRequest first = received().held.at(0).put();
  EXPECT_TRUE(first.first_attempt());
  ASSERT_TRUE(client->get("break", {.timeout = kPatience}).ok());
  EXPECT_EQ(held[0].get().failure().outcome, Outcome::kUnknown);
  EXPECT_EQ(node_.last_put().request_id(), first.request_id());
  EXPECT_FALSE(node_.last_put().first_attempt());
}

TEST_F(SharedStream, ABreakCountsOnceAgainstTheNodeAndTheRetryBudget) {
  const auto client = connected();
  Async async(*client);
  Puts held = hold(async, 50);
  EXPECT_TRUE(client->put("break", "", patient_).ok());
  for (auto& put : held) EXPECT_TRUE(put.get().ok());
  EXPECT_EQ(client->counters().nodes.at(0).failures, 1U);
}

TEST_F(SharedStream, ADrainingNodeAnswersWhatItAcceptedAndTheRestMovesOn) {
  testing::FakeNode other;
  const auto client = streaming(testing::client_of({node_.address(), other.address()}));
  Async async(*client);
  Puts held = hold(async, 1);
  EXPECT_TRUE(client->put("drain", "v", patient_).ok());
  EXPECT_TRUE(held[0].get().ok());
  EXPECT_THAT(other.store().all(), ::testing::ElementsAre(::testing::Pair("drain", "v")));
}

TEST_F(SharedStream, LargeValuesUseAnotherConnection) {
  const auto client = created();
  node_.set_hook([this](const std::string&, grpc::ServerContext& context) {
    EXPECT_NE(context.peer(), received().peer);
    return std::nullopt;
  });
  const std::string value(70'000, 'x');
  ASSERT_TRUE(client->put("large", value, patient_).ok());
  EXPECT_EQ(node_.calls("Put"), 1);
  EXPECT_EQ(client->get("large", {.timeout = kPatience})->values.at(0), value);
  EXPECT_EQ(Async(*client).get("large", {.timeout = kPatience}).get()->values.at(0), value);
}

TEST_F(SharedStream, IsRenewedBeforeAProxyWouldResetIt) {
  const auto client = created();
  ASSERT_TRUE(comes_true([&] {
    EXPECT_TRUE(client->put("k", std::string(60'000, 'x'), patient_).ok());
    return received().ended >= 3;
  }));
  EXPECT_LT(received().largest_stream, 1U << 20);
}

TEST_F(SharedStream, ALateGetIsHedged) {
  testing::FakeCluster pair(2);
  pair.node(0).set_multiplex_hook(
      [this](grpc::ServerContext& context, testing::FakeNode::Stream& stream) {
        return serve(context, stream);
      });
  const auto client = streaming(
      Client::connect(pair.addresses(),
                      {.timeout = kPatience, .balancing = Balancing::kRoundRobin, .hedges = 1})
          .value());
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(client->get("k", {.timeout = kPatience}).ok());
  ASSERT_TRUE(comes_true([&] {
    EXPECT_TRUE(client->get("hold", {.timeout = kPatience}).ok());
    return !received().held.empty();
  }));
  EXPECT_GT(client->counters().hedges_won, 0U);
  EXPECT_EQ(client->counters().repetitions, 0U);
}

TEST_F(SharedStream, NothingIsSentBeforeTheGreeting) {
  const auto opened = std::make_shared<std::atomic<bool>>(false);
  node_.set_multiplex_hook([opened](grpc::ServerContext&, testing::FakeNode::Stream& stream) {
    *opened = true;
    v1::MultiplexRequest request;
    EXPECT_FALSE(stream.Read(&request));
    return grpc::Status::OK;
  });
  const auto client = testing::client_of({node_.address()});
  ASSERT_TRUE(comes_true([&] { return client->put("k", "v", patient_).ok() && *opened; }));
  EXPECT_TRUE(client->put("k", "v", patient_).ok());
  EXPECT_EQ(client->counters().streamed, 0U);
}

TEST_F(SharedStream, UnaryOnlyOpensNone) {
  for (const auto& client :
       {Client::create({.endpoints = {node_.address()}, .unary_only = true}).value(),
        Client::connect(node_.address(), {.timeout = kPatience, .unary_only = true}).value()})
    for (int i = 0; i < 50; ++i) ASSERT_TRUE(client->put("k", "v", patient_).ok());
  EXPECT_EQ(node_.calls("Put"), 100);
  EXPECT_EQ(received().opened, 0U);
}

}  // namespace
}  // namespace kv::client::stream_test
