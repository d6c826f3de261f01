#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/base/hash.h"
#include "node/base/limits.h"
#include "node/redis/key/fractions.h"
#include "node/redis/strings/text.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

RedisReply text_or_null(std::optional<std::string> value) {
  return value.has_value() ? RedisReply::of(*std::move(value)) : RedisReply{};
}

// In place of everything there is.
void replace(Key& key, std::string value, std::int64_t expires_ms) {
  if (key.view().type() != KeyType::kString) key.writes().clear_key();
  key.string().set(std::move(value));
  key.writes().set_expiry(expires_ms);
}

RedisReply get(Call& call) {
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  return text_or_null(call.key.string().get());
}

// A strict database answers in its place (executor/strict_commands.cc).
RedisReply fence(Call& /*call*/) {
  return RedisReply::error(
      "ERR FENCE needs a strict database: in this one a lock can have two holders. Keep the lock "
      "in a database that the setting strict_databases names");
}

// ---- Conditions on the value --------------------------------------------------------------------

// Clients may compute this themselves, so it must equal Redis' digest: XXH3 with 64 bits, in hex.
std::string value_digest(const std::string& value) {
  return absl::StrCat(absl::Hex(stable_hash(value), absl::kZeroPad16));
}

// IFEQ, IFNE, IFDEQ or IFDNE, with its argument.
struct ValueCondition {
  bool wants_equal = false;
  bool compares_digest = false;
  absl::string_view operand;

  static std::optional<ValueCondition> parse(const std::string& word, const std::string& argument) {
    if (is_word(word, "IFEQ")) return ValueCondition{true, false, argument};
    if (is_word(word, "IFNE")) return ValueCondition{false, false, argument};
    if (is_word(word, "IFDEQ")) return ValueCondition{true, true, argument};
    if (is_word(word, "IFDNE")) return ValueCondition{false, true, argument};
    return std::nullopt;
  }

  // Returns 1 if the condition holds, 0 if not, or an error. A missing key equals nothing.
  RedisReply evaluate(Key& key) const {
    if (key.view().is_other_than(KeyType::kString)) return wrong_type();
    const std::optional<std::string> value = key.string().get();
    if (!value.has_value()) return RedisReply::of(wants_equal ? 0 : 1);
    if (compares_digest && operand.size() != 16)
      return RedisReply::error("ERR must be exactly 16 hexadecimal characters");
    const bool is_equal =
        compares_digest ? absl::EqualsIgnoreCase(value_digest(*value), operand) : *value == operand;
    return RedisReply::of(is_equal == wants_equal ? 1 : 0);
  }
};

RedisReply digest_string(Call& call) {
  RedisReply reply = get(call);
  if (reply.kind == RedisReply::Kind::kText) reply.text = value_digest(reply.text);
  return reply;
}

RedisReply delete_string_if(Key& key, const ValueCondition& condition) {
  RedisReply verdict = condition.evaluate(key);
  if (!verdict.is_error() && verdict.number == 1) key.writes().clear_key();
  return verdict;
}

RedisReply delifeq(Call& call) {
  return delete_string_if(call.key, {.wants_equal = true, .operand = call.args[2]});
}

// As in Redis, the condition is parsed only if there is a string to compare.
RedisReply delex(Call& call) {
  const Args& args = call.args;
  if (args.size() != 2 && args.size() != 4)
    return RedisReply::error("ERR wrong number of arguments for 'delex' command");
  if (call.key.view().type() == KeyType::kNone) return RedisReply::of(0);
  if (args.size() == 2) {
    call.key.writes().clear_key();
    return RedisReply::of(1);
  }
  if (call.key.view().type() != KeyType::kString)
    return RedisReply::error("ERR Key should be of string type if conditions are specified");
  const auto condition = ValueCondition::parse(args[2], args[3]);
  if (!condition.has_value())
    return RedisReply::error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
  return delete_string_if(call.key, *condition);
}

// ---- Whole values -------------------------------------------------------------------------------

struct SetOptions {
  std::optional<ValueCondition> condition;
  bool only_new = false;
  bool only_present = false;
  bool get = false;
  bool keep_expiry = false;
  std::int64_t expires_ms = 0;
};

