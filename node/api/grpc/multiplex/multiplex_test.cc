#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <thread>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/api/grpc/multiplex/paused_writes.h"
#include "node/api/grpc/multiplex/result_queue.h"
#include "node/api/grpc/testing/service_in_process.h"
#include "node/service/auth/testing/users.h"

namespace kv::multiplex_test {
namespace {

// A client of the shared stream. Operations are given in protobuf's text format.
class MultiplexClient {
 public:
  using Result = v1::MultiplexResponse::Result;

  explicit MultiplexClient(ServiceInProcess& node, const std::string& login = "") {
    if (!login.empty()) context.AddMetadata("authorization", "Basic " + absl::Base64Escape(login));
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(50));
    stream = node.stub().Multiplex(&context);
    EXPECT_TRUE(receive());
    window = last.greeting().window();
  }

  // Adds an operation to the next message, and returns its tag.
  std::uint32_t add(const std::string& text, std::uint32_t timeout_ms = 60'000) {
    v1::MultiplexRequest::Operation& operation = *next.add_operations();
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &operation));
    operation.set_tag(++last_tag);
    operation.set_timeout_ms(timeout_ms);
    return last_tag;
  }
  bool send() { return stream->Write(std::exchange(next, {})); }
  bool receive() {
    if (!stream->Read(&last)) return false;
    for (const Result& result : last.results())
      EXPECT_TRUE(results.emplace(result.tag(), result).second) << "a second result";
    return true;
  }
  const Result& await(std::uint32_t tag) {
    while (!results.contains(tag) && receive()) continue;
    return results.at(tag);
  }
  const Result& run(const std::string& text, std::uint32_t timeout_ms = 60'000) {
    const std::uint32_t tag = add(text, timeout_ms);
    send();
    return await(tag);
  }
  int code_of(const std::string& text) { return run(text).failure().code(); }
  grpc::StatusCode end() {
    while (receive()) continue;
    return stream->Finish().error_code();
  }

  grpc::ClientContext context;
  std::unique_ptr<grpc::ClientReaderWriter<v1::MultiplexRequest, v1::MultiplexResponse>> stream;
  std::uint32_t window = 0;
  std::uint32_t last_tag = 0;
  v1::MultiplexRequest next;
  v1::MultiplexResponse last;
  std::map<std::uint32_t, Result> results;
};

// It waits while the test holds the engine's syncs.
constexpr char kSyncedPut[] = "put {key: 'synced' durability: DURABILITY_DISK}";

