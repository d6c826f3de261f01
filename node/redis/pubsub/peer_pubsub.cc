#include "node/redis/pubsub/peer_pubsub.h"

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

std::size_t PeerPubSub::publish_to_peers(Step& step, Partition partition, Publication publication) {
  Published message{router_.next_number(), std::move(publication)};
  const auto kind = kind_of(message.publication);
  if (kind.has_value())
    message.previous = std::exchange(last_.sent[{partition, *kind}], message.request);
  const std::vector<NodeIndex> peers = peer_states_.connected_peers();
  Envelope::Recipients to;
  for (const NodeIndex peer : peers) {
    const bool is_near = peer_states_.is_near(peer);
    if (!is_near && relay_for(peer) != peer) continue;
    // Nobody would notice the loss of a message for nodes.
    if (is_near || !kind.has_value()) {
      to.push_back(peer);
      continue;
    }
    PublishQueue& queue = last_.relays.at(peer);
    queue.push(partition, message, step.now.mono);
    release_to(step, peer, queue);
  }
  if (!to.empty()) step.effects.send(std::move(to), partition, std::move(message), true);
  return peers.size();
}

void PeerPubSub::publish(Step& step, Partition partition, std::vector<Publication> publications) {
  for (Publication& publication : publications) {
    publish_to_peers(step, partition, publication);
    step.effects.published.push_back(std::move(publication));
  }
}

void PeerPubSub::on_published(Step& step, NodeIndex from, Partition partition, Published message) {
  if (handle_receipt(step, from, partition, message)) return;
  const bool is_passed_on = !message.origin.empty();
  const auto origin = is_passed_on ? peer_states_.ring.find(message.origin) : from;
  if (!origin.has_value() || *origin == peer_states_.self) return;
  const auto named = kind_named_by(message.publication);
  // A relay numbers the names that it makes itself, and a repeated name changes nothing.
  if (!(is_passed_on && named.has_value()) && router_.is_repeat(*origin, message.request)) return;
  const bool is_far = !peer_states_.is_near(*origin);
  if (is_far && !is_passed_on) pass_on(step, peer_states_, *origin, partition, message);
  if (const auto kind = named.has_value() ? named : kind_of(message.publication)) {
    std::uint64_t& last = last_.received[{*origin, {partition, *kind}}];
    const std::uint64_t number = named.has_value() ? message.previous : message.request;
    // The next relay has overtaken it, and its loss has been noted.
    if (is_far && is_not_after(number, last)) return;
    if (message.previous != 0 && message.previous != last) note_missed(step, last_, *kind, is_far);
    last = number;
  }
  if (!named.has_value()) step.effects.published.push_back(std::move(message.publication));
}

void PeerPubSub::on_peer_up(Step& step, NodeIndex peer) {
  if (!peer_states_.is_near(peer)) return name_to_region(step, peer);
  name_own(step, peer);
  for (const auto& [of, last] : last_.received) {
    const auto& [origin, series] = of;
    if (peer_states_.is_near(origin)) continue;
    Published name = naming(router_, series.second, last);
    name.origin = peer_states_.ring.node_id(origin);
    step.effects.send(peer, series.first, std::move(name));
  }
}

void PeerPubSub::on_peer_down(Step& step, NodeIndex peer) {
  if (last_.relays.erase(peer) > 0 && !peer_states_.is_near(peer)) name_to_region(step, peer);
}

void PeerPubSub::tick(Step& step) {
  for (auto& [relay, queue] : last_.relays) release_to(step, relay, queue);
  last_.started_at = std::min(last_.started_at, step.now.mono);
  for (auto& [kind, report] : last_.reports) {
    if (step.now.mono < report.at) continue;
    step.effects.missed.push_back(kind);
    report = {kNever, after_ms(step.now.mono, kReportMissedEveryMs)};
  }
}

std::optional<NodeIndex> PeerPubSub::relay_for(NodeIndex far) {
  const Ring& ring = peer_states_.ring;
  auto& relays = last_.relays;
  std::erase_if(relays, [&](const auto& each) { return !peer_states_.is_up(each.first); });
  for (const auto& [relay, queue] : relays)
    if (ring.is_near(relay, far)) return relay;
  const NearNodes there = ring.near(peer_states_.connected_peers(), far);
  if (there.empty()) return std::nullopt;
  return relays.try_emplace(there[peer_states_.self.value % there.size()]).first->first;
}

void PeerPubSub::name_own(Step& step, NodeIndex to) {
  for (const auto& [series, last] : last_.sent)
    step.effects.send(to, series.first, naming(router_, series.second, last));
}

void PeerPubSub::release_to(Step& step, NodeIndex relay, PublishQueue& queue) {
  while (auto entry = queue.release(step.now.mono)) {
    const std::uint64_t request = entry->message.request;
    step.effects.send({relay}, entry->partition, std::move(entry->message), true);
    if (entry->needs_receipt)
      step.effects.send(relay, entry->partition,
                        Published{router_.next_number(), {kChannelOfNodes, kAskReceipt}, request});
  }
  if (queue.take_gap()) name_own(step, relay);
}

// Names take the way of the publications, or they would overtake some.
void PeerPubSub::name_to_region(Step& step, NodeIndex far) {
  const auto relay = relay_for(far);
  if (!relay.has_value()) return;
  PublishQueue& queue = last_.relays.at(*relay);
  queue.note_gap();
  release_to(step, *relay, queue);
}

bool PeerPubSub::handle_receipt(Step& step, NodeIndex from, Partition partition,
                                const Published& message) {
  if (message.publication.channel != kChannelOfNodes) return false;
  if (message.publication.payload == kAskReceipt) {
    step.effects.send(
        from, partition,
        Published{router_.next_number(), {kChannelOfNodes, kReceipt}, message.previous});
    return true;
  }
  if (message.publication.payload != kReceipt) return false;
  auto& relays = last_.relays;
  if (const auto relay = relays.find(from); relay != relays.end()) {
    relay->second.on_receipt(message.previous, step.now.mono);
    release_to(step, from, relay->second);
  }
  return true;
}

}  // namespace kv
