// Messages for subscribers. Every connected node gets one at most once; nothing is stored.
// Each names the one before it, so a node finds out that it has missed some (Effects::missed).
//
// One copy goes to each other region, to a node that passes it on there: the relay. A node keeps
// its relay while that is connected, so its messages keep their order. What the link cannot carry is
// dropped (publish_queue.h).
#pragma once

#include <cstddef>
#include <vector>

#include "node/coordinator/router.h"

namespace kv {

// Returns the number of nodes that are to get it.
std::size_t publish_to_peers(Step& step, const PeerStates& peer_states, Router& router,
                             Partition partition, Publication publication);

// To the subscribers of this node, too.
void publish(Step& step, const PeerStates& peer_states, Router& router, Partition partition,
             std::vector<Publication> publications);

void on_published(Step& step, const PeerStates& peer_states, Router& router, NodeIndex from,
                  Partition partition, Published message);

// To a peer that has just been connected: it may have missed the last ones, and no more may follow.
void name_last_published(Step& step, const PeerStates& peer_states, Router& router, NodeIndex peer);

// The connection to `peer` has broken. If it was a relay, the last ones may be lost with it.
void replace_relay(Step& step, const PeerStates& peer_states, Router& router, NodeIndex peer);

// Sends or drops what waits for other regions. To be called in every turn.
void release_published(Step& step, Router& router);

// Losses between regions come in numbers, from every node and partition. They are reported together,
// and not often. To be called in every turn, and by LastPublished::next_report().
void report_missed(Step& step, Router& router);

}  // namespace kv
