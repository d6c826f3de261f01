#include "node/ring/recovery.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/base/hash.h"
#include "node/base/simulation.h"
#include "node/ring/plan.h"
#include "node/ring/topology_codec.h"

namespace kv {
namespace {

constexpr std::size_t kMaxGenerations = 1000;
constexpr std::uint32_t kFewestAfterRecovery = 3;  // replicas: QUORUM then outlasts a node

absl::Status check_lost_regions(const Topology& now, const std::set<std::string>& without) {
  if (!names_regions(now))
    return absl::FailedPreconditionError(
        "the cluster has no regions; remove lost nodes with `kv cluster plan --remove`");
  if (without.empty()) return absl::InvalidArgumentError("no region is named");
  std::set<std::string> regions;
  for (const Member& member : now.members)
    if (!member.is_lost) regions.insert(member.region);
  for (const std::string& region : without)
    if (!regions.contains(region))
      return absl::NotFoundError(absl::StrCat("there is no region \"", region,
                                              "\", or it was given up already; the regions are ",
                                              absl::StrJoin(regions, ", ")));
  if (without.size() == regions.size())
    return absl::InvalidArgumentError("no region would be left");
  if (now.recoveries.size() >= kMaxGenerations)
    return absl::FailedPreconditionError(absl::StrCat(
        "regions were given up ", kMaxGenerations, " times; restore a backup into a new cluster"));
  return absl::OkStatus();
}

// If the plan was to take everything to the regions that are lost, the survivors stay after all.
void keep_some_member(Topology& next, const std::set<std::string>& without) {
  const auto survives = [&](const Member& member) {
    return !member.is_lost && !without.contains(member.region);
  };
  if (std::ranges::any_of(next.members, [&](const Member& m) { return survives(m) && !m.leaves; }))
    return;
  for (Member& member : next.members) {
    if (!survives(member)) continue;
    member.leaves = false;
    std::erase(next.plan.removes, member.id);
  }
}

std::uint32_t replicas_without(const Topology& now, const std::set<std::string>& without) {
  std::uint32_t kept = 0;
  for (const auto& [region, replicas] : replicas_by_region(now))
    if (!without.contains(region)) kept += static_cast<std::uint32_t>(replicas);
  return std::max(kept, std::min(now.replicas_wished, kFewestAfterRecovery));
}

void move_lost_pins(Topology& next) {
  for (auto& [bucket, pin] : next.pins) {
    const auto shares = replicas_by_region(next, pin.bucket_n);
    if (const auto own = shares.find(pin.region); own != shares.end() && own->second > 0) continue;
    pin.region =
        std::ranges::max_element(shares, {}, [](const auto& s) { return s.second; })->first;
    pin.since = next.version;
  }
}

}  // namespace

absl::StatusOr<Topology> recovered(const Topology& now, const std::set<std::string>& without,
                                   bool is_forced, std::int64_t wall_ms) {
  if (const absl::Status checked = check_lost_regions(now, without); !checked.ok()) return checked;
  Topology next = now;
  next.version = (generation_of(now.version) + 1) * kVersionsPerGeneration + 1;
  if (now.plan.state != Plan::State::kRunning)
    next.plan = {.state = Plan::State::kRunning,
                 .replicas_before = now.replicas_wished,
                 .began_ms = wall_ms};
  keep_some_member(next, without);
  next.plan.replicas = next.replicas_wished = replicas_without(next, without);
  std::vector<std::string> lost;
  for (const Member& member : now.members)
    if (without.contains(member.region)) lost.push_back(member.id);
  next.given_up.insert(lost.begin(), lost.end());
  next = continued_without(std::move(next), lost, wall_ms);
  choose_voters(next.members);
  move_lost_pins(next);
  next.recoveries.push_back({stable_hash(encode_topology(next)), is_forced});
  return next;
}

absl::Status not_lost(const Member& member, const std::string& self) {
  return absl::FailedPreconditionError(
      absl::StrCat("region ", member.region, " is not lost: ",
                   member.id == self ? self + " is in it" : self + " is connected to " + member.id,
                   ". Remove nodes that still run with `kv cluster plan --remove`"));
}

std::string given_up_with_region(const std::string& node) {
  return absl::StrCat("node \"", node,
                      "\" was given up with its region, and its data is not merged. ",
                      "Stop all nodes of that region, start them with empty data directories, ",
                      "and add them: `kv cluster plan --add ", node, "=ADDRESS`");
}

const Member* live_member(const Topology& topology, const std::string& id) {
  const auto found = std::ranges::find(topology.members, id, &Member::id);
  return found == topology.members.end() || found->is_lost ? nullptr : &*found;
}

bool descends_from(const Topology& later, const Topology& earlier) {
  if (KV_PLANTED(kLostSideWins)) return true;
  return later.recoveries.size() >= earlier.recoveries.size() &&
         std::equal(earlier.recoveries.begin(), earlier.recoveries.end(), later.recoveries.begin());
}

bool may_exchange(const Topology& a, const std::string& id_a, const Topology& b,
                  const std::string& id_b) {
  const auto has_kept = [](const Topology& later, const Topology& earlier, const std::string& id) {
    const Member* const member = live_member(later, id);
    return descends_from(later, earlier) && member != nullptr &&
           generation_of(member->since) <= earlier.recoveries.size();
  };
  return a.recoveries == b.recoveries || has_kept(a, b, id_b) || has_kept(b, a, id_a);
}

bool succeeds(const Topology& other, const Topology& own, const std::string& self) {
  if (other.version <= own.version || !descends_from(other, own)) return false;
  if (other.recoveries.size() == own.recoveries.size()) return true;
  const auto stays = [&](const Member& member) {
    const Member* const there = live_member(other, member.id);
    return there != nullptr && there->since == member.since;
  };
  const Member* const me = live_member(own, self);
  if (me == nullptr || stays(*me)) return true;
  if (KV_PLANTED(kMajorityYields)) return true;
  const auto voters = std::ranges::count_if(own.members, &Member::votes);
  const auto gone =
      std::ranges::count_if(own.members, [&](const Member& m) { return m.votes && !stays(m); });
  return 2 * gone <= voters;
}

}  // namespace kv
