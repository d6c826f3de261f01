// An answer to a command of a Redis client, as plain data: what the client reads depends on the
// version of the protocol that it speaks.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace kv {

struct RedisReply {
  enum class Kind : std::uint8_t {
    kNull = 1,
    kStatus = 2,  // "OK"
    kError = 3,   // a word in capital letters, and a text for people
    kNumber = 4,
    kText = 5,  // any bytes
    kDouble = 6,
    kArray = 7,
    kMap = 8,  // items: key, value, key, value...
    kSet = 9,
    kPairs = 10,     // items: first, second, first, second...; version 2 shows no pairs
    kPush = 11,      // not the answer to anything; an array in version 2
    kSequence = 12,  // several answers to one command, one after another
    kNamed = 13,     // items: arrays of a name and what has it; a map in version 3
  };
  Kind kind = Kind::kNull;
  std::string text{};       // of a double: its digits
  std::int64_t number = 0;  // of an error: a RedisFailure
  std::vector<RedisReply> items{};
  bool operator==(const RedisReply&) const = default;

  static RedisReply ok() { return {Kind::kStatus, "OK"}; }
  static RedisReply error(std::string text) { return {Kind::kError, std::move(text)}; }
  static RedisReply of(std::int64_t number) { return {Kind::kNumber, "", number}; }
  static RedisReply of(std::string text) { return {Kind::kText, std::move(text)}; }
  static RedisReply list(Kind kind, std::vector<RedisReply> items) {
    return {kind, "", 0, std::move(items)};
  }
  static RedisReply texts(Kind kind, std::vector<std::string> texts) {
    std::vector<RedisReply> items;
    items.reserve(texts.size());
    for (std::string& text : texts) items.push_back(of(std::move(text)));
    return list(kind, std::move(items));
  }
  bool is_error() const { return kind == Kind::kError; }
  bool is_null() const { return kind == Kind::kNull; }
};

// About as much as it takes in a message.
inline std::size_t bytes_of(const RedisReply& reply) {
  std::size_t bytes = reply.text.size() + 8;
  for (const RedisReply& item : reply.items) bytes += bytes_of(item);
  return bytes;
}

}  // namespace kv
