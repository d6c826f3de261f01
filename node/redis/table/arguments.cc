#include "node/redis/table/arguments.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/keyspace/layout/score.h"
#include "node/messages/redis_failure.h"

namespace kv::redis {

std::vector<std::string> members_in(const Args& args) {
  std::vector<std::string> members(args.begin() + 2, args.end());
  std::sort(members.begin(), members.end());
  members.erase(std::unique(members.begin(), members.end()), members.end());
  return members;
}

std::optional<long double> to_decimal(std::string_view text) {
  constexpr std::size_t kMostDigits = 5 * 1024;  // as in Redis
  if (text.empty() || text.size() > kMostDigits || absl::ascii_isspace(text.front()))
    return std::nullopt;
  const std::string copy(text);
  char* end = nullptr;
  const long double number = std::strtold(copy.c_str(), &end);
  if (end != copy.c_str() + copy.size() || !std::isfinite(number)) return std::nullopt;
  return number;
}

std::string from_decimal(long double number) {
  std::array<char, 5120> digits{};  // the largest long double has 4,933 before the point
  const int length = std::snprintf(digits.data(), digits.size(), "%.17Lf", number);
  std::string text(digits.data(), static_cast<std::size_t>(length));
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') text.pop_back();
  return text == "-0" ? "0" : text;
}

bool is_infinite(std::string_view text) {
  const std::string_view digits =
      text.starts_with('+') || text.starts_with('-') ? text.substr(1) : text;
  return is_word(digits, "INF") || is_word(digits, "INFINITY");
}

std::optional<double> to_score(std::string_view text) { return layout::parse_score(text); }

std::string from_score(double score) {
  const double size = std::abs(score);
  const bool is_plain = size == 0 || (size >= 1e-4 && size < 1e17);
  std::array<char, 32> digits{};
  const auto [end, error] =
      std::to_chars(digits.data(), digits.data() + digits.size(), score,
                    is_plain ? std::chars_format::fixed : std::chars_format::scientific);
  return {digits.data(), end};
}

bool is_word(std::string_view text, std::string_view word) {
  return absl::EqualsIgnoreCase({text.data(), text.size()}, {word.data(), word.size()});
}

RedisReply time_reply(WallMs now) {
  return RedisReply::list(RedisReply::Kind::kArray,
                          {RedisReply::of(std::to_string(now.ms / 1000)),
                           RedisReply::of(std::to_string(now.ms % 1000 * 1000))});
}

RedisReply wrong_type() {
  return failed(RedisFailure::kWrongType,
                "WRONGTYPE Operation against a key holding the wrong kind of value");
}
RedisReply not_a_number() {
  return RedisReply::error("ERR value is not an integer or out of range");
}
RedisReply not_a_decimal() { return RedisReply::error("ERR value is not a valid float"); }
RedisReply syntax_error() { return RedisReply::error("ERR syntax error"); }
RedisReply wrong_number_of_arguments(std::string_view command) {
  return RedisReply::error(absl::StrCat("ERR wrong number of arguments for '",
                                        absl::AsciiStrToLower(std::string(command)), "' command"));
}
RedisReply invalid_expire_time(std::string_view command) {
  return RedisReply::error(absl::StrCat("ERR invalid expire time in '",
                                        absl::AsciiStrToLower(std::string(command)), "' command"));
}

std::optional<ExpiryUnit> expiry_unit(std::string_view word) {
  if (is_word(word, "EX")) return ExpiryUnit{1000, false};
  if (is_word(word, "PX")) return ExpiryUnit{1, false};
  if (is_word(word, "EXAT")) return ExpiryUnit{1000, true};
  if (is_word(word, "PXAT")) return ExpiryUnit{1, true};
  return std::nullopt;
}

std::optional<std::int64_t> expiry_at(const ExpiryUnit& unit, std::int64_t number,
                                      std::int64_t now_ms) {
  std::int64_t at = 0;
  if (__builtin_mul_overflow(number, unit.ms, &at)) return std::nullopt;
  if (!unit.is_absolute && __builtin_add_overflow(at, now_ms, &at)) return std::nullopt;
  return at;
}

}  // namespace kv::redis
