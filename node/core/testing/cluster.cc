#include "node/core/testing/cluster.h"

#include <utility>

#include "node/base/check.h"

namespace kv::sim {

Cluster::Cluster(ClusterOptions options, Observer* observer)
    : options_(std::move(options)),
      clocks_(queue_, options_.shards.size()),
      regions_(options_, queue_),
      disks_(options_, queue_, observer),
      nodes_(options_, queue_, clocks_, observer,
             [this](std::size_t node, std::size_t shard, Effects& made) {
               effects_.carry_out(node, shard, made);
             }),
      network_(
          options_, queue_, regions_, nodes_,
          [this](std::size_t node, std::size_t peer) { heartbeats_.on_connected(node, peer); }),
      heartbeats_(options_, queue_, regions_, nodes_, network_),
      keys_(options_, nodes_.configured_ring()),
      clients_(options_, queue_, keys_, nodes_, observer),
      processes_(options_, queue_, disks_, nodes_, network_, heartbeats_, observer),
      effects_(queue_, disks_, nodes_, network_, clients_, processes_),
      inspector_(options_, clocks_, disks_, nodes_, keys_) {
  for (std::size_t node = 0; node < size(); ++node) {
    const bool started = processes_.start(node);
    KV_CHECK(started, "an empty disk can be claimed");
  }
}

}  // namespace kv::sim
