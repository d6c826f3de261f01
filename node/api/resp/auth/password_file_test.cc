#include "node/api/resp/auth/password_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <vector>

namespace kv::password_file_test {
namespace {

using testing::HasSubstr;

absl::StatusOr<std::string> read(const std::string& content) {
  const std::string path = testing::TempDir() + "/password";
  std::ofstream(path, std::ios::binary) << content;
  return read_password(path);
}

TEST(PasswordFile, HasThePasswordInItsFirstLineHoweverThatEnds) {
  for (const char* content :
       {"s3cret", "s3cret\n", "s3cret\r\n", "\xef\xbb\xbfs3cret\r\n", "s3cret\r\nnotes\r\n"})
    EXPECT_EQ(read(content).value(), "s3cret") << content;
  EXPECT_EQ(read(" two words \n").value(), " two words ");
  EXPECT_EQ(read("s\r3cret\r\n").value(), "s\r3cret") << "or \"s\" alone would let anybody in";
}

TEST(PasswordFile, IsRefusedWithItsNameAndTheReason) {
  const auto refusal = [](const std::string& content) {
    return std::string(read(content).status().message());
  };
  for (const char* content : {"", "\n", "\r\n", "\xef\xbb\xbf\r\n"})
    EXPECT_THAT(refusal(content), HasSubstr("password has no password in its first line"));
  EXPECT_THAT(refusal(std::string("\xff\xfes\0\r\0\n\0", 8)), HasSubstr("save it as UTF-8"));
  EXPECT_THAT(refusal(std::string("s\0\r\0\n\0", 6)), HasSubstr("save it as UTF-8"));
  EXPECT_THAT(std::string(read_password("/nowhere/password").status().message()),
              HasSubstr("/nowhere/password cannot be read"));
}

TEST(PasswordFile, AChangeCountsOnlyWhenItIsValidAndComplete) {
  const std::string path = testing::TempDir() + "/changing-password";
  std::vector<std::string> changes;
  PasswordFileWatcher watcher(path, "old",
                              [&](const std::string& each) { changes.push_back(each); });
  for (const char* content : {"old", "old", "", "", "n", "new", "new\n", "new", "old", "old"}) {
    std::ofstream(path) << content;
    watcher.poll();
  }
  EXPECT_THAT(changes, testing::ElementsAre("new", "old"));
}

}  // namespace
}  // namespace kv::password_file_test
