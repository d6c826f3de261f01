// A command of a Redis client while it is under way at one node.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/coordinator/command_runner.h"
#include "node/coordinator/command_traits.h"

namespace kv {

struct CommandTask {
  // The command's id is its client's here, or the request of the node that has sent it on.
  explicit CommandTask(ClientCommand the_command, std::optional<NodeIndex> sender = {})
      : command(std::move(the_command)),
        from(sender),
        writes(is_write(command.args)),
        needs_home(goes_home(command)) {}

  ClientCommand command;
  std::optional<NodeIndex> from;
  bool writes;
  bool needs_home;

  // Of one that a client has sent here (command_lanes.h).
  std::uint64_t number = 0;  // ascending, as they came
  Instant came_at{};
  bool is_away = false;      // from its lane, and not executed yet
  bool is_querying = false;  // its level wants to know first what other replicas have
  bool must_be_sent =
      false;  // a read that this replica could not serve, or has left to the home once
  Instant not_before{};
  Instant refused_since = kNever;
  RedisReply refusal{};  // the last one
  std::vector<NodeIndex> refused_by{};
  std::uint64_t refused_at_version = 0;  // of the topology
  // If it is too large for one message: how much has been sent, and the request of the last piece that was taken.
  std::size_t sent_args = 0;
  std::uint64_t last_piece = 0;

  // Of one that another node has sent on (peer_commands.h).
  std::uint64_t follows = 0;
  bool is_passed_on = false;  // by a node that was not its home: not once more

  // Of its execution, which may take several turns.
  CommandRunner::Progress progress{};
  Clock dots{};           // of what it has written
  Dot wrote{};            // the latest
  bool is_tried = false;  // in time
  bool has_told = false;  // the node that has sent it on that it takes longer
  bool is_answered = false;
};

}  // namespace kv
