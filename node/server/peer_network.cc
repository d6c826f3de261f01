#include "node/server/peer_network.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/grpc/legacy/peer_link.h"
#include "node/api/grpc/listener/credentials.h"
#include "node/api/peer/address.h"
#include "node/api/peer/limits.h"
#include "node/api/peer/send_queues.h"
#include "node/core/identity.h"
#include "node/messages/bundle_codec.h"
#include "node/messages/frames.h"
#include "node/ring/topology_codec.h"
#include "node/runtime/log/log.h"
#include "node/runtime/rocksdb/machine_memory.h"
#include "node/runtime/rocksdb/rocksdb_engine.h"
#include "node/runtime/shard/clock.h"
#include "node/server/options.h"

namespace kv {
namespace {

AddressBook::ById addresses_in(const Config& config) {
  AddressBook::ById all;
  for (const ConfigNode& node : config.nodes) all[node.id] = {node.client, node.peer, node.redis};
  return all;
}

bool is_any_hung(const Shards& shards) {
  const Instant at = monotonic_now();
  return std::ranges::any_of(shards.all(), [at](const auto& shard) { return shard->is_hung(at); });
}

}  // namespace

PeerNetwork::PeerNetwork(const ServerOptions& options, const PeerIdentity& identity,
                         const PeerIdentity& told_by, const LiveRing& rings, const Shards& shards,
                         tls::Setup& setup, const Handlers& handlers)
    : options_(options),
      cluster_(identity.cluster),
      rings_(rings),
      self_(*rings.latest().find(options.node)),
      shards_(shards),
      tls_(setup),
      addresses_(addresses_in(options.config), rings.latest()),
      queues_(std::make_shared<SendQueues>(memory_plan(options.config).max_peer_queue_bytes())),
      links_(
          identity, rings.shown(),
          [this](const std::string& id) { return addresses_.peer_to_try(id); },
          LivenessOptions{options.config.replication.heartbeat_interval_ms,
                          options.config.replication.failure_timeout_ms},
          link_handlers(handlers.on_link_change), open_over_grpc, &setup, queues_),
      gate_(identity, rings.shown()),
      older_peers_(gate_, std::bind_front(&PeerNetwork::receive, this)),
      overview_service_(handlers.collect_overview),
      changes_service_(cluster_, options.node, handlers.read_changes),
      listener_(gate_,
                {std::bind_front(&PeerNetwork::receive, this),
                 [this](int socket) { grpc_listener_.accept(socket); },
                 std::bind_front(&PeerNetwork::handle_hello, this),
                 [&shards] { return is_any_hung(shards); },
                 std::bind_front(&PeerLinks::note_received, &links_)},
                &setup, shards.all().size()) {
  if (!told_by.node.empty()) addresses_.note(told_by);
}

PeerLinks::Handlers PeerNetwork::link_handlers(const std::function<void()>& on_change) {
  PeerLinks::Handlers handlers;
  handlers.on_up = [this, on_change](NodeIndex peer) {
    for (const auto& shard : shards_.all()) shard->post(PeerUp{peer});
    on_change();
  };
  handlers.on_down = [this, on_change](NodeIndex peer) {
    for (const auto& shard : shards_.all()) shard->post(PeerDown{peer});
    changes_client_.disconnect(ring().node_id(peer));
    on_change();
  };
  handlers.on_wall = [this](NodeIndex peer, const WallBounds& wall, std::int64_t correction_ms) {
    for (const auto& shard : shards_.all()) shard->post(WallHeard{peer, wall, correction_ms});
  };
  handlers.on_hello = [this](const PeerIdentity& peer) { handle_hello(peer); };
  return handlers;
}

absl::Status PeerNetwork::start() {
  const absl::Status serving = grpc_listener_.start(
      {"", "", kMaxFrameBytes, false}, {&older_peers_, &overview_service_, &changes_service_});
  if (!serving.ok()) return serving;
  const ConfigNode& own = own_entry(options_);
  const absl::Status listening = listener_.start(
      own.listen_peer.empty() ? own.peer : own.listen_peer, storage::lowest_client_socket());
  if (!listening.ok()) return listening;
  links_.start();
  return absl::OkStatus();
}

void PeerNetwork::await_clocks() const {
  constexpr std::int64_t kAtMostMs = 1000;
  const Instant end = after_ms(monotonic_now(), kAtMostMs);
  while (monotonic_now() < end) {
    const std::vector<LinkStatus> links = links_.status();
    const auto has_clock = [](const LinkStatus& link) { return link.wall.has_value(); };
    const auto heard = std::ranges::count_if(links, has_clock) - 1;  // One is this node.
    const bool is_done = heard >= 2 || std::ranges::none_of(links, &LinkStatus::is_pending);
    // The first shard publishes its verdict a moment after a heartbeat has arrived.
    const TimeDoubt doubt = corrected_now().doubt;
    const bool is_behind = heard >= 2 ? doubt.any() : heard == 1 && doubt.is_unchecked;
    if (is_done && !is_behind) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

void PeerNetwork::stop() {
  changes_client_.stop();
  links_.stop();
  listener_.stop();
  grpc_listener_.stop(0);
}

void PeerNetwork::follow_ring() {
  links_.follow_ring();
  gate_.follow_ring();
}

void PeerNetwork::send(NodeIndex to, const std::string& frames) {
  if (to != self_) return links_.send(to, frames);
  std::string_view left(frames);
  while (const std::optional<Frame> frame = take_frame(left)) receive(self_, frame->bytes);
}

bool PeerNetwork::is_congested(std::size_t unsent) const {
  return queues_->bytes() + unsent > queues_->limit() / 4;
}

void PeerNetwork::receive(NodeIndex from, std::string_view bytes) {
  const absl::Status decoded = decode_frame(bytes, [&](Message&& message, std::size_t size) {
    if (message.partition.value >= ring().all_partitions()) return;
    Shard& shard = shards_.of(message.partition);
    shard.post(FromPeer{from, std::move(message)}, size);
  });
  if (decoded.ok()) return;
  refused_messages_.met(ring().node_id(from),
                        absl::StrCat("messages of ", ring().node_id(from),
                                     " are rejected: ", std::string(decoded.message())));
}

// Some node answers, or wants to be let in.
void PeerNetwork::handle_hello(const PeerIdentity& peer) {
  if (peer.cluster != cluster_ || peer.node == options_.node) return;
  if (peer.protocol >= kTopologyProtocol) addresses_.note(peer);
  const Ring now(ring());  // one version
  const bool may_be_news = peer.version > now.version() || now.topology().members.size() == 1;
  if (!may_be_news || peer.topology.empty()) return;
  const auto topology = decode_topology(peer.topology);
  if (!topology.ok()) return;
  const Kinship kind = kinship(now.topology(), *topology, options_.node);
  if (kind == Kinship::kLater) shards_.all().front()->post(TopologyHeard{peer.topology});
  if (kind != Kinship::kTrueCluster || is_found_.exchange(true)) return;
  // With that setting this node has not begun alone by accident: the other may be left over from a
  // cluster that was given up.
  if (options_.config.storage.expect_data)
    return log::error(
        absl::StrCat(peer.node, " is of another cluster with this name, of which ", options_.node,
                     " was a member. Nothing is merged. Stop ", peer.node,
                     ", or start this node with an empty directory to rejoin that cluster"));
  found_by_ = peer;
  options_.on_found();
}

std::string PeerNetwork::redis_address_of(const std::string& id) const {
  const AddressBook::Addresses known = addresses_.of(id.empty() ? options_.node : id);
  const bool is_wildcard = known.redis.starts_with("0.0.0.0:") || known.redis.starts_with("[::]:");
  if (!known.redis.empty() && !is_wildcard) return known.redis;
  // An older node does not tell its address. One that was added since this one started has the same ports.
  const auto listening = split_address(is_wildcard ? known.redis : own_entry(options_).redis);
  if (!listening.has_value() || known.peer.empty() || (!is_wildcard && !options_.asks_peers))
    return "";
  return absl::StrCat(known.peer.substr(0, known.peer.rfind(':')), ":", listening->port);
}

std::vector<StatusReport::Link> PeerNetwork::links() const {
  std::vector<StatusReport::Link> all;
  for (const LinkStatus& link : links_.status()) {
    all.push_back({link.alive, link.is_tls, link.unreachable_ms});
    if (link.wall.has_value()) all.back().clock_skew_ms = offset_ms(*link.wall, machine_now());
    all.back().round_trip_us = link.round_trip_us;
    all.back().bytes_sent = link.bytes_sent;
    all.back().bytes_received = link.bytes_received;
  }
  return all;
}

LinkStatus PeerNetwork::link_to(const std::string& id) const {
  const auto node = ring().find(id);
  const std::vector<LinkStatus> all = links_.status();
  return node.has_value() && node->value < all.size() ? all[node->value] : LinkStatus();
}

std::vector<ClusterView::Peer> PeerNetwork::peers() const {
  const std::vector<LinkStatus> all = links_.status();
  const Ring now(ring());  // one version
  std::vector<ClusterView::Peer> others;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (i != self_.value && now.is_member(NodeIndex{static_cast<std::uint16_t>(i)}))
      others.push_back({now.nodes()[i].id, all[i].alive});
  return others;
}

std::map<std::string, LinkStatus> PeerNetwork::connected_members() const {
  const std::vector<LinkStatus> all = links_.status();
  const Ring now(ring());  // one version
  std::map<std::string, LinkStatus> connected;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (i != self_.value && all[i].alive && now.is_member(NodeIndex{static_cast<std::uint16_t>(i)}))
      connected.emplace(now.nodes()[i].id, all[i]);
  return connected;
}

std::string PeerNetwork::member_before(std::uint32_t protocol) const {
  const std::vector<LinkStatus> all = links_.status();
  for (std::size_t i = 0; i < all.size(); ++i)
    if (i != self_.value && all[i].alive && all[i].protocol < protocol) return ring().nodes()[i].id;
  return "";
}

void PeerNetwork::ask_for_overview(const std::string& id,
                                   std::function<void(ClusterView::Answer)> done) const {
  ask_overview(channel_to(id), std::move(done));
}

Watching::Peers PeerNetwork::for_watches() {
  const auto up = [this] {
    std::set<NodeIndex> nodes;
    const std::vector<LinkStatus> all = links_.status();
    for (std::size_t i = 0; i < all.size(); ++i)
      if (i == self_.value ? !is_any_hung(shards_) : all[i].alive)
        nodes.insert(NodeIndex{static_cast<std::uint16_t>(i)});
    return nodes;
  };
  return {up, [this](NodeIndex node, const ChangesRequest& request, ChangesDone done) {
            changes_client_.ask(ring().node_id(node), request, std::move(done));
          }};
}

std::shared_ptr<grpc::Channel> PeerNetwork::channel_to(const std::string& id) const {
  const bool is_plain = !link_to(id).is_tls && tls_.connections().accepts_plain(tls::Port::kPeer);
  const auto certificates = tls_.certificates();
  return channel_to_node(addresses_.of(id).peer, is_plain ? nullptr : &certificates->files());
}

}  // namespace kv
