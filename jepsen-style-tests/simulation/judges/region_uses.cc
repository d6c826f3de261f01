#include "jepsen-style-tests/simulation/judges/region_uses.h"

#include <array>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "jepsen-style-tests/simulation/judges/field_uses.h"
#include "node/base/check.h"
#include "node/redis/exec.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv::sim {
namespace {

using Effect = MergeTable::Effect;
using Reading = MergeTable::Reading;

constexpr std::size_t kBitmapSegments = 5;
constexpr std::size_t kSegment = 1024;
constexpr std::size_t kMarkBytes = 8;
constexpr std::int64_t kSessionMs = 600;

// In the order in which they win.
constexpr std::array<const char*, 6> kTypeRanks{"string", "hash", "list", "set", "stream", "zset"};

std::string type_slot(const std::string& type) {
  std::size_t rank = 0;
  while (type != kTypeRanks.at(rank)) ++rank;
  return absl::StrCat(rank, type);
}

Effect removal(const std::string& key, const Turn& turn) {
  return {.kind = Effect::kRemove,
          .key = key,
          .slot = MergeTable::kEvery,
          .is_lazy = turn.deletes_lazily};
}

Request deletion(const std::string& key, const Turn& turn) {
  return {{"DEL", key}, {removal(key, turn)}};
}

// A string, a field or a score: it is set, added to and removed. With `in_quarters`, the commands have a
// quarter of the numbers that the merge table is told. Binary floats hold those exactly.
Request change_number(Use use, const std::string& key, const Turn& turn, bool in_quarters = false) {
  const std::string slot = use == Use::kNumber ? "" : absl::StrCat("f", turn.rng.below(6));
  const auto command = [&](const std::array<redis::Args, 3>& by_use) {
    return by_use.at(static_cast<std::size_t>(use));
  };
  const auto text_of = [in_quarters](std::int64_t number) {
    return in_quarters ? absl::StrCat(number / 4, ".", number % 4 * 25) : absl::StrCat(number);
  };
  const std::int64_t assigned = turn.number * MergeTable::kSetUnit;
  const std::string set = text_of(assigned);
  const std::string by = text_of(MergeTable::increment_of(turn.region));
  const std::string increment = in_quarters ? "INCRBYFLOAT" : "INCRBY";
  const std::uint64_t choice = turn.rng.below(20);
  if (choice == 0) return deletion(key, turn);
  if (choice == 1)
    return {command({{{"GETDEL", key}, {"HDEL", key, slot}, {"ZREM", key, slot}}}),
            {{Effect::kRemove, key, slot}}};
  if (choice < 5)
    return {command({{{"SET", key, set}, {"HSET", key, slot, set}, {"ZADD", key, set, slot}}}),
            {{Effect::kSet, key, slot, absl::StrCat(assigned)}}};
  if (in_quarters && use == Use::kScores && choice < 10)
    return {{"ZADD", key, "INCR", by, slot}, {{Effect::kAdd, key, slot}}};
  return {
      command(
          {{{increment, key, by}, {"H" + increment, key, slot, by}, {"ZINCRBY", key, by, slot}}}),
      {{Effect::kAdd, key, slot}}};
}

Request change_set(const Turn& turn) {
  const std::string member = absl::StrCat("m", turn.rng.below(8));
  const std::uint64_t choice = turn.rng.below(20);
  if (choice == 0) return deletion("set", turn);
  if (choice < 8) return {{"SREM", "set", member}, {{Effect::kRemove, "set", member}}};
  return {{"SADD", "set", member}, {{Effect::kSet, "set", member, ""}}};
}

Request change_list(const Turn& turn) {
  const std::string element = absl::StrCat("e", turn.number);
  const std::uint64_t choice = turn.rng.below(40);
  if (choice == 0) return deletion("list", turn);
  if (choice < 23) {
    const std::string pivot = absl::StrCat("e", turn.number - turn.rng.between(1, 8));
    return {choice < 5   ? redis::Args{"LINSERT", "list", "AFTER", pivot, element}
            : choice < 9 ? redis::Args{"LPUSH", "list", element}
                         : redis::Args{"RPUSH", "list", element},
            {{Effect::kSet, "list", element, ""}}};
  }
  return {{choice < 26 ? "RPOP" : "LPOP", "list"},
          {{Effect::kRemove, "list", MergeTable::kEvery}},
          [](const RedisReply& reply, MergeTable::Command& pop) {
            pop.reading = {.key = "list"};
            if (reply.is_null()) return;
            pop.reading = {Reading::kPart, "list", {{reply.text, ""}}};
            pop.effects = {
                {.kind = Effect::kRemove, .key = "list", .slot = reply.text, .has_seen = true}};
          }};
}

// It sets what the GET behind it answers.
Request rewrite(const redis::Args& change) {
  return {redis::encode({{}, {change, {"GET", change[1]}}}),
          {{Effect::kSet, change[1]}},
          [](const RedisReply& reply, MergeTable::Command& command) {
            for (Effect& effect : command.effects) effect.value = reply.items.at(1).text;
          }};
}

Request change_text(const Turn& turn) {
  const std::int64_t code = 'a' + turn.number % 26;
  const std::string letter(1, static_cast<char>(code));
  const std::array<redis::Args, 4> changes{
      {{"APPEND", "text", letter},
       {"SETRANGE", "text", "0", letter},
       {"SETBIT", "text", "7", absl::StrCat(code % 2)},
       {"BITFIELD", "text", "SET", "u8", "0", absl::StrCat(code)}}};
  return rewrite(changes.at(turn.rng.below(changes.size())));
}

Request change_bitmap(const Turn& turn) {
  const std::size_t segment = turn.rng.below(kBitmapSegments);
  const std::string mark = absl::StrCat(absl::Dec(turn.number, absl::kZeroPad8));
  return {{"SETRANGE", "bitmap", absl::StrCat(segment * kSegment), mark},
          {{Effect::kSet, "bitmap", absl::StrCat(segment), mark}}};
}

Request change_cached(const Turn& turn) {
  const std::string value = absl::StrCat("v", turn.number);
  const std::int64_t ttl_ms = turn.rng.between(20, 400);
  const std::uint64_t choice = turn.rng.below(8);
  if (choice == 0) return {{"SET", "cached", value}, {{Effect::kSet, "cached", "", value}}};
  if (choice == 1)
    return {{"SET", "cached", value, "PX", absl::StrCat(ttl_ms)},
            {{Effect::kSet, "cached", "", value, ttl_ms}}};
  if (choice == 4 && turn.rng.below(3) == 0) return deletion("cached", turn);
  if (choice > 3) return read_of(Use::kCached);
  return {{"PEXPIRE", "cached", absl::StrCat(ttl_ms)},
          {{Effect::kRenew, "cached", "", {}, ttl_ms}}};
}

Request change_mixed(const Turn& turn) {
  const std::string name = absl::StrCat("m", turn.number);
  const std::array<redis::Args, kTypeRanks.size()> writes{{{"SET", "mixed", name},
                                                           {"HSET", "mixed", name, "1"},
                                                           {"RPUSH", "mixed", name},
                                                           {"SADD", "mixed", name},
                                                           {"XADD", "mixed", "*", "f", name},
                                                           {"ZADD", "mixed", "1", name}}};
  const std::size_t type = turn.rng.below(writes.size() + 3);
  if (type >= writes.size()) return deletion("mixed", turn);
  Request request{writes.at(type), {{Effect::kAdd, "mixed", type_slot(kTypeRanks.at(type))}}};
  if (type == 0) {
    request.effects.push_back(removal("mixed", turn));
    request.effects.back().is_sure = false;
  }
  return request;
}

Request change_log(const Turn& turn) {
  const std::string value = absl::StrCat("v", turn.number);
  const std::uint64_t choice = turn.rng.below(10);
  if (choice < 2) return deletion("log", turn);
  const Effect added{Effect::kSet, "log", value, ""};
  if (choice > 2) return {{"XADD", "log", "*", "f", value}, {added}};
  Effect trim = removal("log", turn);
  trim.is_sure = false;
  return {{"XADD", "log", "MAXLEN", "6", "*", "f", value}, {added, trim}};
}

using Shown = std::map<std::string, std::string>;

Request reading(redis::Args args, Shown (*shown)(const RedisReply&),
                Reading::Kind kind = Reading::kWhole) {
  std::string key = args.at(1);
  return {std::move(args),
          {},
          [key = std::move(key), shown, kind](const RedisReply& reply, MergeTable::Command& read) {
            read.reading = {kind, key, shown(reply), reply.number};
          }};
}

Shown as_string(const RedisReply& reply) {
  return reply.kind == RedisReply::Kind::kText ? Shown{{"", reply.text}} : Shown{};
}

Shown as_pairs(const RedisReply& reply) {
  Shown shown;
  for (std::size_t i = 0; i + 1 < reply.items.size(); i += 2)
    shown[reply.items[i].text] = reply.items[i + 1].text;
  return shown;
}

Shown as_quarters(const RedisReply& reply) {
  Shown shown = reply.items.empty() ? as_string(reply) : as_pairs(reply);
  for (auto& [slot, text] : shown)
    if (double number = 0; absl::SimpleAtod(text, &number))
      text = absl::StrFormat("%.17g", 4 * number);
  return shown;
}

Shown as_members(const RedisReply& reply) {
  Shown shown;
  for (const RedisReply& item : reply.items) shown[item.text];
  return shown;
}

Shown as_segments(const RedisReply& reply) {
  Shown shown;
  for (std::size_t at = 0; at < reply.text.size(); at += kSegment)
    if (reply.text[at] != '.')
      shown[absl::StrCat(at / kSegment)] = reply.text.substr(at, kMarkBytes);
  return shown;
}

Shown as_type(const RedisReply& reply) {
  return reply.text == "none" ? Shown{} : Shown{{type_slot(reply.text), ""}};
}

// Of XLEN and XRANGE.
Shown as_entries(const RedisReply& reply) {
  Shown shown;
  for (const RedisReply& entry : reply.items.at(1).items) shown[entry.items.at(1).items.at(1).text];
  return shown;
}

}  // namespace

