// XINFO: what there is to know of a stream and its groups.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/redis/streams/stream_claims.h"
#include "node/redis/streams/stream_group.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;

class Map {
 public:
  Map& add(const char* name, RedisReply value) {
    items_.push_back(RedisReply::of(std::string(name)));
    items_.push_back(std::move(value));
    return *this;
  }
  Map& add(const char* name, std::int64_t number) { return add(name, RedisReply::of(number)); }
  Map& add(const char* name, std::size_t number) {
    return add(name, static_cast<std::int64_t>(number));
  }
  RedisReply reply() { return RedisReply::list(Kind::kMap, std::move(items_)); }

 private:
  std::vector<RedisReply> items_;
};

RedisReply list(std::vector<RedisReply> items) {
  return RedisReply::list(Kind::kArray, std::move(items));
}

RedisReply or_null(std::optional<std::int64_t> number) {
  return number.has_value() ? RedisReply::of(*number) : RedisReply{};
}

// How many entries the group has yet to be given; none: that cannot be told.
std::optional<std::int64_t> lag(Stream& stream, const StreamGroup& group) {
  const std::int64_t added = stream.summary().added;
  if (added == 0) return 0;
  const bool is_known = group.entries_read().has_value() && !stream.has_gap_from(group.last());
  const auto read = is_known ? group.entries_read() : stream.place_of(group.last());
  return read.has_value() ? std::optional(std::max<std::int64_t>(added - *read, 0)) : std::nullopt;
}

RedisReply describe_groups(Call& call) {
  Stream stream(call.key);
  std::vector<RedisReply> groups;
  for (StreamGroup& group : StreamGroup::all(call.key))
    groups.push_back(Map()
                         .add("name", RedisReply::of(group.name()))
                         .add("consumers", group.consumers_count())
                         .add("pending", group.pending_count())
                         .add("last-delivered-id", reply_of(group.last()))
                         .add("entries-read", or_null(group.entries_read()))
                         .add("lag", or_null(lag(stream, group)))
                         .reply());
  return list(std::move(groups));
}

RedisReply describe_consumers(Call& call) {
  auto group = StreamGroup::find(call.key, call.args[3]);
  if (!group.has_value())
    return RedisReply::error(absl::StrCat("NOGROUP No such consumer group '", call.args[3],
                                          "' for key name '", call.args[1], "'"));
  const StreamGroup::PendingCounts pending = group->pending_counts();
  std::vector<RedisReply> consumers;
  for (const StreamGroup::Consumer& each : group->consumers()) {
    const auto count = pending.find(StreamGroup::stored(each.name));
    consumers.push_back(
        Map()
            .add("name", RedisReply::of(each.name))
            .add("pending", RedisReply::of(count == pending.end() ? 0 : count->second))
            .add("idle",
                 RedisReply::of(std::max<std::int64_t>(call.key.view().now().ms - each.seen_ms, 0)))
            .reply());
  }
  return list(std::move(consumers));
}

// ---- XINFO STREAM ... FULL ------------------------------------------------------------------------------------------------------

RedisReply whole_group(Stream& stream, StreamGroup& group, std::size_t count) {
  const std::vector<StreamGroup::Pending> all = group.pending();
  std::vector<RedisReply> pending;
  for (std::size_t i = 0; i < std::min(all.size(), count); ++i)
    pending.push_back(list({reply_of(all[i].id), RedisReply::of(group.shown(all[i].consumer)),
                            RedisReply::of(all[i].given_ms), RedisReply::of(all[i].count)}));
  std::vector<RedisReply> consumers;
  for (const StreamGroup::Consumer& consumer : group.consumers()) {
    std::vector<RedisReply> own;
    std::size_t size = 0;
    for (const StreamGroup::Pending& each : all) {
      if (each.consumer != StreamGroup::stored(consumer.name)) continue;
      if (size++ < count)
        own.push_back(
            list({reply_of(each.id), RedisReply::of(each.given_ms), RedisReply::of(each.count)}));
    }
    consumers.push_back(Map()
                            .add("name", RedisReply::of(consumer.name))
                            .add("seen-time", RedisReply::of(consumer.seen_ms))
                            .add("pel-count", size)
                            .add("pending", list(std::move(own)))
                            .reply());
  }
  return Map()
      .add("name", RedisReply::of(group.name()))
      .add("last-delivered-id", reply_of(group.last()))
      .add("entries-read", or_null(group.entries_read()))
      .add("lag", or_null(lag(stream, group)))
      .add("pel-count", all.size())
      .add("pending", list(std::move(pending)))
      .add("consumers", list(std::move(consumers)))
      .reply();
}

RedisReply describe(Call& call, std::optional<std::size_t> whole_count) {
  constexpr std::int64_t kInNode = 100;  // entries that Redis keeps together
  Stream stream(call.key);
  const std::int64_t nodes = (stream.length() + kInNode - 1) / kInNode;
  Map map;
  map.add("length", stream.length())
      .add("radix-tree-keys", nodes)
      .add("radix-tree-nodes", nodes + 1)
      .add("last-generated-id", reply_of(stream.summary().last))
      .add("max-deleted-entry-id", reply_of(stream.summary().deleted))
      .add("entries-added", stream.summary().added)
      .add("recorded-first-entry-id", reply_of(stream.first()));
  std::vector<StreamGroup> groups = StreamGroup::all(call.key);
  if (whole_count.has_value()) {
    std::vector<RedisReply> all;
    all.reserve(groups.size());
    for (StreamGroup& group : groups) all.push_back(whole_group(stream, group, *whole_count));
    return map.add("entries", reply_of(stream.in({}, kLastId, *whole_count)))
        .add("groups", list(std::move(all)))
        .reply();
  }
  const auto first = stream.in({}, kLastId, 1);
  const auto last = stream.in({}, kLastId, 1, true);
  return map.add("groups", groups.size())
      .add("first-entry", first.empty() ? RedisReply{} : reply_of(first.front()))
      .add("last-entry", last.empty() ? RedisReply{} : reply_of(last.front()))
      .reply();
}

RedisReply unknown(const Args& args) {
  return RedisReply::error(absl::StrCat("ERR unknown subcommand or wrong number of arguments for '",
                                        args[2], "'. Try XINFO HELP."));
}

}  // namespace

// args[2]: of what.
RedisReply describe_stream(Call& call) {
  const Args& args = call.args;
  if (call.key.view().type() == KeyType::kNone) return RedisReply::error("ERR no such key");
  if (call.key.view().is_other_than(KeyType::kStream)) return wrong_type();
  if (is_word(args[2], "GROUPS")) return describe_groups(call);
  if (is_word(args[2], "CONSUMERS")) return describe_consumers(call);
  if (args.size() == 3) return describe(call, std::nullopt);
  const bool has_count = args.size() == 6 && is_word(args[4], "COUNT");
  if (!is_word(args[3], "FULL") || (args.size() != 4 && !has_count)) return unknown(args);
  const auto count = has_count ? to_number(args[5]) : std::optional<std::int64_t>(10);
  if (!count.has_value()) return not_a_number();
  call.key.elements().read_at_once();
  if (*count == 0) return describe(call, kNoLimit);
  return describe(call, *count < 0 ? 10 : static_cast<std::size_t>(*count));
}

}  // namespace kv::redis
