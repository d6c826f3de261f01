// PrimaryBalancer spreads the primaries of sharded and slot databases evenly over the nodes.
//
// A partition's *owner* is its first replica in this region that can take commands. The ring gives
// all nodes equally many first places, but an election takes nothing from a working primary. So a
// primary that is not the owner *offers* the partition twice a second, and the owner *accepts* if it
// could serve equally well. After several acceptances that show it keeping up, the primary hands over.
//
// This class only chooses the moment. The election makes the owner wait for all earlier writes, and
// epochs fence the former primary. Partitions move only towards the front of their replica lists, so
// they cannot go in circles. Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "node/coordinator/router.h"
#include "node/primary/election.h"

namespace kv {

class PrimaryBalancer {
 public:
  // All arguments must outlive this object.
  PrimaryBalancer(const PeerStates& peer_states, const Replicas& replicas, Router& router,
                  Election& election)
      : peer_states_(peer_states), replicas_(replicas), router_(router), election_(election) {}

  // Records that a sharded or slot database uses the partition. Other partitions keep their primary:
  // moving an unsharded database would spread no load, and would disturb its Sentinel clients.
  void note_sharded(Partition partition) { sharded_.insert(partition); }

  // Sends the offers that are due. Call this in every turn; it asks for no turns of its own.
  void tick(Step& step);
  // Accepts the offer, or stays silent. Call this only if the local replica takes writes.
  void on_offer(Step& step, NodeIndex from, Partition partition, const election::Offer& offer);
  // `has` is the owner's clock. Returns true if this node has handed over, after which waiting
  // commands must be routed again. It never does so while a command `is_half_done`.
  bool on_acceptance(Step& step, NodeIndex from, Partition partition,
                     const election::Acceptance& acceptance, const Clock& has, bool is_half_done);

 private:
  struct Offered {
    NodeIndex owner;
    // This replica's clocks at the last two offers. An owner that keeps up has the previous one.
    Clock previous;
    Clock latest;
    int acceptances = 0;
  };

  // Returns a bit for each replica that this node reaches, in the order of the replica list.
  std::uint64_t reached_replicas(Partition partition) const;
  void send(Step& step, NodeIndex to, Partition partition, election::Body body, Clock has = {});

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Router& router_;
  Election& election_;
  std::set<Partition> sharded_;
  std::map<Partition, Offered> offered_;
  std::uint64_t round_ = 0;
  Instant next_round_{};
  std::uint32_t handovers_left_ = 0;  // In this round.
};

}  // namespace kv
