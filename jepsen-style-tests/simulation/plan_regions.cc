// What turns a plan into one of two or three regions.
#include <algorithm>

#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {
namespace {

// Until then a new cluster does not know that it is new.
constexpr std::int64_t kWarmUpMs = 3'000;

bool is_operation(const Action& action) {
  return static_cast<std::size_t>(action.kind) < kFirstFault;
}

void place_nodes(Plan& plan, Rng& rng) {
  constexpr std::array<const char*, 3> kRegionNames{"eu", "us", "ap"};
  ClusterOptions& options = plan.cluster;
  const std::uint64_t regions = 2 + rng.below(2);
  const std::uint64_t nodes = plan.reforms ? 6 + rng.below(2) : 4 + rng.below(4);
  const std::uint64_t members = plan.reforms ? nodes - 1 - rng.below(2) : nodes;
  options.members = plan.reforms ? members : 0;
  options.shards.resize(nodes, 1);
  // Mostly even; else the first region has all that the others leave.
  const bool is_even = rng.below(4) != 0;
  for (std::uint64_t node = 0; node < nodes; ++node)
    options.regions.emplace_back(kRegionNames.at(is_even || node < regions ? node % regions : 0));
  options.n = static_cast<std::uint32_t>(
      rng.below(2) == 0 ? members : regions + rng.below(members - regions + 1));
  std::erase_if(options.bucket_n, [&](std::uint32_t n) { return n > members; });
  options.partitions = std::min(options.partitions, options.bucket_n.empty() ? 4U : 2U);
  // The checkers of histories need to know how many replicas a region has.
  plan.history &= options.n == nodes;
}

// Nothing would get across with timeouts below the round trip, or with a few bytes in each.
void fit_to_distance(ClusterOptions& options) {
  const std::int64_t round_trip_ms = options.region_delay_us / 500;
  ReplicationOptions& replication = options.core.replication;
  replication.overdue_ms += 3 * round_trip_ms;
  replication.page.bytes += 500;
  replication.page.dots += 16;
  options.core.scrub.reply_timeout_ms += 3 * round_trip_ms;
  // A clock that was off is cleared only by peers whose clocks are known within the limit.
  options.core.max_clock_skew_ms = std::max(options.core.max_clock_skew_ms, round_trip_ms / 2 + 2);
  options.max_turn_delay_us = std::min<std::int64_t>(options.max_turn_delay_us, 1000);
}

// No limit and no disk may be the reason why a request fails or is slow.
void leave_room(Plan& plan) {
  const ClusterOptions usual;
  plan.cluster.core.max_pending = usual.core.max_pending;
  plan.cluster.core.max_remembered = usual.core.max_remembered;
  plan.cluster.core.replication.max_in_flight_bytes = usual.core.replication.max_in_flight_bytes;
  plan.cluster.max_sync_us = std::min(plan.cluster.max_sync_us, usual.max_sync_us);
  plan.sessions = false;  // one that has been to another region waits for that
}

// Minutes in which little happens should cost little.
void slow_down_timers(ClusterOptions& options) {
  options.heartbeat_interval_ms += 1000;
  options.core.replication.probe_interval_ms += 500;
  options.core.maintenance_interval_ms += 500;
  options.core.scrub.pause_ms += 2000;
}

Action between_regions(const Plan& plan, Rng& rng, std::int64_t at_ms, Kind kind) {
  const std::vector<std::string>& regions = plan.cluster.regions;
  Action action{.at_ms = at_ms, .kind = kind};
  action.node = static_cast<std::uint32_t>(rng.below(regions.size()));
  do {
    action.other = static_cast<std::uint32_t>(rng.below(regions.size()));
  } while (regions[action.node] == regions[action.other]);
  if (kind == Kind::kNarrow) action.amount = std::int64_t{2'000} << rng.below(6);
  return action;
}

void add_link_faults(Plan& plan, Rng& rng) {
  std::vector kinds{Kind::kCutRegions, Kind::kSilenceRegions, Kind::kNarrow, Kind::kHeal,
                    Kind::kHeal};
  if (!plan.only_link_fails) kinds.insert(kinds.end(), 3, Kind::kKillRelay);
  const std::int64_t every_ms = rng.between(500, 4'000);
  for (std::int64_t at = rng.between(0, every_ms); at < plan.chaos_ms;
       at += rng.between(0, 2 * every_ms)) {
    const Kind kind = kinds[rng.below(kinds.size())];
    plan.actions.push_back(between_regions(plan, rng, at, kind));
  }
}

// Under all faults few plans would be committed, so those begin only with the commit.
void add_placement(Plan& plan) {
  constexpr std::int64_t kCommitAtMs = kWarmUpMs + 1'000;
  std::erase_if(plan.actions, [](const Action& action) {
    return !is_operation(action) && action.at_ms < kCommitAtMs + 400;
  });
  for (const std::int64_t at_ms : {kWarmUpMs, kCommitAtMs})
    plan.actions.push_back({.at_ms = at_ms, .kind = Kind::kReform, .amount = 2});
}

// A third of the plan is stretched over the outage, without what would end it.
void add_outage(Plan& plan, Rng& rng) {
  const std::int64_t length_ms = plan.chaos_ms / 3;
  const std::int64_t from_ms = rng.between(0, 2 * length_ms);
  std::erase_if(plan.actions, [&](const Action& action) {
    const bool heals = action.kind == Kind::kHeal || action.kind == Kind::kFlap ||
                       action.kind == Kind::kSwizzle || action.kind == Kind::kRollBack;
    return heals && action.at_ms >= from_ms && action.at_ms <= from_ms + length_ms;
  });
  for (Action& action : plan.actions)
    action.at_ms +=
        std::clamp<std::int64_t>(action.at_ms - from_ms, 0, length_ms) * plan.outage_ms / length_ms;
  plan.actions.push_back(between_regions(plan, rng, from_ms, Kind::kCutRegions));
  plan.actions.push_back({.at_ms = from_ms + length_ms + plan.outage_ms, .kind = Kind::kHeal});
  plan.chaos_ms += plan.outage_ms;
}

}  // namespace

void shape_regions(Plan& plan) {
  Rng rng = stream(plan.seed, "regions");
  plan.reforms |= rng.below(6) == 0 || !plan.cluster.topology_has_regions;
  plan.only_link_fails = !plan.reforms && rng.below(4) == 0;
  place_nodes(plan, rng);
  plan.cluster.region_delay_us = rng.between(50, 150) * 1000 / 2;
  plan.cluster.voted_format = plan.cluster.core.format = kLatestFormat;
  plan.cluster.core.replication.has_groups = true;  // every member runs this release
  plan.chaos_ms = std::min<std::int64_t>(plan.chaos_ms, 20'000);
  if (!plan.cluster.topology_has_regions) plan.chaos_ms = 15'000;
  plan.keys = std::min(plan.keys, 12U);  // so that regions meet on the same ones
  fit_to_distance(plan.cluster);
  if (plan.only_link_fails) leave_room(plan);
  if (rng.below(3) != 0) return;
  plan.outage_ms = rng.between(60'000, 240'000);
  slow_down_timers(plan.cluster);
}

void add_region_actions(Plan& plan) {
  Rng rng = stream(plan.seed, "region actions");
  if (plan.only_link_fails) {
    std::erase_if(plan.actions, [](const Action& action) { return !is_operation(action); });
    plan.cluster.core.requests.most = RequestLimits{}.most;
    // A retry that asks for more durability than its first attempt waits for the next probe.
    for (Action& action : plan.actions)
      if (action.request > 0) action.durability = Durability::kOs;
  }
  // LOCAL promises nothing until the plan that brings the regions is done.
  const std::uint64_t local_of_ten = plan.cluster.topology_has_regions ? 3 + rng.below(7) : 0;
  for (Action& action : plan.actions)
    if (is_operation(action) && !action.is_strict && rng.below(10) < local_of_ten)
      action.level = Level::kLocal;
  add_link_faults(plan, rng);
  if (!plan.cluster.topology_has_regions) add_placement(plan);
  if (plan.outage_ms > 0) add_outage(plan, rng);
  if (plan.only_link_fails || rng.below(2) == 0)
    for (Action& action : plan.actions) action.at_ms += kWarmUpMs;
  std::stable_sort(plan.actions.begin(), plan.actions.end(),
                   [](const Action& a, const Action& b) { return a.at_ms < b.at_ms; });
}

}  // namespace kv::sim
