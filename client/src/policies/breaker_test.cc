#include "client/src/policies/breaker.h"

#include <gtest/gtest.h>

namespace kv::client::breaker_test {
namespace {

using std::chrono::milliseconds;
using State = Breaker::State;

class BreakerTest : public ::testing::Test {
 protected:
  void fail(int times) {
    for (int i = 0; i < times; ++i) breaker_.failed(now_);
  }

  Breaker::Time now_{milliseconds(1'000'000)};
  Breaker breaker_{{.failures_to_open = 3, .open_for = milliseconds(100), .successes_to_close = 2}};
};

TEST_F(BreakerTest, OpensAfterSoManyFailuresInARow) {
  fail(2);
  breaker_.succeeded();
  fail(2);
  EXPECT_TRUE(breaker_.take(now_));
  fail(1);
  EXPECT_EQ(breaker_.state(now_), State::kOpen);
  EXPECT_FALSE(breaker_.take(now_ + milliseconds(99)));
}

TEST_F(BreakerTest, LetsOneCallAtATimeTryWhetherAllIsWell) {
  fail(3);
  now_ += milliseconds(100);
  EXPECT_EQ(breaker_.state(now_), State::kHalfOpen);
  EXPECT_TRUE(breaker_.take(now_));
  EXPECT_FALSE(breaker_.take(now_)) << "one is on trial";
  breaker_.succeeded();
  EXPECT_EQ(breaker_.state(now_), State::kHalfOpen);
  EXPECT_TRUE(breaker_.take(now_));
  breaker_.succeeded();
  EXPECT_EQ(breaker_.state(now_), State::kClosed);
}

TEST_F(BreakerTest, AFailureOnTrialOpensItForAsLongAgain) {
  fail(3);
  now_ += milliseconds(100);
  ASSERT_TRUE(breaker_.take(now_));
  breaker_.failed(now_);
  EXPECT_FALSE(breaker_.take(now_ + milliseconds(99)));
  EXPECT_TRUE(breaker_.take(now_ + milliseconds(100)));
}

}  // namespace
}  // namespace kv::client::breaker_test
