#include "node/redis/streams/stream_reader.h"

#include <algorithm>

#include "node/redis/multi_key/multi_key.h"

namespace kv::redis {
namespace {

// For about 500 streams. Beyond that the connection forgets all, and begins again at its ids.
constexpr std::size_t kMostReaderBytes = 128 << 10;
constexpr std::size_t kPositionBytes = 128;

}  // namespace

Args StreamReader::ask(int database, Args args) {
  asked_.clear();
  database_ = database;
  Waiting waiting;
  if (read_waiting_read(args, waiting).is_error()) return args;
  const std::vector<std::string>& keys = waiting.keys;
  std::map<std::string_view, std::size_t> named;
  for (const std::string& key : keys) ++named[key];
  for (std::size_t i = 0; i < keys.size(); ++i) {
    std::string& given = args[args.size() - keys.size() + i];
    const auto id = to_id(given);
    if (!id.has_value() || named[keys[i]] > 1) continue;
    const auto known = positions_.find({database, keys[i]});
    const bool continues =
        known != positions_.end() && (*id == known->second.last || *id == known->second.greatest);
    const Position& position = asked_[keys[i]] = continues ? known->second : Position{*id, *id};
    given += kProgress + position.progress;
  }
  return args;
}

RedisReply StreamReader::take(RedisReply reply) {
  if (reply.is_error() || reply.is_null()) return reply;
  for (RedisReply& stream : reply.items) {
    auto asked = asked_.extract(stream.items.at(0).text);
    if (asked.empty()) continue;
    Position& position = asked.mapped();
    std::vector<RedisReply>& entries = stream.items.at(1).items;
    position.progress = std::move(entries.back().text);
    entries.pop_back();
    if (!entries.empty()) position.last = to_id(entries.back().items.at(0).text).value();
    position.greatest = std::max(position.greatest, position.last);
    remember({database_, std::move(asked.key())}, std::move(position));
  }
  std::erase_if(reply.items,
                [](const RedisReply& stream) { return stream.items[1].items.empty(); });
  return reply.items.empty() ? no_array() : std::move(reply);
}

void StreamReader::remember(Name name, Position position) {
  const std::size_t base = kPositionBytes + name.second.size();
  if (const auto known = positions_.extract(name); !known.empty())
    bytes_ -= base + known.mapped().progress.size();
  const std::size_t bytes = base + position.progress.size();
  if (bytes_ + bytes > kMostReaderBytes) {
    positions_.clear();
    bytes_ = 0;
  }
  bytes_ += bytes;
  positions_.emplace(std::move(name), std::move(position));
}

}  // namespace kv::redis
