#include "node/redis/hashes/field_words.h"

#include <algorithm>
#include <initializer_list>

#include "absl/strings/str_cat.h"

namespace kv::redis {
namespace {

constexpr std::int64_t kLatestFieldMs = (std::int64_t{1} << 46) - 1;  // as in Redis

// Empty: it is none of them.
std::string_view word_among(const std::string& text,
                            std::initializer_list<std::string_view> words) {
  for (const std::string_view word : words)
    if (is_word(text, word)) return word;
  return {};
}

RedisReply read_field_time(const Args& args, std::size_t i, const ExpiryUnit& unit,
                           std::int64_t now_ms, FieldWords& words) {
  if (i == args.size()) return RedisReply::error("ERR missing expire time");
  const auto number = to_number(args[i]);
  if (!number.has_value()) return not_a_number();
  if (*number < 0) return RedisReply::error("ERR invalid expire time, must be >= 0");
  words.at = expiry_at(unit, *number, now_ms);
  if (!words.at.has_value() || *words.at > kLatestFieldMs) return invalid_expire_time(args[0]);
  return {};
}

// args[i] is FIELDS. Moves `i` to the last argument of the list.
RedisReply read_field_list(const Args& args, std::size_t& i, std::size_t width,
                           const char* bad_count, FieldWords& words) {
  if (!words.fields.empty())
    return RedisReply::error("ERR FIELDS keyword specified multiple times");
  if (++i == args.size()) return wrong_number_of_arguments(args[0]);
  const std::int64_t count = to_number(args[i]).value_or(0);
  if (count < 1 || count > INT32_MAX) return RedisReply::error(bad_count);
  const std::size_t size = static_cast<std::size_t>(count) * width;
  if (i + size >= args.size()) return RedisReply::error("ERR wrong number of arguments");
  words.fields = std::span(args).subspan(i + 1, size);
  i += size;
  return {};
}

RedisReply unknown_argument(const std::string& word) {
  return RedisReply::error("ERR unknown argument: " + word.substr(0, 128));
}

RedisReply check_has_fields(const FieldWords& words) {
  return words.fields.empty() ? RedisReply::error("ERR missing FIELDS argument") : RedisReply{};
}

// One option of HGETEX or HSETEX. Moves `i` to its last argument.
RedisReply read_ex_option(const Args& args, std::size_t& i, std::int64_t now_ms,
                          FieldWords& words) {
  const bool sets = args[0] == "HSETEX";
  if (is_word(args[i], "FIELDS"))
    return read_field_list(args, i, sets ? 2 : 1, "ERR invalid number of fields", words);
  if (const auto condition = word_among(args[i], {"FNX", "FXX"}); sets && !condition.empty()) {
    if (!words.condition.empty())
      return RedisReply::error("ERR Only one of FXX or FNX arguments can be specified");
    words.condition = condition;
    return {};
  }
  const char* const no_time = sets ? "KEEPTTL" : "PERSIST";
  const auto unit = expiry_unit(args[i]);
  if (!unit.has_value() && !is_word(args[i], no_time)) return unknown_argument(args[i]);
  if (words.at.has_value() || words.persists || words.keeps_ttl)
    return RedisReply::error(absl::StrCat("ERR Only one of EX, PX, EXAT, PXAT or ", no_time,
                                          " arguments can be specified"));
  if (unit.has_value()) return read_field_time(args, ++i, *unit, now_ms, words);
  (sets ? words.keeps_ttl : words.persists) = true;
  return {};
}

}  // namespace

RedisReply read_only_fields(const Args& args, FieldWords& words) {
  if (!is_word(args[2], "FIELDS"))
    return RedisReply::error(
        "ERR Mandatory argument FIELDS is missing or not at the right position");
  const std::int64_t count = to_number(args[3]).value_or(0);
  if (count < 1) return RedisReply::error("ERR Number of fields must be a positive integer");
  words.fields = std::span(args).subspan(4);
  if (static_cast<std::size_t>(count) == words.fields.size()) return {};
  return RedisReply::error("ERR The `numfields` parameter must match the number of arguments");
}

RedisReply read_hexpire_words(const Args& args, const ExpiryUnit& unit, std::int64_t now_ms,
                              FieldWords& words) {
  RedisReply error = read_field_time(args, 2, unit, now_ms, words);
  bool has_several = false;
  for (std::size_t i = 3; i < args.size() && !error.is_error(); ++i) {
    if (const auto condition = word_among(args[i], {"NX", "XX", "GT", "LT"}); !condition.empty()) {
      has_several |= !words.condition.empty() && words.condition != condition;
      words.condition = condition;
    } else if (!is_word(args[i], "FIELDS")) {
      error = unknown_argument(args[i]);
    } else if (words.fields.empty() && i + 2 >= args.size()) {
      error = RedisReply::error("ERR FIELDS requires at least numfields and one field argument");
    } else {
      error =
          read_field_list(args, i, 1, "ERR Parameter `numFields` should be greater than 0", words);
    }
  }
  if (!error.is_error()) error = check_has_fields(words);
  if (!error.is_error() && has_several)
    error = RedisReply::error("ERR Multiple condition flags specified");
  return error;
}

RedisReply read_ex_words(const Args& args, std::int64_t now_ms, FieldWords& words) {
  for (std::size_t i = 2; i < args.size(); ++i)
    if (RedisReply error = read_ex_option(args, i, now_ms, words); error.is_error()) return error;
  return check_has_fields(words);
}

std::vector<std::string> field_events(const Args& args, const RedisReply& reply) {
  if (!args[0].ends_with("ETEX")) {
    const auto is_deleted = [](const RedisReply& field) { return field.number == 2; };
    return {std::ranges::any_of(reply.items, is_deleted) ? "hdel" : "hexpire"};
  }
  FieldWords words;
  read_ex_words(args, 0, words);
  std::vector<std::string> events;
  if (args[0] == "HSETEX") events.emplace_back("hset");
  if (words.persists) events.emplace_back("hpersist");
  if (words.at.has_value()) events.emplace_back(*words.at == 0 ? "hdel" : "hexpire");
  return events;
}

}  // namespace kv::redis
