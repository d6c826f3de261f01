#include "node/coordinator/publish.h"

#include <optional>
#include <utility>

namespace kv {
namespace {

// On the channel of nodes, in place of a publication. Earlier versions ignore them.
constexpr char kLastMessage[] = "last:message";
constexpr char kLastKeyEvent[] = "last:event";

// None: it is for nodes. Of the other channels that clients cannot name, keyspace events use one.
std::optional<PublicationKind> kind_of(const Publication& publication) {
  if (publication.channel == kChannelOfNodes) return std::nullopt;
  return publication.channel.starts_with(kChannelOfNodes[0]) ? PublicationKind::kKeyEvent
                                                             : PublicationKind::kMessage;
}

std::optional<PublicationKind> kind_named_by(const Publication& publication) {
  if (publication.channel != kChannelOfNodes) return std::nullopt;
  if (publication.payload == kLastMessage) return PublicationKind::kMessage;
  if (publication.payload == kLastKeyEvent) return PublicationKind::kKeyEvent;
  return std::nullopt;
}

}  // namespace

std::size_t publish_to_peers(Step& step, const Neighbours& neighbours, Router& router,
                             Partition partition, Publication publication) {
  Published message{router.next_number(), std::move(publication)};
  if (const auto kind = kind_of(message.publication); kind.has_value())
    message.previous =
        std::exchange(router.last_published().sent[{partition, *kind}], message.request);
  const std::vector<NodeIndex> peers = neighbours.connected_peers();
  if (!peers.empty())
    step.effects.send({peers.begin(), peers.end()}, partition, std::move(message), true);
  return peers.size();
}

void publish(Step& step, const Neighbours& neighbours, Router& router, Partition partition,
             std::vector<Publication> publications) {
  for (Publication& publication : publications) {
    publish_to_peers(step, neighbours, router, partition, publication);
    step.effects.published.push_back(std::move(publication));
  }
}

void on_published(Step& step, Router& router, NodeIndex from, Partition partition,
                  Published message) {
  if (router.is_repeat(from, message.request)) return;
  const auto named = kind_named_by(message.publication);
  if (const auto kind = named.has_value() ? named : kind_of(message.publication)) {
    std::uint64_t& last = router.last_published().received[{from, {partition, *kind}}];
    if (message.previous != 0 && message.previous != last) step.effects.missed.push_back(*kind);
    last = named.has_value() ? message.previous : message.request;
  }
  if (!named.has_value()) step.effects.published.push_back(std::move(message.publication));
}

void name_last_published(Step& step, Router& router, NodeIndex peer) {
  for (const auto& [series, last] : router.last_published().sent) {
    const char* what = series.second == PublicationKind::kMessage ? kLastMessage : kLastKeyEvent;
    step.effects.send(peer, series.first,
                      Published{router.next_number(), {kChannelOfNodes, what}, last});
  }
}

}  // namespace kv
