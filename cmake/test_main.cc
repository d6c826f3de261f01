// The main function of all C++ tests.
//
// One program can contain several of ctest's tests (units.cmake). For each of those, a script in
// <build>/tests sets KV_SKIP_TEST_FILES to the source files of the others, separated by colons and
// relative to the project's root. --gtest_filter selects among the remaining cases.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace {

// Adds the cases of `files` to the negative part of GoogleTest's filter. Returns an error message,
// or an empty string.
std::string skip_files(const std::vector<std::string>& files) {
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  std::set<std::string> kept;
  std::set<std::string> skipped;
  for (int i = 0; i < all.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *all.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) {
      const testing::TestInfo& test = *suite.GetTestInfo(j);
      const std::string_view path = test.file();
      const bool is_skipped =
          std::ranges::any_of(files, [&](std::string_view file) { return path.ends_with(file); });
      (is_skipped ? skipped : kept).insert(absl::StrCat(suite.name(), ".", test.name()));
    }
  }
  if (kept.empty()) return "KV_SKIP_TEST_FILES leaves no test case in this program";
  std::string filter = GTEST_FLAG_GET(filter);
  if (filter.find('-') == std::string::npos) filter += '-';
  for (const std::string& name : skipped) {
    if (kept.contains(name)) return absl::StrCat("two files define ", name, ": rename one");
    absl::StrAppend(&filter, ":", name);
  }
  GTEST_FLAG_SET(filter, filter);
  return "";
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  if (const char* files = std::getenv("KV_SKIP_TEST_FILES"); files != nullptr) {
    const std::string error = skip_files(absl::StrSplit(files, ':', absl::SkipEmpty()));
    if (!error.empty()) {
      std::cerr << error << "\n";
      return 1;
    }
  }
  return RUN_ALL_TESTS();
}
