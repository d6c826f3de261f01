// CommandTask is a Redis command with the state that it has while it is in progress at one node. It
// is moved between the parts of the executor, and belongs to one of them at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/coordinator/router.h"
#include "node/redis/executor/runner/runner.h"
#include "node/redis/executor/traits.h"

namespace kv {

// The inherited `id` is the client's request id or, for a forwarded command, the sender's.
struct CommandTask : ClientCommand {
  explicit CommandTask(ClientCommand command, std::optional<NodeIndex> sender = {})
      : ClientCommand(std::move(command)),
        route{.from = sender, .is_probed = true, .is_patient = is_patient},
        writes(is_write(args)),
        needs_primary(goes_to_primary(*this)) {}

  Route route;
  bool writes;
  bool needs_primary;

  // ---- For a command that a client has sent to this node (lanes.h) ----

  std::uint64_t number = 0;  // Ascends in the order of arrival.
  Instant came_at{};
  bool is_away = false;      // The command has left its lane, and has not been executed yet.
  bool is_querying = false;  // The command waits for its query (dispatcher.h).
  // The read has been redirected once, so it joins no group of replica reads any more.
  bool skips_replica_reads = false;
  std::uint64_t sent_after = 0;  // The request that the target must execute first, or 0.
  bool needs_pieces = false;     // The command is too large for one message (pieces.h).
  std::size_t sent_args = 0;     // The number of arguments that have been sent in pieces.
  std::uint64_t last_piece = 0;  // The request of the last piece that the target accepted, or 0.

  // ---- For a command that a peer has forwarded (peer_commands.h) ----

  std::uint64_t follows = 0;         // The peer's request that must be executed first, or 0.
  bool is_passed_on = false;         // The command must not be forwarded once more.
  bool has_announced_delay = false;  // The peer has been told that the command takes longer.

  // ---- Execution, which may take several turns ----

  CommandRunner::Progress progress{};
  // The epoch in which the command runs, or 0 if it is not fenced (node/primary/epochs.h).
  Epoch epoch = 0;
  Clock dots{};  // The writes that must be acknowledged before the reply.
  Dot wrote{};   // The command's latest write.
  // The dots of the strings whose segments the command wrote, if some replica may lack them.
  Clock bases{};
  Clock removed{};        // The versions that a fenced command has deleted.
  bool is_tried = false;  // The command has passed the checks before its first turn.
  bool is_answered = false;
  std::uint32_t busy_us = 0;  // The CPU time used so far, if the user has a rate limit.
};

}  // namespace kv
