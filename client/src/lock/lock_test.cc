// Locks whose requests and answers get lost. Real nodes: jepsen-style-tests/process/manuals/.
#include "kv/lock.h"

#include <gtest/gtest.h>

#include <future>

#include "client/src/lock/lease.h"
#include "client/src/lock/lock_value.h"
#include "client/testing/clients.h"

namespace kv::client::lock_test {
namespace {

// One strict key that never expires. It forgets request ids, as a busy one may.
class StrictKey : public v1::KeyValue::Service {
 public:
  grpc::Status Get(grpc::ServerContext*, const v1::GetRequest*,
                   v1::GetResponse* response) override {
    const std::lock_guard lock(mutex_);
    ++gets;
    if (!has_majority) return refusal(grpc::UNAVAILABLE);
    if (!value_.empty()) response->add_values(value_);
    response->set_token(std::to_string(fence));
    return grpc::Status::OK;
  }
  grpc::Status Put(grpc::ServerContext*, const v1::PutRequest* request,
                   v1::WriteResponse* response) override {
    ttl_ms = request->ttl_ms();
    return write(*request, request->value(), *response);
  }
  grpc::Status Delete(grpc::ServerContext*, const v1::DeleteRequest* request,
                      v1::WriteResponse* response) override {
    return write(*request, "", *response);
  }

  std::string value() {
    const std::lock_guard lock(mutex_);
    return value_;
  }
  void set(const std::string& value) {
    const std::lock_guard lock(mutex_);
    value_ = value;
    ++fence;
  }

  std::atomic<std::uint64_t> fence{0};           // counts the writes that were made
  std::atomic<std::uint64_t> answer_lost_at{0};  // that fence
  std::atomic<std::uint64_t> ttl_ms{0};
  std::atomic<int> gets{0};
  std::atomic<int> writes{0};  // also those that were refused
  std::atomic<bool> has_majority{true};

 private:
  static grpc::Status refusal(grpc::StatusCode code) {
    return testing::packed(testing::failure(code, "refused"));
  }

  template <typename Request>
  grpc::Status write(const Request& request, const std::string& value,
                     v1::WriteResponse& response) {
    const std::lock_guard lock(mutex_);
    ++writes;
    if (!has_majority) return refusal(grpc::UNAVAILABLE);
    if (request.condition() == v1::IF_ABSENT && !value_.empty())
      return refusal(grpc::ALREADY_EXISTS);
    if (request.condition() == v1::IF_CURRENT && request.token() != std::to_string(fence))
      return refusal(grpc::ABORTED);
    value_ = value;
    response.set_fence(++fence);
    response.set_token(std::to_string(fence));
    return fence == answer_lost_at ? grpc::Status(grpc::UNAVAILABLE, "broke off")
                                   : grpc::Status::OK;
  }

  std::mutex mutex_;
  std::string value_;
};

class LockBuckets : public v1::Admin::Service {
  grpc::Status ListBuckets(grpc::ServerContext*, const v1::ListBucketsRequest*,
                           v1::ListBucketsResponse* response) override {
    for (const auto& [name, policy] : {std::pair{"locks", "strict"}, {"seats", "fww"}}) {
      v1::Bucket& bucket = *response->add_buckets();
      bucket.set_name(name);
      bucket.set_policy(policy);
    }
    return grpc::Status::OK;
  }
};

class Locks : public ::testing::Test {
 protected:
  static constexpr std::chrono::seconds kShort{3};

  Locks() {
    int port = 0;
    server_ = grpc::ServerBuilder()
                  .AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port)
                  .RegisterService(&key_)
                  .RegisterService(&buckets_)
                  .BuildAndStart();
    client_ = testing::client_of({"127.0.0.1:" + std::to_string(port)});
  }
  ~Locks() override { server_->Shutdown(std::chrono::system_clock::now()); }

  Result<std::unique_ptr<Lock>> take(std::chrono::milliseconds ttl = kMaxLockTtl,
                                     LockOptions options = {}) {
    options.timeout = testing::kPatience;
    options.on_lost = [this](const Failure& why) { lost_.set_value(why); };
    return Lock::take(*client_, "job", ttl, options);
  }
  bool is_told_of_loss() {
    return lost_.get_future().wait_for(testing::kPatience) == std::future_status::ready;
  }

