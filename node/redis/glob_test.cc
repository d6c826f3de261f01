#include "node/redis/glob.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace kv::redis::glob_test {
namespace {

TEST(Glob, StarsQuestionMarksBracketsAndBackslashes) {
  for (const auto& [pattern, text] : {std::pair{"*", ""},
                                      {"*", "user:1"},
                                      {"user:*", "user:1"},
                                      {"*:1", "user:1"},
                                      {"u*:*1", "user:1:11"},
                                      {"h?llo", "hallo"},
                                      {"h[ae]llo", "hello"},
                                      {"h[^e]llo", "hallo"},
                                      {"h[a-c]llo", "hbllo"},
                                      {"h[c-a]llo", "hbllo"},
                                      {"h\\*llo", "h*llo"},
                                      {"[\\]]", "]"},
                                      {"", ""}})
    EXPECT_TRUE(matches(pattern, text)) << pattern << " " << text;
  for (const auto& [pattern, text] : {std::pair{"user:*", "use:1"},
                                      {"h?llo", "hllo"},
                                      {"h[^e]llo", "hello"},
                                      {"h[a-c]llo", "hdllo"},
                                      {"h\\*llo", "hallo"},
                                      {"a", ""},
                                      {"", "a"},
                                      {"a*b", "ac"}})
    EXPECT_FALSE(matches(pattern, text)) << pattern << " " << text;
}

TEST(Glob, TheLiteralPrefixEndsAtTheFirstWildcard) {
  EXPECT_EQ(literal_prefix("user:*:name"), "user:");
  EXPECT_EQ(literal_prefix("a?c"), "a");
  EXPECT_EQ(literal_prefix("a[bc]d"), "a");
  EXPECT_EQ(literal_prefix("*a"), "");
  EXPECT_EQ(literal_prefix("a\\*b*"), "a*b");
  EXPECT_EQ(literal_prefix("a\\"), "a\\");
}

TEST(Glob, APatternCoversAnotherOnlyIfItMatchesAllThatTheOtherDoes) {
  std::vector<std::string> all{""};
  for (std::size_t i = 0; all[i].size() < 3; ++i)
    for (const char c : std::string("ab*?[]\\")) all.push_back(all[i] + c);
  for (const std::string& pattern : all)
    for (const std::string& other : all) {
      if (!covers(pattern, other)) continue;
      for (const std::string& text : all)
        ASSERT_TRUE(matches(pattern, text) || !matches(other, text))
            << pattern << " " << other << " " << text;
    }
  EXPECT_TRUE(covers("a:*", "a:[bc]?*"));
  EXPECT_TRUE(covers("*:a", "*:a"));
  EXPECT_TRUE(covers("*:a", "b\\*:a"));
}

// By trying every star again, this would take longer than anybody waits.
TEST(Glob, ManyStarsTakeNoTime) {
  std::string pattern;
  for (int i = 0; i < 50; ++i) pattern += "a*";
  EXPECT_FALSE(matches(pattern + "b", std::string(10'000, 'a')));
}

TEST(Glob, APatternThatNeedsTooManyStepsMatchesNothing) {
  const std::string text = std::string(4000, 'a') + "b";
  EXPECT_TRUE(matches("*" + std::string(50, 'a') + "b", text));
  EXPECT_FALSE(matches("*" + std::string(2000, 'a') + "b", text));
  EXPECT_FALSE(matches("[" + std::string(1 << 20, 'a') + "]", "a"));
}

}  // namespace
}  // namespace kv::redis::glob_test
