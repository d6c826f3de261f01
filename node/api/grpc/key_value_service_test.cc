// The API as clients meet it: through gRPC, down to real shards.
#include "node/api/grpc/key_value_service.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <numeric>

#include "node/api/grpc/testing/service_in_process.h"
#include "node/base/limits.h"
#include "node/coordinator/validate.h"
#include "node/storage/keys.h"

namespace kv::key_value_service_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::IsEmpty;

v1::PutRequest put_of(const std::string& key, const std::string& value,
                      const std::string& token = "") {
  v1::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  request.set_token(token);
  return request;
}

v1::DeleteRequest delete_of(const std::string& key) {
  v1::DeleteRequest request;
  request.set_key(key);
  return request;
}

v1::GetRequest get_of(const std::string& key) {
  v1::GetRequest request;
  request.set_key(key);
  return request;
}

// A refusal: its code, a part of its text, and the certainty that nothing was written.
void expect_refused(const grpc::Status& status, grpc::StatusCode code, const std::string& text) {
  EXPECT_EQ(status.error_code(), code) << text << ": " << status.error_message();
  EXPECT_THAT(status.error_message(), HasSubstr(text));
  const v1::Failure failure = failure_of(status);
  EXPECT_EQ(failure.code(), static_cast<int>(code)) << text;
  EXPECT_EQ(failure.message(), status.error_message());
  EXPECT_EQ(failure.outcome(), v1::Failure::NOT_APPLIED) << text;
  EXPECT_FALSE(failure.has_dot()) << text;
}

void expect_invalid(const grpc::Status& status, const std::string& text) {
  expect_refused(status, grpc::StatusCode::INVALID_ARGUMENT, text);
}

std::vector<std::string> keys_of(const std::vector<v1::ScanResponse>& pages) {
  std::vector<std::string> keys;
  for (const auto& page : pages)
    for (const auto& entry : page.entries()) keys.push_back(entry.key());
  return keys;
}

TEST(Conditions, DecideAtTheReplicaThatCoordinatesTheWrite) {
  ServiceInProcess service;
  v1::PutRequest put = put_of("k", "first");
  put.set_condition(v1::IF_ABSENT);
  EXPECT_TRUE(service.put(put).first.ok());
  put.set_value("second");
  expect_refused(service.put(put).first, grpc::StatusCode::ALREADY_EXISTS, "the key has a value");

  const std::string token = service.get(get_of("k")).second.token();
  put = put_of("k", "changed", token);
  put.set_condition(v1::IF_CURRENT);
  EXPECT_TRUE(service.put(put).first.ok());
  put.set_value("too late");
  expect_refused(service.put(put).first, grpc::StatusCode::ABORTED, "the key has changed");
  v1::DeleteRequest del = delete_of("k");
  del.set_token(token);
  del.set_condition(v1::IF_CURRENT);
  expect_refused(service.del(del).first, grpc::StatusCode::ABORTED, "read it again");
  EXPECT_EQ(service.get(get_of("k")).second.values(0), "changed");
  put.set_token("");
  expect_invalid(service.put(put).first, "needs a token");
}

// ---- One key ----------------------------------------------------------------------------------------------------------

TEST(KeyValueService, PutGetAndDelete) {
  ServiceInProcess service;
  const auto [put, written] = service.put(put_of("k", "v"));
  ASSERT_TRUE(put.ok()) << put.error_message();
  EXPECT_EQ(written.acks(), 1U);
  EXPECT_EQ(written.coordinator(), "n1");
  EXPECT_EQ(written.dot().counter(), 1U);
  const auto [get, found] = service.get(get_of("k"));
  ASSERT_TRUE(get.ok()) << get.error_message();
  EXPECT_THAT(found.values(), testing::ElementsAre("v"));
  EXPECT_THAT(found.replicas(), testing::ElementsAre("n1"));
  EXPECT_TRUE(found.agreed());
  ASSERT_EQ(found.dots_size(), 1);
  EXPECT_EQ(found.dots(0).SerializeAsString(), written.dot().SerializeAsString());

  const auto [del, deleted] = service.del(delete_of("k"));
  ASSERT_TRUE(del.ok()) << del.error_message();
  EXPECT_EQ(deleted.dot().counter(), 2U) << "a write like any other";
  const auto [again, gone] = service.get(get_of("k"));
  EXPECT_TRUE(again.ok()) << "absence is no error";
  EXPECT_THAT(gone.values(), IsEmpty());
  EXPECT_TRUE(service.del(delete_of("never written")).first.ok());
}

