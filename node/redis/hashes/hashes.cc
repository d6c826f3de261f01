#include <algorithm>
#include <cmath>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "node/redis/generic/pick.h"
#include "node/redis/key/fractions.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;

RedisReply value_of(Key& key, const std::string& field) {
  auto found = key.hash().get(field_place(field));
  return found.has_value() ? RedisReply::of(std::move(found->value)) : RedisReply{};
}

RedisReply hget(Call& call) {
  return call.key.view().is_other_than(KeyType::kHash) ? wrong_type()
                                                       : value_of(call.key, call.args[2]);
}

RedisReply hmget(Call& call) {
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  std::vector<RedisReply> values;
  for (std::size_t i = 2; i < call.args.size(); ++i)
    values.push_back(value_of(call.key, call.args[i]));
  return RedisReply::list(Kind::kArray, std::move(values));
}

// The last of several values for one field counts.
RedisReply set_fields(Call& call, bool counts) {
  const Args& args = call.args;
  if (args.size() % 2 != 0) return wrong_number_of_arguments(args[0]);
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  const bool is_new = call.key.view().type() == KeyType::kNone;
  std::vector<std::string_view> fresh;
  for (std::size_t i = 2; i < args.size(); i += 2) {
    const Place place = field_place(args[i]);
    if (counts && (is_new || !call.key.hash().get(place).has_value())) fresh.emplace_back(args[i]);
    // Also if it is equal: it has to outlive a concurrent HDEL.
    call.key.hash().set(place, args[i + 1]);
  }
  std::sort(fresh.begin(), fresh.end());
  const auto added = std::unique(fresh.begin(), fresh.end()) - fresh.begin();
  return counts ? RedisReply::of(added) : RedisReply::ok();
}
RedisReply hset(Call& call) { return set_fields(call, true); }
RedisReply hmset(Call& call) { return set_fields(call, false); }

RedisReply hsetnx(Call& call) {
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  if (call.key.hash().get(field_place(call.args[2])).has_value()) return RedisReply::of(0);
  call.key.hash().set(field_place(call.args[2]), call.args[3]);
  return RedisReply::of(1);
}

RedisReply hexists(Call& call) {
  RedisReply value = hget(call);
  return value.is_error() ? value : RedisReply::of(value.is_null() ? 0 : 1);
}

RedisReply hstrlen(Call& call) {
  RedisReply value = hget(call);
  return value.is_error() ? value : RedisReply::of(static_cast<std::int64_t>(value.text.size()));
}

RedisReply hdel(Call& call) {
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  std::set<std::string_view> named;
  std::vector<Place> gone;
  for (std::size_t i = 2; i < call.args.size(); ++i) {
    if (!named.insert(call.args[i]).second) continue;
    Place place = field_place(call.args[i]);
    if (call.key.hash().get(place).has_value()) gone.push_back(std::move(place));
  }
  call.key.hash().remove(gone);
  return RedisReply::of(static_cast<std::int64_t>(gone.size()));
}

RedisReply listed(Call& call, Kind kind, bool with_fields, bool with_values) {
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  if (call.key.view().type() == KeyType::kNone) return RedisReply::list(kind, {});
  auto fields = call.key.elements().all(layout::kHashField);
  std::vector<RedisReply> items;
  items.reserve(fields.size() * (with_fields && with_values ? 2 : 1));
  for (auto& [field, value] : fields) {
    if (with_fields) items.push_back(RedisReply::of(std::move(field)));
    if (with_values) items.push_back(RedisReply::of(std::move(value)));
  }
  return RedisReply::list(kind, std::move(items));
}
RedisReply hgetall(Call& call) { return listed(call, Kind::kMap, true, true); }
RedisReply hkeys(Call& call) { return listed(call, Kind::kArray, true, false); }
RedisReply hvals(Call& call) { return listed(call, Kind::kArray, false, true); }
RedisReply hlen(Call& call) {
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  return RedisReply::of(static_cast<std::int64_t>(call.key.hash().names().size()));
}

