#include "client/src/duty_cycle.h"

#include <gtest/gtest.h>

namespace kv::client::duty_cycle_test {
namespace {

DutyCycle::Time at_ms(int ms) { return DutyCycle::Time{} + std::chrono::milliseconds(ms); }

TEST(DutyCycle, NeverPausesOnAnIdleCluster) {
  DutyCycle duty(2);
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(duty.next_start(), at_ms(0));
    duty.on_started(at_ms(10 * i));
    if (i % 3 != 0) duty.on_ended(at_ms(10 * i + 9), false);
  }
}

TEST(DutyCycle, PausesInProportionToEachRoundWhileTheClusterIsBusy) {
  DutyCycle duty(2);
  duty.on_started(at_ms(0));
  duty.on_ended(at_ms(1000), true);
  EXPECT_EQ(duty.next_start(), at_ms(1000)) << "what ran before the cluster was busy is free";
  duty.on_started(at_ms(1000));
  duty.on_started(at_ms(1000));
  duty.on_ended(at_ms(1050), true);
  EXPECT_EQ(duty.next_start(), std::nullopt);
  duty.on_ended(at_ms(1100), true);
  EXPECT_EQ(duty.next_start(), at_ms(1225));

  duty.on_started(at_ms(2000));
  EXPECT_EQ(duty.paused(), std::chrono::milliseconds(125));
  duty.on_ended(at_ms(60'000), true);
  EXPECT_EQ(duty.next_start(), at_ms(60'000) + DutyCycle::kLongestPause);
  duty.on_started(at_ms(70'000));
  duty.on_ended(at_ms(71'000), false);
  EXPECT_EQ(duty.next_start(), at_ms(0));
}

}  // namespace
}  // namespace kv::client::duty_cycle_test
