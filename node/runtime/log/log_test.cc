#include "node/runtime/log/log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "node/base/check.h"
#include "node/runtime/log/crashes.h"
#include "node/runtime/log/lasting.h"

namespace kv::log::log_test {
namespace {

namespace fs = std::filesystem;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::MatchesRegex;

class Log : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = (fs::temp_directory_path() / "kv-log-test-XXXXXX").string();
    ASSERT_NE(mkdtemp(pattern.data()), nullptr);
    folder_ = pattern;
  }

  void TearDown() override {
    ASSERT_TRUE(init({}).ok());  // lets go of the file
    fs::remove_all(folder_);
  }

  fs::path file() const { return folder_ / "deeper" / "node.log"; }

  void start(Format format, Level level = Level::kInfo) {
    const absl::Status status =
        init({.format = format, .level = level, .node = "n1", .file = file().string()});
    ASSERT_TRUE(status.ok()) << status;
  }

  std::string content() const {
    std::ifstream in(file(), std::ios::binary);
    return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
  }

  std::vector<std::string> lines() const {
    std::vector<std::string> lines;
    std::istringstream in(content());
    for (std::string line; std::getline(in, line);) lines.push_back(line);
    return lines;
  }

  std::vector<nlohmann::json> records() const {
    std::vector<nlohmann::json> records;
    for (const std::string& line : lines()) records.push_back(nlohmann::json::parse(line));
    return records;
  }

  fs::path folder_;
};

TEST_F(Log, JsonHasTimeLevelNodeAndMessage) {
  start(Format::kJson, Level::kDebug);
  const absl::Time before = absl::Now();
  debug("one");
  info("two");
  warn("three");
  error("four");
  const absl::Time after = absl::Now();
  std::vector<std::string> levels;
  for (const nlohmann::json& record : records()) {
    EXPECT_EQ(record.size(), 4u);
    EXPECT_EQ(record["node"], "n1");
    levels.push_back(record["level"].get<std::string>() + " " +
                     record["message"].get<std::string>());
    const auto text = record["time"].get<std::string>();
    EXPECT_THAT(text,
                MatchesRegex("[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\\.[0-9]{3}Z"));
    absl::Time time;
    ASSERT_TRUE(absl::ParseTime(absl::RFC3339_full, text, &time, nullptr));
    EXPECT_GE(time, before - absl::Milliseconds(1));
    EXPECT_LE(time, after);
  }
  EXPECT_THAT(levels, ElementsAre("debug one", "info two", "warn three", "error four"));
}

TEST_F(Log, JsonCarriesAnyTextUnchanged) {
  start(Format::kJson);
  const std::vector<std::string> messages = {
      "two\nlines\r\n",
      R"(quotes " and \ backslashes \n)",
      "tab\tbell\a escape\x1b[31m delete\x7f",
      std::string("a zero \0 byte", 13),
      "ünïcödé 値 🐦",
      "{} {0} %s %n",
      "",
      std::string(100'000, 'x'),
  };
  for (const std::string& message : messages) info(message);
  std::vector<std::string> read;
  for (const nlohmann::json& record : records()) read.push_back(record["message"]);
  EXPECT_EQ(read, messages);
}

TEST_F(Log, JsonReplacesWhatIsNotUtf8) {
  start(Format::kJson);
  info("\xff");
  info("cut \xe5\x80");  // the last byte of three is missing
  info("surrogate \xed\xa0\x80 end");
  info("\xc0\xaf overlong");
  const auto read = records();
  ASSERT_EQ(read.size(), 4u);
  EXPECT_EQ(read[0]["message"], "\uFFFD");
  EXPECT_THAT(read[1]["message"].get<std::string>(), AllOf(HasSubstr("cut "), HasSubstr("\uFFFD")));
  EXPECT_THAT(read[2]["message"].get<std::string>(),
              AllOf(HasSubstr("surrogate "), HasSubstr(" end")));
  EXPECT_THAT(read[3]["message"].get<std::string>(), HasSubstr(" overlong"));
}

TEST_F(Log, AHumanLineHasTimeLevelNodeAndMessage) {
  start(Format::kHuman);
  info("started");
  error("stopped");
  const auto read = lines();
  ASSERT_EQ(read.size(), 2u);
  EXPECT_THAT(read[0], MatchesRegex("[-0-9]{10}T[:0-9]{8}\\.[0-9]{3}Z INFO  n1 started"));
  EXPECT_THAT(read[1], MatchesRegex("[-0-9]{10}T[:0-9]{8}\\.[0-9]{3}Z ERROR n1 stopped"));
}

