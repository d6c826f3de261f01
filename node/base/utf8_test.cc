#include "node/base/utf8.h"

#include <gtest/gtest.h>

namespace kv::utf8_test {
namespace {

TEST(Utf8, TextStaysAsItIs) {
  for (const std::string text :
       {"", "plain", "caf\xc3\xa9", "\xe2\x82\xac", "\xed\x9f\xbf", "\xf0\x9f\x90\xa6"})
    EXPECT_EQ(to_utf8(text), text);
  const std::string zero("a\0b", 3);
  EXPECT_EQ(to_utf8(zero), zero);
}

TEST(Utf8, WhatBelongsToNoCharacterIsReplaced) {
  const std::string replaced = "\xef\xbf\xbd";
  EXPECT_EQ(to_utf8("caf\xe9!"), "caf" + replaced + "!") << "Latin-1";
  EXPECT_EQ(to_utf8("\xe2\x82"), replaced + replaced) << "cut short";
  EXPECT_EQ(to_utf8("\xc0\xaf"), replaced + replaced) << "longer than need be";
  EXPECT_EQ(to_utf8("\xed\xa0\x80"), replaced + replaced + replaced) << "half of a pair";
  EXPECT_EQ(to_utf8("\xf4\x90\x80\x80").size(), 12U) << "beyond the last character";
}

TEST(Utf8, NoCharacterIsCutInHalf) {
  EXPECT_EQ(to_utf8("ab\xe2\x82\xac", 4), "ab");
  EXPECT_EQ(to_utf8("ab\xe2\x82\xac", 5), "ab\xe2\x82\xac");
  EXPECT_EQ(to_utf8("a\xff", 2), "a");
}

}  // namespace
}  // namespace kv::utf8_test