// What follows the value; an error, or null.
RedisReply read_options(const Args& args, std::int64_t now_ms, SetOptions& options) {
  for (std::size_t i = 3; i < args.size(); ++i) {
    const std::optional<ExpiryUnit> unit = expiry_unit(args[i]);
    if (is_word(args[i], "NX")) {
      options.only_new = true;
    } else if (is_word(args[i], "XX")) {
      options.only_present = true;
    } else if (is_word(args[i], "GET")) {
      options.get = true;
    } else if (is_word(args[i], "KEEPTTL") && options.expires_ms == 0) {
      options.keep_expiry = true;
    } else if (unit.has_value() && i + 1 < args.size() && options.expires_ms == 0 &&
               !options.keep_expiry) {
      const auto number = to_number(args[++i]);
      if (!number.has_value()) return not_a_number();
      const auto at = *number > 0 ? expiry_at(*unit, *number, now_ms) : std::nullopt;
      if (!at.has_value()) return invalid_expire_time(args[0]);
      options.expires_ms = *at;
    } else if (i + 1 < args.size() && !options.condition.has_value()) {
      options.condition = ValueCondition::parse(args[i], args[i + 1]);
      if (!options.condition.has_value()) return syntax_error();
      ++i;
    } else {
      return syntax_error();
    }
  }
  if (options.condition.has_value() && (options.only_new || options.only_present))
    return syntax_error();
  return options.only_new && options.only_present ? syntax_error() : RedisReply{};
}

RedisReply set(Call& call) {
  SetOptions options;
  if (RedisReply error = read_options(call.args, call.key.view().now().ms, options);
      error.is_error())
    return error;
  if (options.get && call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  RedisReply before;
  if (options.get) before = text_or_null(call.key.string().get());
  const bool is_there =
      (options.only_new || options.only_present) && call.key.view().type() != KeyType::kNone;
  if ((options.only_new && is_there) || (options.only_present && !is_there)) return before;
  if (options.condition.has_value()) {
    RedisReply verdict = options.condition->evaluate(call.key);
    if (verdict.is_error()) return verdict;
    if (verdict.number == 0) return before;
  }
  if (options.keep_expiry && call.key.view().type() == KeyType::kString)
    call.key.string().set(call.args[2]);
  else
    replace(call.key, call.args[2],
            options.keep_expiry ? call.key.view().expires_ms() : options.expires_ms);
  return options.get ? before : RedisReply::ok();
}

RedisReply setnx(Call& call) {
  if (call.key.view().type() != KeyType::kNone) return RedisReply::of(0);
  replace(call.key, call.args[2], 0);
  return RedisReply::of(1);
}

RedisReply set_for(Call& call, const ExpiryUnit& unit) {
  const auto number = to_number(call.args[2]);
  if (!number.has_value()) return not_a_number();
  const auto at = *number > 0 ? expiry_at(unit, *number, call.key.view().now().ms) : std::nullopt;
  if (!at.has_value()) return invalid_expire_time(call.args[0]);
  replace(call.key, call.args[3], *at);
  return RedisReply::ok();
}
RedisReply setex(Call& call) { return set_for(call, {1000, false}); }
RedisReply psetex(Call& call) { return set_for(call, {1, false}); }

RedisReply getset(Call& call) {
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  RedisReply before = text_or_null(call.key.string().get());
  replace(call.key, call.args[2], 0);
  return before;
}

RedisReply getdel(Call& call) {
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  RedisReply before = text_or_null(call.key.string().get());
  if (!before.is_null()) call.key.writes().clear_key();
  return before;
}

RedisReply getex(Call& call) {
  const Args& args = call.args;
  std::optional<std::int64_t> at;
  if (args.size() == 3 && is_word(args[2], "PERSIST")) {
    at = 0;
  } else if (args.size() == 4 && expiry_unit(args[2]).has_value()) {
    const auto number = to_number(args[3]);
    if (!number.has_value()) return not_a_number();
    at = *number > 0 ? expiry_at(*expiry_unit(args[2]), *number, call.key.view().now().ms)
                     : std::nullopt;
    if (!at.has_value()) return invalid_expire_time(args[0]);
  } else if (args.size() > 2) {
    return syntax_error();
  }
  RedisReply value = get(call);
  if (value.kind == RedisReply::Kind::kText && at.has_value()) call.key.writes().set_expiry(*at);
  return value;
}

RedisReply strlen(Call& call) {
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  return RedisReply::of(static_cast<std::int64_t>(Text(call.key).size()));
}

// ---- Numbers --------------------------------------------------------------------------------------------------------

RedisReply add(Call& call, std::int64_t by) {
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  const auto before = to_number(call.key.string().get().value_or("0"));
  if (!before.has_value()) return not_a_number();
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*before, by, &sum))
    return RedisReply::error("ERR increment or decrement would overflow");
  call.key.string().increment(by);
  return RedisReply::of(sum);
}

