// The time that a node acts on, by the clocks that it hears and remembers.
#include <gtest/gtest.h>

#include "node/membership/skew_guard.h"

namespace kv::clock_verdict_test {
namespace {

class NodeTime : public testing::Test {
 protected:
  static constexpr std::int64_t kStartMs = 1'700'000'000'000;
  static constexpr std::int64_t kSkewLimitMs = 500;
  static constexpr std::int64_t kEightHoursMs = 28'800'000;

  NodeTime() { set_members(9); }

  // The members are this node, which is node 0, and those up to `last`.
  void set_members(std::uint16_t last) {
    guard_.set_members(
        last > 0, [last](NodeIndex node) { return node.value <= last; }, now());
  }
  std::int64_t true_ms() const { return kStartMs + mono_.us / 1000; }
  Now now() const { return {mono_, WallMs{true_ms() + own_error_ms_}}; }
  void pass(std::int64_t ms) {
    mono_ = after_ms(mono_, ms);
    guard_.review(now());
  }
  void hear(std::uint16_t peer, std::int64_t error_ms = 0, std::int64_t round_trip_ms = 0) {
    const std::int64_t us = (kStartMs + error_ms) * 1000;
    guard_.hear(NodeIndex{peer}, {us - round_trip_ms * 500, us + 999 + round_trip_ms * 500}, now());
  }
  void lose(std::uint16_t peer) { guard_.lose(NodeIndex{peer}, now()); }
  CorrectedTime corrected() const { return guard_.verdict().correct(now()); }
  std::int64_t error_ms() const { return corrected().now.wall.ms - true_ms(); }
  std::int64_t confirmed_ms() const { return guard_.confirmed(corrected().now).ms; }

  Instant mono_{5'000'000};
  std::int64_t own_error_ms_ = 0;
  SkewGuard guard_{kSkewLimitMs};
};

TEST_F(NodeTime, AJumpIsCorrectedWithoutWaitingForAHeartbeat) {
  hear(1);
  hear(2);
  for (const std::int64_t jump_ms : {kEightHoursMs, -kEightHoursMs, kSkewLimitMs + 2}) {
    own_error_ms_ = jump_ms;
    EXPECT_EQ(error_ms(), 0);
    EXPECT_EQ(corrected().now.machine, now().wall);
    EXPECT_FALSE(corrected().doubt.any());
  }
}

TEST_F(NodeTime, AClockWithinTheLimitIsLeftAlone) {
  hear(1);
  hear(2);
  for (const std::int64_t skew_ms : {kSkewLimitMs, -kSkewLimitMs}) {
    own_error_ms_ = skew_ms;
    EXPECT_EQ(error_ms(), skew_ms);
    EXPECT_EQ(confirmed_ms(), now().wall.ms) << "garbage collection is not held up";
  }
}

TEST_F(NodeTime, AMinorityOfWrongPeersChangesNothing) {
  hear(1, kEightHoursMs);
  hear(2);
  EXPECT_EQ(error_ms(), 0);
  hear(3, kEightHoursMs);
  EXPECT_EQ(error_ms(), 0) << "two against two";
  EXPECT_FALSE(corrected().doubt.any());
}

TEST_F(NodeTime, TheBetterKnownClockGivesTheTime) {
  hear(1, -900, 2'000);
  hear(2);
  own_error_ms_ = -kEightHoursMs;
  EXPECT_EQ(error_ms(), 0);
}

TEST_F(NodeTime, OfThreeClocksThatAllDisagreeTheMiddleOneCounts) {
  hear(1, -kEightHoursMs);
  hear(2);
  own_error_ms_ = kEightHoursMs;
  EXPECT_EQ(error_ms(), 0);
  own_error_ms_ = -2 * kEightHoursMs;
  EXPECT_EQ(error_ms(), -kEightHoursMs);
}

TEST_F(NodeTime, RememberedClocksCorrectButConfirmNothing) {
  hear(1);
  hear(2);
  lose(1);
  lose(2);
  pass(60'000);
  own_error_ms_ = kEightHoursMs;
  EXPECT_EQ(error_ms(), 0);
  EXPECT_EQ(guard_.skew_ms(now()), kEightHoursMs);
  EXPECT_EQ(confirmed_ms(), 0);
  EXPECT_FALSE(guard_.is_off(now())) << "an isolated node keeps serving ONE";
}

TEST_F(NodeTime, OldMemoriesOutvoteOnlyLargeErrors) {
  hear(1);
  hear(2);
  lose(1);
  lose(2);
  pass(3 * kEightHoursMs);
  own_error_ms_ = 5'000;
  EXPECT_EQ(error_ms(), 5'000) << "in a day the monotonic clock may have drifted that far";
  own_error_ms_ = 60'000;
  EXPECT_EQ(error_ms(), 0);
}

TEST_F(NodeTime, TwoRunningClocksThatAgreeRefuteRememberedOnes) {
  for (std::uint16_t peer = 1; peer <= 4; ++peer) hear(peer, -kEightHoursMs);
  for (std::uint16_t peer = 1; peer <= 4; ++peer) lose(peer);
  EXPECT_EQ(error_ms(), -kEightHoursMs);
  hear(1);
  EXPECT_EQ(error_ms(), 0);
}

TEST_F(NodeTime, OfTwoClocksThatDisagreeNeitherShortensATtl) {
  hear(1);
  for (const std::int64_t jump_ms : {kEightHoursMs, -kEightHoursMs}) {
    own_error_ms_ = jump_ms;
    const CorrectedTime at = corrected();
    EXPECT_EQ(at.earliest().ms, true_ms() + std::min<std::int64_t>(jump_ms, 0));
    EXPECT_EQ(at.doubt.latest(at.now.wall).ms, true_ms() + std::max<std::int64_t>(jump_ms, 0));
    EXPECT_LE(confirmed_ms(), true_ms() + kSkewLimitMs);
  }
}

TEST_F(NodeTime, APeerThatKnowsItsClockToBeWrongCausesNoDoubt) {
  const std::int64_t us = (kStartMs + kEightHoursMs) * 1000;
  guard_.hear(NodeIndex{1}, {us, us + 999}, now(), -kEightHoursMs);
  EXPECT_FALSE(corrected().doubt.any());
  EXPECT_TRUE(guard_.seems_off(NodeIndex{1}, now()));
  guard_.hear(NodeIndex{2}, {us, us + 999}, now(), -kEightHoursMs);
  EXPECT_EQ(error_ms(), kEightHoursMs)
      << "corrections have no vote, so a cluster's time can be set";
}

TEST_F(NodeTime, ANodeThatHasHeardNobodyConfirmsNothingUnlessItIsAlone) {
  EXPECT_TRUE(corrected().doubt.is_unchecked);
  EXPECT_EQ(confirmed_ms(), 0);
  hear(1, kEightHoursMs);
  lose(1);
  set_members(0);
  EXPECT_FALSE(corrected().doubt.any()) << "the clock of a node that has left does not count";
  EXPECT_EQ(confirmed_ms(), true_ms());
}

TEST_F(NodeTime, AJumpOfTheMonotonicClockConfirmsOnlySeconds) {
  hear(1);
  hear(2);
  const std::int64_t before_ms = true_ms();
  pass(kEightHoursMs);
  EXPECT_LT(confirmed_ms(), before_ms + 5'000);
}

}  // namespace
}  // namespace kv::clock_verdict_test
