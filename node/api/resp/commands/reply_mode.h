// ReplyMode: suppresses the replies of a client that has sent CLIENT REPLY OFF or SKIP.
#pragma once

#include <atomic>
#include <utility>

#include "node/api/resp/calls.h"
#include "node/messages/redis_failure.h"

namespace kv {

// Returns a reply that is encoded as no bytes at all.
inline RedisReply no_reply() { return RedisReply::list(RedisReply::Kind::kSequence, {}); }

class ReplyMode {
 public:
  void turn_on() { is_off_ = false; }
  void turn_off() { is_off_ = true; }
  // Suppresses the reply to the next command. Has no effect while replies are off.
  void skip_next() { skips_next_ = !is_off_; }

  // Must be called once as each command starts. If the command's reply may have to be suppressed,
  // wraps `done` in a filter, which refers to this object.
  void apply_to(RedisCalls::Done& done) {
    const bool is_skipped = std::exchange(skips_next_, false);
    if (!is_skipped && !is_off_) return;
    done = [this, is_skipped, done](RedisReply reply) {
      const bool ends_connection = reply.is_error() && failure_of(reply) == RedisFailure::kLost;
      // The confirmations of SUBSCRIBE and similar commands count as messages, not as replies.
      const bool is_message = reply.kind == RedisReply::Kind::kSequence;
      const bool is_sent = ends_connection || is_message || !(is_skipped || is_off_);
      done(is_sent ? std::move(reply) : no_reply());
    };
  }

 private:
  std::atomic<bool> is_off_{false};  // The filters read it on any thread.
  bool skips_next_ = false;
};

}  // namespace kv
