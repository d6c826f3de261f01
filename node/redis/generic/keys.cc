#include <algorithm>
#include <set>
#include <string_view>

#include "node/redis/hashes/whole_hash.h"
#include "node/redis/key/digest.h"
#include "node/redis/key/position.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/streams/stream_group.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

RedisReply del(Call& call) {
  if (call.key.view().type() == KeyType::kNone) return RedisReply::of(0);
  call.key.writes().clear_key();
  return RedisReply::of(1);
}

RedisReply exists(Call& call) {
  return RedisReply::of(call.key.view().type() == KeyType::kNone ? 0 : 1);
}

RedisReply type(Call& call) {
  return {RedisReply::Kind::kStatus, to_string(call.key.view().type())};
}

// ---- Whole keys -------------------------------------------------------------------------------------------------------

// In place of the type: when a field expires follows its value. Nodes of format 1 never meet it.
constexpr char kHashWithTtls[] = "hash with ttls";

void dump_hash(Key& key, std::vector<RedisReply>& all) {
  WholeHash hash = whole_hash(key);
  const bool has_ttls =
      std::ranges::any_of(hash, [](const HashField& field) { return field.expires_ms != 0; });
  if (has_ttls) all.front().text = kHashWithTtls;
  for (HashField& field : hash) {
    all.push_back(RedisReply::of(std::move(field.name)));
    all.push_back(RedisReply::of(std::move(field.value)));
    if (has_ttls) all.push_back(RedisReply::of(std::to_string(field.expires_ms)));
  }
}

RedisReply dump(Call& call) {
  Key& key = call.key;
  std::vector<RedisReply> all{RedisReply::of(to_string(key.view().type())),
                              RedisReply::of(std::to_string(key.view().expires_ms()))};
  const auto add = [&](std::string text) { all.push_back(RedisReply::of(std::move(text))); };
  switch (key.view().type()) {
    case KeyType::kNone:
      return {};
    case KeyType::kString:
      add(key.string().get().value_or(""));
      break;
    case KeyType::kHash:
      dump_hash(key, all);
      break;
    case KeyType::kStream:
      for (auto& [part, value] : key.elements().all(layout::kStreamField)) {
        std::string joined = StreamGroup::joined(key, part, std::move(value));
        add(std::move(part));
        add(std::move(joined));
      }
      break;
    case KeyType::kList:
      for (auto& [position, element] :
           key.elements().in_span({0, key.list().positions().size()}, layout::kListField)) {
        add(std::move(position));
        add(std::move(element));
      }
      break;
    case KeyType::kSet:
      for (std::string& member : key.set().members()) add(std::move(member));
      break;
    case KeyType::kSortedSet:
      for (Order::Element& each : key.elements().with_full_names(
               key.sorted_set().scores().in({0, key.sorted_set().scores().size()}))) {
        add(std::move(each.name));
        add(from_score(each.score));
      }
      break;
  }
  return RedisReply::list(RedisReply::Kind::kArray, std::move(all));
}

RedisReply digest(Call& call) { return RedisReply::of(std::to_string(watch_digest(call.key))); }

RedisReply confirmed(Call& call) {
  Clock dots;
  for (std::size_t i = 2; i + 1 < call.args.size(); i += 2) {
    const auto actor = to_number(call.args[i]);
    const auto last = to_number(call.args[i + 1]);
    if (!actor.has_value() || last.value_or(0) < 1) return syntax_error();
    dots.add_run({Actor{static_cast<std::uint64_t>(*actor)}, 1, static_cast<std::uint64_t>(*last)});
  }
  std::int64_t peers = 0;
  for (const auto& [node, clock] : call.key.view().keyspace().replica().peers())
    if (clock.applied.covers(dots)) ++peers;
  return RedisReply::of(peers);
}

// `name`: of a field, member or part, or the position of an element. A string has no name, and a member of a set no value.
void put(Key& key, const std::string& type, const std::string& name, const std::string& value) {
  if (type == to_string(KeyType::kString)) key.string().set(value);
  if (type == to_string(KeyType::kSet)) key.set().add(name);
  if (type == to_string(KeyType::kHash)) key.hash().set(field_place(name), value);
  if (type == to_string(KeyType::kList)) key.list().put(name, value);
  if (type == to_string(KeyType::kSortedSet)) key.sorted_set().set(score_place(name), value);
  if (type == to_string(KeyType::kStream)) key.stream().put(name, value);
}

