// Groups of consumers of streams: who makes them, what they are given, and what they acknowledge.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/redis/streams/stream_claims.h"
#include "node/redis/streams/stream_group.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;

// ---- What a group is given --------------------------------------------------------------------------------------------------

RedisReply no_group_to_read(const Args& args) {
  return RedisReply::error(absl::StrCat("NOGROUP No such key '", args[1], "' or consumer group '",
                                        args[2], "' in XREADGROUP with GROUP option"));
}

// Where a group is to read from: an error, or null.
RedisReply check_id(const std::string& id) {
  if (id == "$")
    return RedisReply::error(
        "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of "
        "this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID "
        "would just return an empty result set.");
  return id == ">" || to_id(id).has_value() ? RedisReply{} : not_an_id();
}

RedisReply find_group(Call& call) {
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  if (!StreamGroup::find(call.key, call.args[2]).has_value()) return no_group_to_read(call.args);
  return check_id(call.args[3]);
}

// What the consumer was given earlier and has not acknowledged. What has gone from the stream is shown without its fields.
RedisReply read_again(Call& call, StreamGroup& group, const StreamId& id, std::size_t count) {
  group.touch(call.args[3]);
  const std::string consumer = StreamGroup::stored(call.args[3]);
  Stream stream(call.key);
  std::vector<RedisReply> items;
  for (StreamGroup::Pending& each : group.pending_of(consumer, after(id).value_or(id), count)) {
    const auto entry = stream.find(each.id, each.line);
    if (!entry.has_value()) {
      items.push_back(RedisReply::list(Kind::kArray, {reply_of(each.id), no_array()}));
      continue;
    }
    items.push_back(reply_of(*entry));
    each.given_ms = call.key.view().now().ms;
    ++each.count;
    group.put(each);
  }
  return RedisReply::list(Kind::kArray, std::move(items));
}

RedisReply read_new(Call& call, StreamGroup& group, std::size_t count, bool acknowledges) {
  Stream stream(call.key);
  const std::vector<StreamEntry> entries = group.next(stream, count);
  const bool has_moved = group.note_given(stream, entries, entries.size() < count);
  if (entries.empty()) {
    if (has_moved) group.save();  // over what was deleted
    return {};
  }
  group.touch(call.args[3]);
  if (!acknowledges)
    for (const StreamEntry& entry : entries)
      group.put(
          {entry.id, entry.line, StreamGroup::stored(call.args[3]), call.key.view().now().ms, 1});
  group.save();
  return reply_of(entries);
}

// Null: there is nothing new.
RedisReply read_group(Call& call) {
  const Args& args = call.args;
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  auto group = StreamGroup::find(call.key, args[2]);
  if (!group.has_value()) return no_group_to_read(args);
  if (RedisReply error = check_id(args[4]); error.is_error()) return error;
  const std::int64_t wanted = to_number(args[5]).value_or(0);
  const std::size_t count = wanted == 0 ? kNoLimit : static_cast<std::size_t>(wanted);
  const StreamId id = to_id(args[4]).value_or(kLastId);
  return id == kLastId ? read_new(call, *group, count, !args[6].empty())
                       : read_again(call, *group, id, count);
}

// Of entries with the same id, which both sides of a partition may have added, the one that was given first: the other consumer will
// acknowledge its own.
RedisReply xack(Call& call) {
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  auto group = StreamGroup::find(call.key, call.args[2]);
  if (!group.has_value()) return RedisReply::of(0);
  const auto ids = to_ids(call.args, 3);
  if (!ids.has_value()) return not_an_id();
  std::size_t count = 0;
  for (const StreamId& id : *ids) {
    const auto pending = group->pending_with_id(id);
    if (pending.empty()) continue;
    group->remove(
        *std::min_element(pending.begin(), pending.end(),
                          [](const auto& a, const auto& b) { return a.given_ms < b.given_ms; }));
    ++count;
  }
  return reply_of_count(count);
}

// ---- XGROUP -------------------------------------------------------------------------------------------------------------------

struct GroupWords {
  bool makes_stream = false;
  std::optional<std::int64_t> entries_read{};
};

RedisReply read_words(const Args& args, GroupWords& words) {
  for (std::size_t at = 5; at < args.size(); ++at) {
    if (args[2] == "CREATE" && is_word(args[at], "MKSTREAM")) {
      words.makes_stream = true;
    } else if (is_word(args[at], "ENTRIESREAD") && at + 1 < args.size()) {
      const auto number = to_number(args[++at]);
      if (!number.has_value()) return not_a_number();
      if (*number < -1)
        return RedisReply::error("ERR value for ENTRIESREAD must be positive or -1");
      if (*number >= 0) words.entries_read = number;
    } else {
      return RedisReply::error(
          absl::StrCat("ERR unknown subcommand or wrong number of arguments for '", args[2],
                       "'. Try XGROUP HELP."));
    }
  }
  return {};
}

