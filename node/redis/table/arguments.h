// What commands read out of their arguments, and the errors that Redis answers where they are wrong: clients know them by heart.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/number.h"
#include "node/base/time.h"
#include "node/messages/redis_reply.h"

namespace kv::redis {

using Args = std::vector<std::string>;  // the command's name first, in capital letters

// The members that a command names after its key, ascending, each once.
std::vector<std::string> members_in(const Args& args);

using kv::to_number;

std::optional<long double> to_decimal(
    std::string_view text);                    // "1.5", "3e2"; neither infinite nor NaN
std::string from_decimal(long double number);  // without an exponent

bool is_infinite(std::string_view text);                // "inf", "-inf" and the like
std::optional<double> to_score(std::string_view text);  // a decimal number, "inf" or "-inf"
// With as few digits as to_score() needs, and an exponent only where Redis has one.
std::string from_score(double score);

bool is_word(std::string_view text,
             std::string_view word);  // in any case; `word` is in capital letters

RedisReply time_reply(WallMs now);  // seconds and microseconds, as TIME answers

// Null in place of an array, which version 2 of the protocol tells from null. It has a number, which older nodes ignore.
inline RedisReply no_array() { return {RedisReply::Kind::kNull, "", 1}; }

RedisReply wrong_type();
RedisReply not_a_number();
RedisReply not_a_decimal();
RedisReply syntax_error();
RedisReply wrong_number_of_arguments(std::string_view command);
RedisReply invalid_expire_time(std::string_view command);

// A time that a command gives by a word and a number: EX 10, PXAT 1700000000000.
struct ExpiryUnit {
  std::int64_t ms = 1;       // that one of its units has
  bool is_absolute = false;  // since 1970, and not from now on
};
std::optional<ExpiryUnit> expiry_unit(std::string_view word);  // EX, PX, EXAT or PXAT

// Milliseconds since 1970; none: out of range.
std::optional<std::int64_t> expiry_at(const ExpiryUnit& unit, std::int64_t number,
                                      std::int64_t now_ms);

}  // namespace kv::redis