// Of a set or sorted set: those that are not among every `width`th of the arguments of kFill.
void remove_others(Key& key, const Args& args, std::size_t width) {
  const Order& order = width == 1 ? key.set().names() : key.sorted_set().scores();
  if (key.orders().is_deferred()) return;
  std::set<std::string_view> kept;
  for (std::size_t i = 4; i < args.size(); i += width) kept.insert(args[i]);
  for (const Order::Element& old : key.elements().with_full_names(order.in({0, order.size()}))) {
    if (kept.contains(old.name)) continue;
    width == 1 ? key.set().remove(old.name) : key.sorted_set().remove(score_place(old.name));
  }
}

RedisReply fill(Call& call) {
  const Args& args = call.args;
  Key& key = call.key;
  const std::string& type = args[2];
  const std::size_t width =
      type == to_string(KeyType::kString) || type == to_string(KeyType::kSet) ? 1 : 2;
  const bool is_source = args[3] == kFromItself;
  // Whichever of these writes a crash leaves, each member is as it was or as it is to be.
  if (is_source && type == to_string(key.view().type()) && key.view().type() != KeyType::kList) {
    remove_others(key, args, width);
  } else {
    key.writes().clear_key();
    if (is_source && key.view().type() != KeyType::kNone) key.writes().forbid_splitting();
  }
  if (key.orders().is_deferred()) return {};
  key.writes().set_expiry(
      to_number(args[3]).value_or(0));  // first, or a part of it might stay for ever
  if (type == kHashWithTtls) {
    WholeHash hash;
    for (std::size_t i = 4; i + 2 < args.size(); i += 3)
      hash.push_back({args[i], args[i + 1], layout::expiry_ms(args[i + 2])});
    put_whole_hash(key, std::move(hash));
    return RedisReply::ok();
  }
  for (std::size_t i = 4; i + width <= args.size(); i += width)
    put(key, type, args[i], args[i + width - 1]);
  return RedisReply::ok();
}

RedisReply restore(Call& call) {
  const Args& args = call.args;
  Key& key = call.key;
  const std::string& type = args[2];
  if (type == to_string(KeyType::kList) && !is_position(args[3]))
    return RedisReply::error("ERR this is not a position in a list, as a backup names them");
  if (type == to_string(KeyType::kSortedSet) && !to_score(args[4]).has_value())
    return RedisReply::error("ERR value is not a valid float");
  const bool is_stream = type == to_string(KeyType::kStream);
  if (is_stream && !is_stream_part(args[3], args[4]))
    return RedisReply::error("ERR this is not a part of a stream, as a backup names them");
  const std::int64_t field_ms = args.size() > 6 ? layout::expiry_ms(args[6]) : 0;  // of a hash
  const std::int64_t expires_ms = to_number(args[5]).value_or(0);
  // The record may have expired on its way here, together with the elements restored before it.
  if (key.view().has_expired(expires_ms) || key.view().has_expired(field_ms))
    return RedisReply::ok();
  const bool is_missing = key.view().type() == KeyType::kNone;
  const bool is_replaced = !is_missing && type != to_string(key.view().type());
  if (is_replaced) key.writes().clear_key();
  if (field_ms != 0)
    key.hash().set(field_place(args[3]), args[4], field_ms);
  else
    is_stream ? restore_part(key, args[3], args[4]) : put(key, type, args[3], args[4]);
  // A new key does not inherit the TTL that an earlier one has left behind.
  if (is_replaced || (is_missing && expires_ms != 0) || key.view().expires_ms() != expires_ms)
    key.writes().set_expiry(expires_ms);
  return RedisReply::ok();
}

// ---- Times ----------------------------------------------------------------------------------------------------------

struct ExpireWords {
  bool only_new = false;
  bool only_present = false;
  bool only_later = false;
  bool only_earlier = false;

  // Whether the key's time may change: 0 is never.
  bool admit(std::int64_t before, std::int64_t at) const {
    if (before == 0) return !only_present && !only_later;
    return !only_new && (!only_later || at > before) && (!only_earlier || at < before);
  }
};

// What follows the time; an error, or null.
RedisReply read_expire_words(const Args& args, ExpireWords& words) {
  for (std::size_t i = 3; i < args.size(); ++i) {
    if (is_word(args[i], "NX"))
      words.only_new = true;
    else if (is_word(args[i], "XX"))
      words.only_present = true;
    else if (is_word(args[i], "GT"))
      words.only_later = true;
    else if (is_word(args[i], "LT"))
      words.only_earlier = true;
    else
      return RedisReply::error("ERR Unsupported option " + args[i]);
  }
  if (words.only_new && (words.only_present || words.only_later || words.only_earlier))
    return RedisReply::error("ERR NX and XX, GT or LT options at the same time are not compatible");
  if (words.only_later && words.only_earlier)
    return RedisReply::error("ERR GT and LT options at the same time are not compatible");
  return {};
}

