// Which level a request gets that names none. The node is alone in its region, and reaches no other:
// it can serve LOCAL, and not QUORUM.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>

#include "node/runtime/shard/clock.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv::default_level_test {
namespace {

using ::testing::HasSubstr;

class DefaultLevel : public ::testing::Test {
 protected:
  void begin(Level level, const std::vector<std::string>& regions = {"eu", "us"}) {
    node_.emplace(2, Shard::Options{}, WatchHub::Options{}, regions, level);
  }

  // The message of the failure; empty if there is none.
  template <typename Method, typename Request>
  std::string ask(Method method, Request request) {
    const auto failure = std::make_shared<std::promise<std::string>>();
    const auto done = [failure](const auto&, const v1::Failure& why) {
      failure->set_value(why.message());
    };
    const Operations& operations = node_->operations();
    const Instant deadline = after_ms(monotonic_now(), patience_ms_);
    if constexpr (requires { (operations.*method)(request, deadline, done); })
      (operations.*method)(request, deadline, done);
    else
      (operations.*method)(request, deadline, done, nullptr);  // no bill
    return failure->get_future().get();
  }

  std::string scan(PolicyKind policy) {
    const storage::Bucket bucket{policy, "b"};
    const auto failure = std::make_shared<std::promise<std::string>>();
    node_->operations().scan_page(
        bucket, scan_range(bucket, "", "", ""), v1::LEVEL_UNSPECIFIED, {10, 10},
        after_ms(monotonic_now(), patience_ms_),
        [failure](const v1::ScanResponse&, const std::string&, const v1::Failure& why) {
          failure->set_value(why.message());
        });
    return failure->get_future().get();
  }

  template <typename Request>
  static Request about_key(v1::Level level = v1::LEVEL_UNSPECIFIED) {
    Request request;
    request.set_key("k");
    request.set_level(level);
    return request;
  }

  std::optional<ShardsInMemory> node_;
  std::int64_t patience_ms_ = 30'000;
};

TEST_F(DefaultLevel, PlainRequestsTakeIt) {
  begin(Level::kLocal);

  EXPECT_EQ(ask(&Operations::put, about_key<v1::PutRequest>()), "");
  EXPECT_EQ(ask(&Operations::del, about_key<v1::DeleteRequest>()), "");
  // A new replica answers no read before it has heard from another.
  patience_ms_ = 100;
  EXPECT_THAT(ask(&Operations::get, about_key<v1::GetRequest>()), HasSubstr("LOCAL"));
  EXPECT_THAT(scan(PolicyKind::kLww), HasSubstr("LOCAL"));
  EXPECT_EQ(node_->operations().region(), "eu");
}

TEST_F(DefaultLevel, WhatHasOneWinnerOrIsSavedTakesQuorum) {
  begin(Level::kLocal);
  auto conditional = about_key<v1::PutRequest>();
  conditional.set_condition(v1::IF_ABSENT);
  EXPECT_THAT(ask(&Operations::put, conditional), HasSubstr("QUORUM needs"));
  EXPECT_THAT(ask(&Operations::put, about_key<v1::PutRequest>(v1::LEVEL_QUORUM)),
              HasSubstr("QUORUM needs"));
  EXPECT_THAT(ask(&Operations::take_snapshot, v1::TakeSnapshotRequest()),
              HasSubstr("QUORUM needs"));
  for (const PolicyKind policy : {PolicyKind::kFww, PolicyKind::kStrict})
    EXPECT_THAT(scan(policy), HasSubstr("QUORUM needs"));
}

TEST_F(DefaultLevel, IsQuorumWithoutTheSettingOrWithoutRegions) {
  begin(Level::kQuorum);
  EXPECT_THAT(ask(&Operations::put, about_key<v1::PutRequest>()), HasSubstr("QUORUM needs"));
  EXPECT_EQ(ask(&Operations::put, about_key<v1::PutRequest>(v1::LEVEL_LOCAL)), "");
  begin(Level::kLocal, {});
  EXPECT_THAT(ask(&Operations::put, about_key<v1::PutRequest>()), HasSubstr("QUORUM needs"));
  EXPECT_EQ(node_->operations().region(), "");
}

}  // namespace
}  // namespace kv::default_level_test
