// Processes starts, stops and crashes the simulated nodes, with the same steps as a real process takes.
#pragma once

#include <cstddef>

#include "node/core/identity.h"
#include "node/core/testing/cluster_options.h"
#include "node/core/testing/disks.h"
#include "node/core/testing/event_queue.h"
#include "node/core/testing/heartbeats.h"
#include "node/core/testing/network.h"
#include "node/core/testing/nodes.h"
#include "node/core/testing/observer.h"

namespace kv::sim {

class Processes {
 public:
  Processes(const ClusterOptions& options, EventQueue& queue, Disks& disks, Nodes& nodes,
            Network& network, Heartbeats& heartbeats, Observer* observer)
      : options_(options),
        queue_(queue),
        disks_(disks),
        nodes_(nodes),
        network_(network),
        heartbeats_(heartbeats),
        observer_(observer) {}

  void crash(std::size_t node, Disk disk);
  // `keep_actors`: right only if nothing was lost.
  void restart(std::size_t node, bool keep_actors, bool is_same_disk = true);
  // As the node's process does it: the directory is claimed, and that decides about the actors. False: it refused to start.
  enum class Until { kUp, kClaimed, kRecovered };  // how far the start gets before the process dies
  bool start(std::size_t node, Until until = Until::kUp);
  void stop(std::size_t node);  // an orderly stop: synced, and recorded as clean
  // The node founded the cluster alone, has lost its disk, and reaches nobody who knows of later members.
  bool would_found_again(std::size_t node) const;

 private:
  Identity identity(std::size_t node) const;
  void ask_others(std::size_t node);

  const ClusterOptions& options_;
  EventQueue& queue_;
  Disks& disks_;
  Nodes& nodes_;
  Network& network_;
  Heartbeats& heartbeats_;
  Observer* const observer_;
};

}  // namespace kv::sim
