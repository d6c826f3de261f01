#include "proto/shared/fixed_point.h"

#include <gtest/gtest.h>

#include <string>

namespace kv::fixed_point_test {
namespace {

FixedPoint fixed(const std::string& text) { return FixedPoint::parse(text).value(); }

TEST(FixedPoint, PrintsTheShortestText) {
  EXPECT_EQ(fixed("+001.500").to_text(), "1.5");
  EXPECT_EQ(fixed("-.25").to_text(), "-0.25");
  EXPECT_EQ(fixed("-0.").to_text(), "0");
  EXPECT_EQ(fixed("1.5e+20").to_text(), "150000000000000000000");
  EXPECT_EQ(fixed("-15E-6").to_text(), "-0.000015");
  const std::string longest = "-" + std::string(36, '9') + "." + std::string(36, '9');
  EXPECT_EQ(fixed(longest).to_text(), longest);
}

TEST(FixedPoint, RejectsWhatItCannotHoldExactly) {
  for (const char* text : {"", "-", ".", "e1", "1e", " 1", "1 ", "1.2.3", "0x10", "inf", "1e36",
                           "1e-37", "1e99999999999"})
    EXPECT_FALSE(FixedPoint::parse(text).has_value()) << text;
  EXPECT_TRUE(FixedPoint::parse("999.9", 3).has_value());
  EXPECT_FALSE(FixedPoint::parse("1000", 3).has_value());
}

TEST(FixedPoint, AddsLikeIntegersOfHundredths) {
  const auto hundredths = [](int count) { return fixed(std::to_string(count) + "e-2"); };
  for (int a = -250; a <= 250; a += 25)
    for (int b = -210; b <= 210; b += 5) {
      EXPECT_EQ(hundredths(a) + hundredths(b), hundredths(a + b));
      EXPECT_EQ(fixed((hundredths(a) - hundredths(b)).to_text()), hundredths(a - b));
    }
}

TEST(FixedPoint, SaturatesInsteadOfOverflowing) {
  for (const char* text : {"9e35", "-9e35"}) {
    FixedPoint total = fixed(text);
    EXPECT_FALSE(total.is_saturated());
    for (int i = 0; i < 1000; ++i) total = total + fixed(text);
    EXPECT_TRUE(total.is_saturated());
    EXPECT_EQ(total.to_int64(), fixed(text).to_int64());
  }
}

TEST(WithIncrements, AddsToNumbersOnly) {
  EXPECT_EQ(with_increments("5000.1", "0.2"), "5000.3");
  EXPECT_EQ(with_increments("1.0", "0"), "1");
  EXPECT_EQ(with_increments("9223372036854775800", "100"), "9223372036854775807");
  EXPECT_EQ(with_increments("9e+18", "1000000000000000000"), "10000000000000000000");
  EXPECT_EQ(with_increments("1e-50", "0.5"), "0.5");
  EXPECT_EQ(with_increments("1e-50", "0"), "1e-50");
  EXPECT_EQ(with_increments("inf", "0.5"), "inf");
  EXPECT_EQ(with_increments("tea", "0.5"), "tea");
}

}  // namespace
}  // namespace kv::fixed_point_test
