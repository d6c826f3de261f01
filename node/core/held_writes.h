// Buffers the writes of a peer's command until the last one arrives. The core then applies them in
// one step, so that nobody reads half of the command.
//
// If the rest is lost or more than 50 ms late, the core applies the part that has arrived.
// Not thread-safe: one shard owns it.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "node/base/time.h"
#include "node/messages/message.h"

namespace kv {

class HeldWrites {
 public:
  // Takes `message` and returns true if more writes of the same command are to follow.
  bool hold(NodeIndex from, Message& message, Instant now);

  // Removes and returns the peer's messages in order: those for `partition`, or else all.
  std::vector<Message> take(NodeIndex from, std::optional<Partition> partition = {});
  // Returns the peers whose incomplete command has waited too long.
  std::vector<NodeIndex> late(Instant now) const;

  bool empty() const { return held_.empty(); }
  // Returns when the next peer becomes late, or kNever.
  Instant next_deadline() const;

 private:
  struct Command {
    Instant until;
    std::vector<Message> messages{};
  };
  std::map<NodeIndex, Command> held_;
};

}  // namespace kv