Request write_of(Use use, const Turn& turn) {
  switch (use) {
    case Use::kSet:
      return change_set(turn);
    case Use::kList:
      return change_list(turn);
    case Use::kFlush:
      return {{redis::kFlush, ""}, {removal(MergeTable::kEvery, turn)}};
    case Use::kFloat:
      return rewrite({"INCRBYFLOAT", "float", absl::StrCat(turn.number, ".5")});
    case Use::kText:
      return change_text(turn);
    case Use::kBitmap:
      return change_bitmap(turn);
    case Use::kVisitors:
      return {{"PFADD", "visitors", absl::StrCat(turn.number)}, {{Effect::kAdd, "visitors"}}};
    case Use::kCached:
      return change_cached(turn);
    case Use::kMixed:
      return change_mixed(turn);
    case Use::kLog:
      return change_log(turn);
    case Use::kTimedFields:
      return use_timed_field(turn);
    case Use::kFloatNumber:
      return change_number(Use::kNumber, "spent", turn, /*in_quarters=*/true);
    case Use::kFloatHash:
      return change_number(Use::kHash, "costs", turn, /*in_quarters=*/true);
    case Use::kFloatScores:
      return change_number(Use::kScores, "points", turn, /*in_quarters=*/true);
    case Use::kHash:
      return change_number(use, "hash", turn);
    case Use::kScores:
      return change_number(use, "scores", turn);
    default:
      KV_CHECK(use == Use::kNumber, "the merge table alone judges this use");
      return change_number(use, "number", turn);
  }
}

