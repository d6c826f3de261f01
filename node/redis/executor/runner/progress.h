// What a Redis command keeps between its turns.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/base/time.h"
#include "node/causality/clock.h"
#include "node/redis/key/key.h"

namespace kv {

class CommandSteps;

// The state of a command that reads or changes so much that it takes several turns.
struct CommandProgress {
  redis::PartialRead gathered;            // The elements that have been read so far.
  std::vector<LeafWrite> rest;            // The writes that remain after the first part.
  RedisReply reply;                       // The reply to send once `rest` is written.
  std::int64_t expires_ms = 0;            // The key's expiry time after the first part, or 0.
  bool wrote_in_parts = false;            // The command has written in more than one turn.
  std::shared_ptr<CommandSteps> steps{};  // The single-key commands of a multi-key command.
  std::optional<WallMs> wall{};           // All steps judge expiry at this time.
  bool must_end = false;                  // A step has written, so the others must follow.
  Clock to_be_copied{};  // Another replica must have these dots before the next step.
  Instant copy_until{};  // The wait for `to_be_copied` ends at this time.
  // A transaction with DBSIZE first has the keys counted, one page in each turn.
  std::string count_cursor{};
  int count_passes = 0;
  // Returns true if the command has made some of its writes, and must be completed.
  bool has_begun() const { return !rest.empty() || must_end; }
  // Returns true if the command has written or read a part, so that its keys must not change.
  bool has_part() const { return has_begun() || !gathered.elements.empty() || steps != nullptr; }
};

}  // namespace kv
