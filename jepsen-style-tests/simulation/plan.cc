#include "jepsen-style-tests/simulation/plan.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "jepsen-style-tests/simulation/sequential/run_sequential.h"
#include "proto/shared/policies.h"

namespace kv::sim {
namespace {

constexpr std::array<std::string_view, kKinds> kNames{"put",
                                                      "delete",
                                                      "get",
                                                      "scan",
                                                      "cut",
                                                      "isolate",
                                                      "halves",
                                                      "one-way",
                                                      "clog",
                                                      "unclog",
                                                      "slow-link",
                                                      "lossy",
                                                      "replay",
                                                      "flap",
                                                      "swizzle",
                                                      "heal",
                                                      "crash",
                                                      "crash-all",
                                                      "stop",
                                                      "pause",
                                                      "start",
                                                      "start-dies",
                                                      "start-all",
                                                      "power-loss",
                                                      "power-loss-all",
                                                      "wipe",
                                                      "backup",
                                                      "restore",
                                                      "roll-back",
                                                      "swap",
                                                      "copy",
                                                      "slow-disk",
                                                      "read-errors",
                                                      "commit-errors",
                                                      "sync-errors",
                                                      "disk-full",
                                                      "disk-well",
                                                      "rot",
                                                      "clock-jump",
                                                      "clock-drift",
                                                      "reform",
                                                      "upgrade",
                                                      "cut-regions",
                                                      "silence-regions",
                                                      "narrow",
                                                      "kill-relay",
                                                      "give-up",
                                                      "crash-in-commit",
                                                      "low-disk",
                                                      "pin"};

std::size_t index(Kind kind) { return static_cast<std::size_t>(kind); }

constexpr std::int64_t kYearMs = 365LL * 24 * 3600 * 1000;

ClusterOptions make_cluster(Rng& rng, std::uint64_t seed) {
  ClusterOptions options;
  options.seed = seed;
  options.shards.assign(1 + rng.below(7), 1);
  if (options.shards.size() < 3 && rng.below(2) == 0) options.shards.assign(3, 1);
  for (std::uint32_t& shards : options.shards)
    shards = static_cast<std::uint32_t>(1 + rng.below(2));
  const std::uint64_t most = std::min<std::uint64_t>(options.shards.size(), 5);
  options.n = static_cast<std::uint32_t>(rng.below(2) == 0 ? std::min<std::uint64_t>(most, 3)
                                                           : 1 + rng.below(most));
  Rng buckets = stream(seed, "bucket replicas");
  if (buckets.below(3) == 0)
    options.bucket_n = {static_cast<std::uint32_t>(1 + buckets.below(most)),
                        static_cast<std::uint32_t>(1 + buckets.below(most))};
  options.partitions = 1U << rng.below(rng.below(4) == 0 ? 7 : 4);
  options.max_turn_delay_us = rng.between(1, rng.below(4) == 0 ? 5'000 : 200);
  options.max_sync_us = rng.between(1, rng.below(4) == 0 ? 200'000 : 5'000);
  options.heartbeat_interval_ms = stream(seed, "heartbeats").between(50, 1000);
  CoreOptions& core = options.core;
  core.max_clock_skew_ms = rng.between(1, 1000);
  core.sync_interval_ms = rng.between(1, 300);
  core.spare_read_after_ms = rng.between(1, 200);
  core.max_pending = 1 + rng.below(rng.below(3) == 0 ? 8 : 1000);
  if (Rng log = stream(seed, "dot log"); log.below(2) == 0)
    core.max_log_entries = 1 + log.below(40);
  if (Rng journal = stream(seed, "journal"); journal.below(8) != 0)
    core.max_journal_rows = 1 + journal.below(40);
  if (Rng cache = stream(seed, "object cache"); cache.below(2) == 0)
    core.key_cache_bytes = std::size_t{8192} << cache.below(8);
  if (seed % 1000 > 500 && seed % 17 == 10)  // some, so that all others keep their meaning
    core.read_window_bytes = 1 + stream(seed, "read window").below(100);
  core.replication.has_groups = stream(seed, "groups").below(3) != 0;
  core.format = stream(seed, "format").below(3) != 0 ? newest_format_of(seed) : 1;
  if (stream(seed, "voted format").below(4) != 0) options.voted_format = core.format;
  if (Rng large = stream(seed, "large keys"); large.below(2) == 0)
    core.orders.leaves_at_once = 1 + large.below(3);
  if (Rng waiting = stream(seed, "waiting commands"); waiting.below(2) == 0)
    core.replication.max_waiting_bytes = std::size_t{200} << waiting.below(10);
  core.replication.probe_interval_ms = rng.between(50, 2000);
  core.replication.overdue_ms = rng.between(50, 3000);
  core.replication.max_in_flight_bytes = 200 + rng.below(rng.below(2) == 0 ? 1000 : 1'000'000);
  core.replication.max_sessions_per_peer = 1 + rng.below(4);
  core.replication.page.bytes = 1 + rng.below(rng.below(2) == 0 ? 300 : 100'000);
  core.replication.page.dots = 1 + rng.below(rng.below(2) == 0 ? 8 : 4096);
  return options;
}

Weights make_weights(Rng& rng) {
  Weights weights{};
  for (std::size_t kind = kFirstFault; kind < kKinds; ++kind)
    if (kind != index(Kind::kRot) && kind < index(Kind::kReform) && rng.below(2) == 0)
      weights[kind] = static_cast<std::uint32_t>(1 + rng.below(4));
  // What mends is always possible, or the rest of the plan would meet a dead cluster.
  for (const Kind mends : {Kind::kHeal, Kind::kStartAll, Kind::kDiskWell, Kind::kUnclog})
    weights[index(mends)] = static_cast<std::uint32_t>(2 + rng.below(6));
  weights[index(Kind::kPut)] = static_cast<std::uint32_t>(20 + rng.below(60));
  weights[index(Kind::kDelete)] = static_cast<std::uint32_t>(rng.below(3) * 10);
  weights[index(Kind::kGet)] = static_cast<std::uint32_t>(rng.below(3) * 20);
  weights[index(Kind::kScan)] = static_cast<std::uint32_t>(rng.below(2) * 3);
  return weights;
}

// What names of keys begin with: their bucket, which has the name of its policy. Of lww, it is the default one.
std::vector<std::string> make_prefixes() {
  std::vector<std::string> prefixes;
  for (const PolicyEntry& policy : kPolicies) {
    // As max and register; and what Redis clients do is another kind of plan. Strict keys have clients of their own.
    if (policy.kind == PolicyKind::kMin || policy.kind == PolicyKind::kFlag ||
        policy.kind == PolicyKind::kRedis || policy.kind == PolicyKind::kStrict)
      continue;
    prefixes.push_back(
        policy.kind == PolicyKind::kLww ? "" : absl::StrCat(std::string(policy.name), ":"));
    if (policy.kind == PolicyKind::kCounter)
      prefixes.emplace_back("catalog:");  // here, so that seeds keep their meaning
  }
  prefixes.insert(prefixes.end(), {"few:", "many:"});
  return prefixes;
}

// A quarter of the seeds have lww alone.
std::vector<std::string> make_policies(std::uint64_t seed) {
  static const std::vector<std::string> kPrefixes = make_prefixes();
  Rng rng = stream(seed, "policies");
  if (rng.below(4) == 0) return {""};
  std::vector<std::string> policies(rng.below(3) == 0 ? 1 : 1 + rng.below(4));
  for (std::string& policy : policies) policy = kPrefixes[rng.below(kPrefixes.size())];
  return policies;
}

std::size_t choose(Rng& rng, const Weights& weights, std::size_t from, std::size_t to) {
  std::uint64_t total = 0;
  for (std::size_t kind = from; kind < to; ++kind) total += weights[kind];
  std::uint64_t left = rng.below(total);
  for (std::size_t kind = from; kind < to; ++kind) {
    if (left < weights[kind]) return kind;
    left -= weights[kind];
  }
  return from;
}

Action make_operation(Rng& rng, const Plan& plan, const Weights& weights, std::int64_t at_ms,
                      std::uint64_t value) {
  Action action;
  action.at_ms = at_ms;
  action.kind = static_cast<Kind>(choose(rng, weights, 0, kFirstFault));
  action.node = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size()));
  action.client = static_cast<std::uint32_t>(rng.below(plan.clients));
  action.key = static_cast<std::uint32_t>(rng.below(plan.keys));
  action.value = value;
  action.level = static_cast<Level>(1 + rng.below(3));
  action.durability = rng.below(4) == 0 ? Durability::kDisk : Durability::kOs;
  const std::uint64_t token = rng.below(12);
  action.token = token < 4    ? TokenUse::kLastRead
                 : token == 4 ? TokenUse::kOfOtherKey
                              : TokenUse::kNone;
  action.amount = rng.between(1, rng.below(3) == 0 ? 50 : 2000);
  return action;
}

std::int64_t make_amount(Rng& rng, Kind kind) {
  switch (kind) {
    case Kind::kSlowLink:
      return rng.between(1, 2000);
    case Kind::kLossy:
    case Kind::kReplay:
      return rng.between(1, 400);
    case Kind::kStartDies:
      return rng.between(1, 2);
    case Kind::kFlap:
    case Kind::kSwizzle:
      return rng.between(1, 150);
    case Kind::kSlowDisk:
      return rng.between(10, 2000);
    case Kind::kPause:
      return rng.between(10, 10'000);
    case Kind::kDiskFull:
      return rng.between(0, 20'000);
    case Kind::kClockJump:
      return rng.below(6) == 0 ? (rng.below(2) == 0 ? -10 : 10) * kYearMs
                               : rng.between(-3000, 3000);
    case Kind::kClockDrift:
      return rng.between(-200'000, 200'000);
    default:
      return 0;
  }
}

Action make_fault(Rng& rng, const Plan& plan, const Weights& weights, std::int64_t at_ms) {
  Action action;
  action.at_ms = at_ms;
  action.kind = static_cast<Kind>(choose(rng, weights, kFirstFault, kKinds));
  const std::uint64_t nodes = plan.cluster.shards.size();
  action.node = static_cast<std::uint32_t>(rng.below(nodes));
  action.other = action.kind == Kind::kHalves || action.kind == Kind::kSwizzle
                     ? static_cast<std::uint32_t>(rng.below(1ULL << nodes))
                     : static_cast<std::uint32_t>(rng.below(nodes));
  action.amount = make_amount(rng, action.kind);
  return action;
}

Action make_rot(Rng& rng, const Plan& plan, std::int64_t at_ms) {
  Action action;
  action.at_ms = at_ms;
  action.kind = Kind::kRot;
  action.node = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size()));
  action.amount = rng.between(0, 1'000);
  return action;
}

// Every few seconds an operator plans a change, and somebody commits it a moment later: TopologyChanges chooses which. Often another one
// does something else in the same moment, at another node.
void add_reforms(Plan& plan) {
  Rng rng = stream(plan.seed, "reform");
  Rng other = stream(plan.seed, "two operators");
  const std::int64_t every_ms = rng.between(300, 4'000);
  for (std::int64_t at = rng.between(0, 2'000); at < plan.chaos_ms;) {
    Action action;
    action.kind = Kind::kReform;
    action.amount = rng.between(0, 1'000'000);
    const std::uint64_t tries = 1 + rng.below(3);  // the plan, and who commits it
    for (std::uint64_t i = 0; i < tries; ++i) {
      action.at_ms = at + rng.between(0, 300) + static_cast<std::int64_t>(i) * 200;
      action.node = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size()));
      plan.actions.push_back(action);
      if (other.below(2) == 0) continue;
      Action second = action;
      second.at_ms += other.between(0, 4);
      second.amount = other.between(0, 1'000'000);
      second.node = static_cast<std::uint32_t>(other.below(plan.cluster.shards.size()));
      plan.actions.push_back(second);
    }
    at += rng.between(every_ms / 2, 2 * every_ms);
  }
  std::stable_sort(plan.actions.begin(), plan.actions.end(),
                   [](const Action& a, const Action& b) { return a.at_ms < b.at_ms; });
}

// The vote needs every member, so all is mended for it. Often something breaks while it is under way.
void add_upgrades(Plan& plan) {
  constexpr std::array kFaults{Kind::kCrash,   Kind::kPowerLoss, Kind::kPowerLossAll, Kind::kWipe,
                               Kind::kIsolate, Kind::kCut,       Kind::kClog,         Kind::kPause};
  Rng rng = stream(plan.seed, "upgrade");
  const auto add = [&](std::int64_t at_ms, Kind kind) {
    Action action{.at_ms = at_ms, .kind = kind, .amount = rng.between(1, 2'000)};
    action.node = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size()));
    action.other = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size()));
    plan.actions.push_back(action);
  };
  for (std::uint64_t tries = 1 + rng.below(4); tries > 0; --tries) {
    std::int64_t at = rng.between(0, plan.chaos_ms - 1'000);
    for (const Kind mends : {Kind::kHeal, Kind::kDiskWell, Kind::kStartAll}) add(at, mends);
    at += rng.between(20, 300);
    add(at, Kind::kUpgrade);
    for (std::uint64_t faults = rng.below(3); faults > 0; --faults) {
      at += rng.between(0, 5 + plan.cluster.max_sync_us / 500);
      add(at, kFaults.at(rng.below(kFaults.size())));
    }
  }
  std::stable_sort(plan.actions.begin(), plan.actions.end(),
                   [](const Action& a, const Action& b) { return a.at_ms < b.at_ms; });
}

// Some nodes are no members yet.
void add_spares(ClusterOptions& options) {
  Rng rng = stream(options.seed, "spares");
  options.members = options.shards.size();
  for (std::uint64_t more = 1 + rng.below(3); more > 0 && options.shards.size() < 9; --more)
    options.shards.push_back(static_cast<std::uint32_t>(1 + rng.below(2)));
}

// Operations and faults come from generators of their own: leaving one kind out leaves the others as they are.
void fill(Plan& plan, const Weights& weights, std::int64_t operation_ms, std::int64_t fault_ms) {
  Rng operations = stream(plan.seed, "workload");
  Rng faults = stream(plan.seed, "faults");
  std::uint64_t value = 0;
  const std::int64_t expected = plan.chaos_ms / operation_ms + plan.chaos_ms / fault_ms;
  plan.actions.reserve(static_cast<std::size_t>(expected + expected / 8 + 100));
  for (std::int64_t at = 0; at < plan.chaos_ms; at += operations.between(0, 2 * operation_ms))
    plan.actions.push_back(make_operation(operations, plan, weights, at, ++value));
  for (std::int64_t at = 0; at < plan.chaos_ms; at += faults.between(0, 2 * fault_ms))
    plan.actions.push_back(make_fault(faults, plan, weights, at));
  // Where logs are cut what a damaged replica alone has may be beyond reach for good, as it is with a single replica.
  if (Rng rot = stream(plan.seed, "rot");
      rot.below(2) == 0 && plan.cluster.core.max_log_entries == CoreOptions{}.max_log_entries)
    for (std::int64_t at = 0; at < plan.chaos_ms; at += rot.between(200, 5'000))
      plan.actions.push_back(make_rot(rot, plan, at));
  std::stable_sort(plan.actions.begin(), plan.actions.end(),
                   [](const Action& a, const Action& b) { return a.at_ms < b.at_ms; });
}

// Counters that nobody deletes, in logs that are not cut: what they show in the end is known exactly.
void count_only(Plan& plan) {
  plan.policies = {"counter:"};
  plan.cluster.core.max_log_entries = CoreOptions{}.max_log_entries;
  for (Action& action : plan.actions)
    if (action.kind == Kind::kDelete) action.kind = Kind::kPut;
}

// In about half of the seeds, those whose history is judged aside, a share of the writes has request ids, and is sent again,
// whatever came of the first attempt, at any node: soon or late, more than once, or while the first is under way. In a third of
// those the window is short.
void add_requests(Plan& plan) {
  Rng rng = stream(plan.seed, "requests");
  if (plan.history || rng.below(4) == 0) return;
  RequestLimits& limits = plan.cluster.core.requests;
  if (rng.below(3) == 0) limits.window_ms = rng.between(200, 10'000);
  if (rng.below(4) == 0) limits.most = 1 + rng.below(20);
  if (Rng filters = stream(plan.seed, "request filters"); filters.below(2) == 0)
    limits.filter_bytes = std::size_t{1} << filters.below(13);
  if (rng.below(3) == 0) count_only(plan);
  const std::int64_t late_ms = rng.below(2) == 0 ? 3'000 : plan.chaos_ms;
  std::vector<Action> again;
  for (Action& action : plan.actions) {
    const bool writes = action.kind == Kind::kPut || action.kind == Kind::kDelete;
    if (!writes || action.token == TokenUse::kOfOtherKey || rng.below(3) == 0) continue;
    action.request = action.value;
    for (std::uint64_t attempts = rng.below(3); attempts > 0; --attempts) {
      Action attempt = action;
      attempt.at_ms += rng.between(0, rng.below(3) == 0 ? 5 : late_ms);
      attempt.node = static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size()));
      attempt.level = static_cast<Level>(1 + rng.below(3));
      attempt.durability = rng.below(4) == 0 ? Durability::kDisk : Durability::kOs;
      if (attempt.at_ms < plan.chaos_ms) again.push_back(attempt);
    }
  }
  plan.actions.insert(plan.actions.end(), again.begin(), again.end());
  std::stable_sort(plan.actions.begin(), plan.actions.end(),
                   [](const Action& a, const Action& b) { return a.at_ms < b.at_ms; });
}

// Two of three operations make way for those on a few strict keys, several of which come at the same time, at different nodes.
void add_strict(Plan& plan) {
  Rng rng = stream(plan.seed, "strict");
  plan.strict_keys = static_cast<std::uint32_t>(1 + rng.below(3));
  plan.cluster.core.recovers_votes = true;
  plan.cluster.core.requests.window_ms = rng.below(2) == 0 ? 10'000 : rng.between(200, 2'000);
  const auto any_node = [&] {
    return static_cast<std::uint32_t>(rng.below(plan.cluster.shards.size()));
  };
  const std::uint64_t reads = 1 + rng.below(8);  // of ten
  // In half of the seeds, every write has a request id, and the ids are archived soon.
  const bool names_all = plan.seed % 1000 > 500;
  if (names_all) {
    plan.cluster.core.requests.window_ms = 10'000;
    plan.cluster.core.requests.archive_batch = 1 + stream(plan.seed, "archive").below(3);
  }
  std::vector<Action> actions;
  for (const Action& planned : plan.actions) {
    const bool stays = index(planned.kind) >= kFirstFault || planned.value % 3 == 0;
    if (stays) actions.push_back(planned);
    if (stays || planned.value % 3 == 1) continue;
    Action action{.at_ms = planned.at_ms, .amount = planned.amount, .is_strict = true};
    action.key = static_cast<std::uint32_t>(rng.below(plan.strict_keys));
    for (std::uint64_t together = 1 + rng.below(3); together > 0; --together) {
      action.kind = rng.below(10) < reads ? Kind::kGet
                    : rng.below(4) == 0   ? Kind::kDelete
                                          : Kind::kPut;
      action.node = any_node();
      action.value = 1 + actions.size();
      action.request =
          action.kind != Kind::kGet && (rng.below(8) == 0 || names_all) ? action.value : 0;
      actions.push_back(action);
      if (action.request == 0) continue;
      Action& again = actions.emplace_back(action);
      again.at_ms += rng.between(0, rng.below(2) == 0 ? 5 : 2'000);
      again.node = any_node();
    }
  }
  std::stable_sort(actions.begin(), actions.end(),
                   [](const Action& a, const Action& b) { return a.at_ms < b.at_ms; });
  plan.actions = std::move(actions);
}

std::string describe_bank(const BankPlan& bank) {
  std::string text = "a bank with writes at";
  for (const Level level : std::set(bank.write_levels.begin(), bank.write_levels.end()))
    absl::StrAppend(&text, " ", to_string(level));
  return absl::StrCat(text, bank.durability == Durability::kDisk ? " on disk" : "",
                      bank.is_pinned ? ", pinned, " : ", ");
}

}  // namespace

std::string_view to_string(Kind kind) { return kNames[index(kind)]; }

std::string to_string(const Action& action) {
  std::string out = absl::StrCat(std::string(action.is_touch ? "touch" : to_string(action.kind)),
                                 " n", action.node + 1);
  if (index(action.kind) >= kFirstFault)
    return absl::StrCat(out, " other ", action.other, " amount ", action.amount);
  absl::StrAppend(&out, " client ", action.client, " k", action.key, " ", to_string(action.level),
                  action.durability == Durability::kDisk ? " disk" : "", " within ", action.amount,
                  " ms");
  if (action.kind == Kind::kPut && !action.is_touch) absl::StrAppend(&out, " v", action.value);
  if (action.ttl_ms > 0) absl::StrAppend(&out, " for ", action.ttl_ms, " ms");
  if (action.is_strict) out += " (strict)";
  if (action.request > 0) absl::StrAppend(&out, " as request ", action.request);
  if (action.token == TokenUse::kLastRead) out += " with the token last read";
  if (action.token == TokenUse::kOfOtherKey) out += " with a token of another key";
  return out;
}

// A new workload takes a range of seeds, so that all others keep their meaning.
std::string_view workload_of(std::uint64_t seed) {
  const auto is_within = [seed](std::uint64_t from, std::uint64_t to) {
    return seed % 1000 >= from && seed % 1000 < to;
  };
  if (seed % 100 == 98 || is_within(650, 700)) return "one-server";
  if (is_within(300, 340)) return "merge-table";
  if (is_within(440, 460)) return "purposes";
  if (is_within(700, 730)) return "sequential";
  if (is_within(415, 435)) return "sequential-4";
  if (is_within(220, 245)) return "lifetimes";
  if (is_within(610, 650) || is_within(964, 970)) return "wrong-clock";
  if (is_within(550, 590) || is_within(740, 790)) return "bank";
  return seed % 100 >= 92 && seed % 100 < 98 ? "redis" : "key-value";
}

// The ranges avoid the seeds that kept_seeds.txt and planted_seeds.txt name.
BucketLayout redis_layout_of(std::uint64_t seed) {
  if (workload_of(seed) == "redis")
    return seed % 100 >= 95 ? BucketLayout::kSingle : BucketLayout::kHashed;
  constexpr std::array<std::pair<std::uint64_t, std::uint64_t>, 6> kSharded{
      {{324, 328}, {329, 333}, {454, 460}, {682, 691}, {693, 700}, {770, 788}}};
  const bool is_sharded = std::ranges::any_of(kSharded, [seed](const auto& range) {
    return seed % 1000 >= range.first && seed % 1000 < range.second;
  });
  if (!is_sharded) return BucketLayout::kSingle;
  return seed % 2 == 0 ? BucketLayout::kHashed : BucketLayout::kSlots;
}

std::uint32_t newest_format_of(std::uint64_t seed) {
  constexpr std::array kFormats{kLatestFormat, kLatestFormat - 1, kOrderFormat - 1, kLatestFormat};
  return kFormats.at(seed / 1000 % kFormats.size());
}

Plan make_plan(std::uint64_t seed) {
  const std::string_view workload = workload_of(seed);
  if (workload == "one-server") return make_one_server_plan(seed);
  if (workload == "merge-table" || workload == "purposes") return make_regions_redis_plan(seed);
  if (workload == "lifetimes") return make_lifetimes_plan(seed);
  if (workload == "sequential" || workload == "sequential-4") return make_sequential_plan(seed);
  if (workload == "bank") return make_bank_plan(seed);
  Rng rng = stream(seed, "shape");
  Plan plan;
  plan.seed = seed;
  plan.cluster = make_cluster(rng, seed);
  plan.reforms = seed % 1000 / 100 == 8;  // some, so that all others keep their meaning
  const bool has_strict = seed % 5 == 4;
  plan.reforms |= has_strict && seed % 20 == 19 && workload != "wrong-clock";
  plan.cluster.topology_has_regions = seed % 1000 / 10 != 98;
  plan.regions = (seed % 1000 >= 910 && seed % 1000 < 970) || !plan.cluster.topology_has_regions;
  if (plan.reforms) add_spares(plan.cluster);
  plan.clients = static_cast<std::uint32_t>(1 + rng.below(5));
  plan.keys = static_cast<std::uint32_t>(1 + rng.below(rng.below(3) == 0 ? 60 : 12));
  plan.chaos_ms = rng.between(2'000, 40'000);
  plan.policies = make_policies(seed);
  Rng ttl = stream(seed, "ttl");
  plan.custom_expires = seed % 1000 / 20 == 23;  // some, so that all others keep their meaning
  if (plan.custom_expires) plan.policies.front() = "custom:";
  if (ttl.below(3) == 0 || plan.custom_expires) plan.max_ttl_ms = ttl.between(1, 20'000);
  plan.sessions = stream(seed, "sessions").below(3) == 0;
  Rng watch = stream(seed, "watch");
  plan.watchers = watch.below(3) == 0;
  plan.cluster.kept_changes = !plan.watchers ? 0 : watch.below(2) == 0 ? 1 + watch.below(60) : 2000;
  // What is logged and cut in one commit the model of what watchers are told of does not see.
  if (plan.watchers) plan.cluster.core.max_log_entries = CoreOptions{}.max_log_entries;
  plan.history = plan.max_ttl_ms == 0 && stream(seed, "history").below(2) == 0;
  Rng repair = stream(seed, "repair");
  plan.cluster.core.repair_bytes_per_s = repair.below(3) == 0 ? repair.between(1, 200) : 1 << 20;
  Rng scrub = stream(seed, "scrub");
  if (scrub.below(3) == 0)
    plan.cluster.core.scrub = {.bytes_per_s = scrub.between(1'000, 1'000'000),
                               .range_bytes = 1 + scrub.below(scrub.below(2) == 0 ? 300 : 100'000),
                               .pause_ms = scrub.between(20, 500),
                               .reply_timeout_ms = scrub.between(50, 3000)};
  Rng maintenance = stream(seed, "maintenance");
  if (maintenance.below(2) == 0)
    plan.cluster.core.maintenance_interval_ms = maintenance.between(20, 1000);
  Rng remembered = stream(seed, "remembered");
  if (remembered.below(2) == 0) plan.cluster.core.max_remembered = 64 + remembered.below(500);
  const Weights weights = make_weights(rng);
  plan.redis = workload == "redis";
  if (plan.redis) {
    plan.cluster.redis_layout = redis_layout_of(seed);
    if (Rng grace = stream(seed, "grace"); grace.below(2) == 0)
      plan.cluster.core.expiry_grace_ms = grace.between(1, 3000);
    plan.policies = {""};
    plan.max_ttl_ms = 0;
    plan.sessions = plan.history = false;
  }
  if (plan.regions) shape_regions(plan);
  if (workload == "wrong-clock") shape_wrong_clock(plan);
  // Drawn one after the other: compilers differ in which argument they evaluate first.
  const std::int64_t fault_ms = rng.between(50, 2000);
  const std::int64_t operation_ms = rng.between(2, 40);
  fill(plan, weights, operation_ms, fault_ms);
  if (plan.reforms) add_reforms(plan);
  plan.upgrades =
      plan.cluster.voted_format < kLatestFormat && (plan.reforms || plan.redis || seed % 20 == 3);
  plan.cluster.core.votes = plan.reforms || plan.upgrades;
  if (plan.upgrades) add_upgrades(plan);
  if (!plan.redis) add_requests(plan);
  if (has_strict) add_strict(plan);
  if (plan.regions) add_region_actions(plan);
  if (plan.wrong_clock.has_value()) add_wrong_clock_actions(plan);
  return plan;
}

std::string describe(const Plan& plan) {
  const ClusterOptions& c = plan.cluster;
  if (plan.sequential)
    return absl::StrCat("seed ", plan.seed, ": ", c.shards.size(), " nodes, N=", c.n, ", ",
                        c.partitions, " partitions, clocks up to ", plan.clocks_apart_ms,
                        " ms apart, one sequential client ",
                        plan.sessions ? "in a session at ONE" : "at QUORUM and ALL");
  const ReplicationOptions& r = c.core.replication;
  return absl::StrCat(
      "seed ", plan.seed, ": ", c.shards.size(), " nodes, N=", c.n, ", ", c.partitions,
      " partitions, ", plan.keys, " keys (", absl::StrJoin(plan.policies, " "), "), ", plan.clients,
      plan.sessions ? " clients with sessions, " : " clients, ",
      plan.watchers ? absl::StrCat("watchers of ", c.kept_changes, " commits, ") : "",
      plan.history ? "their history judged, " : "", plan.redis ? "of Redis, " : "",
      c.redis_layout == BucketLayout::kSingle ? "all keys in one partition, " : "",
      c.redis_layout == BucketLayout::kSlots ? "hash slots, " : "",
      plan.bank.has_value() ? describe_bank(*plan.bank) : "", "format ", c.voted_format, ", ",
      plan.lifetimes ? "touches and windows, " : "",
      plan.one_server ? "judged as one server, " : "",
      plan.regions_redis ? "judged by the merge table, " : "",
      plan.strict_keys > 0 ? absl::StrCat(plan.strict_keys, " strict keys, ") : "",
      plan.regions ? absl::StrCat("in ", absl::StrJoin(c.regions, " "), ", ",
                                  c.region_delay_us / 500, " ms apart, ")
                   : "",
      c.topology_has_regions ? "" : "regions come by a plan, ",
      plan.wrong_clock.has_value()
          ? absl::StrCat("only the clock of n", *plan.wrong_clock + 1, " is wrong, ")
          : "",
      plan.only_link_fails ? "only the link fails, " : "",
      plan.outage_ms > 0 ? absl::StrCat("cut for ", plan.outage_ms / 1000, " s, ") : "",
      plan.upgrades ? "a vote on the format, " : "",
      plan.reforms ? absl::StrCat(c.members, " members at first, ") : "", plan.chaos_ms,
      " ms of chaos; skew limit ", c.core.max_clock_skew_ms, " ms, sync interval ",
      c.core.sync_interval_ms, " ms, at most ", c.core.max_pending, " pending, ",
      c.core.max_log_entries, " log entries, window ", r.max_in_flight_bytes, " B, ",
      r.max_waiting_bytes, " B may wait, pages ", r.page.bytes, " B and ", r.page.dots,
      " dots, overdue ", r.overdue_ms, " ms, probes ", r.probe_interval_ms, " ms, repairs ",
      c.core.repair_bytes_per_s, " B/s, ", c.core.max_remembered,
      " forwards remembered, requests known for ", c.core.requests.window_ms, " ms, at most ",
      c.core.requests.most,
      c.core.scrub.bytes_per_s == 0
          ? ""
          : absl::StrCat(", scrub of ", c.core.scrub.bytes_per_s, " B/s, ranges of ",
                         c.core.scrub.range_bytes, " B every ", c.core.scrub.pause_ms, " ms"));
}

}  // namespace kv::sim