Request read_of(Use use, const std::string& key) {
  switch (use) {
    case Use::kHash:
      return reading({"HGETALL", "hash"}, as_pairs);
    case Use::kTimedFields:
      return read_timed_hash();
    case Use::kScores:
      return reading({"ZRANGE", "scores", "0", "-1", "WITHSCORES"}, as_pairs);
    case Use::kSet:
      return reading({"SMEMBERS", "set"}, as_members);
    case Use::kList:
      return reading({"LRANGE", "list", "0", "-1"}, as_members);
    case Use::kFloat:
      return reading({"GET", "float"}, as_string);
    case Use::kFloatNumber:
      return reading({"GET", "spent"}, as_quarters);
    case Use::kFloatHash:
      return reading({"HGETALL", "costs"}, as_quarters);
    case Use::kFloatScores:
      return reading({"ZRANGE", "points", "0", "-1", "WITHSCORES"}, as_quarters);
    case Use::kText:
      return reading({"GET", "text"}, as_string);
    case Use::kBitmap:
      return reading({"GET", "bitmap"}, as_segments);
    case Use::kVisitors:
      return reading({"PFCOUNT", "visitors"}, as_string, Reading::kCount);
    case Use::kCached:
      return reading({"GET", "cached"}, as_string);
    case Use::kSession:
      return reading({"HKEYS", key}, as_members);
    case Use::kMixed:
      return reading({"TYPE", "mixed"}, as_type, Reading::kType);
    case Use::kEvents:
    case Use::kLog: {
      const std::string stream = use == Use::kLog ? "log" : "events";
      return reading(redis::encode({{}, {{"XLEN", stream}, {"XRANGE", stream, "-", "+"}}}),
                     as_entries);
    }
    default:
      return reading({"GET", "number"}, as_string);
  }
}

Request set_bitmap() {
  return {{"SET", "bitmap", std::string(kBitmapSegments * kSegment, '.')},
          {{Effect::kDiscard, "bitmap", MergeTable::kEvery}}};
}

Request renew_session(const std::string& key, const Turn& turn) {
  const std::string field = absl::StrCat("f", turn.number);
  return {redis::encode({{},
                         {{"EXISTS", key},
                          {"HSET", key, field, "1"},
                          {"PEXPIRE", key, absl::StrCat(kSessionMs)}}}),
          {{Effect::kSet, key, field, "", kSessionMs}}};
}

RedisReply run_named_script(const std::string& source, const redis::Args& keys,
                            const redis::Args& arguments, const redis::RunCommand& call) {
  if (source == "transfer") {
    call({"DECRBY", keys.at(0), arguments.at(0)});
    call({"SET", "receipt", arguments.at(1)});
    return call({"INCRBY", keys.at(1), arguments.at(0)});
  }
  const RedisReply count = call({"INCR", keys.at(0)});
  if (count.number == 1) call({"PEXPIRE", keys.at(0), absl::StrCat(kLimiterMs)});
  return RedisReply::list(RedisReply::Kind::kArray, {count, call({"PTTL", keys.at(0)})});
}

}  // namespace kv::sim
