#include "node/core/testing/network.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/messages/message_codec.h"
#include "node/ring/recovery.h"
#include "node/ring/topology_codec.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kMaxNewsDelayUs =
    20'000;  // until the loss of a connection, or a new one, is noticed
constexpr std::size_t kOldMessages = 64;
constexpr std::int64_t kMaxUnclogUs = 50'000;

}  // namespace

Network::Network(const ClusterOptions& options, EventQueue& queue, RegionLinks& regions,
                 Nodes& nodes, OnConnected on_connected)
    : options_(options),
      queue_(queue),
      regions_(regions),
      nodes_(nodes),
      on_connected_(std::move(on_connected)),
      rng_(stream(options.seed, "network")),
      links_(nodes.size() * nodes.size()),
      directions_(links_.size()),
      given_up_until_(nodes.size()) {}

// ---- Messages -------------------------------------------------------------------------------------------------------

void Network::transmit(std::size_t from, const Envelope& envelope) {
  std::string bytes = encode_message(envelope.message);
  const bool is_tied = is_routed(envelope.message);  // to its connection
  for (auto to = envelope.to.begin(); to + 1 != envelope.to.end(); ++to)
    transmit(from, to->value, bytes, is_tied);
  transmit(from, envelope.to.back().value, std::move(bytes), is_tied);
}

void Network::transmit(std::size_t from, std::size_t to, std::string bytes, bool is_tied) {
  if (from == to) {
    queue_.at(after_us(queue_.now(), 1),
              [this, from, bytes = std::move(bytes), incarnation = nodes_.incarnation(from)] {
                if (nodes_.incarnation(from) != incarnation) return;
                auto message = decode_message(bytes).value();
                const Partition partition = message.partition;
                nodes_.deliver(from, partition, FromPeer{index_of(from), std::move(message)});
              });
    return;
  }
  ++messages_sent_;
  bytes_sent_ += bytes.size();
  queue_.note(bytes);
  Direction& way = direction(from, to);
  if (!link(from, to).connected || way.is_blocked) return;
  if (way.is_clogged || (way.holds && way.holds(decode_message(bytes).value())))
    return way.held.push_back(std::move(bytes));
  const LinkFaults& faults = way.faults;
  if (faults.lost_permille > 0 && rng_.below(1000) < faults.lost_permille) return;
  const bool is_plain = faults.repeated_permille == 0 && faults.replayed_permille == 0;
  if (is_plain) return arrive_later(from, to, std::move(bytes));
  arrive_later(from, to, bytes);
  if (faults.repeated_permille > 0 && rng_.below(1000) < faults.repeated_permille)
    arrive_later(from, to, bytes);
  if (faults.replayed_permille > 0 && !is_tied) maybe_replay(from, to, bytes);
}

void Network::maybe_replay(std::size_t from, std::size_t to, const std::string& bytes) {
  std::vector<std::string>& old = direction(from, to).old;
  if (!old.empty() && rng_.below(1000) < direction(from, to).faults.replayed_permille)
    arrive_later(from, to, old[rng_.below(old.size())]);
  if (rng_.below(4) == 0) old.push_back(bytes);
  if (old.size() > kOldMessages)
    old.erase(old.begin() + static_cast<long>(rng_.below(kOldMessages)));
}

void Network::arrive_later(std::size_t from, std::size_t to, std::string bytes) {
  Direction& way = direction(from, to);
  Instant when = after_us(regions_.cross(from, to, bytes.size()),
                          rng_.between(way.faults.min_delay_us, way.faults.max_delay_us));
  if (!way.faults.reordered) when = std::max(when, way.arrived);
  way.arrived = std::max(way.arrived, when);
  arrive_at(when, from, to, std::move(bytes));
}

// It is lost if its connection breaks before.
void Network::arrive_at(Instant when, std::size_t from, std::size_t to, std::string bytes) {
  queue_.at(when, Arrival{this, from, to, link(from, to).connection, std::move(bytes)});
}

void Network::arrive(const Arrival& arrival) {
  const auto& [network, from, to, connection, bytes] = arrival;
  if (!link(from, to).connected || link(from, to).connection != connection) return;
  auto message = decode_message(bytes);
  KV_CHECK(message.ok() && partition_of_message(bytes).value() == message->partition,
           "what a core says can be read");
  const Partition partition = message->partition;
  nodes_.deliver(to, partition, FromPeer{index_of(from), *std::move(message)});
}

// ---- Links ----------------------------------------------------------------------------------------------------------

void Network::set_faults(const LinkFaults& faults) {
  for (Direction& way : directions_) way.faults = faults;
}

void Network::set_link_faults(std::size_t from, std::size_t to, const LinkFaults& faults) {
  direction(from, to).faults = faults;
}

void Network::block(std::size_t from, std::size_t to, bool blocked) {
  direction(from, to).is_blocked = blocked;
}

void Network::clog(std::size_t from, std::size_t to) { direction(from, to).is_clogged = true; }

void Network::hold(std::size_t from, std::size_t to, std::function<bool(const Message&)> which) {
  direction(from, to).holds = std::move(which);
}

void Network::unclog(std::size_t from, std::size_t to) {
  Direction& way = direction(from, to);
  way.is_clogged = false;
  way.holds = nullptr;
  for (std::string& bytes : std::exchange(way.held, {})) {
    const Instant when =
        after_us(regions_.cross(from, to, bytes.size()), rng_.between(0, kMaxUnclogUs));
    arrive_at(when, from, to, std::move(bytes));
  }
}