RedisReply expire_at(Call& call, const ExpiryUnit& unit) {
  const Args& args = call.args;
  ExpireWords words;
  if (RedisReply error = read_expire_words(args, words); error.is_error()) return error;
  const auto number = to_number(args[2]);
  if (!number.has_value()) return not_a_number();
  const auto at = expiry_at(unit, *number, call.key.view().now().ms);
  if (!at.has_value()) return invalid_expire_time(args[0]);
  if (call.key.view().type() == KeyType::kNone) return RedisReply::of(0);
  if (!words.admit(call.key.view().expires_ms(), *at)) return RedisReply::of(0);
  if (call.key.view().is_past(*at))
    call.key.writes().clear_key();
  else
    call.key.writes().set_expiry(*at);
  return RedisReply::of(1);
}

RedisReply expire(Call& call) { return expire_at(call, {1000, false}); }
RedisReply pexpire(Call& call) { return expire_at(call, {1, false}); }
RedisReply expireat(Call& call) { return expire_at(call, {1000, true}); }
RedisReply pexpireat(Call& call) { return expire_at(call, {1, true}); }

RedisReply persist(Call& call) {
  if (call.key.view().expires_ms() == 0) return RedisReply::of(0);
  call.key.writes().set_expiry(0);
  return RedisReply::of(1);
}

// -2: there is no key; -1: it does not expire.
RedisReply time_left(Call& call, std::int64_t unit_ms, bool is_absolute) {
  if (call.key.view().type() == KeyType::kNone) return RedisReply::of(-2);
  const std::int64_t at = call.key.view().expires_ms();
  if (at == 0) return RedisReply::of(-1);
  const std::int64_t ms =
      is_absolute ? at : std::max<std::int64_t>(at - call.key.view().now().ms, 0);
  return RedisReply::of((ms + unit_ms / 2) / unit_ms);
}

RedisReply ttl(Call& call) { return time_left(call, 1000, false); }
RedisReply pttl(Call& call) { return time_left(call, 1, false); }
RedisReply expiretime(Call& call) { return time_left(call, 1000, true); }
RedisReply pexpiretime(Call& call) { return time_left(call, 1, true); }

}  // namespace

std::vector<Command> key_commands() {
  return {
      {"DEL", -2, kWrite | kFreesSpace | kDeletesKey | kPerKey, count_each, kOnlyKeys, {}, del},
      {"UNLINK", -2, kWrite | kFreesSpace | kDeletesKey | kPerKey, count_each, kOnlyKeys, "del",
       del},
      {"EXISTS", -2, kRead | kPerKey | kNoTouch, count_each, kOnlyKeys, {}, exists},
      {"TOUCH", -2, kRead | kPerKey, count_each, kOnlyKeys, {}, exists},
      {"TYPE", 2, kRead | kNoTouch, type},
      {kEvict, 2, kWrite | kFreesSpace | kDeletesKey, del, "evicted"},
      {kDump, 2, kRead | kReadsWholeKey, dump},
      {kShareCursor, -3, kPrimaryRead | kFast | kNoTouch, share_cursor},
      {kDigest, 2, kPrimaryRead, digest},
      {kConfirmed, -2, kPrimaryRead | kPreauthorized, confirmed},
      {kFill, -5, kWrite, fill, "restore"},
      {kRestore, -6, kWrite, restore},
      {"EXPIRE", -3, kWrite | kAddsNoData, expire},
      {"PEXPIRE", -3, kWrite | kAddsNoData, pexpire, "expire"},
      {"EXPIREAT", -3, kWrite | kAddsNoData, expireat, "expire"},
      {"PEXPIREAT", -3, kWrite | kAddsNoData, pexpireat, "expire"},
      {"PERSIST", 2, kWrite | kAddsNoData, persist},
      {"TTL", 2, kRead | kNoTouch, ttl},
      {"PTTL", 2, kRead | kNoTouch, pttl},
      {"EXPIRETIME", 2, kRead | kNoTouch, expiretime},
      {"PEXPIRETIME", 2, kRead | kNoTouch, pexpiretime},
  };
}

}  // namespace kv::redis
