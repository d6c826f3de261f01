// What DUMP answers and RESTORE takes: a whole key as Redis writes it to its own backups, so that keys move from one to the other.
// Written is what Redis 7 reads, and read what Redis 4 to 7.2 write.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/messages/redis_reply.h"
#include "node/redis/key.h"
#include "node/redis/streams/stream_whole.h"

namespace kv::redis::rdb {

struct Value {
  Type type = Type::kNone;
  // A string, the elements of a list or set, fields and values, members and scores.
  std::vector<std::string> items{};
  WholeStream stream{};
};

std::string to_payload(const Value& value);

// An error, or null. Any bytes may come.
RedisReply read_payload(std::string_view payload, Value& value);

// Version and checksum, which are the end of a payload.
std::string sealed(std::string bytes);
std::optional<std::string_view> unsealed(std::string_view payload);  // none: a wrong checksum

}  // namespace kv::redis::rdb
