// A Redis command that is too large for one message is forwarded in pieces. A link buffers little,
// so the sender waits until each piece is accepted before it sends the next.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "node/messages/message.h"
#include "node/redis/executor/task.h"

namespace kv {

// Copies the next arguments of `task` into `request`, and advances `task.sent_args`. The first
// piece holds only the command's name, because it may be rejected many times.
void fill_next_piece(CommandTask& task, CommandRequest& request);

// Joins the pieces at the receiving node. Not thread-safe: one shard owns it.
class PieceAssembler {
 public:
  // Takes a request that is a piece. After the last piece, puts the whole command into `request`
  // and returns nothing. Otherwise returns the reply for the sender: OK, or an error if the
  // previous piece is unknown or too many commands are incomplete.
  std::optional<RedisReply> add(Instant now, NodeIndex from, CommandRequest& request);
  // Drops the incomplete commands whose next piece is overdue.
  void expire(Instant now);

 private:
  struct Incomplete {
    redis::Args args;
    Instant until;
  };
  // The key is the sender and the request number of the latest piece.
  std::map<std::pair<NodeIndex, std::uint64_t>, Incomplete> incomplete_;
};

}  // namespace kv
