// Nodes runs the cores of the simulated nodes: it queues events for them, and gives each core its turns.
//
// Events that arrive close together may or may not share a flush. An assertion fails if a core asks to be woken in the
// past, which would be a busy loop. To start or crash a node, use Processes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/core/core.h"
#include "node/core/testing/cluster_options.h"
#include "node/core/testing/event_queue.h"
#include "node/core/testing/observer.h"
#include "node/core/testing/wall_clocks.h"
#include "node/storage/memory_engine.h"

namespace kv::sim {

class Nodes {
 public:
  // Takes the effects of a turn. It may crash the node.
  using CarryOut = std::function<void(std::size_t node, std::size_t shard, Effects&)>;

  Nodes(const ClusterOptions& options, EventQueue& queue, const WallClocks& clocks,
        Observer* observer, CarryOut carry_out);

  std::size_t size() const { return nodes_.size(); }
  bool is_up(std::size_t node) const { return nodes_[node].up; }
  // Grows with each crash or stop of the node.
  std::uint64_t incarnation(std::size_t node) const { return nodes_[node].incarnation; }
  std::size_t shards(std::size_t node) const { return shards_[node]; }
  // Precondition: the node is down.
  void set_shards(std::size_t node, std::uint32_t count) { shards_[node] = count; }
  // Returns the number of cores that run: one for each shard, or none if the node is down.
  std::size_t cores(std::size_t node) const { return nodes_[node].shards.size(); }
  const Core& core(std::size_t node, std::size_t shard = 0) const {
    return *nodes_[node].shards[shard].core;
  }
  const Core& core_of(std::size_t node, Partition partition) const {
    return core(node, partition.value % cores(node));
  }
  bool has_waiting_events(std::size_t node) const;
  // The time that a shard of the node acts on. That of the first shard is also the time of its services.
  CorrectedTime time_at(std::size_t node, std::size_t shard = 0) const;

  const Ring& ring() const { return ring_; }  // the latest that any node has shown
  const Ring& configured_ring() const { return configured_ring_; }
  // What the node shows, which is up.
  const Ring& shown_by(std::size_t node) const { return core(node).ring(); }
  const Ring& shown_by(std::size_t node, Partition partition) const {
    return core_of(node, partition).ring();
  }
  std::uint64_t version(std::size_t node) const { return shown_by(node).version(); }
  bool is_member(std::size_t node) const { return ring_.is_member(index_of(node)); }
  bool has_reformed() const { return !has_first_members(ring_.topology()); }

  // Of disk space; "": none. For `full_ms` there is no space at all.
  void set_low_disk(std::size_t node, const std::string& why, std::int64_t full_ms = 0);
  // Of the database redis0, at every node from now on.
  void set_size_limit(std::uint64_t max_bytes, redis::Eviction eviction);
  void pause(std::size_t node, std::int64_t ms);  // takes no turn for so long; its connections stay
  Instant paused_until(std::size_t node) const { return nodes_[node].paused_until; }

  // ---- For the other parts of the cluster ----

  // Queues the event for the core's next turn. A node that is down loses it.
  template <typename Kind>
  void deliver(std::size_t node, std::size_t shard, Kind event) {
    if (!nodes_[node].up) return;
    nodes_[node].shards[shard].inbox.emplace_back(std::move(event));
    turn_soon(node, shard);
  }
  // Delivers the event to the core that holds the partition.
  template <typename Kind>
  void deliver(std::size_t node, Partition partition, Kind event) {
    deliver(node, partition.value % shards(node), std::move(event));
  }
  template <typename Kind>
  void deliver_to_all_cores(std::size_t node, const Kind& event) {
    for (std::size_t shard = 0; shard < cores(node); ++shard) deliver(node, shard, event);
  }
  void wake_later(std::size_t node, std::size_t shard, Instant when);
  // Makes all cores of the node show the encoded topology, which the node has stored.
  void show(std::size_t node, const std::string& bytes);

  // Marks the node as up, and recovers its cores. If that fails, the caller must crash the node.
  bool start_cores(std::size_t node, storage::MemoryEngine& engine, std::uint32_t format,
                   bool keep_actors, bool is_same_disk);
  // Marks the node as down, and destroys its cores.
  void drop_cores(std::size_t node);
  Rng& rng(std::size_t node) { return nodes_[node].rng; }

 private:
  struct Shard {
    std::unique_ptr<Core> core;
    std::vector<Event> inbox;
    bool turn_is_due = false;
    Instant wake_at = kNever;
    int hurried = 0;  // turns in a row after which it had no time to rest
  };
  struct Node {
    std::vector<Shard> shards;
    bool up = false;
    std::uint32_t incarnation = 0;
    Instant paused_until;
    Rng rng{0};
  };
  // Names a core in a scheduled task. It is small, so that the most frequent tasks need no allocation.
  struct CoreId {
    std::uint16_t node;
    std::uint16_t shard;
    std::uint32_t incarnation;
  };

  CoreId id_of(std::size_t node, std::size_t shard) const;
  void turn_soon(std::size_t node, std::size_t shard);
  void take_turn(std::size_t node, std::size_t shard);

  const ClusterOptions& options_;
  EventQueue& queue_;
  const WallClocks& clocks_;
  Observer* const observer_;
  const CarryOut carry_out_;
  Ring ring_;
  const Ring configured_ring_;
  std::shared_ptr<const Ring> shown_;  // by the last node that got a later version
  std::string shown_document_;
  std::vector<Node> nodes_;
  std::vector<std::uint32_t> shards_ = options_.shards;  // By node.
  redis::SizeLimits size_limits_;
};

}  // namespace kv::sim
