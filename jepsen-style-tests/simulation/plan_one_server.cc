// Plans in which a Redis database must behave like one server: links keep the order of messages, as TCP does, and one node is down at a time.
#include <algorithm>

#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {
namespace {

ClusterOptions make_one_server_cluster(std::uint64_t seed) {
  Rng rng = stream(seed, "one server");
  ClusterOptions options;
  options.seed = seed;
  const std::uint64_t nodes = 3 + rng.below(3);
  options.shards.assign(nodes, static_cast<std::uint32_t>(1 + rng.below(2)));
  if (nodes == 5 && rng.below(2) == 0) options.n = 5;
  options.redis_layout = redis_layout_of(seed);
  if (options.redis_layout != BucketLayout::kSingle)
    options.shards.assign(nodes, 1);  // So that one request makes a node hand over everything.
  if (rng.below(3) == 0) options.max_turn_delay_us = rng.between(100, 5'000);
  CoreOptions& core = options.core;
  if (stream(seed, "voted format").below(4) != 0) options.voted_format = core.format = 2;
  if (rng.below(2) == 0) core.orders.leaves_at_once = 1 + rng.below(rng.below(2) == 0 ? 3 : 12);
  // So replicas lag, and catch up by many pages.
  if (rng.below(3) == 0) core.replication.max_in_flight_bytes = 500 + rng.below(5'000);
  if (rng.below(3) == 0) core.replication.page.bytes = 200 + rng.below(3'000);
  return options;
}

// One episode after another. Each returns when the next may begin.
class Episodes {
 public:
  explicit Episodes(Plan& plan) : plan_(plan), rng_(stream(plan.seed, "episodes")) {}

  void add_all() {
    if (rng_.below(3) == 0) set_clocks_apart();
    // As in all plans, a seed leaves some kinds out; pauses never.
    const std::uint64_t kinds = rng_.below(32) | 1U;
    for (at_ms_ = 1'200; at_ms_ < plan_.chaos_ms - 1'000;) {
      const std::uint64_t kind = rng_.below(5);
      if ((kinds >> kind & 1U) == 0) continue;
      if (kind == 0) pause();
      if (kind == 1) slow_link();
      if (kind == 2) restart(rng_.below(2) == 0, 1'000);
      if (kind == 3) return_and_failover();
      if (kind == 4) partition();
      at_ms_ += rng_.between(150, 700);
    }
    plan_.chaos_ms = std::max(plan_.chaos_ms, at_ms_);
  }

 private:
  std::uint32_t any_node() {
    return static_cast<std::uint32_t>(rng_.below(plan_.cluster.shards.size()));
  }

  void add(Kind kind, bool at_primary = false, std::int64_t amount = 0) {
    Action action{.at_ms = at_ms_, .kind = kind, .amount = amount, .at_primary = at_primary};
    action.node = any_node();
    action.other = any_node();
    // Most of the time no command is under way. So the fault comes `value` events after all clients have sent some.
    if (kind != Kind::kStartAll && rng_.below(4) != 0) {
      for (std::uint32_t client = 0; client < plan_.clients; ++client)
        plan_.actions.push_back({.at_ms = at_ms_,
                                 .node = any_node(),
                                 .client = client,
                                 .value = rng_.next(),
                                 .level = Level::kOne,
                                 .amount = rng_.between(1, 4)});
      action.value = rng_.below(30);
    }
    plan_.actions.push_back(action);
  }

  void set_clocks_apart() {
    plan_.clocks_apart_ms = 50;
    for (std::uint32_t node = 0; node < plan_.cluster.shards.size(); ++node)
      plan_.actions.push_back({.kind = Kind::kClockJump,
                               .node = node,
                               .amount = rng_.between(0, plan_.clocks_apart_ms)});
  }

  // Simulated peers do not give a paused node up, so a long pause is no partition here.
  void pause() {
    const std::int64_t ms = rng_.between(100, rng_.below(8) == 0 ? 2'500 : 500);
    add(Kind::kPause, rng_.below(2) == 0, ms);
    at_ms_ += rng_.between(0, ms);
  }

  void slow_link() {
    // Each draw has a statement of its own, because compilers evaluate arguments in different orders.
    const std::int64_t delay_ms = rng_.between(5, 200) | 1;  // odd: it keeps the order
    add(Kind::kSlowLink, rng_.below(3) != 0, delay_ms);
    at_ms_ += rng_.between(100, 600);
    const std::uint64_t meanwhile = rng_.below(3);
    if (meanwhile == 0) pause();
    if (meanwhile == 1) restart(true, 600);
    add(Kind::kHeal);
  }

  void restart(bool at_primary, std::int64_t longest_ms) {
    constexpr std::array kEnds{Kind::kStop,  Kind::kStop,      Kind::kStop, Kind::kCrash,
                               Kind::kCrash, Kind::kPowerLoss, Kind::kWipe};
    add(kEnds.at(rng_.below(kEnds.size())), at_primary);
    at_ms_ += rng_.between(1, longest_ms);
    add(Kind::kStartAll);
  }

  // The primary goes while a node that was away is still behind.
  void return_and_failover() {
    restart(false, 2'000);
    at_ms_ += rng_.between(50, 150);
    restart(true, 1'000);
  }

  void partition() {
    const bool at_primary = rng_.below(2) == 0;
    add(rng_.below(2) == 0 ? Kind::kIsolate : Kind::kCut, at_primary);
    at_ms_ += rng_.between(10, 1'200);
    add(Kind::kHeal);
    at_ms_ += kReunitedMs;
  }

  Plan& plan_;
  Rng rng_;
  std::int64_t at_ms_ = 0;
};

// An action is a pipeline of `amount` commands.
void add_pipelines(Plan& plan) {
  Rng rng = stream(plan.seed, "pipelines");
  const std::int64_t every_ms = rng.between(4, 30);
  const std::int64_t deepest = rng.between(1, 8);
  const std::uint64_t quorum_share = rng.below(3);  // of four connections
  std::uint64_t value = plan.seed << 20;
  for (std::int64_t at = 1'000; at < plan.chaos_ms; at += rng.between(0, 2 * every_ms))
    for (std::uint64_t together = 1 + rng.below(3); together > 0; --together)
      plan.actions.push_back(
          {.at_ms = at,
           .node = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size())),
           .client = static_cast<std::uint32_t>(rng.below(plan.clients)),
           .value = ++value,
           .level = rng.below(4) < quorum_share ? Level::kQuorum : Level::kOne,
           .amount = rng.between(1, deepest)});
}

// A third each: the first format, the latest, and a vote on it while clients write.
void choose_format(Plan& plan) {
  Rng rng = stream(plan.seed, "format");
  std::uint64_t choice = rng.below(3);
  // Slots need the latest format. In format 1, a sharded database stores no resets of counters.
  if (plan.cluster.redis_layout == BucketLayout::kSlots ||
      (plan.cluster.redis_layout == BucketLayout::kHashed && plan.cluster.voted_format < 2))
    choice = 1;
  if (choice == 1) plan.cluster.voted_format = plan.cluster.core.format = kLatestFormat;
  plan.upgrades = plan.cluster.core.votes = choice == 2;
  if (!plan.upgrades) return;
  for (std::int64_t at = rng.between(1'000, 6'000); at < plan.chaos_ms; at += 500)
    plan.actions.push_back(
        {.at_ms = at,
         .kind = Kind::kUpgrade,
         .node = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size())),
         .amount = 1'000});
}

}  // namespace

Plan make_one_server_plan(std::uint64_t seed) {
  Plan plan;
  plan.seed = seed;
  plan.cluster = make_one_server_cluster(seed);
  plan.clients = 5;
  plan.one_server = true;
  plan.chaos_ms = 8'000;
  Episodes(plan).add_all();
  add_pipelines(plan);
  choose_format(plan);
  std::stable_sort(plan.actions.begin(), plan.actions.end(),
                   [](const Action& a, const Action& b) { return a.at_ms < b.at_ms; });
  return plan;
}

}  // namespace kv::sim