TEST(Multiplex, RunsAndMetersEveryKindOfOperationAndSurvivesRejections) {
  ServiceInProcess node;
  ASSERT_TRUE(node.create_bucket("c", "counter").first.ok());
  MultiplexClient client(node);
  EXPECT_EQ(node.meter().streams().open, 1U);
  EXPECT_EQ(client.code_of(""), grpc::INVALID_ARGUMENT);
  EXPECT_EQ(client.code_of("get {key: 'k' level: 9}"), grpc::INVALID_ARGUMENT);
  EXPECT_EQ(client.code_of("get {bucket: 'none' key: 'k'}"), grpc::NOT_FOUND);
  EXPECT_TRUE(client.run("get {key: 'k'}", 60'001).has_get());
  EXPECT_TRUE(client.run("put {key: 'k' value: 'v'}").has_write());
  EXPECT_THAT(client.run("get {key: 'k'}").get().values(), testing::ElementsAre("v"));
  EXPECT_TRUE(client.run("delete {key: 'k'}").has_write());
  EXPECT_THAT(client.run("get {key: 'k'}").get().values(), testing::IsEmpty());
  EXPECT_TRUE(client.run("update {bucket: 'c' key: 'n' add: 3}").has_write());
  EXPECT_THAT(client.run("get {bucket: 'c' key: 'n'}").get().values(), testing::ElementsAre("3"));
  EXPECT_EQ(node.meter().ended(RequestKind::kGet, grpc::OK), 4U);
  EXPECT_EQ(node.meter().streams().operations, 10U);
}

TEST(Multiplex, EachOperationHasItsOwnTimeoutAndDelaysNoOther) {
  ServiceInProcess node;
  MultiplexClient client(node);
  ASSERT_TRUE(client.run(kSyncedPut).has_write());
  node.engine().syncs().hold();
  const std::uint32_t patient = client.add(kSyncedPut);
  const std::uint32_t hasty = client.add(kSyncedPut, 500);
  EXPECT_TRUE(client.run("get {key: 'other'}").has_get());
  EXPECT_EQ(client.await(hasty).failure().code(), grpc::DEADLINE_EXCEEDED);
  EXPECT_FALSE(client.results.contains(patient));
  client.stream->WritesDone();
  node.engine().syncs().open();
  EXPECT_TRUE(client.await(patient).has_write());
  EXPECT_EQ(client.end(), grpc::OK);
}

TEST(Multiplex, AfterAPauseCancelledAndExpiredWritesAreNotApplied) {
  ServiceInProcess node;
  node.set_was_paused();
  MultiplexClient client(node);
  const std::uint32_t cancelled = client.add("put {key: 'k' value: 'abandoned'}");
  const std::uint32_t expired =
      client.add("put {key: 'k' value: 'late'}", PauseDetector::kWaitMs / 2);
  client.next.add_cancel(cancelled);
  client.next.add_cancel(999);
  EXPECT_TRUE(client.run("put {key: 'wanted'}").has_write());
  for (const std::uint32_t tag : {cancelled, expired}) {
    EXPECT_EQ(client.await(tag).failure().code(),
              tag == expired ? grpc::UNAVAILABLE : grpc::CANCELLED);
    EXPECT_EQ(client.await(tag).failure().outcome(), v1::Failure::NOT_APPLIED);
  }
  EXPECT_THAT(client.run("get {key: 'k'}").get().values(), testing::IsEmpty());
}

TEST(Multiplex, RightsAndRatesAreCheckedForEachOperation) {
  ServiceInProcess node(1, {}, {}, auth::Authorizer::Options{.has_tls = true});
  const auto set = [&](const std::string& name, const std::string& rights) {
    ASSERT_EQ(as_admin(node.authorizer(), auth::set_user, auth::user_with(name, rights)),
              absl::StatusCode::kOk);
  };
  set("root", "admin");
  set("ada", "w=default/a r=default/b");
  ASSERT_EQ(auth::require_login(node.authorizer()), absl::StatusCode::kOk);
  for (const char* login : {"", "ada:wrong"})
    EXPECT_EQ(MultiplexClient(node, login).code_of("get {key: 'a'}"), grpc::UNAUTHENTICATED);
  MultiplexClient client(node, "ada:secret");
  for (const char* text :
       {"get {key: 'c'}", "put {key: 'b'}", "delete {key: 'b'}", "update {key: 'b' add: 1}"})
    EXPECT_EQ(client.code_of(text), grpc::PERMISSION_DENIED) << text;
  EXPECT_EQ(client.code_of("put {key: 'a'}"), grpc::OK);

  set("ada", "r=default rate=1");
  EXPECT_EQ(client.code_of("put {key: 'a'}"), grpc::PERMISSION_DENIED);
  const std::uint32_t first = client.last_tag + 1;
  for (int i = 0; i < 128; ++i) client.add("get {key: 'a'}");
  client.send();
  int limited = 0;
  for (std::uint32_t tag = first; tag <= client.last_tag; ++tag)
    if (client.await(tag).failure().retry_after_ms() > 0) ++limited;
  EXPECT_GT(limited, 64);
  EXPECT_LT(limited, 128);

  ASSERT_EQ(auth::remove_named(node.authorizer(), "ada"), absl::StatusCode::kOk);
  EXPECT_EQ(client.code_of("get {key: 'a'}"), grpc::UNAUTHENTICATED);
}

TEST(Multiplex, AnOperationBeyondTheWindowIsRejected) {
  ServiceInProcess node;
  MultiplexClient client(node);
  node.engine().syncs().hold();
  while (client.last_tag < client.window)
    if (client.add(kSyncedPut) % 128 == 0) client.send();
  EXPECT_EQ(client.code_of("get {key: 'k'}"), grpc::RESOURCE_EXHAUSTED);
  node.engine().syncs().open();
  for (std::uint32_t tag = 1; tag <= client.window; ++tag)
    ASSERT_TRUE(client.await(tag).has_write());
  EXPECT_EQ(client.code_of("get {key: 'k'}"), grpc::OK);
}

TEST(Multiplex, AClientThatReadsNoResultsLosesItsStream) {
  ServiceInProcess node;
  MultiplexClient client(node);
  ASSERT_TRUE(client.run(absl::StrCat("put {key: 'k' value: '", std::string(60'000, 'v'), "'}"))
                  .has_write());
  do {
    for (int i = 0; i < 128; ++i) client.add("get {key: 'k'}");
  } while (client.send());
  EXPECT_EQ(client.end(), grpc::CANCELLED);
}

TEST(Multiplex, LargeValuesAreLeftToUnaryCalls) {
  ServiceInProcess node;
  MultiplexClient client(node);
  v1::PutRequest put;
  put.set_key("k");
  put.set_value(std::string(70'000, 'v'));
  EXPECT_EQ(client.code_of("put {key: 'k' value: '" + put.value() + "'}"), grpc::INVALID_ARGUMENT);
  ASSERT_TRUE(node.put(put).first.ok());
  EXPECT_TRUE(client.run("get {key: 'k'}").failure().left_out());
}

TEST(Multiplex, AMalformedMessageEndsTheStreamAndNothingOfItRuns) {
  ServiceInProcess node;
  for (const int count : {2, 129}) {
    MultiplexClient client(node);
    for (int i = 0; i < count; ++i) client.add("put {key: 'k'}");
    if (count == 2) client.next.mutable_operations(1)->set_tag(1);
    client.send();
    EXPECT_EQ(client.end(), grpc::INVALID_ARGUMENT);
  }
  EXPECT_EQ(node.meter().ended(RequestKind::kPut, grpc::OK), 0U);
}

TEST(Multiplex, AStoppingNodeAnswersWhatItHasAcceptedAndIgnoresTheRest) {
  ServiceInProcess node;
  MultiplexClient idle(node);
  MultiplexClient client(node);
  node.engine().syncs().hold();
  const std::uint32_t accepted = client.add(kSyncedPut);
  client.run("");  // Its rejection shows that the message has been read.
  std::jthread stopping([&] { node.listener().stop(3'600'000); });
  EXPECT_EQ(idle.end(), grpc::OK);
  EXPECT_TRUE(client.receive());
  EXPECT_EQ(client.last.drain().last_tag(), 2U);
  const std::uint32_t ignored = client.add("put {key: 'k'}");
  client.send();
  node.engine().syncs().open();
  EXPECT_EQ(client.end(), grpc::OK);
  stopping.join();
  EXPECT_TRUE(client.results.at(accepted).has_write());
  EXPECT_FALSE(client.results.contains(ignored));
  EXPECT_EQ(node.meter().ended(RequestKind::kPut, grpc::OK), 1U);
  EXPECT_EQ(node.meter().streams().open, 0U);
}

TEST(PausedWrites, AWriteWaitsForItsTimeAndForTheBacklog) {
  PausedWrites held(3, 100);
  const auto hold_at = [&](std::uint32_t ms) {
    held.hold(ms, after_ms(Instant{}, ms), kNever, [](PausedWrites::Verdict) {});
  };
  const auto released_at = [&](std::int64_t ms) {
    return held.release(after_ms(Instant{}, ms)).size();
  };
  hold_at(0);
  EXPECT_EQ(released_at(98) + released_at(99), 0U);
  held.begin_message(1);
  EXPECT_EQ(released_at(100) + released_at(101), 0U);
  held.end_message();
  EXPECT_EQ(released_at(102), 0U);
  EXPECT_EQ(released_at(103), 1U);
  EXPECT_TRUE(held.is_idle());

  // On a stream that never rests, the operation after a full window proves that the backlog is read.
  hold_at(1000);
  for (int i = 1; i <= 4; ++i) {
    held.begin_message(1);
    held.end_message();
    EXPECT_EQ(released_at(1100 + i), i == 4 ? 1U : 0U);
  }

  // The node pauses again while a write is held.
  hold_at(2000);
  for (const int ms : {2001, 5000, 5099}) EXPECT_EQ(released_at(ms), 0U);
  EXPECT_EQ(released_at(5100), 1U);

  // The backlog outlasts a cancelled write.
  hold_at(6000);
  EXPECT_NE(held.take(6000), nullptr);
  EXPECT_TRUE(held.is_behind());
}

TEST(ResultQueue, BoundsWaitingValuesAndTheSizeOfMessages) {
  ResultQueue queue;
  for (int i = 0; i < 200; ++i) {
    auto result = std::make_unique<ResultQueue::Result>();
    result->mutable_get()->add_values(std::string(60'000, 'v'));
    queue.add(std::move(result));
  }
  int left_out = 0;
  while (!queue.empty()) {
    const v1::MultiplexResponse message = queue.pop().response;
    EXPECT_LT(message.ByteSizeLong(), 1U << 20);
    for (const auto& result : message.results())
      if (result.failure().left_out()) ++left_out;
  }
  EXPECT_EQ(left_out, 130);  // 70 values fill 4 MiB
  EXPECT_EQ(queue.bytes(), 0U);
}

}  // namespace
}  // namespace kv::multiplex_test
