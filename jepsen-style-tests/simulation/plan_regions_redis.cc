// Plans in which Redis clients of two or three regions use the same keys all the time. Links keep the
// order of messages, as TCP does. Regions are cut off, and one node at a time crashes.
#include <algorithm>

#include "jepsen-style-tests/simulation/judges/region_uses.h"
#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {
namespace {

ClusterOptions make_regional_cluster(std::uint64_t seed) {
  constexpr std::array kRegionNames{"eu", "us", "ap"};
  Rng rng = stream(seed, "regions of redis");
  ClusterOptions options;
  options.seed = seed;
  const std::uint64_t regions = 2 + rng.below(2);
  const std::uint64_t in_each = regions == 2 ? 2 + rng.below(2) : 2;
  for (std::uint64_t node = 0; node < regions * in_each; ++node)
    options.regions.emplace_back(kRegionNames.at(node / in_each));
  options.shards.assign(options.regions.size(), 1);
  options.n = static_cast<std::uint32_t>(options.regions.size());
  options.partitions = 1;
  options.region_delay_us = 1000 * rng.between(25, 75);  // a round trip takes twice that
  options.redis_layout = redis_layout_of(seed);
  options.voted_format = options.core.format =
      workload_of(seed) == "purposes" ? kLatestFormat : newest_format_of(seed);
  options.core.run_script = run_named_script;
  if (rng.below(3) == 0) options.core.orders.leaves_at_once = 1 + rng.below(12);
  if (rng.below(2) == 0) options.core.key_cache_bytes = std::size_t{8192} << rng.below(10);
  return options;
}

class RegionalPlanner {
 public:
  explicit RegionalPlanner(Plan& plan) : plan_(plan), rng_(stream(plan.seed, "regional plan")) {}

  void add_all() {
    choose_uses();
    if (rng_.below(3) == 0) set_clocks_apart();
    use_keys(rng_.between(2'000, 4'000));
    for (std::uint64_t episodes = rng_.below(3); episodes > 0; --episodes) {
      rng_.below(3) == 0 ? crash() : cut();
      use_keys(rng_.between(2'500, 4'000));
    }
    plan_.chaos_ms = at_ms_;
  }

 private:
  std::uint32_t any_node() {
    return static_cast<std::uint32_t>(rng_.below(plan_.cluster.shards.size()));
  }

  // Few, so that each key has many writes in flight. Consecutive seeds go through all.
  void choose_uses() {
    if (workload_of(plan_.seed) == "purposes") return choose_purposes();
    if (plan_.seed % 1000 >= 336)
      return uses_.push_back(static_cast<std::uint32_t>(Use::kTimedFields));
    constexpr auto kUses = static_cast<std::uint32_t>(Use::kCount);
    constexpr auto kFlush = static_cast<std::uint32_t>(Use::kFlush);
    const auto first = static_cast<std::uint32_t>(plan_.seed % kUses);
    flushes_ = first == kFlush;
    if (flushes_) plan_.cluster.core.orders.leaves_at_once = 1 + rng_.below(12);
    if (!flushes_) uses_.push_back(first);
    while (uses_.size() < 3)
      if (const auto use = static_cast<std::uint32_t>(rng_.below(flushes_ ? kFlush : kUses));
          use != kFlush)
        uses_.push_back(use);
  }

  void choose_purposes() {
    const std::array<std::vector<Use>, 5> mixes{
        {{Use::kRateLimiter},
         {Use::kSessionStore},
         {Use::kHighScores, Use::kRecentEntries},
         {Use::kFloatNumber, Use::kFloatHash, Use::kFloatScores},
         {Use::kSessionStore, Use::kRateLimiter}}};
    for (const Use use : mixes.at(plan_.seed % mixes.size()))
      uses_.push_back(static_cast<std::uint32_t>(use));
  }

  void set_clocks_apart() {
    plan_.clocks_apart_ms = 20;
    for (std::uint32_t node = 0; node < plan_.cluster.shards.size(); ++node)
      plan_.actions.push_back({.kind = Kind::kClockJump,
                               .node = node,
                               .amount = rng_.between(0, plan_.clocks_apart_ms)});
  }

  void use_keys(std::int64_t ms, std::int64_t every_ms = 8) {
    const std::int64_t until_ms = at_ms_ + ms;
    for (; at_ms_ < until_ms; at_ms_ += rng_.between(0, 2 * every_ms)) {
      const bool flushes = flushes_ && rng_.below(80) == 0;
      const std::uint32_t use = uses_[rng_.below(uses_.size())];
      plan_.actions.push_back({.at_ms = at_ms_,
                               .node = any_node(),
                               .key = flushes ? static_cast<std::uint32_t>(Use::kFlush) : use,
                               .value = rng_.next(),
                               .level = Level::kOne});
    }
  }

  void add(Kind kind, std::uint32_t node = 0, std::uint32_t other = 0) {
    plan_.actions.push_back({.at_ms = at_ms_, .kind = kind, .node = node, .other = other});
  }

  // Often just after a write there, which is then on its way.
  void crash() {
    const std::uint32_t node = any_node();
    use_keys(2, 1);
    add(Kind::kCrash, node);
    use_keys(rng_.between(50, 1'500));
    add(Kind::kStartAll);
  }

  // One region from all others, or from one of two.
  void cut() {
    const std::vector<std::string>& regions = plan_.cluster.regions;
    const std::uint32_t node = any_node();
    const std::string& other = regions[any_node()];
    std::uint32_t side = 0;
    for (std::uint32_t a = 0; a < regions.size(); ++a) {
      if (regions[a] != regions[node]) continue;
      side |= 1U << a;
      for (std::uint32_t b = 0; b < regions.size(); ++b)
        if (regions[b] == other && other != regions[node]) add(Kind::kCut, a, b);
    }
    if (other == regions[node] || rng_.below(2) == 0) add(Kind::kHalves, node, side);
    use_keys(rng_.between(100, 1'500));
    if (rng_.below(3) == 0) crash();
    if (rng_.below(2) == 0) {
      use_keys(rng_.between(60'000, 180'000), 1'500);
      use_keys(500);
    }
    add(Kind::kHeal);
  }

  Plan& plan_;
  Rng rng_;
  std::vector<std::uint32_t> uses_;
  bool flushes_ = false;
  std::int64_t at_ms_ = 1'500;
};

}  // namespace

Plan make_regions_redis_plan(std::uint64_t seed) {
  Plan plan;
  plan.seed = seed;
  plan.cluster = make_regional_cluster(seed);
  plan.regions_redis = true;
  plan.keys = 0;
  RegionalPlanner(plan).add_all();
  return plan;
}

}  // namespace kv::sim
