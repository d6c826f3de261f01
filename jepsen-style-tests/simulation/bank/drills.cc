#include "jepsen-style-tests/simulation/bank/drills.h"

#include <algorithm>
#include <array>
#include <map>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kCatchUpWithinMs = 60'000;
// The slowest link and the smallest pages of any plan outpace one command in this time.
constexpr std::int64_t kLightLoadEveryMs = 150;

}  // namespace

std::size_t Drills::any_replica() {
  const auto& replicas = cluster_.ring().replicas(clients_.partition());
  return replicas[rng_.below(replicas.size())].value;
}

Level Drills::any_write_level() {
  return plan_.bank->write_levels[rng_.below(plan_.bank->write_levels.size())];
}

void Drills::load_for(std::int64_t ms, std::int64_t every_ms) {
  constexpr std::array kUses{BankUse::kTransfer, BankUse::kLimiter, BankUse::kLimiter,
                             BankUse::kRotation, BankUse::kAudit};
  for (; ms > 0; ms -= every_ms) {
    clients_.start({.node = static_cast<std::uint32_t>(any_replica()),
                    .key = static_cast<std::uint32_t>(kUses.at(rng_.below(kUses.size()))),
                    .value = rng_.next(),
                    .level = any_write_level(),
                    .amount = 2'000});
    cluster_.run_for(std::min(ms, every_ms));
  }
}

// A link that dropped messages unnoticed may have left a primary unaware of its successor. It learns
// of that from its first command above ONE, whose outcome is then unknown.
void Drills::expect_written(std::size_t node, const redis::Args& args, Level level) {
  RedisReply reply = clients_.ask(node, args, level);
  if (is_unknown(reply)) reply = clients_.ask(node, args, level);
  if (reply.is_error())
    violate_(Check::kLiveness,
             absl::StrCat(args[0], " at ", to_string(level), " at n", node + 1, ": ", reply.text));
}

void Drills::check_served(const std::vector<std::size_t>& nodes) {
  struct Count {
    std::size_t all = 0;
    std::size_t reached = 0;
    bool is_majority() const { return 2 * reached > all; }
  };
  Count total;
  std::map<std::string, Count> regions;
  for (const NodeIndex replica : cluster_.ring().replicas(clients_.partition())) {
    for (Count* count : {&total, &regions[cluster_.regions().site(replica.value)]}) {
      ++count->all;
      count->reached += static_cast<std::size_t>(std::ranges::count(nodes, replica.value));
    }
  }
  const auto& pins = cluster_.ring().topology().pins;
  for (const std::size_t node : nodes) {
    const Count& home =
        regions[pins.empty() ? cluster_.regions().site(node) : pins.begin()->second.region];
    const Level level = any_write_level();
    // A majority of all replicas includes the majority of some region, which stands in unless pinned.
    const bool has_enough = level == Level::kOne     ? home.reached > 0
                            : level == Level::kLocal ? home.is_majority()
                            : level == Level::kAll
                                ? total.reached == total.all
                                : total.is_majority() && (pins.empty() || home.is_majority());
    if (!has_enough) continue;
    expect_written(node, {"INCR", "served"}, level);
  }
}

void Drills::run_planned() {
  if (!clients_.is_judging()) return;
  if (plan_.bank->drill == BankPlan::Drill::kCatchUp) catch_up();
  if (plan_.bank->drill == BankPlan::Drill::kFullDisks) fill_disks();
  clients_.await_answers();
}

void Drills::set_cut(std::size_t side, bool is_cut) {
  if (!is_cut) return cluster_.network().heal_all();
  plan_.regions ? cluster_.network().isolate_region(cluster_.regions().site(side))
                : cluster_.network().isolate(side);
}

void Drills::catch_up() {
  const std::int64_t round_trip_ms = plan_.cluster.region_delay_us / 500;
  const std::size_t side = any_replica();
  clients_.expect_local_service(plan_.regions);
  set_cut(side, true);
  load_for(rng_.between(500, 2'000), 20);

  const Clock backlog = clients_.all_writes();
  const std::int64_t up_ms = 100 + round_trip_ms * rng_.between(5, 10);
  Instant limit = after_ms(cluster_.now(), kCatchUpWithinMs);
  while (!clients_.all_replicas_have(backlog) && cluster_.now() < limit) {
    set_cut(side, true);
    load_for(rng_.between(30, 300), kLightLoadEveryMs);
    set_cut(side, false);
    load_for(up_ms, kLightLoadEveryMs);
  }
  if (!clients_.all_replicas_have(backlog))
    violate_(Check::kCatchesUp,
             absl::StrCat("the link to n", side + 1, " is up for ", up_ms,
                          " ms at a time, and a replica still lacks some of ", to_string(backlog)));
  set_cut(side, false);

  constexpr int kRoundsInStep = 4;
  int in_step = 0;
  for (limit = after_ms(cluster_.now(), kCatchUpWithinMs);
       in_step < kRoundsInStep && cluster_.now() < limit;) {
    const Clock recent = clients_.all_writes();
    load_for(round_trip_ms + 50, kLightLoadEveryMs / 2);
    in_step = clients_.all_replicas_have(recent) ? in_step + 1 : 0;
  }
  if (in_step < kRoundsInStep)
    violate_(Check::kCatchesUp, "on a steady link, writes keep taking more than a round trip");
  clients_.expect_local_service(false);
}

void Drills::fill_disks() {
  const std::vector<NodeIndex> replicas = cluster_.ring().replicas(clients_.partition());
  const auto expect_success = [this](NodeIndex node, const redis::Args& args, Level level) {
    if (const RedisReply reply = clients_.ask(node.value, args, level);
        reply.is_error() || reply.is_null() || reply == RedisReply::of(0))
      violate_(
          Check::kFullDiskServes,
          absl::StrCat(args[0], " ", args[1], " at ", to_string(level), " at n", node.value + 1,
                       ": ", reply.is_error() ? reply.text : "the key is missing"));
  };
  const auto spare_key = [](NodeIndex node) { return absl::StrCat("spare", node.value + 1); };
  for (const NodeIndex node : replicas)
    expect_written(node.value, {"SET", spare_key(node), "x"}, Level::kAll);
  const std::size_t first = rng_.below(replicas.size());
  for (std::size_t i = 0; i < replicas.size(); ++i) {
    cluster_.nodes().set_low_disk(replicas[(first + i) % replicas.size()].value, kLowDiskError);
    load_for(rng_.between(0, 200), 20);
  }
  clients_.await_answers();
  cluster_.run_for(1'000);
  for (const NodeIndex node : replicas) {
    expect_success(node, {"GET", spare_key(node)}, any_write_level());
    expect_success(node, {"DEL", spare_key(node)}, any_write_level());
  }
  for (const NodeIndex node : replicas) cluster_.nodes().set_low_disk(node.value, "");
}

}  // namespace kv::sim
