// What a user with a rate limit pays for the time of its gRPC requests.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/api/grpc/testing/service_in_process.h"
#include "node/service/auth/testing/users.h"

namespace kv::time_bills_test {
namespace {

// The shards' CPU clock goes on by `us_per_read_` in each read of a partition.
class TimeBills : public testing::Test {
 protected:
  static constexpr std::uint64_t kPartitions = 4;

  void new_user(int rate) {
    name_ += "a";
    ASSERT_EQ(as_admin(node_.authorizer(), auth::set_user,
                       auth::user_with(name_, absl::StrCat("w=* rate=", rate))),
              absl::StatusCode::kOk);
  }
  void log_in(grpc::ClientContext& context, int seconds = 50) const {
    context.AddMetadata("authorization", "Basic " + absl::Base64Escape(name_ + ":secret"));
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(seconds));
  }
  std::uint64_t charged() {
    v1::StatusResponse status;
    node_.authorizer().fill(&status);
    return status.access().charged_for_time();
  }
  // The status, and the number of keys.
  std::pair<grpc::Status, int> scan(int seconds = 50) {
    grpc::ClientContext context;
    log_in(context, seconds);
    const auto reader = node_.stub().Scan(&context, {});
    int keys = 0;
    for (v1::ScanResponse page; reader->Read(&page);) keys += page.entries_size();
    return {reader->Finish(), keys};
  }
  static v1::PutRequest put_of(const std::string& bucket, const std::string& key,
                               const std::string& value) {
    v1::PutRequest request;
    request.set_bucket(bucket);
    request.set_key(key);
    request.set_value(value);
    return request;
  }
  // Merging "slow" takes milliseconds.
  void make_custom_bucket() {
    v1::Bucket bucket;
    bucket.set_name("custom");
    bucket.set_policy("custom");
    bucket.set_merge(
        "function merge(a, b) if a == 'slow' or b == 'slow' then for i = 1, 3e6 do end end "
        "return a > b and a or b end");
    ASSERT_TRUE(node_.create_bucket(bucket).first.ok());
  }

  Shard::Options options() {
    Shard::Options options;
    options.core.cpu_clock = [this] {
      thread_local std::int64_t us = 0;
      return us += us_per_read_;
    };
    return options;
  }

  std::atomic<std::int64_t> us_per_read_{0};
  std::string name_;
  ServiceInProcess node_{1, options(), {}, auth::Authorizer::Options{.has_tls = true}};
};

TEST_F(TimeBills, AScanCountsByItsTimeAndGetsATenthOfAShardAtAnyRate) {
  new_user(2000);
  ASSERT_TRUE(scan().first.ok());
  EXPECT_EQ(charged(), 0U);
  us_per_read_ = 404'000 / kPartitions;
  ASSERT_TRUE(scan().first.ok());
  EXPECT_EQ(charged(), 4030U);
  new_user(10);
  ASSERT_TRUE(scan().first.ok());
  EXPECT_EQ(charged(), 4030U + 40) << "four seconds of its rate";
}

TEST_F(TimeBills, AScanWaitsBetweenItsPagesUntilItHasPaid) {
  for (const char* key : {"a", "b", "c"})
    ASSERT_TRUE(node_.put(put_of("", key, std::string(1 << 20, 'x'))).first.ok());
  new_user(1000);
  us_per_read_ = 60'000 / kPartitions;
  const auto [whole, keys] = scan();
  EXPECT_TRUE(whole.ok()) << whole.error_message();
  EXPECT_EQ(keys, 3);

  new_user(1000);
  us_per_read_ = 5'000'000 / kPartitions;
  const auto [late, first_keys] = scan(3);
  EXPECT_EQ(late.error_code(), grpc::DEADLINE_EXCEEDED);
  EXPECT_EQ(first_keys, 1);
  EXPECT_GT(failure_of(scan().first).retry_after_ms(), 0U);
}

TEST_F(TimeBills, MergingIsPaidForAndWhatWasAdmittedMeanwhileIsRejected) {
  make_custom_bucket();
  new_user(1);
  v1::BatchRequest batch;
  for (int i = 0; i < 10; ++i)
    *batch.add_operations()->mutable_put() = put_of("custom", absl::StrCat(i), "slow");
  grpc::ClientContext context;
  log_in(context);
  v1::BatchResponse response;
  ASSERT_TRUE(node_.stub().Batch(&context, batch, &response).ok());
  EXPECT_GT(charged(), 0U);
  int applied = 0;
  for (const auto& result : response.results()) {
    applied += result.has_write() ? 1 : 0;
    if (result.has_write()) continue;
    EXPECT_EQ(result.failure().outcome(), v1::Failure::NOT_APPLIED);
    EXPECT_GT(result.failure().retry_after_ms(), 0U);
  }
  EXPECT_THAT(applied, testing::AnyOf(1, 2)) << "one on each thread";
}

TEST_F(TimeBills, APageEndsEarlyIfMergingTakesLongAndNoKeyIsLeftOut) {
  make_custom_bucket();
  constexpr int kKeys = 12;
  std::vector<std::string> expected;
  for (int i = 0; i < kKeys; ++i) {
    v1::GetRequest get;
    get.set_bucket("custom");
    get.set_key(absl::StrCat(10 + i));
    const std::string token = node_.get(get).second.token();
    for (const char* value : {"quick", "slow"}) {  // siblings
      v1::PutRequest put = put_of("custom", get.key(), value);
      put.set_token(token);
      ASSERT_TRUE(node_.put(put).first.ok());
    }
    expected.push_back(get.key() + "=slow");
  }
  v1::ScanRequest request;
  request.set_bucket("custom");
  const auto [status, pages] = node_.scan(request);
  ASSERT_TRUE(status.ok());
  EXPECT_GT(pages.size(), 1U);
  std::vector<std::string> found;
  for (const v1::ScanResponse& page : pages)
    for (const auto& entry : page.entries())
      for (const std::string& value : entry.values()) found.push_back(entry.key() + "=" + value);
  EXPECT_EQ(found, expected);
}

}  // namespace
}  // namespace kv::time_bills_test