TEST(KeyValueService, TokensOfReadsAndWritesAreTakenForTheirKeyOnly) {
  ServiceInProcess service;
  const std::string of_write = service.put(put_of("k", "1")).second.token();
  EXPECT_TRUE(service.put(put_of("k", "2", of_write)).first.ok());
  const std::string of_read = service.get(get_of("k")).second.token();
  EXPECT_TRUE(service.put(put_of("k", "3", of_read)).first.ok());
  expect_invalid(service.put(put_of("other", "x", of_read)).first, "another bucket or key");
  v1::DeleteRequest del = delete_of("other");
  del.set_token(of_read);
  expect_invalid(service.del(del).first, "another bucket or key");
  expect_invalid(service.put(put_of("k", "x", "rubbish")).first, "token");
  EXPECT_THAT(service.get(get_of("k")).second.values(), testing::ElementsAre("3"));
}

TEST(KeyValueService, ARequestIdMakesAttemptsOneWrite) {
  ServiceInProcess service;
  v1::PutRequest put = put_of("k", "v");
  put.set_request_id("id");
  put.set_condition(v1::IF_ABSENT);
  const auto first = service.put(put);
  ASSERT_TRUE(first.first.ok()) << first.first.error_message();
  const auto again = service.put(put);
  ASSERT_TRUE(again.first.ok()) << again.first.error_message();
  EXPECT_EQ(again.second.dot().counter(), first.second.dot().counter());
  EXPECT_EQ(again.second.token(), first.second.token());
  put.set_value("w");
  expect_invalid(service.put(put).first, "a new write needs a new id");
  put.set_request_id(std::string(65, 'x'));
  expect_invalid(service.put(put).first, "request id of 65 bytes; the limit is 64");

  v1::DeleteRequest del;
  del.set_key("k");
  del.set_request_id("gone");
  const std::uint64_t deleted = service.del(del).second.dot().counter();
  EXPECT_EQ(service.del(del).second.dot().counter(), deleted);
}

TEST(KeyValueService, EveryLimitIsNamedAndWhatExceedsItChangesNothing) {
  ServiceInProcess service;
  const std::string longest(kMaxKeyBytes, 'k');
  const std::string largest(kMaxValueBytes, 'v');
  expect_invalid(service.put(put_of("", "v")).first, "empty key; it has 1 to 4096 bytes");
  expect_invalid(service.put(put_of(longest + "k", "v")).first,
                 "key of 4097 bytes; the limit is 4096");
  expect_invalid(service.get(get_of(longest + "k")).first, "key of 4097 bytes; the limit is 4096");
  expect_invalid(service.get(get_of("")).first, "empty key");
  expect_invalid(service.del(delete_of(longest + "k")).first, "the limit is 4096");
  expect_invalid(service.put(put_of("k", largest + "v")).first,
                 "value of 4194305 bytes; the limit is 4194304");
  expect_invalid(service.put(put_of("k", "v", std::string(kMaxTokenBytes + 1, 't'))).first,
                 "token of 65537 bytes; the limit is 65536");
  v1::PutRequest put = put_of("k", "v");
  put.set_bucket("nowhere");
  expect_refused(service.put(put).first, grpc::StatusCode::NOT_FOUND,
                 "there is no bucket \"nowhere\"; `kv bucket ls` lists them");
  put.set_bucket(std::string(kMaxBucketBytes + 1, 'b'));
  expect_invalid(service.put(put).first, "bucket name of 129 bytes; the limit is 128");
  EXPECT_THAT(keys_of(service.scan({}).second), IsEmpty());

  EXPECT_TRUE(service.put(put_of(longest, largest)).first.ok()) << "both at their limits";
  EXPECT_EQ(service.get(get_of(longest)).second.values(0), largest);
}

