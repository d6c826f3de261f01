#include "node/core/status.h"

#include <algorithm>

#include "node/keyspace/index/stored_indexes.h"
#include "node/keyspace/keyspace.h"

namespace kv {
namespace {

RegionStatus region_status(const CoreOptions& options, const Ring& ring, const Replicas& replicas,
                           const Replication& replication, std::size_t region, Instant now) {
  constexpr double kLeastWritesPerS = 0.01;
  RegionStatus status;
  for (const auto& [partition, replica] : replicas) {
    bool is_held = false;
    bool is_owed = true;  // Every replica in the region needs a full transfer.
    for (const auto& [peer, known] : replica.peers()) {
      if (ring.region_of(peer) != ring.regions()[region]) continue;
      is_held = true;
      is_owed &= replica.owes_transfer(peer);
    }
    if (!is_held) continue;
    RegionStatus here{replication.lag_ms(replica, region, now)};
    const std::uint64_t most = dot_log_limit(options, ring, partition);
    const auto room = static_cast<double>(most - std::min(most, replica.logged().count()));
    if (is_owed)
      here.full_transfer_in_ms = 0;
    else if (const double rate = replication.writes_per_s(partition); rate >= kLeastWritesPerS)
      here.full_transfer_in_ms = static_cast<std::int64_t>(std::min(room / rate * 1000, 1e15));
    status.join(here);
  }
  return status;
}

}  // namespace

void RegionStatus::join(const RegionStatus& other) {
  lag_ms = std::max(lag_ms, other.lag_ms);
  if (other.full_transfer_in_ms.has_value())
    full_transfer_in_ms =
        std::min(full_transfer_in_ms.value_or(INT64_MAX), *other.full_transfer_in_ms);
}

CoreStatus replica_status(const CoreOptions& options, const PeerStates& peer_states,
                          const Replicas& replicas, const Replication& replication, Instant now) {
  const Ring& ring = peer_states.ring;
  CoreStatus status;
  status.peers.resize(ring.nodes().size());
  for (const auto& [partition, replica] : replicas) {
    if (partition != ring.catalog()) {
      ++status.partitions;
      status.strict_waiting += replica.may_vote() ? 0U : 1U;
      status.keys += replica.live_keys();
    }
    status.request_ids += replica.requests().size();
    status.stored_indexes += keyspace_of(replica).indexes().catalog().keys().size();
    status.stored_index_resets += keyspace_of(replica).indexes().resets();
    status.markers += replica.state().markers;
    status.replicas_installing += replica.transactional().is_installing() ? 1U : 0U;
    status.replicas_unfit += replica.is_in_sync() ? 0U : 1U;
    status.replicas_filling += replica.is_in_sync() || replica.is_corrupt() ? 0U : 1U;
    status.dot_log_entries += replica.logged().count();
    status.max_dot_log_entries += options.max_log_entries;
    for (const auto& [peer, clock] : replica.peers()) {
      status.peers[peer.value].debt_dots += replica.debt(peer).count();
      status.peers[peer.value].transfers_owed += replica.owes_transfer(peer) ? 1U : 0U;
    }
  }
  for (std::size_t i = 0; i < status.peers.size(); ++i) status.peers[i].up = peer_states.up[i];
  for (std::size_t i = 0; ring.has_regions() && i < ring.regions().size(); ++i)
    if (ring.regions()[i] != ring.region_of(peer_states.self))
      status.regions[ring.regions()[i]] =
          region_status(options, ring, replicas, replication, i, now);
  return status;
}

CoreStatus sum_of(const std::vector<CoreStatus>& shards) {
  if (shards.empty()) return {};
  CoreStatus sum = shards.front();
  for (auto one = shards.begin() + 1; one != shards.end(); ++one) {
    sum.CoreCounters::operator+=(*one);
    sum.anti_entropy += one->anti_entropy;
    sum.reads += one->reads;
    sum.scrub += one->scrub;
    sum.strict += one->strict;
    for (const auto& [name, part] : one->databases) {
      redis::DatabaseStatus& database = sum.databases[name];
      database.max_bytes = part.max_bytes;
      database.used_bytes += part.used_bytes;
      database.evicted_keys += part.evicted_keys;
      database.rejected_commands += part.rejected_commands;
    }
    for (const auto& [name, region] : one->regions) sum.regions[name].join(region);
    for (const auto& [task, backlog] : one->maintenance_backlog)
      sum.maintenance_backlog[task] += backlog;
    for (const FullKey& key : one->full_keys)
      if (sum.full_keys.size() < FullKeys::kMaxListed) sum.full_keys.push_back(key);
    sum.skewed |= one->skewed;
    // A shard may know of a later version of the topology, with more nodes.
    sum.peers.resize(std::max(sum.peers.size(), one->peers.size()));
    for (std::size_t i = 0; i < one->peers.size(); ++i) {
      sum.peers[i].PeerCounters::operator+=(one->peers[i]);
      sum.peers[i].debt_age_ms = std::max(sum.peers[i].debt_age_ms, one->peers[i].debt_age_ms);
    }
  }
  return sum;
}

}  // namespace kv
