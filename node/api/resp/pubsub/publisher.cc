#include "node/api/resp/pubsub/publisher.h"

#include <cstdint>

namespace kv {

void Publisher::publish(const std::string& channel, const std::string& payload,
                        const RedisCalls::Done& done) {
  const auto receivers = static_cast<std::int64_t>(pubsub_.deliver(channel, payload));
  constexpr std::size_t kMostAhead = 256 * 1024;
  constexpr std::size_t kBytesOfRequest = 512;
  published_bytes_ += channel.size() + payload.size() + kBytesOfRequest;
  if (published_bytes_ < kMostAhead) {
    calls_.publish(channel, payload, [](const RedisReply&) {});
    return done(RedisReply::of(receivers));
  }
  published_bytes_ = 0;
  calls_.publish(channel, payload,
                 [done, receivers](const RedisReply&) { done(RedisReply::of(receivers)); });
}

}  // namespace kv
