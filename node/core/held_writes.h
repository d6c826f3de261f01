// Writes of other nodes that one command has made there: they are taken in one step, so that nobody reads a part of them.
//
// Only while nothing goes wrong on the way. What does not come is not waited for long.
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
  // True: more is to follow, and `message` was taken.
  bool hold(NodeIndex from, Message& message, Instant now);

  // What came from there, in its order: of one partition, or of all.
  std::vector<Message> take(NodeIndex from, std::optional<Partition> partition = {});
  std::vector<NodeIndex> late(Instant now) const;  // whose rest does not come

  bool empty() const { return held_.empty(); }
  Instant next_deadline() const;

 private:
  struct Command {
    Instant until;
    std::vector<Message> messages{};
  };
  std::map<NodeIndex, Command> held_;
};

}  // namespace kv
