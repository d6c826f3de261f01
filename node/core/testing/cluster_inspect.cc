// What is there: a cluster as one who sees every disk finds it.
#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/core/testing/cluster.h"
#include "node/replica/requests/generations.h"
#include "node/replica/requests/legacy_requests.h"
#include "node/storage/collections.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

constexpr std::string_view kCatalog = "catalog";
constexpr std::string_view kFew = "few";
constexpr std::string_view kMany = "many";

using Objects = std::map<std::string, std::vector<Version>>;

// Left out is what replicas drop at different times: markers, and what expires.
std::string describe(const Objects& objects, const std::string& key) {
  const auto it = objects.find(key);
  std::string out;
  if (it != objects.end())
    for (const Version& version : it->second)
      if (version.value.has_value() && version.expires.ms == 0)
        absl::StrAppend(&out, " ", to_string(version.dot));
  return out.empty() ? " nothing" : out;
}

std::string differing(const Objects& a, const Objects& b) {
  Objects all = a;
  all.insert(b.begin(), b.end());
  std::string out;
  for (const auto& [key, unused] : all)
    if (const auto here = describe(a, key), there = describe(b, key); here != there)
      absl::StrAppend(&out, std::string(storage::user_key_of(key)), " is", here, " and", there,
                      "; ");
  return out;
}

}  // namespace

std::string stored(const std::string& name) {
  const std::size_t colon = name.find(':');
  const std::string policy = colon == std::string::npos ? "" : name.substr(0, colon);
  const auto kind = policy.empty() ? std::nullopt : find_policy(policy);
  if (policy == kFew || policy == kMany)
    return storage::storage_key({PolicyKind::kLww, policy}, name);
  if (!kind.has_value() && policy != kCatalog)
    return storage::storage_key(storage::default_bucket(), name);
  const storage::Bucket bucket{kind.value_or(PolicyKind::kSiblings), policy};
  if (bucket.policy == PolicyKind::kSet)
    return storage::leaf_key(bucket, "all", {{}, PolicyKind::kSet, name});
  if (bucket.policy == PolicyKind::kMap)
    return storage::leaf_key(bucket, "all", {{"field", name}, PolicyKind::kRegister, ""});
  return storage::storage_key(bucket, name);
}

Place Cluster::place(const std::string& key) const {
  std::string storage_key = stored(key);
  const Partition partition = home_of(storage_key);
  return {std::move(storage_key), partition};
}

Partition Cluster::home_of(const std::string& storage_key) const {
  const std::string_view bucket = storage::bucket_of(storage_key);
  if (bucket == kCatalog) return election_.catalog();
  const std::uint32_t n = bucket == kFew    ? *election_.offered().begin()
                          : bucket == kMany ? *election_.offered().rbegin()
                                            : 0;
  return election_.partition_of(storage::placement_of(storage_key), n);
}

bool Cluster::is_replica(std::size_t node, Partition partition) const {
  return ring_.is_replica(partition, index_of(node));
}

CoreStatus Cluster::status(std::size_t node) const {
  std::vector<CoreStatus> shards;
  for (const Shard& shard : nodes_[node].shards) shards.push_back(shard.core->status(now_at(node)));
  CoreStatus sum = sum_of(shards);
  sum.peers.resize(nodes_.size());  // also of a node that is down
  return sum;
}

MaintenanceBacklog Cluster::maintenance_backlog(std::size_t node) const {
  std::vector<CoreStatus> shards;
  for (const Shard& shard : nodes_[node].shards)
    shards.emplace_back().maintenance_backlog = shard.core->maintenance_backlog(now_at(node));
  return sum_of(shards).maintenance_backlog;
}

bool Cluster::is_fit(std::size_t node, Partition partition) const {
  const auto& shards = nodes_[node].shards;
  return shards[partition.value % shards.size()].core->inspect().is_in_sync(partition);
}

bool Cluster::is_catching_up(std::size_t node, Partition partition) const {
  const auto& shards = nodes_[node].shards;
  return shards[partition.value % shards.size()].core->inspect().is_catching_up(partition);
}

ResourceUse Cluster::resource_use(std::size_t node) const {
  ResourceUse most;
  for (const Shard& shard : nodes_[node].shards) {
    const ResourceUse held = shard.core->resource_use();
    most.writes = std::max(most.writes, held.writes);
    most.strict = std::max(most.strict, held.strict);
    most.reads = std::max(most.reads, held.reads);
    most.remembered = std::max(most.remembered, held.remembered);
    most.window_bytes = std::max(most.window_bytes, held.window_bytes);
    most.waiting_bytes = std::max(most.waiting_bytes, held.waiting_bytes);
    most.exchanges = std::max(most.exchanges, held.exchanges);
  }
  return most;
}