void Network::set_cut(std::size_t a, std::size_t b, bool is_cut) {
  link(a, b).is_cut = is_cut;
  update_link(a, b);
}

void Network::isolate(std::size_t node) {
  for (std::size_t other = 0; other < nodes_.size(); ++other)
    if (other != node) cut(node, other);
}

void Network::heal_all() {
  for (std::size_t a = 0; a < nodes_.size(); ++a) {
    for (std::size_t b = 0; b < nodes_.size(); ++b) {
      if (a == b) continue;
      block(a, b, false);
      unclog(a, b);
      if (a < b) heal(a, b);
    }
  }
}

void Network::set_region_cut(const std::string& a, const std::string& b, bool is_cut) {
  regions_.on_cut_or_heal(a, b, is_cut);
  for (std::size_t here = 0; here < nodes_.size(); ++here)
    for (std::size_t there = 0; there < nodes_.size(); ++there)
      if (regions_.site(here) == a && regions_.site(there) == b) set_cut(here, there, is_cut);
}

void Network::isolate_region(const std::string& region) {
  for (const std::string& other : regions_.sites())
    if (other != region) cut_regions(region, other);
}

void Network::set_region_bandwidth(std::int64_t bytes_per_s) {
  if (!regions_.set_bandwidth(bytes_per_s)) return;
  // The queue drains too. Otherwise new messages would wait behind it as if the limit still held.
  constexpr std::int64_t kDrainedMs = 3'000;
  arrive_by(after_ms(queue_.now(), kDrainedMs));
}

// Messages that are moved to the same instant arrive in the order in which they were sent.
void Network::arrive_by(Instant latest) {
  queue_.bring_forward(latest, [&](const EventQueue::Task& task) {
    const auto* arrival = task.target<Arrival>();
    if (arrival == nullptr || regions_.share_site(arrival->from, arrival->to)) return false;
    Instant& last = direction(arrival->from, arrival->to).arrived;
    last = std::min(last, latest);
    return true;
  });
}

void Network::give_up(std::size_t node, std::int64_t ms) {
  queue_.note(absl::StrCat("give up ", node));
  given_up_until_[node] = after_ms(queue_.now(), ms);
  update_links(node);
  queue_.at(given_up_until_[node], [this, node] { update_links(node); });
}

void Network::on_crash(std::size_t node) {
  // Streams are fenced by the sender's incarnation: nothing of an earlier one arrives beside what a later one says.
  for (std::size_t to = 0; to < nodes_.size(); ++to) direction(node, to).old.clear();
  update_links(node);
}

void Network::update_links(std::size_t node) {
  for (std::size_t other = 0; other < nodes_.size(); ++other)
    if (other != node) update_link(node, other);
}

bool Network::know_each_other(std::size_t a, std::size_t b) const {
  if (!options_.core.votes) return true;
  return nodes_.shown_by(a).is_member(index_of(b)) && nodes_.shown_by(b).is_member(index_of(a)) &&
         may_exchange(nodes_.shown_by(a).topology(), nodes_.ring().node_id(index_of(a)),
                      nodes_.shown_by(b).topology(), nodes_.ring().node_id(index_of(b)));
}

// Who tries to connect is told of a later version, and tells of it: also where one does not let the other in.
void Network::greet(std::size_t node) {
  for (std::size_t peer = 0; peer < nodes_.size(); ++peer) {
    if (peer == node || !nodes_.is_up(peer) || link(node, peer).is_cut) continue;
    update_link(node, peer);
    if (link(node, peer).connected || nodes_.version(node) == nodes_.version(peer)) continue;
    const std::size_t behind = nodes_.version(node) < nodes_.version(peer) ? node : peer;
    const std::size_t ahead = behind == node ? peer : node;
    nodes_.deliver(behind, 0, TopologyHeard{encode_topology(nodes_.shown_by(ahead).topology())});
  }
}

void Network::update_link(std::size_t a, std::size_t b) {
  Link& on = link(a, b);
  const bool is_given_up = queue_.now() < std::max(given_up_until_[a], given_up_until_[b]);
  const bool connected =
      nodes_.is_up(a) && nodes_.is_up(b) && !on.is_cut && !is_given_up && know_each_other(a, b);
  if (on.connected == connected) return;
  on.connected = connected;
  if (connected) ++on.connection;
  for (Direction* way : {&direction(a, b), &direction(b, a)}) {
    way->held.clear();
    way->arrived = queue_.now();
  }
  tell(a, b, connected);
  tell(b, a, connected);
}

void Network::tell(std::size_t node, std::size_t peer, bool up) {
  Link& on = link(node, peer);
  Instant& last = on.told[node < peer ? 0 : 1];
  const Instant earliest = std::max(queue_.now(), given_up_until_[node]);
  last = std::max(last, after_us(earliest, rng_.between(0, kMaxNewsDelayUs)));
  queue_.at(last, [this, node, peer, up, connection = on.connection,
                   incarnation = nodes_.incarnation(node)] {
    const Link& then = link(node, peer);
    if (nodes_.incarnation(node) != incarnation) return;
    if (up && (!then.connected || then.connection != connection))
      return;  // it has broken before anybody noticed it
    if (!up) return nodes_.deliver_to_all_cores(node, PeerDown{index_of(peer)});
    nodes_.deliver_to_all_cores(node, PeerUp{index_of(peer)});
    on_connected_(node, peer);
  });
}

}  // namespace kv::sim