// ---- Deadlines --------------------------------------------------------------------------------------------------------

// A client's own deadline would race with the node's answer. admission_test.cc checks their distance.
constexpr std::int64_t kNoDeadline = -1;

TEST(KeyValueService, AWriteThatIsNotConfirmedInTimeHasAnUnknownOutcome) {
  ServiceInProcess service(3);
  service.set_all_peers_up();
  const auto [status, response] = service.put(put_of("k", "v"), kNoDeadline);
  EXPECT_EQ(status.error_code(), grpc::StatusCode::DEADLINE_EXCEEDED);
  EXPECT_THAT(status.error_message(),
              AllOf(HasSubstr("only 1 of the 2 replicas"), HasSubstr("it may still take effect")));
  const v1::Failure failure = failure_of(status);
  EXPECT_EQ(failure.outcome(), v1::Failure::UNKNOWN);
  EXPECT_EQ(failure.dot().counter(), 1U);
  // The token is the write's: what it supersedes is that write.
  v1::PutRequest again = put_of("k", "w", failure.token());
  again.set_level(v1::LEVEL_ONE);
  EXPECT_TRUE(service.put(again).first.ok());

  const grpc::Status read = service.get(get_of("k"), kNoDeadline).first;
  expect_refused(read, grpc::StatusCode::DEADLINE_EXCEEDED,
                 "only 1 of the 2 replicas that QUORUM needs answered in time");
}

// The token of such a write is longer than the metadata that gRPC's clients take by default.
TEST(KeyValueService, AnUnknownOutcomeNamesItsDotHoweverLongItsTokenIs) {
  ServiceInProcess service(3);
  service.set_all_peers_up();
  Token seen;
  for (std::uint64_t actor = 1; actor <= 2000; ++actor) seen.context.add({Actor{actor << 40}, 1});
  const std::string token = make_token(seen, storage::storage_key(storage::default_bucket(), "k"));
  ASSERT_GT(token.size(), 8192U);
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_MAX_METADATA_SIZE, 1 << 18);
  const auto patient = v1::KeyValue::NewStub(
      grpc::CreateCustomChannel(service.address(), grpc::InsecureChannelCredentials(), arguments));
  const auto failure = [&](v1::KeyValue::Stub& stub, bool says_so) {
    grpc::ClientContext context;
    if (says_so) context.AddMetadata("kv-max-metadata-bytes", "262144");
    v1::WriteResponse response;
    const grpc::Status status = stub.Put(&context, put_of("k", "v", token), &response);
    EXPECT_EQ(status.error_code(), grpc::StatusCode::DEADLINE_EXCEEDED) << status.error_message();
    return failure_of(status);
  };
  const v1::Failure of_any_client = failure(service.stub(), false);
  EXPECT_EQ(of_any_client.outcome(), v1::Failure::UNKNOWN);
  EXPECT_GT(of_any_client.dot().counter(), 0U);
  EXPECT_EQ(of_any_client.token(), "");
  const v1::Failure whole = failure(*patient, true);
  EXPECT_GT(whole.dot().counter(), 0U);
  EXPECT_GT(whole.token().size(), token.size());
}

TEST(KeyValueService, WithoutADeadlineTwoSecondsAreMeant) {
  ServiceInProcess service(3);
  service.set_all_peers_up();
  const auto started = std::chrono::steady_clock::now();
  const grpc::Status status = service.put(put_of("k", "v"), kNoDeadline).first;
  const auto taken = std::chrono::steady_clock::now() - started;
  EXPECT_EQ(status.error_code(), grpc::StatusCode::DEADLINE_EXCEEDED);
  EXPECT_GT(taken, std::chrono::milliseconds(1500));
  EXPECT_LT(taken, std::chrono::seconds(30));
}

