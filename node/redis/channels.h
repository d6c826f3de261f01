// Pub/sub channels that are not plain ones.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "node/redis/key_events.h"
#include "node/redis/table/arguments.h"

namespace kv::redis {

// Only the client's own node publishes to these, and any user may subscribe to them.
constexpr char kSwitchMasterChannel[] = "+switch-master";
constexpr char kInvalidationChannel[] = "__redis__:invalidate";

inline bool is_own_channel(std::string_view channel) {
  return channel == kSwitchMasterChannel || channel == kInvalidationChannel;
}
inline bool subscribes_only_to_own(const Args& args) {
  return args[0] == "SUBSCRIBE" && std::all_of(args.begin() + 1, args.end(), is_own_channel);
}

// A message of SPUBLISH travels as a keyspace event of no database. Older nodes drop that, but would
// show any other publication to their subscribers of *.
struct ShardMessage {
  std::string channel;
  std::string payload;
};
constexpr char kOfShardMessages[] = "\1shard";

inline std::string encode_shard_message(const std::string& channel, const std::string& payload) {
  return key_events::encode({kOfShardMessages, std::to_string(channel.size()), channel + payload});
}
inline std::optional<ShardMessage> decode_shard_message(std::string_view text) {
  if (!text.starts_with(kOfShardMessages)) return std::nullopt;
  const key_events::Event event = key_events::decode(text);
  const auto size = static_cast<std::size_t>(to_number(event.name).value_or(-1));
  if (size > event.key.size()) return std::nullopt;
  return ShardMessage{event.key.substr(0, size), event.key.substr(size)};
}

}  // namespace kv::redis
