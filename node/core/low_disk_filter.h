// Decides which messages of peers a shard still accepts while it is short of disk space.
//
// A *low* disk takes the commands that only free space, the catalog's, and votes. A *full* disk takes no
// writes. Whatever is dropped comes again by anti-entropy, or with the next round of votes.
// Not thread-safe: one shard owns it.
#pragma once

#include <vector>

#include "node/base/time.h"
#include "node/messages/message.h"
#include "node/ring/ring.h"

namespace kv {

class LowDiskFilter {
 public:
  // `ring` outlives the filter.
  explicit LowDiskFilter(const Ring& ring) : ring_(ring) {}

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
  // Returns true for a delete, a lazy delete, or the new summary of a Redis stream that was trimmed.
  bool is_part_of_removal(const Delta& delta);

  const Ring& ring_;
  bool is_low_ = false;
  Instant full_until_{};
  // The dot after the last dropped entry of a Redis stream. A summary with this dot is XADD's.
  Dot after_skipped_entry_{};
};

}  // namespace kv
