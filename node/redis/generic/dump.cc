// DUMP and RESTORE, with which keys move from and to a Redis.
#include <algorithm>
#include <utility>

#include "node/base/limits.h"
#include "node/redis/hashes/whole_hash.h"
#include "node/redis/key/position.h"
#include "node/redis/streams/stream_whole.h"
#include "node/redis/table/commands.h"
#include "proto/shared/rdb/payload.h"

namespace kv::redis {
namespace {

constexpr std::size_t kMostRestoredBytes = 128 << 20;

rdb::StreamId to_rdb(const StreamId& id) { return {id.ms, id.number}; }
StreamId from_rdb(const rdb::StreamId& id) { return {id.ms, id.number}; }

rdb::Value to_rdb(WholeStream whole) {
  rdb::Stream stream{{}, to_rdb(whole.last), to_rdb(whole.deleted), whole.added};
  for (StreamEntry& entry : whole.entries)
    stream.entries.push_back({to_rdb(entry.id), to_fields(std::exchange(entry.content, {}))});
  for (const StreamGroup::Whole& from : whole.groups) {
    rdb::StreamGroup group{from.name, to_rdb(from.last), from.entries_read};
    for (const auto& each : from.consumers) group.consumers.push_back({each.name, each.seen_ms});
    for (const auto& each : from.pending)
      group.pending.push_back({to_rdb(each.id), each.consumer, each.given_ms, each.count});
    stream.groups.push_back(std::move(group));
  }
  return {.type = rdb::Type::kStream, .stream = std::move(stream)};
}

WholeStream from_rdb(rdb::Stream stream) {
  WholeStream whole{{}, from_rdb(stream.last), from_rdb(stream.deleted), stream.added};
  for (rdb::StreamEntry& entry : stream.entries) {
    const rdb::Texts fields = std::move(entry.fields);
    whole.entries.push_back(
        {from_rdb(entry.id), "", to_content(fields.data(), fields.data() + fields.size())});
  }
  for (const rdb::StreamGroup& from : stream.groups) {
    StreamGroup::Whole group{from.name, from_rdb(from.last), from.entries_read, {}, {}};
    for (const auto& each : from.consumers) group.consumers.push_back({each.name, each.seen_ms});
    for (const auto& each : from.pending)
      group.pending.push_back({from_rdb(each.id), "", each.consumer, each.given_ms, each.count});
    whole.groups.push_back(std::move(group));
  }
  return whole;
}

rdb::Value to_rdb(WholeHash hash) {
  rdb::Value value{rdb::Type::kHash};
  for (HashField& field : hash) {
    value.items.push_back(std::move(field.name));
    value.items.push_back(std::move(field.value));
    value.expires_ms.push_back(field.expires_ms);
  }
  return value;
}

rdb::Value dumped_value(Call& call) {
  Key& key = call.key;
  const KeyType type = key.view().type();
  if (type == KeyType::kStream)
    return to_rdb(whole_stream(key, key.elements().all(layout::kStreamField)));
  if (type == KeyType::kHash) return to_rdb(whole_hash(key));
  rdb::Value value{type == KeyType::kString ? rdb::Type::kString
                   : type == KeyType::kList ? rdb::Type::kList
                   : type == KeyType::kSet  ? rdb::Type::kSet
                                            : rdb::Type::kSortedSet};
  RedisReply whole = find_command(kDump)->run(call);
  // Type and time come first. An element of a list follows its position, and a score its member.
  const std::size_t width = type == KeyType::kList || type == KeyType::kSortedSet ? 2 : 1;
  for (std::size_t i = 1 + width; i < whole.items.size(); i += width) {
    const bool is_score = type == KeyType::kSortedSet;
    if (is_score) value.scores.push_back(to_score(whole.items[i].text).value_or(0));
    value.items.push_back(std::move(whole.items[is_score ? i - 1 : i].text));
  }
  return value;
}

RedisReply dump_payload(Call& call) {
  if (call.key.view().type() == KeyType::kNone) return {};
  return RedisReply::of(rdb::to_payload(dumped_value(call)));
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
  rdb::Texts& items = value.items;
  if (value.type == rdb::Type::kStream)
    return put_whole_stream(key, from_rdb(std::move(value.stream)));
  if (value.type == rdb::Type::kHash) {
    WholeHash hash;
    value.expires_ms.resize(items.size() / 2);
    for (std::size_t i = 0; i < items.size(); i += 2)
      hash.push_back({std::move(items[i]), std::move(items[i + 1]), value.expires_ms[i / 2]});
    return put_whole_hash(key, std::move(hash));
  }
  std::string position;
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (value.type == rdb::Type::kString) key.string().set(items[i]);
    if (value.type == rdb::Type::kSet) key.set().add(items[i]);
    if (value.type == rdb::Type::kSortedSet)
      key.sorted_set().set(score_place(items[i]), from_score(value.scores[i]));
    if (value.type == rdb::Type::kList) {
      position = position_between(position, "", call.rng);
      key.list().put(position, items[i]);
    }
  }
}

RedisReply restore_payload(Call& call) {
  const Args& args = call.args;
  Key& key = call.key;
  RestoreWords words;
  if (RedisReply error = read_restore_words(args, words); error.is_error()) return error;
  const bool is_there = key.view().type() != KeyType::kNone;
  if (is_there && !words.replaces)
    return RedisReply::error("BUSYKEY Target key name already exists.");
  const auto time = to_number(args[2]);
  if (!time.has_value()) return not_a_number();
  if (*time < 0) return RedisReply::error("ERR Invalid TTL value, must be >= 0");
  rdb::Value value;
  if (std::string error = rdb::read_payload(args[3], kMostRestoredBytes, value); !error.empty())
    return RedisReply::error("ERR " + error);
  const std::int64_t now = key.view().now().ms;
  const std::int64_t at =
      *time == 0 ? 0 : expiry_at({1, words.is_absolute}, *time, now).value_or(kMaxExpiresMs);
  if (is_there) key.writes().clear_key();
  const auto is_over = [&](std::int64_t ms) { return ms != 0 && key.view().is_past(ms); };
  const auto& fields = value.expires_ms;
  if (is_over(at) || (!fields.empty() && std::all_of(fields.begin(), fields.end(), is_over)))
    return RedisReply::ok();
  key.writes().set_expiry(at);
  put_value(call, std::move(value));
  return RedisReply::ok();
}

}  // namespace

std::vector<Command> dump_commands() {
  return {
      {"DUMP", 2, kRead, dump_payload},
      {"RESTORE", -4, kWrite | kSetsFieldTtls, restore_payload},
  };
}

}  // namespace kv::redis