TEST(KeyValueService, ADeadlineBeyondTheLimitIsAccepted) {
  ServiceInProcess service;
  constexpr std::int64_t kLongMs = kMaxDeadlineMs + 60'000;
  EXPECT_TRUE(service.put(put_of("k", "v"), kLongMs).first.ok());
  EXPECT_THAT(service.get(get_of("k"), kLongMs).second.values(), testing::ElementsAre("v"));
  EXPECT_TRUE(service.scan({}, kLongMs).first.ok());
}

TEST(KeyValueService, TooFewReplicasAreNamedAndAnUnspecifiedLevelIsQuorum) {
  ServiceInProcess service(3);
  v1::PutRequest put = put_of("k", "v");
  for (const int level : {0, 2}) {
    put.set_level(static_cast<v1::Level>(level));
    expect_refused(service.put(put).first, grpc::StatusCode::UNAVAILABLE,
                   "QUORUM needs 2 of the key's 3 replicas");
  }
  put.set_level(v1::LEVEL_ALL);
  expect_refused(service.put(put).first, grpc::StatusCode::UNAVAILABLE,
                 "ALL needs 3 of the key's 3 replicas");
  expect_refused(service.get(get_of("k")).first, grpc::StatusCode::UNAVAILABLE, "QUORUM needs 2");
}

template <typename Request>
Request at_unknown_level(Request request) {
  request.set_level(static_cast<v1::Level>(77));
  return request;
}

TEST(KeyValueService, AnUnknownLevelDurabilityOrConditionIsRejected) {
  ServiceInProcess service;
  const std::string level =
      "knows no consistency level 77: use LEVEL_ONE, LEVEL_QUORUM, LEVEL_ALL, LEVEL_LOCAL, or "
      "upgrade the node";
  expect_invalid(service.put(at_unknown_level(put_of("k", "v"))).first, level);
  expect_invalid(service.get(at_unknown_level(get_of("k"))).first, level);
  expect_invalid(service.del(at_unknown_level(delete_of("k"))).first, level);
  expect_invalid(service.update(at_unknown_level(v1::UpdateRequest())).first, level);
  expect_invalid(service.scan(at_unknown_level(v1::ScanRequest())).first, level);
  grpc::ClientContext context;
  v1::ListBucketsResponse buckets;
  expect_invalid(
      service.admin().ListBuckets(&context, at_unknown_level(v1::ListBucketsRequest()), &buckets),
      level);

  v1::PutRequest durable = put_of("k", "v");
  durable.set_durability(static_cast<v1::Durability>(3));
  expect_invalid(service.put(durable).first, "knows no durability 3: use DURABILITY_OS");
  v1::PutRequest conditional = put_of("k", "v");
  conditional.set_condition(static_cast<v1::Condition>(-1));
  expect_invalid(service.put(conditional).first, "knows no condition -1: use IF_ABSENT");

  v1::BatchRequest batch;
  *batch.add_operations()->mutable_put() = at_unknown_level(put_of("k", "v"));
  *batch.add_operations()->mutable_put() = put_of("other", "v");
  *batch.add_operations()->mutable_put() = durable;
  const v1::BatchResponse answers = service.batch(batch).second;
  ASSERT_EQ(answers.results_size(), 3);
  EXPECT_THAT(answers.results(0).failure().message(), HasSubstr(level));
  EXPECT_EQ(answers.results(1).write().acks(), 1U);
  EXPECT_THAT(answers.results(2).failure().message(), HasSubstr("knows no durability 3"));
  EXPECT_THAT(service.get(get_of("k")).second.values(), IsEmpty());
}

// ---- Overload ---------------------------------------------------------------------------------------------------------

