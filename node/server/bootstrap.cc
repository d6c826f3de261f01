#include "node/server/bootstrap.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <filesystem>
#include <optional>
#include <system_error>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/api/peer/address.h"
#include "node/api/peer/introduction.h"
#include "node/core/identity.h"
#include "node/core/topology/membership.h"
#include "node/ring/plan.h"
#include "node/ring/recovery.h"
#include "node/ring/topology_codec.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/log/log.h"
#include "node/runtime/rocksdb/damaged_directory.h"
#include "node/runtime/shard/clock.h"
#include "node/server/options.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

constexpr std::int64_t kAskMs = 300;              // each of the others
constexpr std::int64_t kAskAllMs = 1000;          // they may all be cut off
constexpr std::int64_t kJoinPatienceMs = 15'000;  // the member may be starting
constexpr std::int64_t kAskPeerMs = 1500;         // it may be in another region

struct Heard {
  PeerIdentity by;
  Topology topology;
};

// Lowers `format` to the one that the node writes, also if it tells no topology.
absl::StatusOr<Heard> ask(const std::string& address, const PeerIdentity& self, tls::Setup& setup,
                          std::uint32_t& format, std::int64_t ms = kAskMs) {
  // With TLS it takes up to twice as many trips.
  auto peer = ask_who_is_there(address, self, self.has_tls ? 2 * ms : ms, setup);
  if (!peer.ok()) return peer.status();
  if (!self.cluster.empty() && peer->cluster != self.cluster)
    return absl::FailedPreconditionError(
        absl::StrCat(address, ": the node there belongs to cluster \"", peer->cluster,
                     "\", not to \"", self.cluster, "\""));
  format = std::min(format, peer->format);
  if (peer->topology.empty())
    return absl::UnavailableError(absl::StrCat(address, ": the node there tells no members"));
  auto topology = decode_topology(peer->topology);
  if (!topology.ok()) return topology.status();
  return Heard{*std::move(peer), *std::move(topology)};
}

absl::StatusOr<Heard> ask_member(const std::string& address, const PeerIdentity& self,
                                 tls::Setup& setup, std::uint32_t& format) {
  const Instant until = after_ms(monotonic_now(), kJoinPatienceMs);
  while (true) {
    auto heard = ask(address, self, setup, format);
    if (heard.ok() || absl::IsFailedPrecondition(heard.status())) return heard;
    if (monotonic_now() >= until)
      return absl::UnavailableError(absl::StrCat(
          "--join ", std::string(heard.status().message()),
          ". Expected the address at which a member of the cluster listens for peers"));
    std::this_thread::sleep_for(std::chrono::milliseconds(kAskMs));
  }
}

bool has_member(const Topology& topology, const std::string& id) {
  return std::any_of(topology.members.begin(), topology.members.end(),
                     [&](const Member& member) { return member.id == id; });
}

// Where neither follows the other, one side has given up the other. The node belongs with its own.
bool is_better(const Topology& told, const Topology& best, const std::string& self) {
  if (succeeds(told, best, self)) return true;
  return told.recoveries != best.recoveries && !succeeds(best, told, self) &&
         live_member(told, self) != nullptr && live_member(best, self) == nullptr;
}

void warn_of_other_regions(const ServerOptions& options, const Topology& topology) {
  const auto shown = [](const std::string& region) {
    return region.empty() ? "no region" : absl::StrCat("region \"", region, "\"");
  };
  for (const ConfigNode& node : options.config.nodes) {
    if (options.asks_peers && node.id != options.node) continue;
    const Member* const member = live_member(topology, node.id);
    if (member == nullptr || member->region == node.region) continue;
    return log::warn(absl::StrCat("the configuration gives ", node.id, " ", shown(node.region),
                                  " and the cluster gives it ", shown(member->region),
                                  ", which counts: `kv cluster plan --region` changes it"));
  }
}

