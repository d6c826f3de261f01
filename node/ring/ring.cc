#include "node/ring/ring.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/hash.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/ring/plan.h"
#include "node/ring/topology_codec.h"

namespace kv {
namespace {

// Whoever looks at a version looks for a moment.
constexpr std::size_t kKeptVersions = 64;

bool contains(const std::vector<NodeIndex>& list, NodeIndex node) {
  return std::find(list.begin(), list.end(), node) != list.end();
}

// Nodes of version 0.1.0 compute the same for the first version. Length prefixes, so that no two lists of ids and zones look alike.
std::uint64_t digest_of(const Topology& topology, const std::set<std::uint32_t>& offered,
                        std::size_t n) {
  if (topology.version > 1) return stable_hash(encode_topology(topology));
  std::string bytes =
      absl::StrCat("ring 1 ", topology.partitions, " ", n, " ", topology.members.size(), ";");
  for (const Member& member : topology.members)
    absl::StrAppend(&bytes, member.id.size(), ":", member.id, member.zone.size(), ":", member.zone);
  for (const Member& member : topology.members)
    if (!member.region.empty()) absl::StrAppend(&bytes, "/", member.region);
  if (offered.size() > 1)
    for (const std::uint32_t each : offered) absl::StrAppend(&bytes, " ", each);
  return stable_hash(bytes);
}

}  // namespace

absl::StatusOr<Ring> Ring::make(std::vector<RingNode> nodes, std::uint32_t partitions,
                                std::uint32_t n, const std::set<std::uint32_t>& bucket_n) {
  if (nodes.empty() || nodes.size() > kMaxNodes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the ring was given ", nodes.size(), " nodes; it takes 1 to ", kMaxNodes));
  }
  if (!std::has_single_bit(partitions) || partitions > kMaxPartitions) {
    return absl::InvalidArgumentError(
        absl::StrCat("the ring was given ", partitions,
                     " partitions; it takes a power of two from 1 to ", kMaxPartitions));
  }
  if (n < 1 || n > kMaxReplicas) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the ring was given ", n, " replicas per partition; it takes 1 to ", kMaxReplicas));
  }
  std::sort(nodes.begin(), nodes.end(),
            [](const RingNode& a, const RingNode& b) { return a.id < b.id; });
  if (nodes.front().id.empty())
    return absl::InvalidArgumentError("the ring was given a node whose id is empty");
  for (std::size_t i = 1; i < nodes.size(); ++i) {
    if (nodes[i].id == nodes[i - 1].id) {
      return absl::InvalidArgumentError(absl::StrCat("the ring was given two nodes with the id \"",
                                                     nodes[i].id, "\"; ids must be unique"));
    }
  }
  const bool has_regions = !nodes.front().region.empty();
  for (const RingNode& node : nodes)
    if (node.region.empty() == has_regions)
      return absl::InvalidArgumentError(absl::StrCat("the ring was given a region for only one of ",
                                                     nodes.front().id, " and ", node.id,
                                                     "; all nodes have one, or none"));
  const std::uint32_t most =
      std::min<std::uint32_t>(kMaxReplicas, static_cast<std::uint32_t>(nodes.size()));
  for (const std::uint32_t each : bucket_n)
    if (each < 1 || each > most)
      return absl::InvalidArgumentError(absl::StrCat("the ring was given buckets of ", each,
                                                     " replicas; it takes 1 to ", most,
                                                     ", and at most as many as there are nodes"));
  Topology topology;
  topology.partitions = partitions;
  topology.replicas_wished = n;
  topology.bucket_n = bucket_n;
  // Older releases would overlook the regions. They cannot read this format.
  if (has_regions) topology.format = kRegionsFormat;
  for (RingNode& node : nodes)
    topology.members.push_back(
        {.id = std::move(node.id), .zone = std::move(node.zone), .region = std::move(node.region)});
  choose_voters(topology.members);
  topology.replicas = place_replicas(topology);
  return Ring(std::move(topology));
}

