#include "client/src/policies/late.h"

#include <gtest/gtest.h>

#include <random>

namespace kv::client::late_test {
namespace {

using std::chrono::microseconds;

TEST(Late, NothingIsLateBeforeThereAreAnswers) {
  Late late;
  for (int i = 0; i < 19; ++i) late.note(microseconds(5000));
  EXPECT_EQ(late.after(), std::nullopt);
  late.note(microseconds(5000));
  EXPECT_EQ(late.after(), microseconds(5000));
}

TEST(Late, FollowsWhatOneAnswerInTwentyExceeds) {
  Late late;
  std::minstd_rand random(7);
  std::uniform_int_distribution<int> took(10'000, 20'000);
  for (const int shift : {0, 50'000, 0}) {
    int exceeded = 0;
    for (int i = 0; i < 20'000; ++i) {
      const microseconds each(took(random) + shift);
      if (i >= 10'000 && each > late.after()) ++exceeded;
      late.note(each);
    }
    EXPECT_GT(exceeded, 250) << shift;
    EXPECT_LT(exceeded, 1000) << shift;
  }
}

TEST(Late, AMillisecondIsNeverLate) {
  Late late;
  for (int i = 0; i < 100; ++i) late.note(microseconds(50));
  EXPECT_EQ(late.after(), microseconds(1000));
}

}  // namespace
}  // namespace kv::client::late_test