RedisReply incr(Call& call) { return add(call, 1); }
RedisReply decr(Call& call) { return add(call, -1); }
RedisReply incrby(Call& call) {
  const auto by = to_number(call.args[2]);
  return by.has_value() ? add(call, *by) : not_a_number();
}
RedisReply decrby(Call& call) {
  const auto by = to_number(call.args[2]);
  if (!by.has_value()) return not_a_number();
  if (*by == INT64_MIN) return RedisReply::error("ERR decrement would overflow");
  return add(call, -*by);
}

RedisReply incrbyfloat(Call& call) {
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  const std::optional<std::string> stored = call.key.string().get();
  const auto before = to_decimal(stored.value_or("0"));
  const auto by = to_decimal(call.args[2]);
  if (is_infinite(call.args[2]) ||
      (before.has_value() && by.has_value() && !std::isfinite(*before + *by)))
    return RedisReply::error("ERR increment would produce NaN or Infinity");
  if (!before.has_value() || !by.has_value()) return not_a_decimal();
  std::string sum = from_decimal(*before + *by);
  if (!increment_to(call.key, string_place(), stored, sum)) call.key.string().set(sum);
  return RedisReply::of(std::move(sum));
}

// ---- Parts ----------------------------------------------------------------------------------------------------------

RedisReply append(Call& call) {
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  Text text(call.key);
  text.write(text.size(), call.args[2]);
  text.save();
  return RedisReply::of(static_cast<std::int64_t>(text.size()));
}

RedisReply getrange(Call& call) {
  const auto first = to_number(call.args[2]);
  const auto last = to_number(call.args[3]);
  if (!first.has_value() || !last.has_value()) return not_a_number();
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  Text text(call.key);
  const auto size = static_cast<std::int64_t>(text.size());
  // A negative place counts from the end.
  const auto place = [size](std::int64_t at) {
    return at < 0 ? std::max<std::int64_t>(at + size, 0) : at;
  };
  const std::int64_t from = place(*first);
  const std::int64_t to = std::min(place(*last), size - 1);
  if ((*first < 0 && *last < 0 && *first > *last) || from > to) return RedisReply::of("");
  return RedisReply::of(
      text.read(static_cast<std::size_t>(from), static_cast<std::size_t>(to - from + 1)));
}

RedisReply setrange(Call& call) {
  const auto offset = to_number(call.args[2]);
  if (!offset.has_value()) return not_a_number();
  if (*offset < 0) return RedisReply::error("ERR offset is out of range");
  if (call.key.view().is_other_than(KeyType::kString)) return wrong_type();
  Text text(call.key);
  const std::string& part = call.args[3];
  if (part.empty()) return RedisReply::of(static_cast<std::int64_t>(text.size()));
  if (*offset > static_cast<std::int64_t>(kMaxValueBytes - std::min(part.size(), kMaxValueBytes)))
    return RedisReply::error(
        absl::StrCat("ERR string exceeds maximum allowed size (", kMaxValueBytes, " bytes)"));
  text.write(static_cast<std::size_t>(*offset), part);
  text.save();
  return RedisReply::of(static_cast<std::int64_t>(text.size()));
}

}  // namespace

std::vector<Command> string_commands() {
  return {
      {"GET", 2, kRead | kFast, get},
      {"FENCE", 3, kRead | kFast, fence},
      {"SET", -3, kWrite | kFast, set},
      {"SETNX", 3, kWrite | kFast, setnx, "set"},
      {"SETEX", 4, kWrite | kFast, setex, "set"},
      {"PSETEX", 4, kWrite | kFast, psetex, "set"},
      {"GETSET", 3, kWrite | kFast, getset, "set"},
      {"GETDEL", 2, kWrite | kFast | kFreesSpace, getdel, "del"},
      {"DELEX", -2, kWrite | kFreesSpace, delex, "del"},
      {"DELIFEQ", 3, kWrite | kFast | kFreesSpace, delifeq, "del"},
      {"DIGEST", 2, kRead | kFast, digest_string},
      {"GETEX", -2, kWrite | kFast | kAddsNoData, getex},
      {"STRLEN", 2, kRead | kFast, strlen},
      {"INCR", 2, kWrite | kFast, incr, "incrby"},
      {"DECR", 2, kWrite | kFast, decr, "incrby"},
      {"INCRBY", 3, kWrite | kFast, incrby},
      {"DECRBY", 3, kWrite | kFast, decrby, "incrby"},
      {"INCRBYFLOAT", 3, kWrite | kFast, incrbyfloat},
      {"APPEND", 3, kWrite | kFast, append},
      {"GETRANGE", 4, kRead | kFast, getrange},
      {"SUBSTR", 4, kRead | kFast, getrange},
      {"SETRANGE", 4, kWrite | kFast, setrange},
  };
}

}  // namespace kv::redis
