// HEXPIRE and the other commands that name hash fields after FIELDS.
#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "node/redis/hashes/field_words.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

constexpr std::int64_t kNoSuchField = -2;
constexpr std::int64_t kNoFieldTtl = -1;

// The fields that a command names, as it has left them so far: it may name one twice.
class NamedFields {
 public:
  struct State {
    bool existed = false;
    bool exists = false;
    std::int64_t expires_ms = 0;
    bool is_retimed = false;
    const std::string* value = nullptr;  // that the command sets
  };

  explicit NamedFields(Key& key) : key_(key) {}

  // `name` outlives this object.
  State& of(const std::string& name) {
    const auto [state, is_new] = states_.try_emplace(name);
    if (!is_new) return state->second;
    if (const auto field = key_.hash().get(field_place(name)); field.has_value())
      state->second = {.existed = true, .exists = true, .expires_ms = field->expires_ms};
    return state->second;
  }

  RedisReply stored_value(const std::string& name) {
    if (!of(name).exists) return {};
    return RedisReply::of(read_value(key_.view(), field_place(name)).value_or(""));
  }

  void expire(State& field, std::int64_t at) const {
    field.exists &= !key_.view().is_past(at);
    field.expires_ms = at;
    field.is_retimed = true;
  }

  // Whether it had a TTL.
  static bool persist(State& field) {
    if (field.expires_ms == 0) return false;
    field.expires_ms = 0;
    field.is_retimed = true;
    return true;
  }

  void write() {
    std::vector<Place> gone;
    for (const auto& [name, field] : states_) {
      Place place = field_place(std::string(name));
      if (!field.exists) {
        if (field.existed) gone.push_back(std::move(place));
      } else if (field.value != nullptr) {
        key_.hash().set(place, *field.value, field.expires_ms);
      } else if (field.is_retimed) {
        key_.hash().set_expiry(place, field.expires_ms);
      }
    }
    key_.hash().remove(gone);
  }

 private:
  Key& key_;
  std::map<std::string_view, State> states_;
};

// Answers with what `each` returns for every field, unless reading the words has given an `error`.
template <typename Each>
RedisReply for_fields(Call& call, RedisReply error, const FieldWords& words, const Each& each) {
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  if (error.is_error()) return error;
  NamedFields fields(call.key);
  std::vector<RedisReply> replies;
  replies.reserve(words.fields.size());
  for (const std::string& name : words.fields) replies.push_back(each(fields, name));
  fields.write();
  return RedisReply::list(RedisReply::Kind::kArray, std::move(replies));
}

// `before`: 0 is never.
bool allows_field_time(std::string_view condition, std::int64_t before, std::int64_t at) {
  if (condition == "NX") return before == 0;
  if (condition == "XX") return before != 0;
  if (condition == "GT") return before != 0 && at > before;
  return condition != "LT" || before == 0 || at < before;
}

template <std::int64_t kUnitMs, bool kIsAbsolute>
RedisReply hexpire(Call& call) {
  FieldWords words;
  RedisReply error =
      read_hexpire_words(call.args, {kUnitMs, kIsAbsolute}, call.key.view().now().ms, words);
  const std::int64_t at = words.at.value_or(0);
  const auto each = [&](NamedFields& fields, const std::string& name) {
    NamedFields::State& field = fields.of(name);
    if (!field.exists) return RedisReply::of(kNoSuchField);
    if (!allows_field_time(words.condition, field.expires_ms, at)) return RedisReply::of(0);
    fields.expire(field, at);
    return RedisReply::of(field.exists ? 1 : 2);
  };
  return for_fields(call, std::move(error), words, each);
}

template <std::int64_t kUnitMs, bool kIsAbsolute>
RedisReply httl(Call& call) {
  const std::int64_t since = kIsAbsolute ? 0 : call.key.view().now().ms;
  const auto each = [&](NamedFields& fields, const std::string& name) {
    const NamedFields::State& field = fields.of(name);
    if (!field.exists) return RedisReply::of(kNoSuchField);
    if (field.expires_ms == 0) return RedisReply::of(kNoFieldTtl);
    return RedisReply::of((field.expires_ms - since + kUnitMs - 1) / kUnitMs);
  };
  FieldWords words;
  return for_fields(call, read_only_fields(call.args, words), words, each);
}

RedisReply hpersist(Call& call) {
  const auto each = [](NamedFields& fields, const std::string& name) {
    NamedFields::State& field = fields.of(name);
    if (!field.exists) return RedisReply::of(kNoSuchField);
    return RedisReply::of(NamedFields::persist(field) ? 1 : kNoFieldTtl);
  };
  FieldWords words;
  return for_fields(call, read_only_fields(call.args, words), words, each);
}

RedisReply hgetdel(Call& call) {
  const auto each = [](NamedFields& fields, const std::string& name) {
    RedisReply value = fields.stored_value(name);
    fields.of(name).exists = false;
    return value;
  };
  FieldWords words;
  return for_fields(call, read_only_fields(call.args, words), words, each);
}

RedisReply hgetex(Call& call) {
  FieldWords words;
  const auto each = [&](NamedFields& fields, const std::string& name) {
    RedisReply value = fields.stored_value(name);
    if (words.at.has_value()) fields.expire(fields.of(name), *words.at);
    if (words.persists) NamedFields::persist(fields.of(name));
    return value;
  };
  return for_fields(call, read_ex_words(call.args, call.key.view().now().ms, words), words, each);
}

RedisReply hsetex(Call& call) {
  FieldWords words;
  if (RedisReply error = read_ex_words(call.args, call.key.view().now().ms, words);
      error.is_error())
    return error;
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  NamedFields fields(call.key);
  for (std::size_t i = 0; i < words.fields.size(); i += 2) {
    NamedFields::State& field = fields.of(words.fields[i]);
    if (words.condition == (field.existed ? "FNX" : "FXX")) return RedisReply::of(0);
    field.exists = true;
    field.value = &words.fields[i + 1];
    if (!words.keeps_ttl) field.expires_ms = 0;
    if (words.at.has_value()) fields.expire(field, *words.at);
  }
  fields.write();
  return RedisReply::of(1);
}

}  // namespace

std::vector<Command> field_ttl_commands() {
  return {
      {"HEXPIRE", -6, kWrite | kAddsNoData | kSetsFieldTtls, hexpire<1000, false>},
      {"HPEXPIRE", -6, kWrite | kAddsNoData | kSetsFieldTtls, hexpire<1, false>, "hexpire"},
      {"HEXPIREAT", -6, kWrite | kAddsNoData | kSetsFieldTtls, hexpire<1000, true>, "hexpire"},
      {"HPEXPIREAT", -6, kWrite | kAddsNoData | kSetsFieldTtls, hexpire<1, true>, "hexpire"},
      {"HTTL", -5, kRead, httl<1000, false>},
      {"HPTTL", -5, kRead, httl<1, false>},
      {"HEXPIRETIME", -5, kRead, httl<1000, true>},
      {"HPEXPIRETIME", -5, kRead, httl<1, true>},
      {"HPERSIST", -5, kWrite | kAddsNoData, hpersist},
      {"HGETDEL", -5, kWrite | kFreesSpace, hgetdel, "hdel"},
      {"HGETEX", -5, kWrite | kAddsNoData | kSetsFieldTtls, hgetex, "hexpire"},
      {"HSETEX", -6, kWrite | kSetsFieldTtls, hsetex, "hexpire"},
  };
}

}  // namespace kv::redis
