// Messages for subscribers. Every connected node gets one at most once; nothing is stored.
// Each names the one before it, so a node finds out that it has missed some (Effects::missed).
#pragma once

#include <cstddef>
#include <vector>

#include "node/coordinator/router.h"

namespace kv {

// Returns the number of nodes that it was sent to.
std::size_t publish_to_peers(Step& step, const Neighbours& neighbours, Router& router,
                             Partition partition, Publication publication);

// To the subscribers of this node, too.
void publish(Step& step, const Neighbours& neighbours, Router& router, Partition partition,
             std::vector<Publication> publications);

void on_published(Step& step, Router& router, NodeIndex from, Partition partition,
                  Published message);

// To a peer that has just been connected: it may have missed the last ones, and no more may follow.
void name_last_published(Step& step, Router& router, NodeIndex peer);

}  // namespace kv
