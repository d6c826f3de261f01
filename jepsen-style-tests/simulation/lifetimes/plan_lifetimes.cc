// Plans of the workload "lifetimes" (run_lifetimes.h).
#include <algorithm>
#include <array>

#include "jepsen-style-tests/simulation/lifetimes/key_history.h"
#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {
namespace {

// A third of the writes are sent again to other nodes, whatever their answer was.
void add_with_retries(Plan& plan, Rng& rng, Action action) {
  const bool is_retried = action.kind != Kind::kGet && rng.below(3) == 0;
  for (std::int64_t left = is_retried ? rng.between(2, 3) : 1; left > 0; --left) {
    action.node = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size()));
    plan.actions.push_back(action);
    action.at_ms += rng.between(0, rng.below(2) == 0 ? 20 : 1'500);
  }
}

// Adds the requests for the policy with this index. They move to a new key after some puts.
void add_lifetime_requests(Plan& plan, Rng& rng, std::uint32_t index) {
  const std::string& prefix = plan.policies[index];
  const std::int64_t pause_ms = rng.between(50, 400);
  const std::uint64_t at_one = rng.below(8);
  const std::uint64_t deletes = rng.below(3);
  std::uint32_t key = index;
  std::uint32_t puts = 0;
  std::uint64_t increment = 1;
  for (std::int64_t at = 0; at < plan.chaos_ms;
       at += rng.between(0, rng.below(3) == 0 ? 5 : pause_ms)) {
    Action action{.at_ms = at, .key = key};
    action.amount = rng.between(20, 1'000);
    action.level = rng.below(10) < at_one ? Level::kOne
                   : rng.below(8) == 0    ? Level::kAll
                                          : Level::kQuorum;
    const std::uint64_t choice = rng.below(20);
    action.kind = choice < deletes ? Kind::kDelete : choice < 9 ? Kind::kGet : Kind::kPut;
    if (action.kind != Kind::kGet) action.request = plan.actions.size() + 1;
    if (action.kind == Kind::kPut) {
      action.is_touch = prefix.empty() && rng.below(4) != 0;
      action.ttl_ms = rng.between(50, plan.max_ttl_ms);
      action.value = prefix.empty()         ? action.request
                     : prefix == "counter:" ? increment
                                            : rng.below(1'000'000);
    }
    add_with_retries(plan, rng, action);
    plan.keys = std::max(plan.keys, key + 1);
    if (action.kind != Kind::kPut || action.is_touch) continue;
    increment *= kIncrementBase;
    if (++puts % kIncrementsPerKey != 0) continue;
    key += static_cast<std::uint32_t>(plan.policies.size());
    increment = 1;
  }
}

void add_lifetime_faults(Plan& plan, Rng& rng) {
  constexpr std::array<std::int64_t, 4> kClockErrorsMs{50, 30'000, 86'400'000, 315'360'000'000};
  std::vector<Kind> kinds{Kind::kIsolate, Kind::kHeal, Kind::kStartAll};
  for (const Kind kind : {Kind::kCut, Kind::kHalves, Kind::kOneWay, Kind::kClog, Kind::kSlowLink,
                          Kind::kLossy, Kind::kReplay, Kind::kCrash, Kind::kStop})
    if (rng.below(2) == 0) kinds.push_back(kind);
  // With a wrong clock, nodes start only where they can hear two peers (docs/design/time.md).
  kinds.insert(kinds.end(), 2, plan.wrong_clock.has_value() ? Kind::kClockJump : Kind::kStart);
  const std::uint64_t nodes = plan.cluster.shards.size();
  const std::int64_t pause_ms = rng.between(300, 2'000);
  for (std::int64_t at = 0; at < plan.chaos_ms; at += rng.between(0, pause_ms)) {
    Action fault{.at_ms = at, .kind = kinds[rng.below(kinds.size())]};
    fault.node = static_cast<std::uint32_t>(rng.below(nodes));
    fault.other =
        static_cast<std::uint32_t>(rng.below(fault.kind == Kind::kHalves ? 1U << nodes : nodes));
    fault.amount = rng.between(1, 300);
    if (fault.kind == Kind::kClockJump) {
      const std::int64_t error_ms = kClockErrorsMs.at(rng.below(kClockErrorsMs.size()));
      fault.node = plan.wrong_clock.value();
      fault.amount = rng.between(-error_ms, error_ms);
    }
    plan.actions.push_back(fault);
  }
}

}  // namespace

Plan make_lifetimes_plan(std::uint64_t seed) {
  Rng rng = stream(seed, "lifetimes");
  Plan plan;
  plan.seed = plan.cluster.seed = seed;
  plan.lifetimes = true;
  plan.policies = {"", "", "counter:", "counter:", rng.below(2) == 0 ? "max:" : "min:"};
  plan.keys = 0;
  plan.max_ttl_ms = rng.between(500, 8'000);
  const std::uint64_t nodes = rng.below(2) == 0 ? 3 : 4 + rng.below(2);
  if (rng.below(2) == 0) plan.wrong_clock = static_cast<std::uint32_t>(rng.below(nodes));

  ClusterOptions& cluster = plan.cluster;
  cluster.shards.assign(nodes, 1);
  if (rng.below(2) == 0) cluster.n = static_cast<std::uint32_t>(nodes);
  cluster.partitions = 1U << rng.below(3);
  cluster.voted_format = cluster.core.format = kLatestFormat;
  cluster.core.max_clock_skew_ms = rng.between(10, 100);
  // These are short, so that tombstones and expired values are collected between the faults.
  cluster.core.maintenance_interval_ms = rng.between(20, 300);
  cluster.core.sync_interval_ms = rng.between(1, 100);
  cluster.core.replication.probe_interval_ms = rng.between(50, 500);
  cluster.core.replication.overdue_ms = rng.between(50, 1'000);
  if (rng.below(3) == 0) cluster.core.replication.page.dots = 1 + rng.below(8);

  for (std::uint32_t index = 0; index < plan.policies.size(); ++index)
    add_lifetime_requests(plan, rng, index);
  add_lifetime_faults(plan, rng);
  std::ranges::stable_sort(plan.actions, {}, &Action::at_ms);
  return plan;
}

}  // namespace kv::sim
