#include "node/api/resp/resp.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kv::resp_test {
namespace {

using testing::ElementsAre;
using Args = std::vector<std::string>;

// All commands in the bytes, however they are cut.
std::vector<Args> parse(const std::string& bytes, std::size_t at_once) {
  RespParser parser;
  std::vector<Args> commands;
  std::string waiting;
  for (std::size_t i = 0; i < bytes.size(); i += at_once) {
    waiting += bytes.substr(i, at_once);
    std::string_view left = waiting;
    while (true) {
      const auto taken = parser.pop_command(left);
      EXPECT_TRUE(taken.ok()) << taken.status();
      if (!taken.ok() || !taken->has_value()) break;
      commands.push_back(**taken);
    }
    waiting = std::string(left);
  }
  return commands;
}

std::string error_of(std::string_view bytes) {
  RespParser parser;
  while (true) {
    const auto taken = parser.pop_command(bytes);
    if (!taken.ok()) return std::string(taken.status().message());
    if (!taken->has_value()) return "none yet";
  }
}

TEST(Resp, CommandsAreReadHoweverTheyAreCut) {
  const std::string bytes =
      "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4\r\na\r\nb\r\n*2\r\n$3\r\nGET\r\n$0\r\n\r\nPING\r\n";
  for (std::size_t at_once = 1; at_once <= bytes.size(); ++at_once)
    EXPECT_THAT(parse(bytes, at_once),
                ElementsAre(Args{"SET", "k", "a\r\nb"}, Args{"GET", ""}, Args{"PING"}))
        << at_once;
}

TEST(Resp, WhatPeopleTypeHasQuotedWords) {
  EXPECT_THAT(parse("set  k \"a b\\n\" 'c \"'\n\r\n*0\r\n", 100),
              ElementsAre(Args{"set", "k", "a b\n", "c \""}, Args{}, Args{}));
  EXPECT_EQ(error_of("set k \"a\r\n"), "ERR Protocol error: unbalanced quotes in request");
}

TEST(Resp, WhatIsNoCommandEndsWithTheWordsOfRedis) {
  EXPECT_EQ(error_of("*x\r\n"), "ERR Protocol error: invalid multibulk length");
  EXPECT_EQ(error_of("*9999999\r\n"), "ERR Protocol error: invalid multibulk length");
  EXPECT_EQ(error_of("*1\r\nGET\r\n"), "ERR Protocol error: expected '$', got 'G'");
  EXPECT_EQ(error_of("*1\r\n$-1\r\n"), "ERR Protocol error: invalid bulk length");
  EXPECT_EQ(error_of("*1\r\n$99999999999\r\n"), "ERR Protocol error: invalid bulk length");
  EXPECT_EQ(error_of(std::string(RespParser::kMaxLineBytes + 1, 'x')),
            "ERR Protocol error: too big inline request");
}

TEST(Resp, WhoHasNotGivenThePasswordSendsOnlyShortCommands) {
  const auto error = [](std::string_view bytes) {
    RespParser parser;
    return std::string(parser.pop_command(bytes, false).status().message());
  };
  EXPECT_EQ(error("*3\r\n$4\r\nAUTH\r\n$7\r\ndefault\r\n$6\r\nsecret\r\n"), "");
  EXPECT_EQ(error("*11\r\n"), "ERR Protocol error: unauthenticated multibulk length");
  EXPECT_EQ(error("*2\r\n$4\r\nAUTH\r\n$16385\r\n"),
            "ERR Protocol error: unauthenticated bulk length");
}

TEST(Resp, AnswersInBothVersions) {
  using Kind = RedisReply::Kind;
  const RedisReply all = RedisReply::list(
      Kind::kArray,
      {RedisReply{}, RedisReply::ok(), RedisReply::error("ERR a\r\nb"), RedisReply::of(-5),
       RedisReply::of(std::string("a\0", 2)), RedisReply{Kind::kDouble, "1.5"},
       RedisReply::list(Kind::kMap, {RedisReply::of("k"), RedisReply::of(1)}),
       RedisReply::list(Kind::kSet, {RedisReply::of("m")})});
  std::string two;
  std::string three;
  encode_resp(all, 2, two);
  encode_resp(all, 3, three);
  const std::string zero(1, '\0');
  EXPECT_EQ(two, "*8\r\n$-1\r\n+OK\r\n-ERR a  b\r\n:-5\r\n$2\r\na" + zero +
                     "\r\n$3\r\n1.5\r\n*2\r\n$1\r\nk\r\n:1\r\n*1\r\n$1\r\nm\r\n");
  EXPECT_EQ(three, "*8\r\n_\r\n+OK\r\n-ERR a  b\r\n:-5\r\n$2\r\na" + zero +
                       "\r\n,1.5\r\n%1\r\n$1\r\nk\r\n:1\r\n~1\r\n$1\r\nm\r\n");
}

}  // namespace
}  // namespace kv::resp_test
