#include "node/coordinator/publish.h"

#include <utility>

namespace kv {

std::size_t publish_to_peers(Step& step, const Neighbours& neighbours, Router& router,
                             Partition partition, Publication publication) {
  const std::vector<NodeIndex> peers = neighbours.connected_peers();
  if (!peers.empty())
    step.effects.send({peers.begin(), peers.end()}, partition,
                      Published{router.next_number(), std::move(publication)}, true);
  return peers.size();
}

void publish(Step& step, const Neighbours& neighbours, Router& router, Partition partition,
             std::vector<Publication> publications) {
  for (Publication& publication : publications) {
    publish_to_peers(step, neighbours, router, partition, publication);
    step.effects.published.push_back(std::move(publication));
  }
}

void on_published(Step& step, Router& router, NodeIndex from, Published message) {
  if (!router.is_repeat(from, message.request))
    step.effects.published.push_back(std::move(message.publication));
}

}  // namespace kv