// The latest that the nodes in the file tell, if it is news.
std::optional<Heard> ask_configured(const Config& config, const PeerIdentity& self,
                                    tls::Setup& setup, std::uint32_t& format) {
  std::optional<Heard> latest;
  const Instant until = after_ms(monotonic_now(), kAskAllMs);
  for (const ConfigNode& node : config.nodes) {
    if (node.id == self.node || monotonic_now() >= until) continue;
    auto heard = ask(node.peer, self, setup, format);
    if (heard.ok() &&
        (!latest.has_value() || is_better(heard->topology, latest->topology, self.node)))
      latest = *std::move(heard);
  }
  if (latest.has_value() && latest->topology.version == 1 &&
      has_member(latest->topology, self.node))
    latest.reset();
  return latest;
}

// Only a member's answer counts: a node that has left, or waits to join, may be far behind.
std::optional<Heard> ask_peers(const Config& config, const PeerIdentity& self, tls::Setup& setup,
                               std::uint32_t& format, log::Lasting& silent) {
  for (const ConfigNode& node : config.nodes) {
    if (node.id == self.node) continue;
    auto heard = ask(node.peer, self, setup, format, kAskPeerMs);
    if (heard.ok() && live_member(heard->topology, heard->by.node) != nullptr)
      return *std::move(heard);
    silent.met(node.id, heard.ok() ? node.id + " is not a member of the cluster"
                                   : std::string(heard.status().message()));
  }
  return std::nullopt;
}

