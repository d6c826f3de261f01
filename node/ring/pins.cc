#include "node/ring/pins.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/ring/plan.h"
#include "node/ring/ring.h"

namespace kv {
namespace {

// Where a database can have its primary once nothing moves.
std::vector<std::string> regions_holding(const Topology& topology, std::uint32_t bucket_n) {
  std::vector<std::string> regions;
  for (const auto& [region, replicas] : replicas_by_region(topology, bucket_n))
    if (replicas > 0) regions.push_back(region);
  return regions;
}

// While a plan runs, the region may not have its replicas yet.
bool holds_already(const Topology& topology, const PinChange& change) {
  const Ring ring(topology);
  const std::uint32_t first =
      ring.offers(change.bucket_n) ? ring.first_partition(change.bucket_n).value : 0;
  const auto is_there = [&](NodeIndex node) { return ring.region_of(node) == change.region; };
  for (std::uint32_t p = first; p < first + ring.partitions(); ++p)
    if (std::ranges::none_of(ring.replicas(Partition{static_cast<std::uint16_t>(p)}), is_there))
      return false;
  return true;
}

absl::Status check_new_pin(const Topology& now, const PinChange& change) {
  if (!names_regions(now))
    return absl::FailedPreconditionError(
        "the cluster has no regions; `kv cluster plan --region` gives it some");
  const std::vector<std::string> regions = regions_holding(now, change.bucket_n);
  if (std::ranges::count(regions, change.region) == 0)
    return absl::FailedPreconditionError(
        absl::StrCat(change.bucket, " has no replica in a region \"", change.region,
                     "\"; it has replicas in ", absl::StrJoin(regions, ", ")));
  if (!holds_already(now, change))
    return absl::FailedPreconditionError(
        absl::StrCat("region ", change.region,
                     " is still getting its replicas; wait for the plan: `kv cluster status`"));
  if (now.pins.size() >= kMaxPins && !now.pins.contains(change.bucket))
    return absl::FailedPreconditionError(absl::StrCat(
        kMaxPins, " databases are pinned, which is the limit; `kv cluster unpin` removes a pin"));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Topology> pinned(const Topology& now, const PinChange& change) {
  Topology next = now;
  ++next.version;
  if (change.region.empty()) {
    if (next.pins.erase(change.bucket) > 0) return next;
    return absl::NotFoundError(
        absl::StrCat(change.bucket, " is not pinned; `kv cluster status` shows the pins"));
  }
  Pin& pin = next.pins[change.bucket];
  if (pin.region == change.region && pin.bucket_n == change.bucket_n) return now;
  if (const absl::Status checked = check_new_pin(now, change); !checked.ok()) return checked;
  pin = {change.region, next.version, change.bucket_n};
  return next;
}

absl::Status check_pins(const Topology& topology) {
  for (const auto& [bucket, pin] : topology.pins)
    if (std::ranges::count(regions_holding(topology, pin.bucket_n), pin.region) == 0)
      return absl::FailedPreconditionError(absl::StrCat(
          bucket, " is pinned to region ", pin.region, ", which would hold no replica of it. ",
          "First move the pin with `kv cluster pin`, or run `kv cluster unpin ", bucket, "`"));
  return absl::OkStatus();
}

}  // namespace kv
