#include "node/service/cluster/region_warnings.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/base/limits.h"
#include "node/ring/plan.h"
#include "node/ring/recovery.h"

namespace kv {
namespace {

using CountsByRegion = std::map<std::string, std::size_t>;

constexpr std::size_t kEnoughInRegion = 3;  // replicas: LOCAL then outlasts a node

// "eu or us": those without which the others are no majority.
std::string needed_for_majority(const CountsByRegion& counts) {
  std::size_t all = 0;
  for (const auto& [region, count] : counts) all += count;
  std::vector<std::string> needed;
  for (const auto& [region, count] : counts)
    if (2 * count >= all) needed.push_back(region);
  return absl::StrJoin(needed, " or ");
}

// Whether a majority of some partition's replicas, the catalog's too, is lost in `next`.
bool loses_a_majority(const Topology& now, const Topology& next) {
  const auto is_lost = [&](const Places& places) {
    const auto lost = std::ranges::count_if(places, [&](std::uint16_t place) {
      return live_member(next, now.members[place].id) == nullptr;
    });
    return 2 * static_cast<std::size_t>(lost) > places.size();
  };
  return std::ranges::any_of(now.replicas, is_lost);
}

}  // namespace

std::vector<std::string> region_warnings(const Topology& topology) {
  if (!names_regions(topology)) return {};
  const CountsByRegion replicas = replicas_by_region(topology);
  if (replicas.size() < 2) return {};
  CountsByRegion nodes;
  for (const Member& member : topology.members)
    if (!member.leaves) ++nodes[member.region];
  std::vector<std::string> warnings;
  const char* const advice = replicas.size() == 2 ? ". A third region avoids that" : "";
  if (const std::string regions = needed_for_majority(replicas); !regions.empty())
    warnings.push_back(absl::StrCat("if region ", regions, " is lost, QUORUM and strict keys stop ",
                                    "until it returns or `kv cluster recover` gives it up",
                                    advice));
  else if (const std::string large = needed_for_majority(nodes); !large.empty())
    warnings.push_back(absl::StrCat("region ", large,
                                    " has half of the nodes or more. If it is lost, ",
                                    "buckets and users cannot be changed until it returns or `kv ",
                                    "cluster recover` gives it up"));
  std::size_t enough = 0;
  for (const auto& [region, count] : nodes) enough += std::min(count, kEnoughInRegion);
  const std::string more =
      enough > kMaxReplicas ? "" : absl::StrCat(": `kv cluster plan --replicas ", enough, "`");
  for (const auto& [region, count] : replicas) {
    if (count == 0)
      warnings.push_back(
          absl::StrCat("region ", region, " holds no replicas, so LOCAL is rejected there", more));
    else if (count < std::min(nodes[region], kEnoughInRegion))
      warnings.push_back(
          absl::StrCat("region ", region, " holds ", count, count == 1 ? " replica" : " replicas",
                       " of each key, so LOCAL fails there if one node is down", more));
  }
  return warnings;
}

std::vector<std::string> recovery_warnings(const Topology& now, const Topology& next) {
  std::vector<std::string> lost;
  for (const Member& member : now.members)
    if (!member.is_lost && live_member(next, member.id) == nullptr) lost.push_back(member.id);
  std::vector<std::string> warnings = {
      absl::StrCat("this gives up ", absl::StrJoin(lost, ", "),
                   ", and cannot be undone. Writes that only they have are lost: those at ONE or "
                   "LOCAL, Redis writes among them, that had not reached another region"),
      loses_a_majority(now, next)
          ? "they hold a majority of some replicas. So acknowledged writes at QUORUM and of strict "
            "keys may be lost too, and so may new buckets and users: counters and fencing tokens "
            "may repeat, and a held lock may be given out"
          : "strict keys and writes at QUORUM are kept, unless a remaining node has lost its disk "
            "too. Then counters and fencing tokens may repeat, and a held lock may be given out",
      "make sure that those nodes are stopped. While they run, they may acknowledge writes that "
      "are never merged. They can return only with empty data directories"};
  if (next.replicas_wished != now.replicas_wished)
    warnings.push_back(absl::StrCat("each key will have ", next.replicas_wished,
                                    " replicas instead of ", now.replicas_wished));
  for (const auto& [bucket, pin] : next.pins)
    if (pin.since == next.version)
      warnings.push_back(absl::StrCat("the pin of ", bucket, " moves to ", pin.region,
                                      ": its latest jobs may be lost or done again"));
  if (now.plan.state == Plan::State::kPlanned)
    warnings.emplace_back("the plan that was not committed is dropped");
  return warnings;
}

}  // namespace kv