// All founders make the same first topology, and are ready only once each has heard from all others.
// One that has overlooked a running cluster takes that cluster's topology when they meet.
absl::StatusOr<Heard> await_cluster(const ServerOptions& options, bool is_empty, PeerIdentity self,
                                    tls::Setup& setup, std::uint32_t& format) {
  Config founding = options.config;
  founding.nodes.resize(is_empty ? options.founders : 0);
  std::optional<Topology> first;
  if (std::ranges::count(founding.nodes, options.node, &ConfigNode::id) > 0) {
    const auto ring = make_ring(founding);
    if (!ring.ok()) return ring.status();
    self.ring_digest = ring->digest();
    first = ring->topology();
    if (founding.nodes.size() == 1) first->format = format;
  }
  log::Lasting troubles;
  while (true) {
    if (auto heard = ask_peers(options.config, self, setup, format, troubles))
      return *std::move(heard);
    if (first.has_value()) return Heard{{.cluster = self.cluster, .node = ""}, *std::move(first)};
    troubles.met("",
                 "this node does not know its cluster, and waits until a member answers. Only "
                 "the first nodes of a new cluster do without one: start those with --founders");
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

}  // namespace

void await_names(const ServerOptions& options) {
  const ConfigNode& own = own_entry(options);
  boost::asio::io_context io;
  log::Lasting unknown;
  for (const std::string& address :
       {own.listen_client.empty() ? own.client : own.listen_client,
        own.listen_peer.empty() ? own.peer : own.listen_peer, own.redis})
    while (const std::optional<HostPort> parts = split_address(address)) {
      boost::system::error_code error;
      boost::asio::ip::tcp::resolver(io).resolve(parts->host, parts->port,
                                                 boost::asio::ip::tcp::resolver::passive, error);
      if (!error) break;
      unknown.met(parts->host, absl::StrCat("waiting for DNS: the node is to listen on ", address,
                                            ", which cannot be resolved: ", error.message()));
      std::this_thread::sleep_for(std::chrono::seconds(1));
    }
}

absl::StatusOr<Ring> make_ring(const Config& config) {
  std::vector<RingNode> nodes;
  nodes.reserve(config.nodes.size());
  for (const auto& node : config.nodes) nodes.push_back({node.id, node.zone, node.region});
  return Ring::make(std::move(nodes), config.partitions, config.replicas, config.bucket_replicas);
}

absl::StatusOr<Bootstrap> find_cluster(storage::RocksdbEngine& engine, const ServerOptions& options,
                                       const PeerIdentity& self,
                                       const std::optional<PeerIdentity>& told_by,
                                       tls::Setup& setup) {
  const Config& config = options.config;
  const auto recorded = recorded_cluster(engine);
  if (!recorded.ok()) return recorded.status();
  const auto stored = stored_topology(engine);
  if (!stored.ok()) return stored.status();
  if (stored->has_value()) {
    warn_of_other_regions(options, **stored);
    return Bootstrap{config.cluster.empty() ? *recorded : config.cluster,
                     Ring(**stored, {self.node})};
  }
  const auto configured = make_ring(config);
  if (!configured.ok()) return configured.status();
  std::optional<Heard> heard;
  PeerIdentity asking = self;
  std::uint32_t format = recorded->empty() ? kLatestFormat : 1;
  if (told_by.has_value()) {
    auto topology = decode_topology(told_by->topology);
    if (!topology.ok()) return topology.status();
    heard = Heard{*told_by, *std::move(topology)};
    format = std::min(format, told_by->format);
  } else if (!options.names_members()) {
    auto told = options.asks_peers
                    ? await_cluster(options, recorded->empty(), asking, setup, format)
                    : ask_member(options.join, asking, setup, format);
    if (!told.ok()) return told.status();
    heard = *std::move(told);
  } else if (recorded->empty()) {
    asking.ring_digest = configured->digest();
    heard = ask_configured(config, asking, setup, format);
  }
  storage::WriteBatch batch;
  if (!heard.has_value()) {
    // Marking the directory would end the way back to the release that wrote it.
    if (!recorded->empty() && engine.format() < configured->format())
      return absl::FailedPreconditionError(
          "the configuration has regions, and the data directory is of a cluster without. Start "
          "the node without them; then run `kv cluster upgrade` and `kv cluster plan --region`");
    format = std::max(format, configured->format());
    batch.require_format(format);
    if (const absl::Status marked = engine.commit(batch); !marked.ok()) return marked;
    if (configured->nodes().size() > 1) return Bootstrap{config.cluster, *configured, true};
    Topology alone = configured->topology();
    alone.format = format;
    return Bootstrap{config.cluster, Ring(std::move(alone)), true};
  }
  log::info(heard->by.node.empty()
                ? absl::StrCat("founding a cluster, which serves once its ", options.founders,
                               " founders have met")
                : absl::StrCat("other nodes know the cluster's version ", heard->topology.version));
  warn_of_other_regions(options, heard->topology);
  batch.require_format(std::max(format, heard->topology.format));
  batch.put(storage::Family::kMeta, storage::topology_key(), encode_topology(heard->topology));
  const absl::Status written = engine.commit(batch);
  const absl::Status kept = written.ok() ? engine.sync() : written;
  if (!kept.ok()) return kept;
  return Bootstrap{heard->by.cluster, Ring(heard->topology, {self.node}), false, heard->by};
}

const Member* member_to_name(const ServerOptions& options, const Ring& ring) {
  const Config& config = options.config;
  const std::string& self = options.node;
  if (!options.names_members() || config.storage.expect_data) return nullptr;
  const auto staying = [&](const std::string& id) -> const Member* {
    const auto node = ring.find(id);
    const Member* const member = node.has_value() ? ring.member(*node) : nullptr;
    return member == nullptr || member->leaves ? nullptr : member;
  };
  if (staying(self) == nullptr) return nullptr;
  for (const ConfigNode& node : config.nodes)
    if (node.id != self && staying(node.id) != nullptr) return nullptr;
  for (const Member& member : ring.topology().members)
    if (member.id != self && !member.leaves) return &member;
  return nullptr;
}

absl::StatusOr<std::string> put_away_own_data(const std::string& data_dir) {
  auto kept = storage::move_aside(data_dir);
  if (!kept.ok()) return kept;
  // It is not damaged, and no operator is to bring it back as the last whole replica.
  const std::string base = kept->substr(0, kept->rfind("damaged")) + "alone";
  constexpr int kMostKept = 100;
  for (int i = 1; i <= kMostKept; ++i) {
    std::string name = i == 1 ? base : absl::StrCat(base, "-", i);
    std::error_code error;
    std::filesystem::rename(*kept, name, error);  // fails where one is kept already
    if (!error) return name;
  }
  return kept;
}

}  // namespace kv
