// The outgoing side: one link to every other node, kept up for as long as that is a member.
//
// Each link is watched (node/membership/liveness.h), and replaced when it breaks or falls silent.
// Thread-safe. Handlers are called on the links' own thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/api/peer/link.h"
#include "node/membership/liveness.h"
#include "node/ring/ring.h"

namespace kv {

struct LinkStatus {
  bool alive = false;
  std::optional<WallBounds> wall;  // the peer's wall clock
  std::uint32_t protocol = 0;      // as in PeerIdentity; 0: it speaks gRPC only
  std::int64_t unreachable_ms =
      0;  // for how long it has not been alive, since this process has started
  bool is_tls = false;
  std::uint32_t format = 1;        // the disk format that it wrote when it connected
  std::int64_t round_trip_us = 0;  // of heartbeats, smoothed; 0: not known
  // Of messages while it was in another region, compressed, since this process has started.
  std::uint64_t bytes_sent = 0;
  std::uint64_t bytes_received = 0;
  // The first attempt to reach this member has neither failed nor measured its clock yet.
  bool is_pending = false;
};

class PeerLinks {
 public:
  struct Handlers {
    std::function<void(NodeIndex)> on_up;    // messages reach the peer from now on
    std::function<void(NodeIndex)> on_down;  // what was on its way may be lost
    // An answer told its wall clock, and what the peer adds to it. May be empty.
    std::function<void(NodeIndex, const WallBounds&, std::int64_t correction_ms)> on_wall = {};
    std::function<void(const PeerIdentity&)> on_hello = [](const PeerIdentity&) {};
  };
  using AddressOf = std::function<std::string(const std::string& id)>;

  // `address_of`: asked before every attempt. `ring`: as all shards show it; outlives it. `open_older`: for peers that speak gRPC
  // only. `setup`, `queues`: as for open_over_tcp.
  PeerLinks(const PeerIdentity& self, const Ring& ring, AddressOf address_of,
            const LivenessOptions& liveness, Handlers handlers, PeerLink::Open open_older,
            tls::Setup* setup = nullptr, std::shared_ptr<SendQueues> queues = nullptr);
  ~PeerLinks();  // closes them all

  void start();
  void stop();
  void follow_ring();  // it has changed: opens links to new members, and closes those to others

  // Lost if the link is down, or there is none. But a peer may ask this node before this node has reached it, as when both have just
  // started: the answers wait for the first connection, for a moment. Frames: node/messages/frames.h.
  // What goes to another region is compressed.
  void send(NodeIndex to, const std::string& frames);
  void note_received(NodeIndex from, std::size_t compressed_bytes);

  std::vector<LinkStatus> status() const;  // by NodeIndex

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv
