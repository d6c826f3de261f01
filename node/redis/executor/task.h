// A command of a Redis client while it is under way at one node.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/coordinator/router.h"
#include "node/redis/executor/runner.h"
#include "node/redis/executor/traits.h"

namespace kv {

// Its id is its client's, or the request of the node that has forwarded it.
struct CommandTask : ClientCommand {
  explicit CommandTask(ClientCommand command, std::optional<NodeIndex> sender = {})
      : ClientCommand(std::move(command)),
        route{.from = sender, .is_probed = true, .is_patient = is_patient},
        writes(is_write(args)),
        needs_primary(goes_to_primary(*this)) {}

  Route route;
  bool writes;
  bool needs_primary;

  // Of one that a client has sent here (lanes.h).
  std::uint64_t number = 0;  // ascending, as they came
  Instant came_at{};
  bool is_away = false;      // from its lane, and not executed yet
  bool is_querying = false;  // its level wants to know first what other replicas have
  bool must_be_sent =
      false;  // a read that this replica could not serve, or has left to the primary once
  std::uint64_t sent_after = 0;  // the request that it follows at the node where it went
  // If it is too large for one message: how much has been sent, and the request of the last piece
  // that was taken.
  std::size_t sent_args = 0;
  std::uint64_t last_piece = 0;

  // Of one that another node has forwarded (peer_commands.h).
  std::uint64_t follows = 0;
  bool is_passed_on = false;  // by a node that was not the primary: not once more

  // Of its execution, which may take several turns.
  CommandRunner::Progress progress{};
  Clock dots{};           // of what it has written
  Dot wrote{};            // the latest
  Clock bases{};          // of the segments among them, unless every replica has these
  bool is_tried = false;  // in time
  bool has_told = false;  // the node that has forwarded it that it takes longer
  bool is_answered = false;
  std::uint32_t busy_us = 0;
};

}  // namespace kv
