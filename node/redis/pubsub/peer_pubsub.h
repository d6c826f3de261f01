// PeerPubSub carries messages for subscribers between nodes. Every connected node gets one at most once;
// nothing is stored. Each names the one before it, so a node finds out that it has missed some
// (Effects::missed).
//
// One copy goes to each other region, to a node that passes it on there: the relay. A node keeps
// its relay while that is connected, so its messages keep their order. What the link cannot carry is
// dropped (publish_queue.h). Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "node/coordinator/router.h"
#include "node/redis/pubsub/last_published.h"

namespace kv {

class PeerPubSub {
 public:
  // Both arguments must outlive this object.
  PeerPubSub(const PeerStates& peer_states, Router& router)
      : peer_states_(peer_states), router_(router) {}

  // Returns the number of nodes that are to get the publication.
  std::size_t publish_to_peers(Step& step, Partition partition, Publication publication);
  // Publishes to the subscribers of this node, too.
  void publish(Step& step, Partition partition, std::vector<Publication> publications);

  void on_published(Step& step, NodeIndex from, Partition partition, Published message);
  // Names the last publications to the peer: it may have missed them, and no more may follow.
  void on_peer_up(Step& step, NodeIndex peer);
  // If the peer was a relay, chooses another and names the last publications, which may be lost.
  void on_peer_down(Step& step, NodeIndex peer);

  // Sends or drops what waits for other regions, and reports what was missed from there. Such losses come
  // from every node and partition at once, so they are reported together, and not often. Call this in
  // every turn, and by next_wake().
  void tick(Step& step);
  Instant next_wake() const { return last_.next_report(); }

  LastPublished& last_published() { return last_; }

 private:
  // Returns the relay in the region of `far`, or nullopt if no node there is connected.
  std::optional<NodeIndex> relay_for(NodeIndex far);
  void name_own(Step& step, NodeIndex to);
  void release_to(Step& step, NodeIndex relay, PublishQueue& queue);
  void name_to_region(Step& step, NodeIndex far);
  // Returns false if the message is about something else.
  bool handle_receipt(Step& step, NodeIndex from, Partition partition, const Published& message);

  const PeerStates& peer_states_;
  Router& router_;
  LastPublished last_;
};

}  // namespace kv