TEST(KeyValueService, AFullQueueIsAnAnswerThatMayBeTriedAgain) {
  Shard::Options options;
  options.max_queued_requests = 0;
  ServiceInProcess service(1, options);
  constexpr auto kCode = grpc::StatusCode::RESOURCE_EXHAUSTED;
  const std::string text = "the node's request queue is full; not applied, try again later";
  expect_refused(service.put(put_of("k", "v")).first, kCode, text);
  expect_refused(service.del(delete_of("k")).first, kCode, text);
  expect_refused(service.get(get_of("k")).first, kCode, text);
  expect_refused(service.scan({}).first, kCode, text);
  v1::BatchRequest request;
  *request.add_operations()->mutable_put() = put_of("k", "v");
  *request.add_operations()->mutable_get() = get_of("k");
  const auto [status, response] = service.batch(request);
  EXPECT_TRUE(status.ok()) << "each operation has an answer of its own";
  ASSERT_EQ(response.results_size(), 2);
  for (const auto& result : response.results()) {
    EXPECT_EQ(result.failure().code(), static_cast<int>(kCode));
    EXPECT_EQ(result.failure().message(), text);
    EXPECT_EQ(result.failure().outcome(), v1::Failure::NOT_APPLIED);
  }
}

TEST(KeyValueService, TooManyRequestsUnderWayAreAnAnswer) {
  Shard::Options options;
  options.core.max_pending = 0;
  ServiceInProcess service(1, options);
  expect_refused(service.put(put_of("k", "v")).first, grpc::StatusCode::RESOURCE_EXHAUSTED,
                 "0 writes are in progress at n1, the limit");
  expect_refused(service.get(get_of("k")).first, grpc::StatusCode::RESOURCE_EXHAUSTED,
                 "0 reads are in progress at n1, the limit");
}

TEST(KeyValueService, AFullDiskIsAnAnswerThatMayBeTriedAgain) {
  ServiceInProcess service;
  storage::MemoryEngine::Faults full;
  full.capacity_bytes = 0;
  service.engine().memory().set_faults(full);
  expect_refused(service.put(put_of("k", "v")).first, grpc::StatusCode::RESOURCE_EXHAUSTED,
                 "disk full");
  service.engine().memory().set_faults({});
  EXPECT_TRUE(service.put(put_of("k", "v")).first.ok());
}

// ---- Batches ----------------------------------------------------------------------------------------------------------

TEST(KeyValueService, ABatchAnswersEachOperationInItsPlace) {
  ServiceInProcess service;
  ASSERT_TRUE(service.put(put_of("there", "before")).first.ok());
  v1::BatchRequest request;
  *request.add_operations()->mutable_get() = get_of("there");
  *request.add_operations()->mutable_put() = put_of("", "x");
  *request.add_operations()->mutable_put() = put_of("new", "y");
  request.add_operations();
  *request.add_operations()->mutable_delete_() = delete_of("absent");
  const auto [status, response] = service.batch(request);
  ASSERT_TRUE(status.ok()) << status.error_message();
  ASSERT_EQ(response.results_size(), 5);
  EXPECT_THAT(response.results(0).get().values(), testing::ElementsAre("before"));
  EXPECT_THAT(response.results(1).failure().message(), HasSubstr("empty key"));
  EXPECT_EQ(response.results(2).write().acks(), 1U);
  EXPECT_EQ(response.results(3).failure().message(), "operation 3 is of no known kind");
  EXPECT_EQ(response.results(3).failure().code(), 3);
  EXPECT_TRUE(response.results(4).has_write());
  EXPECT_THAT(service.get(get_of("new")).second.values(), testing::ElementsAre("y"));
  EXPECT_TRUE(service.batch({}).first.ok());
}

TEST(KeyValueService, ABatchHasLimitsOfItsOwn) {
  ServiceInProcess service;
  v1::BatchRequest many;
  for (std::size_t i = 0; i < kMaxBatchOperations; ++i)
    *many.add_operations()->mutable_put() = put_of("k" + std::to_string(i), "v");
  EXPECT_EQ(service.batch(many).second.results_size(), 1000);
  *many.add_operations()->mutable_get() = get_of("one more");
  expect_invalid(service.batch(many).first, "batch of 1001 operations; the limit is 1000");

  v1::BatchRequest large;
  *large.add_operations()->mutable_put() = put_of("k", std::string(kMaxValueBytes, 'v'));
  const auto [status, alone] = service.batch(large);
  EXPECT_TRUE(status.ok()) << "one operation alone has its own limits";
  EXPECT_TRUE(alone.results(0).has_write());
  *large.add_operations()->mutable_get() = get_of("l");
  expect_invalid(service.batch(large).first,
                 "batch of 4194306 bytes of keys and values; the limit is 4194304");
}

