// What the timelines of one shard's replicas have in common. Plain data, which Timelines owns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

// What the protocol needs from the other parts of the shard.
struct TimelineHooks {
  // Drops the commands and pages that have been received but not applied, and asks the peers again.
  std::function<void(Step&, Partition)> restart_replication;
  // Answers the commands that wait for acknowledgements with "outcome unknown".
  std::function<void(Step&, Partition)> abandon_commands;
  // True while a command that runs in parts is half written.
  std::function<bool(Partition)> is_writing_parts;
};

// What all replicas of a shard share.
struct TimelineContext {
  const PeerStates& peer_states;
  TimelineHooks hooks;
  std::size_t max_key_bytes;  // See TailScan.
  bool is_low_on_disk = false;
  std::uint64_t rolled_back_writes = 0;
};

}  // namespace kv
