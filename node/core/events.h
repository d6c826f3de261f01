// The inputs of a shard's core (core.h). Requests of clients have already been validated. Plain data.
#pragma once

#include <memory>
#include <string>
#include <variant>

#include "node/core/topology/membership.h"
#include "node/membership/peer_wall.h"
#include "node/messages/effects.h"
#include "node/messages/message.h"
#include "node/messages/request.h"
#include "node/redis/eviction/size_limit.h"
#include "node/ring/ring.h"

namespace kv {

// A decoded message from a known node.
struct FromPeer {
  NodeIndex from;
  Message message;
};

// The peer is connected: messages reach it until PeerDown.
struct PeerUp {
  NodeIndex peer;
};
struct PeerDown {
  NodeIndex peer;
};

// A heartbeat has measured the peer's wall clock.
struct WallHeard {
  NodeIndex peer;
  WallBounds wall;
  std::int64_t correction_ms = 0;  // What the peer adds to its clock, if it knows that to be wrong.
};

struct DiskSpaceChanged {
  std::string low_disk;  // The error text for rejected writes. Empty if there is enough space.
  Instant full_until{};  // After a failed commit, the disk counts as full until this time.
};

// A new version of the topology is on this node's disk.
struct NewTopology {
  std::shared_ptr<const Ring> ring;
};

// A peer has sent its encoded topology while connecting (node/api/peer).
struct TopologyHeard {
  std::string document;
};

// The catalog's current size limits, for all Redis databases.
struct NewSizeLimits {
  redis::SizeLimits limits;
};

// The sync that Effects::sync last asked for has succeeded.
struct Synced {};

// Time has passed.
struct Tick {};

using Event = std::variant<ClientWrite, ClientGet, ClientScan, ClientCommand, ClientControl,
                           ClientChange, FromPeer, PeerUp, PeerDown, WallHeard, DiskSpaceChanged,
                           NewTopology, TopologyHeard, NewSizeLimits, Synced, Tick>;

}  // namespace kv
