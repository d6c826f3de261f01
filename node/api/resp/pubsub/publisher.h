// Publisher: sends the messages of one client to the subscribers of all nodes, with backpressure.
//
// Messages reach other nodes through a shard, which never rejects one. To bound the shard's queue,
// one reply in every 256 KiB of messages waits until the shard has caught up.
#pragma once

#include <cstddef>
#include <string>

#include "node/api/resp/calls.h"
#include "node/api/resp/pubsub/pubsub.h"

namespace kv {

class Publisher {
 public:
  // Both arguments must outlive this object.
  Publisher(const PubSub& pubsub, const RedisCalls& calls) : pubsub_(pubsub), calls_(calls) {}

  // Calls `done`, on any thread, with the number of this node's clients that received the message.
  // Calls must not overlap.
  void publish(const std::string& channel, const std::string& payload,
               const RedisCalls::Done& done);

 private:
  const PubSub& pubsub_;
  const RedisCalls& calls_;
  std::size_t published_bytes_ = 0;  // Bytes published since a reply last waited for the shard.
};

}  // namespace kv