ReadCounters Cluster::reads(std::size_t node) const {
  ReadCounters sum;
  for (const Shard& shard : nodes_[node].shards) sum += shard.core->reads();
  return sum;
}

bool Cluster::has_owner(std::size_t node) const {
  const auto record = nodes_[node].engine->get(storage::Family::kMeta, storage::node_key());
  return record.ok() && record->has_value();
}

storage::ReplicaState Cluster::replica(std::size_t node, Partition partition) const {
  storage::ReplicaState found;
  const std::string key = storage::replica_key(partition);
  nodes_[node].engine->inspect(storage::Family::kMeta, key, storage::next_key(key),
                               [&](std::string_view, std::string_view bytes) {
                                 auto state = storage::decode_replica(bytes);
                                 KV_CHECK(state.ok(), "what a core writes can be read");
                                 found = *std::move(state);
                                 return true;
                               });
  return found;
}

std::map<std::string, Object> Cluster::whole_objects(std::size_t node, Partition partition) const {
  std::map<std::string, Object> found;
  const std::size_t prefix = storage::partition_prefix(partition).size();
  nodes_[node].engine->inspect(storage::Family::kObjects, storage::partition_prefix(partition),
                               storage::partition_end(partition),
                               [&](std::string_view key, std::string_view bytes) {
                                 auto object = storage::decode_object(bytes);
                                 KV_CHECK(object.ok(), "what a core writes can be read");
                                 found[std::string(key.substr(prefix))] = *std::move(object);
                                 return true;
                               });
  return found;
}

Object Cluster::object(std::size_t node, const Place& place) const {
  Object found;
  const std::string key = storage::object_key(place.partition, place.key);
  nodes_[node].engine->inspect(storage::Family::kObjects, key, storage::next_key(key),
                               [&](std::string_view, std::string_view bytes) {
                                 auto decoded = storage::decode_object(bytes);
                                 KV_CHECK(decoded.ok(), "what a core writes can be read");
                                 found = *std::move(decoded);
                                 return true;
                               });
  return found;
}

std::size_t Cluster::contexts(std::size_t node) const {
  std::size_t found = 0;
  for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    const Clock clock = replica(node, partition).clock;
    for (const auto& [key, object] : whole_objects(node, partition)) {
      Object stripped = object;
      strip(stripped, clock);
      found += stripped.context == object.context ? 0U : 1U;
    }
  }
  return found;
}

std::map<std::string, std::vector<Version>> Cluster::objects(std::size_t node,
                                                             Partition partition) const {
  std::map<std::string, std::vector<Version>> found;
  for (auto& [key, object] : whole_objects(node, partition))
    if (!object.versions.empty()) found[key] = std::move(object.versions);
  return found;
}

std::optional<std::string> Cluster::value(std::size_t node, const std::string& key) const {
  const Object found = object(node, place(key));
  return found.versions.empty() ? std::nullopt : found.versions.front().value;
}

std::string Cluster::difference() const {
  for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    const auto& replicas = ring_.replicas(partition);
    if (replicas.empty()) continue;
    const std::size_t first = replicas.front().value;
    for (const NodeIndex other : replicas) {
      const std::string where =
          absl::StrCat("partition ", p, ", nodes ", first, " and ", other.value, ": ");
      const Clock here = replica(first, partition).clock;
      const Clock there = replica(other.value, partition).clock;
      if (here != there)
        return absl::StrCat(where, "clocks ", to_string(here), " and ", to_string(there));
      const std::string keys =
          differing(objects(first, partition), objects(other.value, partition));
      if (!keys.empty()) return absl::StrCat(where, keys);
    }
  }
  return "";
}

bool Cluster::clocks_are_equal() const {
  for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    const auto& replicas = ring_.replicas(partition);
    for (const NodeIndex other : replicas)
      if (replica(other.value, partition).clock != replica(replicas.front().value, partition).clock)
        return false;
  }
  return true;
}

std::size_t Cluster::expired(std::size_t node) const {
  std::size_t found = 0;
  for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p)
    for (const auto& [key, versions] : objects(node, Partition{static_cast<std::uint16_t>(p)}))
      found += versions.size() - without_expired(versions, wall(node)).size();
  return found;
}

bool Cluster::has_log(std::size_t node) const {
  bool found = false;
  nodes_[node].engine->inspect(storage::Family::kLog, "", "", [&](auto, auto) {
    found = true;
    return false;
  });
  for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p)
    found |= !replica(node, Partition{static_cast<std::uint16_t>(p)}).cut.empty();
  return found;
}

bool Cluster::has_staged_pages(std::size_t node) const {
  bool found = false;
  for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p) {
    const std::string prefix = storage::staged_prefix(Partition{static_cast<std::uint16_t>(p)});
    nodes_[node].engine->inspect(storage::Family::kMeta, prefix, storage::prefix_end(prefix),
                                 [&](auto, auto) {
                                   found = true;
                                   return false;
                                 });
  }
  return found;
}