// What every gRPC client takes is 4 MiB. A client that knows nothing of `left_out` is told in words what to do.
TEST(KeyValueService, ABatchAnswersAsManyValuesAsFitIntoOneMessage) {
  ServiceInProcess service;
  v1::BatchRequest all;
  for (int i = 0; i < 6; ++i) {
    const std::string key = "k" + std::to_string(i);
    ASSERT_TRUE(service.put(put_of(key, std::string(1'500'000, 'v'))).first.ok());
    *all.add_operations()->mutable_get() = get_of(key);
  }
  *all.add_operations()->mutable_put() = put_of("small", "v");
  for (int rounds = 1; all.operations_size() > 0; ++rounds) {
    ASSERT_LE(rounds, 6) << "each brings at least one";
    const auto [status, response] = service.batch(all);
    ASSERT_TRUE(status.ok()) << status.error_message();
    EXPECT_LT(response.ByteSizeLong(), 4U << 20);
    v1::BatchRequest rest;
    for (int i = 0; i < all.operations_size(); ++i) {
      const v1::BatchResponse::Result& result = response.results(i);
      if (!result.has_failure()) continue;
      EXPECT_TRUE(result.failure().left_out());
      EXPECT_EQ(result.failure().code(), static_cast<int>(grpc::StatusCode::RESOURCE_EXHAUSTED));
      EXPECT_EQ(result.failure().outcome(), v1::Failure::NOT_APPLIED);
      EXPECT_THAT(result.failure().message(), HasSubstr("read this key again"));
      *rest.add_operations() = all.operations(i);
    }
    EXPECT_LT(rest.operations_size(), all.operations_size());
    all = rest;
  }
  EXPECT_EQ(service.get(get_of("small")).second.values_size(), 1);
}

TEST(KeyValueService, AValueThatFillsAMessageAloneIsAnsweredAlone) {
  ServiceInProcess service;
  const std::string largest(kMaxValueBytes, 'v');
  v1::BatchRequest both;
  for (const char* key : {"a", "b"}) {
    ASSERT_TRUE(service.put(put_of(key, largest)).first.ok());
    *both.add_operations()->mutable_get() = get_of(key);
  }
  const auto [status, response] = service.batch(both);
  ASSERT_TRUE(status.ok()) << status.error_message();
  EXPECT_NE(response.results(0).has_get(), response.results(1).has_get());
}

// ---- Counted requests -------------------------------------------------------------------------------------------------

TEST(CountedRequests, EachCountsOnceWithItsLevelAndHowItEnded) {
  ServiceInProcess service;
  v1::PutRequest put = put_of("key", "value");
  put.set_level(v1::LEVEL_ALL);
  ASSERT_TRUE(service.put(put).first.ok());
  ASSERT_TRUE(service.get(get_of("key")).first.ok());
  EXPECT_FALSE(service.get(get_of("")).first.ok());
  EXPECT_FALSE(service.get(get_of(std::string(5000, 'k'))).first.ok()) << "a key that is too long";
  v1::BatchRequest batch;
  *batch.add_operations()->mutable_put() = put;
  ASSERT_TRUE(service.batch(batch).first.ok());
  ASSERT_TRUE(service.scan({}).first.ok());

  const RequestMeter& meter = service.meter();
  const auto count = [&](RequestKind kind, Level level) {
    const auto requests = meter.latencies(kind, level).requests;
    return std::accumulate(requests.begin(), requests.end(), std::uint64_t{0});
  };
  EXPECT_EQ(count(RequestKind::kPut, Level::kAll), 1U);
  EXPECT_EQ(count(RequestKind::kPut, Level::kQuorum), 0U);
  EXPECT_EQ(count(RequestKind::kGet, Level::kQuorum), 3U);
  EXPECT_EQ(count(RequestKind::kBatch, Level::kAll), 1U);
  EXPECT_EQ(count(RequestKind::kScan, Level::kQuorum), 1U) << "one page";
  EXPECT_EQ(meter.ended(RequestKind::kGet, grpc::StatusCode::OK), 1U);
  EXPECT_EQ(meter.ended(RequestKind::kGet, grpc::StatusCode::INVALID_ARGUMENT), 2U);
}

