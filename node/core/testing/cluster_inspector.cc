#include "node/core/testing/cluster_inspector.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/replica/requests/generations.h"
#include "node/replica/requests/legacy_requests.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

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

bool ClusterInspector::is_replica(std::size_t node, Partition partition) const {
  return nodes_.ring().is_replica(partition, index_of(node));
}

CoreStatus ClusterInspector::status(std::size_t node) const {
  std::vector<CoreStatus> shards;
  shards.reserve(nodes_.cores(node));
  for (std::size_t shard = 0; shard < nodes_.cores(node); ++shard)
    shards.push_back(nodes_.core(node, shard).status(clocks_.now_at(node)));
  CoreStatus sum = sum_of(shards);
  sum.peers.resize(nodes_.size());  // also of a node that is down
  return sum;
}

MaintenanceBacklog ClusterInspector::maintenance_backlog(std::size_t node) const {
  std::vector<CoreStatus> shards;
  for (std::size_t shard = 0; shard < nodes_.cores(node); ++shard)
    shards.emplace_back().maintenance_backlog =
        nodes_.core(node, shard).maintenance_backlog(clocks_.now_at(node));
  return sum_of(shards).maintenance_backlog;
}

bool ClusterInspector::is_fit(std::size_t node, Partition partition) const {
  return nodes_.core_of(node, partition).inspect().is_in_sync(partition);
}

bool ClusterInspector::is_catching_up(std::size_t node, Partition partition) const {
  return nodes_.core_of(node, partition).inspect().is_catching_up(partition);
}

