#include "client/src/connected/course.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kv::client::course_test {
namespace {

using std::chrono::milliseconds;
using Then = Course::Then;

Verdict answered(absl::StatusCode code, Next next, Outcome outcome = Outcome::kNotApplied) {
  return {.failure = {.code = code, .message = "refused", .outcome = outcome},
          .next = next,
          .answered = true};
}
Verdict silent(absl::StatusCode code, RequestKind kind) {
  return judge(grpc::Status(static_cast<grpc::StatusCode>(code), "broken"), kind, "n1");
}

class CourseTest : public ::testing::Test {
 protected:
  Course course(RequestKind kind) { return {kind, now_, milliseconds(1000), 7}; }

  Course::Time now_{milliseconds(1'000'000)};
  RetryBudget budget_{0.1, 2};
};

TEST_F(CourseTest, AReadGoesElsewhereAndLeavesTimeForThat) {
  Course read = course(RequestKind::kRead);
  EXPECT_EQ(read.attempt_until(now_), now_ + milliseconds(500));
  EXPECT_EQ(read.after(3, silent(absl::StatusCode::kUnavailable, RequestKind::kRead), now_),
            Then::kElsewhere);
  EXPECT_THAT(read.tried(), ::testing::ElementsAre(3));
  EXPECT_EQ(read.after(4, silent(absl::StatusCode::kDeadlineExceeded, RequestKind::kRead),
                       now_ + milliseconds(500)),
            Then::kElsewhere)
      << "that node has hung: another may answer";
  EXPECT_EQ(read.after(4, answered(absl::StatusCode::kDeadlineExceeded, Next::kReturn),
                       now_ + milliseconds(500)),
            Then::kElsewhere)
      << "that node did not reach its peers in time: another may";
  EXPECT_EQ(read.after(5, silent(absl::StatusCode::kDeadlineExceeded, RequestKind::kRead),
                       now_ + milliseconds(1000)),
            Then::kEnd);
}

TEST_F(CourseTest, AWriteWithoutAnIdIsSentOnce) {
  Course write = course(RequestKind::kWrite);
  EXPECT_EQ(write.attempt_until(now_), write.deadline()) << "no time is kept for another node";
  EXPECT_EQ(write.after(1, silent(absl::StatusCode::kUnavailable, RequestKind::kWrite), now_),
            Then::kEnd);
  EXPECT_EQ(write.failure().outcome, Outcome::kUnknown);
}

TEST_F(CourseTest, WhatMayHaveBeenAppliedStaysUnknown) {
  Course write = course(RequestKind::kRepeatableWrite);
  EXPECT_EQ(
      write.after(1, silent(absl::StatusCode::kUnavailable, RequestKind::kRepeatableWrite), now_),
      Then::kElsewhere);
  EXPECT_EQ(write.after(2, answered(absl::StatusCode::kInvalidArgument, Next::kReturn), now_),
            Then::kEnd);
  EXPECT_EQ(write.failure().outcome, Outcome::kUnknown);
  EXPECT_EQ(write.failure().code, absl::StatusCode::kInvalidArgument);
}

TEST_F(CourseTest, PausesGrowAndEndWithTheTime) {
  Course read = course(RequestKind::kRead);
  EXPECT_EQ(read.after(1, answered(absl::StatusCode::kResourceExhausted, Next::kBackoff), now_),
            Then::kPause);
  int pauses = 0;
  for (Course::Time now = now_; pauses < 100; ++pauses) {
    const auto until = read.pause(now);
    if (!until.has_value()) break;
    EXPECT_LT(*until, read.deadline());
    EXPECT_TRUE(read.tried().empty()) << "after a pause any node may be asked";
    now = *until;
  }
  EXPECT_GE(pauses, 2);
  EXPECT_LT(pauses, 30);
  EXPECT_EQ(read.failure().code, absl::StatusCode::kResourceExhausted);
}

TEST_F(CourseTest, OnlyARepetitionNeedsTheBudget) {
  for (int i = 0; i < 2; ++i) {
    Course read = course(RequestKind::kRead);
    EXPECT_TRUE(read.may_send(budget_));
    read.could_not_connect(1, "n1: cannot connect");
    EXPECT_TRUE(read.may_send(budget_)) << "nothing was sent";
    read.after(2, silent(absl::StatusCode::kUnavailable, RequestKind::kRead), now_);
    EXPECT_TRUE(read.may_send(budget_));
    EXPECT_TRUE(read.may_send(budget_)) << "one repetition costs once";
  }
  Course read = course(RequestKind::kRead);
  read.after(2, silent(absl::StatusCode::kUnavailable, RequestKind::kRead), now_);
  EXPECT_FALSE(read.may_send(budget_));
  EXPECT_THAT(read.failure().message, ::testing::HasSubstr("too many requests"));
}

TEST_F(CourseTest, SaysWhyNothingCouldBeSent) {
  Course read = course(RequestKind::kRead);
  read.could_not_connect(1, "n1: cannot connect");
  read.could_not_connect(2, "n2: cannot connect");
  EXPECT_FALSE(read.failure().reached);
  EXPECT_EQ(read.failure().message,
            "no node could be reached: n1: cannot connect; n2: cannot connect");
  ASSERT_TRUE(read.pause(now_).has_value());
  EXPECT_THAT(read.failure().message, ::testing::HasSubstr("n1: cannot connect"))
      << "there may be no time to try it again";
}

}  // namespace
}  // namespace kv::client::course_test