// ---- Scans ------------------------------------------------------------------------------------------------------------

class Scans : public testing::Test {
 protected:
  static constexpr int kKeys = 40;

  // Keys over all partitions, three of whose pages are full.
  Scans() {
    for (int i = 0; i < kKeys; ++i)
      EXPECT_TRUE(service_.put(put_of(name(i), std::string(80'000, 'v'))).first.ok());
  }

  static std::string name(int i) { return "k" + std::to_string(100 + i); }
  static std::vector<std::string> names(int first, int end) {
    std::vector<std::string> all;
    for (int i = first; i < end; ++i) all.push_back(name(i));
    return all;
  }

  ServiceInProcess service_;
};

TEST_F(Scans, PagesAreInOrderAndBounded) {
  const auto [status, pages] = service_.scan({});
  ASSERT_TRUE(status.ok()) << status.error_message();
  EXPECT_EQ(keys_of(pages), names(0, kKeys));
  EXPECT_GE(pages.size(), 3U);
  for (const auto& page : pages) EXPECT_LE(page.ByteSizeLong(), kMaxScanPageBytes + 100'000);
  const auto& entry = pages.front().entries(0);
  EXPECT_EQ(entry.values(0).size(), 80'000U);
  EXPECT_TRUE(service_.put(put_of(entry.key(), "w", entry.token())).first.ok());
}

TEST_F(Scans, ValuesLargerThanAPageComeAloneAndInOrder) {
  std::vector<std::string> keys = names(0, kKeys);
  for (const int i : {3, 4, 17, 39}) {
    keys.push_back(name(i) + "-large");
    ASSERT_TRUE(service_.put(put_of(keys.back(), std::string(3'000'000, 'v'))).first.ok());
  }
  std::sort(keys.begin(), keys.end());
  const auto [status, pages] = service_.scan({});
  ASSERT_TRUE(status.ok()) << status.error_message();
  EXPECT_EQ(keys_of(pages), keys);
  for (const auto& page : pages) {
    EXPECT_LT(page.ByteSizeLong(), 4U << 20);
    if (page.ByteSizeLong() > 2'000'000) {
      EXPECT_EQ(page.entries_size(), 1);
    }
  }
}

TEST_F(Scans, LimitsAndBoundsHoldAcrossPages) {
  v1::ScanRequest request;
  request.set_limit(30);
  EXPECT_EQ(keys_of(service_.scan(request).second), names(0, 30));
  request.set_start(name(5));
  request.set_end(name(8));
  EXPECT_EQ(keys_of(service_.scan(request).second), names(5, 8));
  request.Clear();
  request.set_prefix("k11");
  EXPECT_EQ(keys_of(service_.scan(request).second), names(10, 20));
  request.set_prefix("nothing");
  EXPECT_THAT(keys_of(service_.scan(request).second), IsEmpty());
}

TEST_F(Scans, BadBoundsAreNamed) {
  const std::string long_key(kMaxKeyBytes + 1, 'k');
  v1::ScanRequest request;
  request.set_start(long_key);
  expect_invalid(service_.scan(request).first, "start of 4097 bytes; the limit is 4096");
  request.Clear();
  request.set_end(long_key);
  expect_invalid(service_.scan(request).first, "end of 4097 bytes");
  request.Clear();
  request.set_prefix(long_key);
  expect_invalid(service_.scan(request).first, "prefix of 4097 bytes");
  request.Clear();
  request.set_bucket("nowhere");
  expect_refused(service_.scan(request).first, grpc::StatusCode::NOT_FOUND, "no bucket");
}

}  // namespace
}  // namespace kv::key_value_service_test
