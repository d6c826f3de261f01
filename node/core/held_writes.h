// Reassembles the commands of peers that send them in several messages, as releases before 0.4.0 do.
// The core applies the writes in one step when the last one arrives.
//
// Such a peer may never send the rest, so after 50 ms the core applies the part that has arrived. Once
// format 3 is voted, every command of a Redis database arrives in one message.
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
