#include "node/coordinator/pubsub/publish.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace kv {
namespace {

// On the channel of nodes, in place of a publication. Earlier versions ignore them.
constexpr char kLastMessage[] = "last:message";
constexpr char kLastKeyEvent[] = "last:event";
// Between a node and its relay. Published::previous names the publication.
constexpr char kAskReceipt[] = "receipt?";
constexpr char kReceipt[] = "receipt";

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

// The nodes of a region connect again within this time after a cut.
constexpr std::int64_t kGatherMissedMs = 2000;
constexpr std::int64_t kReportMissedEveryMs = 30'000;

// A node numbers its messages one after another, from a random number at each start.
bool is_not_after(std::uint64_t number, std::uint64_t last) {
  return last != 0 && last - number < (std::uint64_t{1} << 32);
}

Published naming(Router& router, PublicationKind kind, std::uint64_t last) {
  const char* what = kind == PublicationKind::kMessage ? kLastMessage : kLastKeyEvent;
  return {router.next_number(), {kChannelOfNodes, what}, last};
}

// Of the region of `far`. None: no node there is connected.
std::optional<NodeIndex> relay_for(const PeerStates& peer_states, Router& router, NodeIndex far) {
  const Ring& ring = peer_states.ring;
  auto& relays = router.last_published().relays;
  std::erase_if(relays, [&](const auto& each) { return !peer_states.is_up(each.first); });
  for (const auto& [relay, queue] : relays)
    if (ring.is_near(relay, far)) return relay;
  const NearNodes there = ring.near(peer_states.connected_peers(), far);
  if (there.empty()) return std::nullopt;
  return relays.try_emplace(there[peer_states.self.value % there.size()]).first->first;
}

void name_own(Step& step, Router& router, NodeIndex to) {
  for (const auto& [series, last] : router.last_published().sent)
    step.effects.send(to, series.first, naming(router, series.second, last));
}

void release_to(Step& step, Router& router, NodeIndex relay, PublishQueue& queue) {
  while (auto entry = queue.release(step.now.mono)) {
    const std::uint64_t request = entry->message.request;
    step.effects.send({relay}, entry->partition, std::move(entry->message), true);
    if (entry->needs_receipt)
      step.effects.send(relay, entry->partition,
                        Published{router.next_number(), {kChannelOfNodes, kAskReceipt}, request});
  }
  if (queue.take_gap()) name_own(step, router, relay);
}

// Names take the way of the publications, or they would overtake some.
void name_to_region(Step& step, const PeerStates& peer_states, Router& router, NodeIndex far) {
  const auto relay = relay_for(peer_states, router, far);
  if (!relay.has_value()) return;
  PublishQueue& queue = router.last_published().relays.at(*relay);
  queue.note_gap();
  release_to(step, router, *relay, queue);
}

// False: the message is about something else.
bool handle_receipt(Step& step, Router& router, NodeIndex from, Partition partition,
                    const Published& message) {
  if (message.publication.channel != kChannelOfNodes) return false;
  if (message.publication.payload == kAskReceipt) {
    step.effects.send(
        from, partition,
        Published{router.next_number(), {kChannelOfNodes, kReceipt}, message.previous});
    return true;
  }
  if (message.publication.payload != kReceipt) return false;
  auto& relays = router.last_published().relays;
  if (const auto relay = relays.find(from); relay != relays.end()) {
    relay->second.on_receipt(message.previous, step.now.mono);
    release_to(step, router, from, relay->second);
  }
  return true;
}

void pass_on(Step& step, const PeerStates& peer_states, NodeIndex origin, Partition partition,
             Published message) {
  const NearNodes near = peer_states.ring.near(peer_states.connected_peers(), peer_states.self);
  message.origin = peer_states.ring.node_id(origin);
  if (!near.empty())
    step.effects.send({near.begin(), near.end()}, partition, std::move(message), true);
}

// A node that has just started has missed all, and nobody should subscribe before it says so.
void note_missed(Step& step, LastPublished& state, PublicationKind kind, bool is_far) {
  const Instant now = step.now.mono;
  if (!is_far || state.started_at == kNever || now < after_ms(state.started_at, kGatherMissedMs))
    return step.effects.missed.push_back(kind);
  LastPublished::Report& report = state.reports[kind];
  report.at = std::min(report.at, std::max(after_ms(now, kGatherMissedMs), report.not_before));
}

}  // namespace