  StrictKey key_;
  LockBuckets buckets_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<Client> client_;
  std::promise<Failure> lost_;
};

TEST(Lease, CountsFromBeforeTheRequestAndNeverComesBack) {
  using Time = Lease::Time;
  Lease lease(Time(3000), Time(100));
  EXPECT_EQ(lease.left(Time(600)), Time(2200));
  EXPECT_EQ(lease.until_renewal(Time(600)), Time(500));
  EXPECT_TRUE(lease.renew(Time(1100), Time(2799)));
  EXPECT_EQ(lease.left(Time(2799)), Time(1001));
  EXPECT_FALSE(lease.renew(Time(3700), Time(3800)));
  EXPECT_EQ(lease.left(Time(3800)), Time(0));
}

TEST_F(Locks, BadBucketsAndTimesAreRefusedBeforeAnyWrite) {
  EXPECT_EQ(take(kShort, {.bucket = "seats"}).failure().code, absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(take(kShort, {.bucket = "none"}).failure().code, absl::StatusCode::kNotFound);
  EXPECT_EQ(take(kMinLockTtl / 2).failure().code, absl::StatusCode::kInvalidArgument);
  key_.has_majority = false;
  EXPECT_EQ(take(kShort, {.wait = kWaitForever}).failure().code, absl::StatusCode::kUnavailable);
  EXPECT_EQ(key_.writes, 0);
}

TEST_F(Locks, TakenAndReleasedAlthoughTheAnswersAreLost) {
  key_.answer_lost_at = 1;
  const auto lock = take();
  ASSERT_TRUE(lock.ok()) << lock.failure().message;
  EXPECT_EQ((*lock)->fence(), 2U) << "put again, to know its time";
  key_.answer_lost_at = 3;
  EXPECT_FALSE((*lock)->release().has_value());
  EXPECT_FALSE((*lock)->is_held());
  EXPECT_EQ(key_.value(), "");
}

TEST_F(Locks, ARenewalWithoutAnAnswerIsNoLossButAnotherValueIs) {
  key_.answer_lost_at = 2;
  const auto lock = take(kShort);
  ASSERT_TRUE(lock.ok());
  while (key_.fence < 3 && (*lock)->is_held()) testing::pause_before_next_look();
  ASSERT_TRUE((*lock)->is_held());
  EXPECT_EQ((*lock)->fence(), 1U);
  key_.set("another");
  EXPECT_TRUE(is_told_of_loss());
  EXPECT_FALSE((*lock)->is_held());
  EXPECT_EQ(key_.value(), "another");
}

TEST_F(Locks, LostWithoutAMajority) {
  const auto lock = take(kMinLockTtl);
  ASSERT_TRUE(lock.ok());
  EXPECT_EQ(key_.ttl_ms, 1900U) << "a second longer than its holder believes";
  key_.has_majority = false;
  EXPECT_TRUE(is_told_of_loss());
  key_.has_majority = true;
  EXPECT_FALSE((*lock)->is_held());
  EXPECT_EQ((*lock)->release().value().code, absl::StatusCode::kAborted);
}

TEST_F(Locks, ReleaseLeavesTheLockOfAnother) {
  const auto lock = take();
  ASSERT_TRUE(lock.ok());
  key_.set("another");
  EXPECT_EQ((*lock)->release().value().code, absl::StatusCode::kAborted);
  EXPECT_EQ(key_.value(), "another");
}

TEST_F(Locks, OnlyTheHolderPublishesAlsoIfAnAnswerIsLost) {
  const auto lock = take(kMaxLockTtl, {.value = "first"});
  ASSERT_TRUE(lock.ok());
  key_.answer_lost_at = 2;
  EXPECT_FALSE((*lock)->publish("second").has_value());
  EXPECT_EQ((*lock)->publish(std::string(kMaxLockValueBytes + 1, 'x')).value().code,
            absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(holder_in(key_.value()).value().value, "second");
  EXPECT_EQ((*lock)->fence(), 1U);
  key_.set("another");
  EXPECT_EQ((*lock)->publish("third").value().code, absl::StatusCode::kAborted);
  EXPECT_FALSE((*lock)->is_held());
  EXPECT_TRUE(is_told_of_loss());
  EXPECT_EQ(key_.value(), "another");
}

TEST_F(Locks, EveryWriteCoversTheMinimumHoldTime) {
  const auto lock = take(std::chrono::minutes(10), {.min_hold = std::chrono::hours(1)});
  ASSERT_TRUE(lock.ok());
  EXPECT_EQ(key_.ttl_ms.exchange(0), 3'600'000U);
  EXPECT_FALSE((*lock)->publish("renewed").has_value());
  EXPECT_GT(key_.ttl_ms.exchange(0), 3'000'000U);
  key_.answer_lost_at = 3;
  EXPECT_FALSE((*lock)->release().has_value());
  EXPECT_GT(key_.ttl_ms, 3'000'000U);
  EXPECT_EQ((*lock)->publish("late").value().code, absl::StatusCode::kAborted);
  EXPECT_FALSE(holder_in(key_.value()).has_value());
}

TEST(LockValue, NamesAndValuesMayLookLikeAnything) {
  const std::string claim = "two #1\nlines #" + std::string(kLockIdDigits, 'a') + ".1";
  for (const std::string& value : {std::string(), std::string("\n"), claim + kReleasedMark})
    EXPECT_EQ(holder_in(lock_value(claim, value)), (LockHolder{claim, value}));
  EXPECT_FALSE(has_claim(claim + "0", claim));
  EXPECT_EQ(holder_in("of Redis\n released"), (LockHolder{"of Redis\n released", ""}));
}

TEST_F(Locks, WhoWaitsOnlyReadsAndCanBeStopped) {
  key_.set("another");
  EXPECT_EQ(take().failure().code, absl::StatusCode::kAlreadyExists);
  std::stop_source stop;
  const auto stopped = take(kShort, {.wait = kWaitForever,
                                     .stop = stop.get_token(),
                                     .on_wait = [&](const std::string&) { stop.request_stop(); }});
  EXPECT_EQ(stopped.failure().code, absl::StatusCode::kCancelled);
  auto waiting =
      std::async(std::launch::async, [&] { return take(kShort, {.wait = kWaitForever}); });
  while (key_.gets < 6) testing::pause_before_next_look();
  EXPECT_EQ(key_.writes, 0);
  key_.set("");
  EXPECT_TRUE(waiting.get().ok());
  EXPECT_EQ(key_.value(), "") << "released with the object";
}

}  // namespace
}  // namespace kv::client::lock_test
