// The arguments of the commands that name hash fields after FIELDS, with the errors of Redis 8.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/redis/table/arguments.h"

namespace kv::redis {

struct FieldWords {
  std::span<const std::string> fields{};  // in the arguments; of HSETEX with their values
  std::optional<std::int64_t> at{};       // since 1970
  std::string_view condition{};           // NX, XX, GT, LT, FNX or FXX
  bool persists = false;
  bool keeps_ttl = false;
};

// Each returns an error, or null. Precondition: the command's arity fits.
RedisReply read_only_fields(const Args& args, FieldWords& words);  // HTTL, HPERSIST, HGETDEL
RedisReply read_hexpire_words(const Args& args, const ExpiryUnit& unit, std::int64_t now_ms,
                              FieldWords& words);
RedisReply read_ex_words(const Args& args, std::int64_t now_ms,
                         FieldWords& words);  // HGETEX, HSETEX

// The keyspace events of HGETEX, HSETEX, or HEXPIRE in any form, once it has written.
std::vector<std::string> field_events(const Args& args, const RedisReply& reply);

}  // namespace kv::redis
