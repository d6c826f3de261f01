// DUMP and RESTORE, with which keys move from and to a Redis.
#include <utility>

#include "node/base/limits.h"
#include "node/redis/commands.h"
#include "node/redis/position.h"
#include "node/redis/rdb/payload.h"

namespace kv::redis {
namespace {

RedisReply dump_payload(Call& call) {
  Key& key = call.key;
  if (key.type() == Type::kNone) return {};
  rdb::Value value{key.type()};
  if (value.type == Type::kStream) {
    value.stream = whole_stream(key, key.fields(storage::kStreamField));
    return RedisReply::of(rdb::to_payload(value));
  }
  RedisReply whole = find_command(kDump)->run(call);
  // Type and time come first, and each element of a list after its position.
  const std::size_t width = value.type == Type::kList ? 2 : 1;
  for (std::size_t i = 1 + width; i < whole.items.size(); i += width)
    value.items.push_back(std::move(whole.items[i].text));
  return RedisReply::of(rdb::to_payload(value));
}

struct RestoreWords {
  bool replaces = false;
  bool is_absolute = false;
};

// An error, or null. When a key was last read, and how often, nobody keeps.
RedisReply read_restore_words(const Args& args, RestoreWords& words) {
  bool has_idle = false;
  bool has_frequency = false;
  for (std::size_t i = 4; i < args.size(); ++i) {
    const bool has_more = i + 1 < args.size();
    if (is_word(args[i], "REPLACE")) {
      words.replaces = true;
    } else if (is_word(args[i], "ABSTTL")) {
      words.is_absolute = true;
    } else if (is_word(args[i], "IDLETIME") && has_more && !has_frequency) {
      const auto seconds = to_number(args[++i]);
      if (!seconds.has_value()) return not_a_number();
      if (*seconds < 0) return RedisReply::error("ERR Invalid IDLETIME value, must be >= 0");
      has_idle = true;
    } else if (is_word(args[i], "FREQ") && has_more && !has_idle) {
      const auto frequency = to_number(args[++i]);
      if (!frequency.has_value()) return not_a_number();
      if (*frequency < 0 || *frequency > 255)
        return RedisReply::error("ERR Invalid FREQ value, must be >= 0 and <= 255");
      has_frequency = true;
    } else {
      return syntax_error();
    }
  }
  return {};
}

void put_value(Call& call, rdb::Value value) {
  Key& key = call.key;
  const std::vector<std::string>& items = value.items;
  std::string position;
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (value.type == Type::kString) key.set(string_place(), items[i]);
    if (value.type == Type::kSet) key.add_member(items[i]);
    if (value.type == Type::kList) {
      position = position_between(position, "", call.rng);
      key.put_element(position, items[i]);
    }
    if (i % 2 == 0) continue;
    if (value.type == Type::kHash) key.set(field_place(items[i - 1]), items[i]);
    if (value.type == Type::kSortedSet) key.set(score_place(items[i - 1]), items[i]);
  }
  if (value.type == Type::kStream) put_whole_stream(key, std::move(value.stream));
}

RedisReply restore_payload(Call& call) {
  const Args& args = call.args;
  Key& key = call.key;
  RestoreWords words;
  if (RedisReply error = read_restore_words(args, words); error.is_error()) return error;
  const bool is_there = key.type() != Type::kNone;
  if (is_there && !words.replaces)
    return RedisReply::error("BUSYKEY Target key name already exists.");
  const auto time = to_number(args[2]);
  if (!time.has_value()) return not_a_number();
  if (*time < 0) return RedisReply::error("ERR Invalid TTL value, must be >= 0");
  rdb::Value value;
  if (RedisReply error = rdb::read_payload(args[3], value); error.is_error()) return error;
  const std::int64_t now = key.now().ms;
  const std::int64_t at =
      *time == 0 ? 0 : expiry_at({1, words.is_absolute}, *time, now).value_or(kMaxExpiresMs);
  if (is_there) key.clear();
  if (at != 0 && key.is_past(at)) return RedisReply::ok();
  key.set_expiry(at);
  put_value(call, std::move(value));
  return RedisReply::ok();
}

}  // namespace

std::vector<Command> dump_commands() {
  return {
      {"DUMP", 2, kRead, dump_payload},
      {"RESTORE", -4, kReadModifyWrite, restore_payload},
  };
}

}  // namespace kv::redis
