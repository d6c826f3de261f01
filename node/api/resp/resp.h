// The protocol of Redis, versions 2 and 3 (RESP): commands as clients send them, and answers as they read them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "node/messages/redis_reply.h"

namespace kv {

// Takes commands off what one client has sent, as it comes. What it holds of an unfinished one is bounded. Not thread-safe.
class RespParser {
 public:
  static constexpr std::size_t kMaxCommandBytes = 64 * 1024 * 1024;
  static constexpr std::size_t kMaxArguments = 1024 * 1024;
  static constexpr std::size_t kMaxLineBytes = 64 * 1024;
  // Of a client that has not given its password.
  static constexpr std::size_t kMaxUnknownArguments = 10;
  static constexpr std::size_t kMaxUnknownArgumentBytes = 16 * 1024;

  // Takes off the front of `bytes` what it has read. None: the command goes on in what is still to come; an empty one: a blank line,
  // which needs no answer. An error, in the words of Redis, is the end of the connection: what follows cannot be told apart.
  absl::StatusOr<std::optional<std::vector<std::string>>> pop_command(std::string_view& bytes,
                                                                      bool is_known = true);

  bool is_idle() const { return missing_ == 0; }
  // Of the arguments that it holds.
  std::size_t bytes() const {
    return missing_ == 0 ? 0 : size_ + args_.size() * sizeof(std::string);
  }

 private:
  std::vector<std::string> args_;  // so far
  std::size_t missing_ = 0;        // arguments
  std::size_t size_ = 0;           // of those so far
};

// Text that version 3 shows people as it is: INFO and the like. It does not leave this node.
inline RedisReply verbatim(std::string text) {
  return {RedisReply::Kind::kText, std::move(text), 1};
}

// Of texts, numbers and replies.
template <typename... Items>
RedisReply array_reply(Items... items) {
  RedisReply all{RedisReply::Kind::kArray};
  [[maybe_unused]] const auto add = [&all](auto item) {
    if constexpr (std::is_same_v<decltype(item), RedisReply>)
      all.items.push_back(std::move(item));
    else
      all.items.push_back(RedisReply::of(std::move(item)));
  };
  (add(std::move(items)), ...);
  return all;
}

// Key, value, key, value...
template <typename... Items>
RedisReply map_reply(Items... items) {
  return RedisReply::list(RedisReply::Kind::kMap, array_reply(std::move(items)...).items);
}

// `version`: 2 or 3. Appends.
void encode_resp(const RedisReply& reply, int version, std::string& out);

}  // namespace kv
