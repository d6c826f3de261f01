// Recognises the pushed writes that a replica still takes while its disk is low: those of commands
// that only free space. Not thread-safe: one shard owns it.
#pragma once

#include "node/messages/message.h"

namespace kv::redis {

class Removals {
 public:
  // Returns true for a delete, a lazy delete, or the new summary of a Redis stream that was trimmed.
  bool is_part_of_removal(const Delta& delta);

 private:
  // The dot after the last dropped entry of a Redis stream. A summary with this dot is XADD's.
  Dot after_skipped_entry_{};
};

}  // namespace kv::redis