TEST_F(Log, AHumanLineIsOneLineAndMovesNoCursor) {
  start(Format::kHuman);
  info(std::string("a\nb\rc\x1b[2Jd\x7f\te\0f ü", 18));
  info(
      "\xc2\x9b"
      "2J and \xc2\xa9");
  const auto read = lines();
  ASSERT_EQ(read.size(), 2u);
  EXPECT_THAT(read[0], HasSubstr(" n1 a\\nb\\rc\\x1b[2Jd\\x7f\te\\x00f ü"));
  EXPECT_THAT(read[1], HasSubstr(" n1 \\xc2\x9b"
                                 "2J and \xc2\xa9"));
}

TEST_F(Log, RecordsBelowTheLevelAreNotWritten) {
  start(Format::kHuman, Level::kWarn);
  debug("no");
  info("no");
  EXPECT_THAT(content(), IsEmpty());
  warn("yes");
  error("yes");
  EXPECT_EQ(lines().size(), 2u);
  EXPECT_FALSE(enabled(Level::kDebug));
  EXPECT_FALSE(enabled(Level::kInfo));
  EXPECT_TRUE(enabled(Level::kWarn));
  EXPECT_TRUE(enabled(Level::kError));
}

TEST_F(Log, DebugIsHeldBackUntilTheNextRecordAboveIt) {
  start(Format::kHuman, Level::kDebug);
  debug("first");
  EXPECT_THAT(content(), IsEmpty());
  info("second");
  EXPECT_EQ(lines().size(), 2u);
  debug("third");
  ASSERT_TRUE(reopen().ok());
  EXPECT_EQ(lines().size(), 3u);
}

TEST_F(Log, TheFileIsAppendedTo) {
  start(Format::kHuman, Level::kDebug);
  debug("first run");
  start(Format::kHuman);
  info("second run");
  const auto read = lines();
  ASSERT_EQ(read.size(), 2u);
  EXPECT_THAT(read[0], HasSubstr("first run"));
  EXPECT_THAT(read[1], HasSubstr("second run"));
}

TEST_F(Log, AFileThatCannotBeOpenedIsNamedAndTheOldLogStays) {
  start(Format::kHuman);
  const absl::Status status = init({.file = folder_.string()});  // a folder
  EXPECT_FALSE(status.ok());
  EXPECT_THAT(std::string(status.message()), HasSubstr(folder_.string()));
  info("still here");
  EXPECT_THAT(content(), HasSubstr("still here"));
}

TEST_F(Log, ARotatedFileIsLeftForANewOneOfItsName) {
  start(Format::kHuman);
  info("before");
  const fs::path rotated = file().string() + ".1";
  fs::rename(file(), rotated);
  info("meanwhile");
  ASSERT_TRUE(reopen().ok());
  info("after");
  EXPECT_EQ(lines().size(), 1u);
  EXPECT_THAT(content(), HasSubstr("INFO  n1 after"));
  std::ifstream old(rotated);
  const std::string kept{std::istreambuf_iterator<char>(old), std::istreambuf_iterator<char>()};
  EXPECT_THAT(kept, AllOf(HasSubstr("before"), HasSubstr("meanwhile")));
}

TEST_F(Log, WhereTheFileCannotBeOpenedAgainTheLogGoesOnInTheOldOne) {
  start(Format::kHuman);
  const fs::path rotated = file().string() + ".1";
  fs::rename(file(), rotated);
  fs::create_directory(file());
  const absl::Status status = reopen();
  EXPECT_THAT(std::string(status.message()),
              HasSubstr("cannot write the log to " + file().string()));
  info("still here");
  std::ifstream old(rotated);
  const std::string kept{std::istreambuf_iterator<char>(old), std::istreambuf_iterator<char>()};
  EXPECT_THAT(kept, HasSubstr("still here"));
}

TEST_F(Log, ThereIsNothingToOpenAgainOfStderr) {
  ASSERT_TRUE(init({}).ok());
  EXPECT_TRUE(reopen().ok());
}

TEST_F(Log, WithoutAFileItGoesToStderr) {
  ASSERT_TRUE(init({.format = Format::kJson, .node = "n7"}).ok());
  testing::internal::CaptureStderr();
  info("to stderr");
  const std::string written = testing::internal::GetCapturedStderr();
  EXPECT_EQ(nlohmann::json::parse(written)["message"], "to stderr");
}

TEST_F(Log, WithoutANodeNoNameIsWritten) {
  ASSERT_TRUE(init({}).ok());
  testing::internal::CaptureStderr();
  info("early");
  EXPECT_THAT(testing::internal::GetCapturedStderr(), HasSubstr("Z INFO  early\n"));
}

TEST_F(Log, ARecordThatCannotBeWrittenIsReportedAndDropped) {
  testing::internal::CaptureStderr();
  const absl::Status status = init({.file = "/dev/full"});
  info("lost");
  warn("lost");
  const std::string reported = testing::internal::GetCapturedStderr();
  ASSERT_TRUE(status.ok()) << status;
  EXPECT_THAT(reported, HasSubstr("/dev/full"));
}