std::shared_ptr<const Ring::State> Ring::make_state(Topology topology,
                                                    std::vector<RingNode> nodes) {
  State state;
  state.topology = std::move(topology);
  const Topology& now = state.topology;
  state.nodes = std::move(nodes);
  std::set<std::string> regions;
  for (const Member& member : now.members) {
    auto known = std::find_if(state.nodes.begin(), state.nodes.end(),
                              [&](const RingNode& node) { return node.id == member.id; });
    if (known == state.nodes.end()) known = state.nodes.insert(known, RingNode{member.id, ""});
    known->zone = member.zone;
    known->region = member.region;
    regions.insert(member.region);
    state.of_place.push_back(NodeIndex{static_cast<std::uint16_t>(known - state.nodes.begin())});
    if (member.votes) state.voters.push_back(state.of_place.back());
  }
  state.regions.assign(regions.begin(), regions.end());
  state.places.assign(state.nodes.size(), -1);
  for (std::size_t place = 0; place < state.of_place.size(); ++place)
    state.places[state.of_place[place].value] = static_cast<int>(place);
  const auto nodes_at = [&](const Places& places) {
    std::vector<NodeIndex> found;
    found.reserve(places.size());
    for (const std::uint16_t place : places) found.push_back(state.of_place[place]);
    return found;
  };
  state.replicas.reserve(now.replicas.size());
  for (const Places& places : now.replicas) state.replicas.push_back(nodes_at(places));
  state.moving_at.assign(now.replicas.size(), 0);
  for (std::size_t i = 0; i < now.moves.size(); ++i) {
    const Move& move = now.moves[i];
    std::vector<NodeIndex>& replicas = state.replicas[move.partition];
    Moving moving{i, replicas, nodes_at(move.to), replicas};
    for (const NodeIndex node : moving.targets)
      if (!contains(moving.holders, node)) moving.holders.push_back(node);
    if (move.phase == Phase::kReading) replicas = moving.targets;
    state.moving.push_back(std::move(moving));
    state.moving_at[move.partition] = static_cast<std::uint16_t>(state.moving.size());
  }
  state.n = state.replicas.front().size();
  for (std::uint32_t p = 0; p < now.partitions; ++p)
    state.n = std::min(state.n, state.replicas[p].size());
  state.offered.insert(static_cast<std::uint32_t>(state.n));
  for (std::uint32_t each = 1;
       now.partitions + 1 + (each - 1) * now.partitions < now.replicas.size(); ++each)
    if (!now.replicas[now.partitions + 1 + (each - 1) * now.partitions].empty())
      state.offered.insert(each);
  state.digest = digest_of(now, state.offered, state.n);
  return std::make_shared<const State>(std::move(state));
}

Ring::Ring(Topology topology, const std::vector<std::string>& known) {
  std::vector<RingNode> nodes;
  nodes.reserve(known.size());
  for (const std::string& id : known) nodes.push_back({id, ""});
  kept_.push_back(make_state(std::move(topology), std::move(nodes)));
  now_ = kept_.back().get();
}

Ring::Ring(const Ring& other) : now_(nullptr) { show(other.latest()); }

std::shared_ptr<const Ring::State> Ring::latest() const {
  const MutexLock lock(mutex_);
  return kept_.back();
}

void Ring::take(const Topology& later) { show(make_state(later, nodes())); }

void Ring::take(const Ring& later) {
  KV_CHECK(later.nodes().size() >= nodes().size(), "nodes keep their indexes");
  show(later.latest());
}

void Ring::show(std::shared_ptr<const State> state) {
  const MutexLock lock(mutex_);
  now_ = state.get();
  kept_.push_back(std::move(state));
  if (kept_.size() > kKeptVersions) kept_.pop_front();
}

