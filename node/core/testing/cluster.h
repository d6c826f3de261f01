// Cluster builds and connects the parts of a whole cluster that runs in one thread and in virtual time.
//
// A test uses the parts directly:
//
//     Cluster cluster({});
//     cluster.network().isolate(2);
//     cluster.clients().write_now(0, "k", "v");
//     cluster.network().heal_all();
//     cluster.run_for(5'000);
//     EXPECT_EQ(cluster.inspect().value(2, "k"), "v");
//
// Every choice is drawn from generators that one seed makes, so the same seed gives the same run, message by message. The network,
// the disks, the heartbeats and each node have generators of their own, so that a change to one leaves the others' choices alone.
// No part is thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "node/core/testing/clients.h"
#include "node/core/testing/cluster_inspector.h"
#include "node/core/testing/cluster_options.h"
#include "node/core/testing/disks.h"
#include "node/core/testing/effect_runner.h"
#include "node/core/testing/event_queue.h"
#include "node/core/testing/heartbeats.h"
#include "node/core/testing/key_places.h"
#include "node/core/testing/network.h"
#include "node/core/testing/nodes.h"
#include "node/core/testing/observer.h"
#include "node/core/testing/processes.h"
#include "node/core/testing/region_links.h"
#include "node/core/testing/wall_clocks.h"

namespace kv::sim {

class Cluster {
 public:
  // Starts all nodes. `observer` may be null; it outlives the cluster.
  explicit Cluster(ClusterOptions options, Observer* observer = nullptr);
  Cluster(const Cluster&) = delete;  // The parts refer to each other.
  Cluster& operator=(const Cluster&) = delete;

  const ClusterOptions& options() const { return options_; }
  EventQueue& queue() { return queue_; }
  const EventQueue& queue() const { return queue_; }
  WallClocks& clocks() { return clocks_; }
  const WallClocks& clocks() const { return clocks_; }
  RegionLinks& regions() { return regions_; }
  const RegionLinks& regions() const { return regions_; }
  Disks& disks() { return disks_; }
  const Disks& disks() const { return disks_; }
  Nodes& nodes() { return nodes_; }
  const Nodes& nodes() const { return nodes_; }
  Network& network() { return network_; }
  const Network& network() const { return network_; }
  const Heartbeats& heartbeats() const { return heartbeats_; }
  const KeyPlaces& keys() const { return keys_; }
  Clients& clients() { return clients_; }
  const Clients& clients() const { return clients_; }
  Processes& processes() { return processes_; }
  EffectRunner& effects() { return effects_; }
  const EffectRunner& effects() const { return effects_; }
  const ClusterInspector& inspect() const { return inspector_; }

  // Shortcuts for the calls that nearly every test makes.
  Instant now() const { return queue_.now(); }
  void run_for(std::int64_t ms) { queue_.run_for(ms); }
  bool run_until(const std::function<bool()>& condition, std::int64_t within_ms) {
    return queue_.run_until(condition, within_ms);
  }
  std::size_t size() const { return nodes_.size(); }
  const Ring& ring() const { return nodes_.ring(); }

 private:
  // Each part refers only to those above it. The constructor connects the two calls that go the other way.
  const ClusterOptions options_;
  EventQueue queue_;
  WallClocks clocks_;
  RegionLinks regions_;
  Disks disks_;
  Nodes nodes_;
  Network network_;
  Heartbeats heartbeats_;
  KeyPlaces keys_;
  Clients clients_;
  Processes processes_;
  EffectRunner effects_;
  ClusterInspector inspector_;
};

}  // namespace kv::sim