TEST_F(Log, ThreadsDoNotMixTheirLines) {
  start(Format::kJson);
  std::vector<std::thread> threads;
  threads.reserve(4);
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([t] {
      for (int i = 0; i < 250; ++i) info(std::string(100, static_cast<char>('a' + t)));
    });
  }
  for (std::thread& thread : threads) thread.join();
  const auto read = records();
  ASSERT_EQ(read.size(), 1000u);
  for (const nlohmann::json& record : read) {
    const auto message = record["message"].get<std::string>();
    EXPECT_EQ(message, std::string(100, message[0]));
  }
}

TEST_F(Log, ALastingConditionIsLoggedWhenItBeginsChangesAndEnds) {
  start(Format::kHuman);
  Lasting conditions;
  const auto begin = Lasting::Clock::now();
  for (int i = 0; i < 1000; ++i)
    conditions.met("n2", "n2 is refused", begin + i * std::chrono::seconds(1));
  conditions.met("n3", "n3 is refused", begin);
  conditions.met("n2", "n2 is refused for another reason", begin + std::chrono::seconds(1000));
  conditions.ended("n2", "n2 is let in");
  conditions.ended("n2", "n2 is let in");
  EXPECT_THAT(lines(),
              ElementsAre(HasSubstr("WARN  n1 n2 is refused"), HasSubstr("n3 is refused"),
                          HasSubstr("for another reason"), HasSubstr("INFO  n1 n2 is let in")));
}

TEST_F(Log, WhatIsMetAgainAfterALongTimeIsNews) {
  start(Format::kHuman);
  Lasting conditions;
  const auto begin = Lasting::Clock::now();
  conditions.met("n2", "n2 is refused", begin);
  conditions.met("n2", "n2 is refused", begin + std::chrono::minutes(2));
  EXPECT_EQ(lines().size(), 2U);
  for (int i = 0; i < 1000; ++i) conditions.met(std::to_string(i), "x", begin);
  EXPECT_EQ(lines().size(), 1002U) << "names that never end";
}

// ---- What a process says when it crashes ------------------------------------------------------------------------------

class Crash : public Log {
 protected:
  // In a process of its own, which logs to the same file.
  template <typename Act>
  void crash(Format format, int signal, Act act) {
    EXPECT_EXIT(
        {
          log_crashes("log_test");
          start(format);
          info("before");
          act();
        },
        testing::KilledBySignal(signal), "");
  }
};

[[gnu::noinline]] int compare_and_crash(const void* a, const void* b) {
  const int raised = std::raise(SIGSEGV);
  return raised + *static_cast<const char*>(a) - *static_cast<const char*>(b);
}

TEST_F(Crash, ASignalIsLoggedWithTheFunctionsThatWereRunning) {
  crash(Format::kHuman, SIGSEGV, [] {
    char letters[] = "ba";
    std::qsort(letters, 2, 1, compare_and_crash);
  });
  EXPECT_THAT(lines(),
              AllOf(Contains(HasSubstr("INFO  n1 before")),
                    Contains(MatchesRegex("20.*Z ERROR n1 .*SIGSEGV received.*")),
                    Contains(HasSubstr("compare_and_crash")), Contains(HasSubstr("TestBody"))))
      << "also beyond what the C library has called";
}

TEST_F(Crash, AFailedCheckSaysWhichAndWhy) {
  crash(Format::kJson, SIGABRT, [] { KV_CHECK(1 + 1 == 3, "the \"sum\" is right"); });
  std::vector<std::string> messages;
  for (const nlohmann::json& record : records())  // each line is a record
    messages.push_back(record["message"].get<std::string>());
  EXPECT_THAT(messages, AllOf(Contains(HasSubstr("check failed: 1 + 1 == 3: the 'sum' is right")),
                              Contains(HasSubstr("SIGABRT received"))));
}

TEST_F(Crash, AnExceptionThatNobodyCatchesSaysWhat) {
  crash(Format::kHuman, SIGABRT,
        [] { std::thread([] { throw std::runtime_error("no such thing"); }).join(); });
  EXPECT_THAT(lines(), Contains(HasSubstr("an uncaught exception: no such thing")));
}

TEST_F(Crash, AfterARotationItIsInTheNewFile) {
  crash(Format::kHuman, SIGABRT, [this] {
    fs::rename(file(), folder_ / "old");
    if (reopen().ok()) std::abort();
  });
  EXPECT_THAT(lines(), Contains(HasSubstr("SIGABRT received")));
}

}  // namespace
}  // namespace kv::log::log_test