ResourceUse ClusterInspector::resource_use(std::size_t node) const {
  ResourceUse most;
  for (std::size_t shard = 0; shard < nodes_.cores(node); ++shard) {
    const ResourceUse held = nodes_.core(node, shard).resource_use();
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

ReadCounters ClusterInspector::reads(std::size_t node) const {
  ReadCounters sum;
  for (std::size_t shard = 0; shard < nodes_.cores(node); ++shard)
    sum += nodes_.core(node, shard).reads();
  return sum;
}

bool ClusterInspector::is_skewed(std::size_t node) const {
  for (std::size_t shard = 0; shard < nodes_.cores(node); ++shard)
    if (nodes_.core(node, shard).is_skewed(clocks_.now_at(node))) return true;
  return false;
}

namespace {

// Reads an engine regardless of its damage and faults.
class Faultless final : public storage::Readable {
 public:
  explicit Faultless(const storage::MemoryEngine& engine) : engine_(engine) {}

  absl::StatusOr<std::optional<std::string>> get(storage::Family family,
                                                 std::string_view key) const override {
    std::optional<std::string> found;
    engine_.inspect(family, key, storage::next_key(key), [&](auto, std::string_view value) {
      found = value;
      return false;
    });
    return found;
  }

  absl::Status scan(storage::Family family, std::string_view from, std::string_view to,
                    const storage::Visitor& visit) const override {
    engine_.inspect(family, from, to, visit);
    return absl::OkStatus();
  }

 private:
  const storage::MemoryEngine& engine_;
};

}  // namespace

storage::ReplicaState ClusterInspector::replica(std::size_t node, Partition partition) const {
  auto state = storage::read_replica_state(Faultless(disks_.engine(node)), partition);
  KV_CHECK(state.ok(), "what a core writes can be read");
  return *std::move(state);
}

std::map<std::string, Object> ClusterInspector::whole_objects(std::size_t node,
                                                              Partition partition) const {
  std::map<std::string, Object> found;
  const std::size_t prefix = storage::partition_prefix(partition).size();
  disks_.engine(node).inspect(storage::Family::kObjects, storage::partition_prefix(partition),
                              storage::partition_end(partition),
                              [&](std::string_view key, std::string_view bytes) {
                                auto object = storage::decode_object(bytes);
                                KV_CHECK(object.ok(), "what a core writes can be read");
                                found[std::string(key.substr(prefix))] = *std::move(object);
                                return true;
                              });
  return found;
}

Object ClusterInspector::object(std::size_t node, const Place& place) const {
  Object found;
  const std::string key = storage::object_key(place.partition, place.key);
  disks_.engine(node).inspect(storage::Family::kObjects, key, storage::next_key(key),
                              [&](std::string_view, std::string_view bytes) {
                                auto decoded = storage::decode_object(bytes);
                                KV_CHECK(decoded.ok(), "what a core writes can be read");
                                found = *std::move(decoded);
                                return true;
                              });
  return found;
}

std::size_t ClusterInspector::contexts(std::size_t node) const {
  std::size_t found = 0;
  for (std::uint32_t p = 0; p < nodes_.ring().all_partitions(); ++p) {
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

std::map<std::string, std::vector<Version>> ClusterInspector::objects(std::size_t node,
                                                                      Partition partition) const {
  std::map<std::string, std::vector<Version>> found;
  for (auto& [key, object] : whole_objects(node, partition))
    if (!object.versions.empty()) found[key] = std::move(object.versions);
  return found;
}

std::optional<std::string> ClusterInspector::value(std::size_t node, const std::string& key) const {
  const Object found = object(node, keys_.place(key));
  return found.versions.empty() ? std::nullopt : found.versions.front().value;
}

std::string ClusterInspector::difference() const {
  for (std::uint32_t p = 0; p < nodes_.ring().all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    const auto& replicas = nodes_.ring().replicas(partition);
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

bool ClusterInspector::clocks_are_equal() const {
  for (std::uint32_t p = 0; p < nodes_.ring().all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    const auto& replicas = nodes_.ring().replicas(partition);
    for (const NodeIndex other : replicas)
      if (replica(other.value, partition).clock != replica(replicas.front().value, partition).clock)
        return false;
  }
  return true;
}

std::size_t ClusterInspector::expired(std::size_t node) const {
  std::size_t found = 0;
  for (std::uint32_t p = 0; p < nodes_.ring().all_partitions(); ++p)
    for (const auto& [key, versions] : objects(node, Partition{static_cast<std::uint16_t>(p)}))
      found += versions.size() - without_expired(versions, clocks_.wall(node)).size();
  return found;
}

bool ClusterInspector::has_log(std::size_t node) const {
  bool found = false;
  disks_.engine(node).inspect(storage::Family::kLog, "", "", [&](auto, auto) {
    found = true;
    return false;
  });
  for (std::uint32_t p = 0; p < nodes_.ring().all_partitions(); ++p)
    found |= !replica(node, Partition{static_cast<std::uint16_t>(p)}).cut.empty();
  return found;
}

bool ClusterInspector::has_staged_pages(std::size_t node) const {
  bool found = false;
  for (std::uint32_t p = 0; p < nodes_.ring().all_partitions(); ++p) {
    const std::string prefix = storage::staged_prefix(Partition{static_cast<std::uint16_t>(p)});
    disks_.engine(node).inspect(storage::Family::kMeta, prefix, storage::prefix_end(prefix),
                                [&](auto, auto) {
                                  found = true;
                                  return false;
                                });
  }
  return found;
}

std::size_t ClusterInspector::forgettable(std::size_t node) const {
  const std::int64_t most_ms = 2 * options_.core.requests.window_ms;
  // The request ids of strict keys wait for the clocks of other replicas, too.
  WallMs slowest = clocks_.wall(node);
  for (std::size_t other = 0; other < nodes_.size(); ++other)
    slowest = std::min(slowest, clocks_.wall(other));
  const storage::WriteBatch none;
  const storage::View view(disks_.engine(node), none);
  std::size_t found = 0;
  for (std::uint32_t p = 0; p < nodes_.ring().all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    found += legacy_requests::count_until(view, partition,
                                          WallMs{clocks_.wall(node).ms - most_ms - 1}, SIZE_MAX);
    // Every stored record must belong to a listed generation that is not overdue.
    const auto generations = read_generations(view, partition, UINT64_MAX);
    KV_CHECK(generations.ok(), "looked at when disks are well");
    std::vector<std::string> current;
    for (const RequestGeneration& each : generations->all)
      if (each.time.ms == 0 ||
          (each.has_strict ? slowest : clocks_.wall(node)).ms - each.time.ms <= most_ms)
        current.push_back(storage::generation_prefix(partition, each.number));
    const std::string list = storage::generations_key(partition);
    disks_.engine(node).inspect(
        storage::Family::kMeta, storage::next_key(list), storage::prefix_end(list),
        [&](std::string_view key, auto) {
          const auto holds_it = [&](const std::string& prefix) { return key.starts_with(prefix); };
          found += std::none_of(current.begin(), current.end(), holds_it) ? 1U : 0U;
          return true;
        });
  }
  return found;
}

std::vector<NotedConflict> ClusterInspector::conflicts(std::size_t node) const {
  const storage::WriteBatch none;
  std::vector<NotedConflict> all;
  for (std::uint32_t p = 0; p < nodes_.ring().all_partitions(); ++p) {
    auto found = read_conflicts(storage::View(disks_.engine(node), none),
                                Partition{static_cast<std::uint16_t>(p)});
    KV_CHECK(found.ok(), "inspected while the disk works");
    std::move(found->begin(), found->end(), std::back_inserter(all));
  }
  return all;
}

// By age: a run writes less than their number is bounded by.
std::size_t ClusterInspector::overdue_conflicts(std::size_t node) const {
  const auto noted = conflicts(node);
  const std::int64_t too_old_ms = clocks_.wall(node).ms - kMaxConflictAgeMs;
  const auto old = std::count_if(noted.begin(), noted.end(), [&](const NotedConflict& each) {
    return each.at.ms <= too_old_ms;
  });
  return static_cast<std::size_t>(old);
}

bool ClusterInspector::may_lose_voter(std::size_t node) const {
  const auto& voters = nodes_.ring().voters();
  std::size_t others = 0;
  for (const NodeIndex voter : voters)
    if (voter != index_of(node) && nodes_.is_up(voter.value) &&
        nodes_.version(voter.value) == nodes_.ring().version())
      others += nodes_.core(voter.value).remembers_votes() ? 1U : 0U;
  return others > voters.size() / 2;
}

bool ClusterInspector::remembers_votes(std::size_t node) const {
  return nodes_.core(node).remembers_votes();
}

bool ClusterInspector::is_settled() const {
  if (!nodes_.ring().topology().moves.empty()) return false;
  for (std::size_t node = 0; node < nodes_.size(); ++node)
    if (nodes_.is_member(node) &&
        (!nodes_.is_up(node) || nodes_.version(node) != nodes_.ring().version()))
      return false;
  return true;
}

bool ClusterInspector::is_quiet() const {
  if (!is_settled()) return false;
  for (std::size_t node = 0; node < nodes_.size(); ++node)  // one that is no member proposes, too
    if (nodes_.is_up(node) && nodes_.version(node) == nodes_.ring().version() &&
        nodes_.core(node).is_changing_ring())
      return false;
  for (std::size_t node = 0; node < nodes_.size(); ++node) {
    if (!nodes_.is_member(node)) continue;
    if (!nodes_.is_up(node)) return false;
    if (nodes_.has_waiting_events(node)) return false;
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
