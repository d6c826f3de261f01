#include "jepsen-style-tests/simulation/judges/scrub_judge.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

constexpr std::size_t kSpoiltKeys = 3;
constexpr std::int64_t kMendedWithinMs = 600'000;
constexpr std::int64_t kRangeMs =
    100;  // to read a small range at the lowest rate, and to compare it

// Scrub compares the key throughout the test: no version is dropped before its end, and nothing is ahead of a clock.
bool is_compared(const Cluster& cluster, Partition partition, const std::string& key) {
  const auto& replicas = cluster.ring().replicas(partition);
  return std::all_of(replicas.begin(), replicas.end(), [&](NodeIndex node) {
    const Object object = cluster.inspect().object(node.value, {key, partition});
    const auto stays = [&](const Version& version) {
      return !drop_time(version).has_value() ||
             (cluster.ring().format() >= kScrubTtlsFormat && !version.lineage &&
              version.expires.ms > cluster.clocks().wall(node.value).ms + 6 * kMendedWithinMs);
    };
    return object.context.empty() && std::ranges::all_of(object.versions, stays);
  });
}

}  // namespace

// Takes some objects out of the node's replica, or changes their values where there are enough others to say so.
std::vector<std::string> ScrubJudge::spoil(std::size_t node, Partition partition, Rng& rng) {
  std::vector<std::string> keys;
  storage::WriteBatch batch;
  const bool are_two = cluster_.ring().replicas(partition).size() == 2;
  for (const auto& [key, object] : cluster_.inspect().whole_objects(node, partition)) {
    if (keys.size() == kSpoiltKeys) break;
    if (!is_compared(cluster_, partition, key)) continue;
    const std::string at = storage::object_key(partition, key);
    keys.push_back(key);
    if (are_two || rng.below(2) == 0) {
      batch.erase(storage::Family::kObjects, at);
      continue;
    }
    Object changed = object;
    changed.versions.front().value = absl::StrCat(*changed.versions.front().value, "?");
    batch.put(storage::Family::kObjects, at, storage::encode_object(changed));
  }
  KV_CHECK(cluster_.disks().engine(node).commit(batch).ok(), "disks are well by now");
  return keys;
}

void ScrubJudge::check(Rng& rng) {
  if (plan_.cluster.core.scrub.bytes_per_s == 0) return;
  if (reached(simulation::Mark::kScrubFound) > found_before_)
    log_.violate(Check::kSameDotsSameObjects,
                 "scrub found a difference between replicas with equal clocks");
  // Several wrong clocks can erase a value at some of its replicas. One cannot.
  const bool may_have_erased = oracle_.true_time() == nullptr && oracle_.clock_spread_ms() > 0;
  if (reached(simulation::Mark::kScrubFoundErased) > erased_before_ && !may_have_erased)
    log_.violate(Check::kSameDotsSameObjects,
                 "scrub found that a replica lacks a value with a TTL");
  const Partition partition{
      static_cast<std::uint16_t>(rng.below(cluster_.ring().all_partitions()))};
  const auto& replicas = cluster_.ring().replicas(partition);
  // A replica that is found damaged only now would be rebuilt from the one that is spoilt.
  if (replicas.size() < 2 || oracle_.is_rotten(partition)) return;
  const std::size_t node = replicas[rng.below(replicas.size())].value;
  auto before = cluster_.inspect().objects(node, partition);
  const std::vector<std::string> keys = spoil(node, partition, rng);
  if (keys.empty()) return;
  const auto is_mended = [&] {
    return std::all_of(keys.begin(), keys.end(), [&](const std::string& key) {
      return cluster_.inspect().object(node, {key, partition}).versions == before[key];
    });
  };
  // It may take a whole pass, in which each object may be a range of its own.
  const auto objects = static_cast<std::int64_t>(cluster_.inspect().status(node).keys);
  const std::int64_t pass_ms = objects * (plan_.cluster.core.scrub.pause_ms + kRangeMs);
  // A replica may make a write of its own meanwhile, and objects are comparable only once it has spread.
  if (!cluster_.run_until(is_mended, kMendedWithinMs + pass_ms) ||
      !cluster_.run_until([&] { return cluster_.inspect().clocks_are_equal(); }, kMendedWithinMs) ||
      !cluster_.inspect().difference().empty())
    log_.violate(Check::kScrubMends, absl::StrCat(keys.size(), " objects of partition ",
                                                  partition.value, " were spoilt at n", node + 1,
                                                  "; ", cluster_.inspect().difference()));
}

}  // namespace kv::sim