RedisReply hscan(Call& call) {
  return call.key.view().is_other_than(KeyType::kHash) ? wrong_type()
                                                       : scanned(call, layout::kHashField);
}

RedisReply hrandfield(Call& call) {
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  const bool with_values = call.args.size() == 4 && is_word(call.args[3], "WITHVALUES");
  if (call.args.size() > 3 && !with_values) return syntax_error();
  const bool is_one = call.args.size() == 2;
  const auto count = is_one ? std::optional<std::int64_t>(1) : to_number(call.args[2]);
  if (!count.has_value()) return not_a_number();
  const HashAccessor::Names fields = call.key.hash().names();
  const auto picked = pick(*count, fields.size(), call.rng);
  if (!picked.has_value()) return out_of_range();
  std::vector<RedisReply> items;
  for (const std::size_t i : *picked) {
    std::string field = call.key.elements().full_name(fields.at(i));
    RedisReply value = with_values ? value_of(call.key, field) : RedisReply{};
    items.push_back(RedisReply::of(std::move(field)));
    if (with_values) items.push_back(std::move(value));
  }
  if (is_one) return items.empty() ? RedisReply{} : std::move(items.front());
  return RedisReply::list(with_values ? Kind::kPairs : Kind::kArray, std::move(items));
}

RedisReply hincrby(Call& call) {
  const auto by = to_number(call.args[3]);
  if (!by.has_value()) return not_a_number();
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  const Place place = field_place(call.args[2]);
  const auto field = call.key.hash().get(place);
  const auto before = to_number(field.has_value() ? field->value : "0");
  if (!before.has_value()) return RedisReply::error("ERR hash value is not an integer");
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*before, *by, &sum))
    return RedisReply::error("ERR increment or decrement would overflow");
  if (!field.has_value()) call.key.hash().remove_expired(place);
  call.key.hash().increment(place, *by);
  return RedisReply::of(sum);
}

RedisReply hincrbyfloat(Call& call) {
  const auto by = to_decimal(call.args[3]);
  if (is_infinite(call.args[3])) return RedisReply::error("ERR value is NaN or Infinity");
  if (!by.has_value()) return not_a_decimal();
  if (call.key.view().is_other_than(KeyType::kHash)) return wrong_type();
  const Place place = field_place(call.args[2]);
  const auto field = call.key.hash().get(place);
  const auto stored = field.has_value() ? std::optional(field->value) : std::nullopt;
  const auto before = to_decimal(stored.value_or("0"));
  if (!before.has_value()) return RedisReply::error("ERR hash value is not a float");
  if (!std::isfinite(*before + *by))
    return RedisReply::error("ERR increment would produce NaN or Infinity");
  std::string sum = from_decimal(*before + *by);
  if (!field.has_value()) call.key.hash().remove_expired(place);
  if (!increment_to(call.key, place, stored, sum))
    call.key.hash().set(place, sum, field.has_value() ? field->expires_ms : 0);
  return RedisReply::of(std::move(sum));
}

}  // namespace

std::vector<Command> hash_commands() {
  return {
      {"HGET", 3, kRead, hget},
      {"HMGET", -3, kRead, hmget},
      {"HSET", -4, kWrite, hset},
      {"HMSET", -4, kWrite, hmset, "hset"},
      {"HSETNX", 4, kWrite, hsetnx, "hset"},
      {"HEXISTS", 3, kRead, hexists},
      {"HSTRLEN", 3, kRead, hstrlen},
      {"HDEL", -3, kWrite | kFreesSpace, hdel},
      {"HGETALL", 2, kRead, hgetall},
      {"HKEYS", 2, kRead, hkeys},
      {"HVALS", 2, kRead, hvals},
      {"HLEN", 2, kRead, hlen},
      {"HSCAN", -3, kRead, hscan},
      {"HRANDFIELD", -2, kRead, hrandfield},
      {"HINCRBY", 4, kWrite, hincrby},
      {"HINCRBYFLOAT", 4, kWrite, hincrbyfloat},
  };
}

}  // namespace kv::redis