std::size_t publish_to_peers(Step& step, const PeerStates& peer_states, Router& router,
                             Partition partition, Publication publication) {
  Published message{router.next_number(), std::move(publication)};
  const auto kind = kind_of(message.publication);
  if (kind.has_value())
    message.previous =
        std::exchange(router.last_published().sent[{partition, *kind}], message.request);
  const std::vector<NodeIndex> peers = peer_states.connected_peers();
  Envelope::Recipients to;
  for (const NodeIndex peer : peers) {
    const bool is_near = peer_states.is_near(peer);
    if (!is_near && relay_for(peer_states, router, peer) != peer) continue;
    // Nobody would notice the loss of a message for nodes.
    if (is_near || !kind.has_value()) {
      to.push_back(peer);
      continue;
    }
    PublishQueue& queue = router.last_published().relays.at(peer);
    queue.push(partition, message, step.now.mono);
    release_to(step, router, peer, queue);
  }
  if (!to.empty()) step.effects.send(std::move(to), partition, std::move(message), true);
  return peers.size();
}

void publish(Step& step, const PeerStates& peer_states, Router& router, Partition partition,
             std::vector<Publication> publications) {
  for (Publication& publication : publications) {
    publish_to_peers(step, peer_states, router, partition, publication);
    step.effects.published.push_back(std::move(publication));
  }
}

void on_published(Step& step, const PeerStates& peer_states, Router& router, NodeIndex from,
                  Partition partition, Published message) {
  if (handle_receipt(step, router, from, partition, message)) return;
  const bool is_passed_on = !message.origin.empty();
  const auto origin = is_passed_on ? peer_states.ring.find(message.origin) : from;
  if (!origin.has_value() || *origin == peer_states.self) return;
  const auto named = kind_named_by(message.publication);
  // A relay numbers the names that it makes itself, and a repeated name changes nothing.
  if (!(is_passed_on && named.has_value()) && router.is_repeat(*origin, message.request)) return;
  const bool is_far = !peer_states.is_near(*origin);
  if (is_far && !is_passed_on) pass_on(step, peer_states, *origin, partition, message);
  if (const auto kind = named.has_value() ? named : kind_of(message.publication)) {
    std::uint64_t& last = router.last_published().received[{*origin, {partition, *kind}}];
    const std::uint64_t number = named.has_value() ? message.previous : message.request;
    // The next relay has overtaken it, and its loss has been noted.
    if (is_far && is_not_after(number, last)) return;
    if (message.previous != 0 && message.previous != last)
      note_missed(step, router.last_published(), *kind, is_far);
    last = number;
  }
  if (!named.has_value()) step.effects.published.push_back(std::move(message.publication));
}

void name_last_published(Step& step, const PeerStates& peer_states, Router& router,
                         NodeIndex peer) {
  if (!peer_states.is_near(peer)) return name_to_region(step, peer_states, router, peer);
  name_own(step, router, peer);
  for (const auto& [of, last] : router.last_published().received) {
    const auto& [origin, series] = of;
    if (peer_states.is_near(origin)) continue;
    Published name = naming(router, series.second, last);
    name.origin = peer_states.ring.node_id(origin);
    step.effects.send(peer, series.first, std::move(name));
  }
}

void replace_relay(Step& step, const PeerStates& peer_states, Router& router, NodeIndex peer) {
  if (router.last_published().relays.erase(peer) > 0 && !peer_states.is_near(peer))
    name_to_region(step, peer_states, router, peer);
}

void release_published(Step& step, Router& router) {
  for (auto& [relay, queue] : router.last_published().relays)
    release_to(step, router, relay, queue);
}

void report_missed(Step& step, Router& router) {
  LastPublished& state = router.last_published();
  state.started_at = std::min(state.started_at, step.now.mono);
  for (auto& [kind, report] : state.reports) {
    if (step.now.mono < report.at) continue;
    step.effects.missed.push_back(kind);
    report = {kNever, after_ms(step.now.mono, kReportMissedEveryMs)};
  }
}

}  // namespace kv
