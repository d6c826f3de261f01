// Heartbeats tells each simulated node what the wall clocks of its connected peers show.
//
// Real heartbeats also detect silent peers. That is not simulated: a connection breaks only when a fault says so.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

#include "node/core/testing/cluster_options.h"
#include "node/core/testing/event_queue.h"
#include "node/core/testing/network.h"
#include "node/core/testing/nodes.h"
#include "node/core/testing/region_links.h"
#include "node/membership/peer_wall.h"

namespace kv::sim {

class Heartbeats {
 public:
  Heartbeats(const ClusterOptions& options, EventQueue& queue, const RegionLinks& regions,
             Nodes& nodes, Network& network)
      : options_(options),
        queue_(queue),
        regions_(regions),
        nodes_(nodes),
        network_(network),
        rng_(stream(options.seed, "heartbeats")),
        senders_(nodes.size()),
        peer_clocks_(nodes.size() * nodes.size()) {}

  // Sends the node's heartbeats now, and then at random intervals until it goes down.
  void beat(std::size_t node);
  void on_connected(std::size_t node, std::size_t peer);

  std::uint64_t sent() const { return sent_; }  // Counts the answers too.

 private:
  struct PeerClock {
    std::uint64_t connection = 0;  // on which it was asked
    PeerWall wall;
  };
  struct Sender {
    std::uint64_t beats = 0;
    std::uint64_t near_by_version = 0;  // of the topology, by which `near` is right
    std::set<NodeIndex> near;           // peers that share a partition with it, the catalog aside
  };

  bool is_near(std::size_t node, std::size_t peer);
  void ask_wall(std::size_t node, std::size_t peer);
  void heard_wall(std::size_t node, std::size_t peer, Instant sent, Now time);
  template <typename Then>
  void carry_heartbeat(std::size_t from, std::size_t to, std::uint64_t connection, Then then);

  const ClusterOptions& options_;
  EventQueue& queue_;
  const RegionLinks& regions_;
  Nodes& nodes_;
  Network& network_;
  Rng rng_;
  std::vector<Sender> senders_;
  // What a node knows of a peer's clock, at node * nodes + peer.
  std::vector<PeerClock> peer_clocks_;
  std::uint64_t sent_ = 0;
};

}  // namespace kv::sim
