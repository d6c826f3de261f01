#include "node/core/status.h"

#include <algorithm>

namespace kv {

void RegionStatus::join(const RegionStatus& other) {
  lag_ms = std::max(lag_ms, other.lag_ms);
  if (other.full_transfer_in_ms.has_value())
    full_transfer_in_ms =
        std::min(full_transfer_in_ms.value_or(INT64_MAX), *other.full_transfer_in_ms);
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