std::size_t Cluster::forgettable(std::size_t node) const {
  const std::int64_t most_ms = 2 * options_.core.requests.window_ms;
  // The request ids of strict keys wait for the clocks of other replicas, too.
  WallMs slowest = wall(node);
  for (std::size_t other = 0; other < nodes_.size(); ++other)
    slowest = std::min(slowest, wall(other));
  const storage::WriteBatch none;
  const storage::View view(*nodes_[node].engine, none);
  std::size_t found = 0;
  for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    found += legacy_requests::count_until(view, partition, WallMs{wall(node).ms - most_ms - 1},
                                          SIZE_MAX);
    // Every stored record must belong to a listed generation that is not overdue.
    const auto generations = read_generations(view, partition, UINT64_MAX);
    KV_CHECK(generations.ok(), "looked at when disks are well");
    std::vector<std::string> current;
    for (const RequestGeneration& each : generations->all)
      if (each.time.ms == 0 ||
          (each.has_strict ? slowest : wall(node)).ms - each.time.ms <= most_ms)
        current.push_back(storage::generation_prefix(partition, each.number));
    const std::string list = storage::generations_key(partition);
    nodes_[node].engine->inspect(
        storage::Family::kMeta, storage::next_key(list), storage::prefix_end(list),
        [&](std::string_view key, auto) {
          const auto holds_it = [&](const std::string& prefix) { return key.starts_with(prefix); };
          found += std::none_of(current.begin(), current.end(), holds_it) ? 1U : 0U;
          return true;
        });
  }
  return found;
}

std::vector<NotedConflict> Cluster::conflicts(std::size_t node) const {
  const storage::WriteBatch none;
  std::vector<NotedConflict> all;
  for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p) {
    auto found = read_conflicts(storage::View(*nodes_[node].engine, none),
                                Partition{static_cast<std::uint16_t>(p)});
    KV_CHECK(found.ok(), "inspected while the disk works");
    std::move(found->begin(), found->end(), std::back_inserter(all));
  }
  return all;
}

// By age: a run writes less than their number is bounded by.
std::size_t Cluster::overdue_conflicts(std::size_t node) const {
  const auto noted = conflicts(node);
  const std::int64_t too_old_ms = wall(node).ms - kMaxConflictAgeMs;
  const auto old = std::count_if(noted.begin(), noted.end(), [&](const NotedConflict& each) {
    return each.at.ms <= too_old_ms;
  });
  return static_cast<std::size_t>(old);
}

bool Cluster::may_lose_voter(std::size_t node) const {
  const auto& voters = ring_.voters();
  std::size_t others = 0;
  for (const NodeIndex voter : voters)
    if (voter != index_of(node) && nodes_[voter.value].up &&
        version(voter.value) == ring_.version())
      others += nodes_[voter.value].shards.front().core->remembers_votes() ? 1U : 0U;
  return others > voters.size() / 2;
}

bool Cluster::remembers_votes(std::size_t node) const {
  return nodes_[node].shards.front().core->remembers_votes();
}

bool Cluster::is_settled() const {
  if (!ring_.topology().moves.empty()) return false;
  for (std::size_t node = 0; node < nodes_.size(); ++node)
    if (is_member(node) && (!nodes_[node].up || version(node) != ring_.version())) return false;
  return true;
}

bool Cluster::is_quiet() const {
  if (!is_settled()) return false;
  for (std::size_t node = 0; node < nodes_.size(); ++node)  // one that is no member proposes, too
    if (nodes_[node].up && version(node) == ring_.version() &&
        nodes_[node].shards.front().core->is_changing_ring())
      return false;
  for (std::size_t node = 0; node < nodes_.size(); ++node) {
    if (!is_member(node)) continue;
    if (!nodes_[node].up) return false;
    for (const Shard& shard : nodes_[node].shards)
      if (!shard.inbox.empty()) return false;
    const CoreStatus now = status(node);
    if (now.pending_requests > 0 || now.dot_log_entries > 0 || now.replicas_unfit > 0) return false;
    if (now.markers > 0 || has_log(node) || contexts(node) > 0 || expired(node) > 0) return false;
    if (forgettable(node) > 0 || now.strict_waiting > 0) return false;
    const ResourceUse still = resource_use(node);
    if (still.window_bytes > 0 || still.exchanges > 0 || still.waiting_bytes > 0) return false;
    if (overdue_conflicts(node) > 0 || has_staged_pages(node)) return false;
    for (const PeerStatus& peer : now.peers)
      if (peer.debt_dots > 0) return false;
  }
  return difference().empty();
}

}  // namespace kv::sim
