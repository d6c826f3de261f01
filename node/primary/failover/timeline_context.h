// What the timelines of one shard's replicas have in common. Plain data, which Timelines owns.
#pragma once

#include <cstddef>
#include <cstdint>

#include "node/primary/primary_host.h"
#include "node/replica/peer_states.h"

namespace kv {

// What all replicas of a shard share.
struct TimelineContext {
  const PeerStates& peer_states;
  PrimaryHost& host;
  std::size_t max_key_bytes;  // See TailScan.
  bool is_low_on_disk = false;
  std::uint64_t rolled_back_writes = 0;
};

}  // namespace kv
