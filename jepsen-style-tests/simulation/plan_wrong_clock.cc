// Plans in which one node's wall clock is wrong, values have TTLs, and all other faults occur as usual.
// They are judged by the true time (judges/true_time.h).
#include <algorithm>
#include <array>

#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {

void shape_wrong_clock(Plan& plan) {
  constexpr std::size_t kFewestNodes = 3;
  Rng rng = stream(plan.seed, "wrong clock");
  std::vector<std::uint32_t>& shards = plan.cluster.shards;
  if (!plan.regions) shards.resize(std::max(shards.size(), kFewestNodes), 1);
  if (shards.size() < kFewestNodes) return;
  plan.wrong_clock = static_cast<std::uint32_t>(rng.below(shards.size()));
  plan.cluster.hears_clock_on_connect = rng.below(2) == 0;
  plan.max_ttl_ms = rng.between(1, 20'000);
  plan.history = false;
  if (rng.below(2) == 0 && !plan.regions)
    plan.cluster.core.scrub = {.bytes_per_s = 1'000'000, .pause_ms = rng.between(20, 500)};
}

void add_wrong_clock_actions(Plan& plan) {
  constexpr std::int64_t kHourMs = 3'600'000;
  constexpr std::array<std::int64_t, 4> kLargestErrorsMs{0, 30'000, 24 * kHourMs, 87'600 * kHourMs};
  std::erase_if(plan.actions, [](const Action& action) {
    return action.kind == Kind::kClockJump || action.kind == Kind::kClockDrift;
  });
  Rng rng = stream(plan.seed, "wrong clock actions");
  const auto add = [&](std::int64_t at_ms, Kind kind, std::int64_t amount = 0) {
    plan.actions.push_back(
        {.at_ms = at_ms, .kind = kind, .node = plan.wrong_clock.value(), .amount = amount});
  };
  // A plan that promises service in each region keeps its nodes running and connected.
  const bool restarts = rng.below(2) == 0 && !plan.only_link_fails;
  const bool isolates = rng.below(2) == 0 && !plan.only_link_fails;
  for (std::int64_t at = rng.between(0, 2'000); at < plan.chaos_ms; at += rng.between(200, 6'000)) {
    const std::int64_t largest_ms = kLargestErrorsMs.at(rng.below(kLargestErrorsMs.size()));
    add(at, Kind::kClockJump, rng.between(-largest_ms, largest_ms));
    if (rng.below(8) == 0) add(at, Kind::kClockDrift, rng.between(-200'000, 200'000));
    // The node is cut off just before or just after the jump.
    if (isolates && rng.below(2) == 0)
      add(std::max<std::int64_t>(0, at + rng.between(-500, 500)), Kind::kIsolate);
    if (restarts && rng.below(2) == 0) {
      const std::int64_t crash_at = at + rng.between(0, 1'000);
      add(crash_at, Kind::kCrash);
      add(crash_at + rng.between(1, 500), Kind::kStart);
    }
    if (isolates && rng.below(2) == 0) add(at + rng.between(500, 3'000), Kind::kHeal);
  }
  std::ranges::stable_sort(plan.actions, {}, &Action::at_ms);
}

}  // namespace kv::sim