std::uint32_t Ring::held_partitions() const {
  return partitions() * static_cast<std::uint32_t>(offered().size());
}

Partition Ring::first_partition(std::uint32_t bucket_n) const {
  if (bucket_n == 0) return Partition{0};
  const std::uint32_t own = partitions() + 1 + (bucket_n - 1) * partitions();
  if (own < all_partitions() && !topology().replicas[own].empty())
    return Partition{static_cast<std::uint16_t>(own)};
  KV_CHECK(bucket_n == n(), "a bucket has a number of replicas that there is");
  return Partition{0};
}

const std::string& Ring::node_id(NodeIndex node) const {
  KV_CHECK(node.value < nodes().size(), "a node that is in this ring");
  return nodes()[node.value].id;
}

std::optional<NodeIndex> Ring::find(std::string_view id) const {
  const auto& all = nodes();
  const auto at =
      std::find_if(all.begin(), all.end(), [&](const RingNode& node) { return node.id == id; });
  if (at == all.end()) return std::nullopt;
  return NodeIndex{static_cast<std::uint16_t>(at - all.begin())};
}

const Member* Ring::member(NodeIndex node) const {
  const State& state = now();
  if (node.value >= state.places.size() || state.places[node.value] < 0) return nullptr;
  const Member& member = state.topology.members[static_cast<std::size_t>(state.places[node.value])];
  return member.is_lost ? nullptr : &member;
}

NearNodes Ring::near(const std::vector<NodeIndex>& list, NodeIndex node) const {
  NearNodes found;
  for (const NodeIndex each : list)
    if (is_near(each, node)) found.push_back(each);
  return found;
}

Partition Ring::partition_of(std::string_view storage_key, std::uint32_t bucket_n) const {
  return partition_of(KeyPlacement{stable_hash(storage_key)}, bucket_n);
}

Partition Ring::partition_of(KeyPlacement placement, std::uint32_t bucket_n) const {
  const std::uint64_t place = placement.among(partitions());
  return Partition{static_cast<std::uint16_t>(first_partition(bucket_n).value + place)};
}

const std::vector<NodeIndex>& Ring::replicas(Partition partition) const {
  const State& state = now();
  KV_CHECK(partition.value < state.replicas.size(), "a partition that is in this ring");
  return state.replicas[partition.value];
}

bool Ring::is_replica(Partition partition, NodeIndex node) const {
  return contains(replicas(partition), node);
}

const Ring::Moving* Ring::moving(Partition partition) const {
  const State& state = now();
  KV_CHECK(partition.value < state.moving_at.size(), "a partition that is in this ring");
  const std::uint16_t at = state.moving_at[partition.value];
  return at == 0 ? nullptr : &state.moving[at - 1U];
}

const std::vector<NodeIndex>& Ring::sources(Partition partition) const {
  const Moving* const found = moving(partition);
  return found == nullptr ? replicas(partition) : found->sources;
}

const std::vector<NodeIndex>& Ring::targets(Partition partition) const {
  const Moving* const found = moving(partition);
  return found == nullptr ? replicas(partition) : found->targets;
}

const std::vector<NodeIndex>& Ring::holders(Partition partition) const {
  const Moving* const found = moving(partition);
  return found == nullptr ? replicas(partition) : found->holders;
}

bool Ring::is_holder(Partition partition, NodeIndex node) const {
  return contains(holders(partition), node);
}

std::set<NodeIndex> Ring::neighbours(NodeIndex node) const {
  std::set<NodeIndex> found;
  for (std::uint32_t p = 0; p < all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (partition == catalog() || !is_holder(partition, node)) continue;
    found.insert(holders(partition).begin(), holders(partition).end());
  }
  found.erase(node);
  return found;
}

const Move* Ring::move_of(Partition partition) const {
  const Moving* const found = moving(partition);
  return found == nullptr ? nullptr : &topology().moves[found->move];
}

}  // namespace kv