RedisReply create_or_set(Call& call, std::optional<StreamGroup> group, const GroupWords& words) {
  const Args& args = call.args;
  const bool creates = args[2] == "CREATE";
  Stream stream(call.key);
  auto id = args[4] == "$" ? std::optional(stream.summary().last) : to_id(args[4]);
  if (!creates && args[4] == "-") id = StreamId{};
  if (!creates && args[4] == "+") id = kLastId;
  if (!id.has_value()) return not_an_id();
  if (creates && group.has_value())
    return RedisReply::error("BUSYGROUP Consumer Group name already exists");
  if (call.key.view().type() == KeyType::kNone) stream.save();
  if (creates) group = StreamGroup::make(call.key, args[3]);
  group->set(*id, words.entries_read, stream.summary());
  group->save();
  return RedisReply::ok();
}

RedisReply remove_consumer(StreamGroup& group, const std::string& consumer) {
  std::size_t count = 0;
  if (!group.has_consumer(consumer)) return RedisReply::of(0);
  for (const StreamGroup::Pending& each : group.pending()) {
    if (each.consumer != StreamGroup::stored(consumer)) continue;
    group.remove(each);
    ++count;
  }
  group.remove_consumer(consumer);
  return reply_of_count(count);
}

// args[2]: what is to be done, in capital letters; the group comes next.
RedisReply change_group(Call& call) {
  const Args& args = call.args;
  GroupWords words;
  if (RedisReply error = read_words(args, words); error.is_error()) return error;
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  const std::string& what = args[2];
  if (call.key.view().type() == KeyType::kNone && !words.makes_stream)
    return RedisReply::error(
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to "
        "use the MKSTREAM option to create an empty stream automatically.");
  auto group = StreamGroup::find(call.key, args[3]);
  if (!group.has_value() && what != "CREATE" && what != "DESTROY")
    return RedisReply::error(absl::StrCat("NOGROUP No such consumer group '", args[3],
                                          "' for key name '", args[1], "'"));
  if (what == "CREATE" || what == "SETID") return create_or_set(call, std::move(group), words);
  if (what == "CREATECONSUMER") return RedisReply::of(group->touch(args[4]) ? 1 : 0);
  if (what == "DELCONSUMER") return remove_consumer(*group, args[4]);
  if (!group.has_value()) return RedisReply::of(0);
  group->remove();
  Stream(call.key).save();  // wakes those who wait for the group
  return RedisReply::of(1);
}

}  // namespace

bool may_take_many(Key& key, const Args& args, std::size_t most) {
  const std::string_view command = args[0];
  const bool reads = command == kReadStream || command == kReadGroup;
  const bool changes =
      command == kChangeGroup && args[2].starts_with("DE");  // DESTROY, DELCONSUMER
  const bool describes = command == kDescribeStream && args[2] == "CONSUMERS";
  if (!reads && !changes && !describes) return false;
  const bool is_of_entries = command == kReadStream || (reads && args[4] == ">");
  const std::int64_t count =
      is_of_entries ? to_number(args[command == kReadGroup ? 5 : 3]).value_or(0) : 0;
  const bool is_limited = count > 0 && static_cast<std::size_t>(count) <= most;
  if (is_limited || key.view().type() != KeyType::kStream) return false;
  return is_of_entries ? Stream(key).length() > static_cast<std::int64_t>(most)
                       : key.orders().of(layout::kStreamGroups).size() > most;
}

std::vector<Command> stream_group_commands() {
  return {
      {"XACK", -4, kWrite | kNoEvent | kFreesSpace, xack},
      {"XPENDING", -3, kRead, xpending},
      {"XCLAIM", -6, kWrite | kNoEvent | kAddsNoData, xclaim},
      {"XAUTOCLAIM", -6, kWrite | kNoEvent | kAddsNoData, xautoclaim},
      {kReadGroup, 7, kWrite | kNoEvent | kAddsNoData, read_group},
      {kFindGroup, 4, kWrite | kAddsNoData, find_group},
      {kChangeGroup, -4, kWrite, change_group},
      {kDescribeStream, -3, kRead, describe_stream},
  };
}

}  // namespace kv::redis
