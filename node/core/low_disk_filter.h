// Decides which messages of peers a shard still accepts while it is short of disk space.
//
// A *low* disk takes the commands that only free space, the catalog's, and votes. A *full* disk takes no
// writes. Whatever is dropped comes again by anti-entropy, or with the next round of votes.
// Not thread-safe: one shard owns it.
#pragma once

#include <vector>

#include "node/base/time.h"
#include "node/messages/message.h"
#include "node/redis/redis_layer.h"
#include "node/ring/ring.h"

namespace kv {

class LowDiskFilter {
 public:
  // Both arguments outlive the filter.
  LowDiskFilter(const Ring& ring, RedisLayer& redis) : ring_(ring), redis_(redis) {}

  void update(bool is_low, Instant full_until) {
    is_low_ = is_low;
    full_until_ = full_until;
  }
  bool is_low() const { return is_low_; }
  bool is_full(Instant now) const { return now < full_until_; }

  // Returns false if the message must be dropped. Use accepted_commands() for a Group.
  bool accepts(const Message& message, Instant now) {
    return !is_low_ || accepts_while_low(message, now);
  }

  // Returns the commands of the group that a low disk takes. Each is taken or refused as a whole.
  std::vector<Group> accepted_commands(Partition partition, const Group& group, Instant now);

 private:
  bool accepts_while_low(const Message& message, Instant now);

  const Ring& ring_;
  RedisLayer& redis_;
  bool is_low_ = false;
  Instant full_until_{};
};

}  // namespace kv
