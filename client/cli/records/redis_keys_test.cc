#include "client/cli/records/redis_keys.h"

#include <gtest/gtest.h>

#include <vector>

#include "client/cli/records/json_lines.h"

namespace kv::cli::redis_keys_test {
namespace {

// What becomes of the lines, which are pieces as a scan visits them.
std::string complete(const std::vector<std::string>& pieces) {
  RedisKeys keys;
  std::string all;
  const auto print = [&](const std::optional<Record>& record) {
    if (record.has_value()) all += format_json_line(*record, false) + "\n";
  };
  for (const std::string& piece : pieces) print(keys.add(parse_json_line(piece).value()));
  print(keys.take_last());
  return all;
}

TEST(RedisKeys, EachRecordSaysWhenItsKeyExpires) {
  EXPECT_EQ(complete({R"({"key":"a","path":["e"],"policy":"register","value":"1700000000000"})",
                      R"({"key":"a","path":["h","f"],"policy":"register","value":"1"})",
                      R"({"key":"a","path":["h","g"],"policy":"register","value":"2"})",
                      R"({"key":"b","path":["s"],"policy":"set","element":"x"})"}),
            R"({"key":"a","path":["h","f"],"value":"1","expires_ms":1700000000000}
{"key":"a","path":["h","g"],"value":"2","expires_ms":1700000000000}
{"key":"b","path":["s"],"element":"x"}
)");
  EXPECT_EQ(complete({R"({"key":"a","path":["E"],"policy":"register","value":"1:1"})",
                      R"({"key":"a","path":["e"],"policy":"register","value":"01700000000000"})",
                      R"({"key":"a","path":["v"],"policy":"register","value":"x"})"}),
            R"({"key":"a","path":["v"],"value":"x","expires_ms":1700000000000}
)");
  EXPECT_EQ(complete({R"({"key":"a","path":["e"],"policy":"register","value":"1700000000000"})"}),
            "")
      << "the key has nothing";
}

TEST(RedisKeys, AFieldSaysWhenItExpiresAndThenHidesNoOtherType) {
  EXPECT_EQ(complete({R"({"key":"a","path":["h","f"],"policy":"register","value":"1"})",
                      R"({"key":"a","path":["h","f","t"],"policy":"register","value":"5"})",
                      R"({"key":"a","path":["s"],"policy":"set","element":"x"})",
                      R"({"key":"b","path":["h","f"],"policy":"register","value":"1"})",
                      R"({"key":"b","path":["h","gone","t"],"policy":"register","value":"5"})",
                      R"({"key":"b","path":["s"],"policy":"set","element":"x"})"}),
            R"({"key":"a","path":["h","f","5"],"value":"1"}
{"key":"a","path":["s"],"element":"x"}
{"key":"b","path":["h","f"],"value":"1"}
)");
}

TEST(RedisKeys, LongNamesAreWhole) {
  EXPECT_EQ(complete({R"({"key":"a","path":["N","job~1"],"policy":"register","value":"job one"})",
                      R"({"key":"a","path":["s"],"policy":"set","element":"job~1"})",
                      R"({"key":"b","path":["N","job~2"],"policy":"register","value":"job two"})",
                      R"({"key":"b","path":["z","job~2"],"policy":"counter","value":"1"})",
                      R"({"key":"b","path":["z","job~2"],"policy":"register","value":"3"})"}),
            R"({"key":"a","path":["s"],"element":"job one"}
{"key":"b","path":["z","job two"],"value":"4"}
)");
}

std::string sum(const std::string& set, const std::string& added) {
  Record piece{
      .key = "k", .value = added, .leaf = client::Leaf{.path = {"v"}, .policy = "counter"}};
  RedisKeys keys;
  EXPECT_FALSE(keys.add(piece).has_value());
  piece.value = set;
  piece.leaf->policy = "register";
  EXPECT_FALSE(keys.add(piece).has_value());
  return keys.take_last().value().value;
}

TEST(RedisKeys, WhatWasAddedToANumberIsPartOfIt) {
  EXPECT_EQ(sum("10", "-32"), "-22");
  EXPECT_EQ(sum("1.5", "2"), "3.5");
  EXPECT_EQ(sum("5000.1", "-0.35"), "4999.75");
  EXPECT_EQ(sum("1e3", "1"), "1001");
  EXPECT_EQ(sum("text", "2"), "text");
  EXPECT_EQ(sum("", "2"), "");
  EXPECT_EQ(sum("inf", "2"), "inf");
  EXPECT_EQ(sum("9223372036854775807", "1"), "9223372036854775807");
  EXPECT_EQ(complete({R"({"key":"a","path":["v"],"policy":"counter","value":"5"})",
                      R"({"key":"b","path":["v"],"policy":"register","value":"1"})"}),
            "{\"key\":\"a\",\"path\":[\"v\"],\"value\":\"5\"}\n"
            "{\"key\":\"b\",\"path\":[\"v\"],\"value\":\"1\"}\n");
}

TEST(RedisKeys, OfSeveralTypesOneIsKept) {
  const std::string text = R"({"key":"a","path":["v"],"policy":"register","value":"t"})";
  const std::string score = R"({"key":"a","path":["z","m"],"policy":"register","value":"1"})";
  EXPECT_EQ(complete({text, score}), "{\"key\":\"a\",\"path\":[\"v\"],\"value\":\"t\"}\n");
}

}  // namespace
}  // namespace kv::cli::redis_keys_test
