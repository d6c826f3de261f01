// Makes bank plans, in which failovers and catch-up meet commands that write several keys.
#include <algorithm>
#include <array>
#include <vector>

#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kBankOpensAtMs = 2'000;  // By then the nodes of all regions have met.

template <typename Items>
auto one_of(Rng& rng, const Items& items) {
  return items[rng.below(items.size())];
}

// Each region gets one to three replicas, and there are at most seven.
void place_bank_in_regions(Plan& plan, Rng& rng) {
  constexpr std::array kRegionNames{"eu", "us", "ap"};
  ClusterOptions& options = plan.cluster;
  const std::uint64_t regions = 2 + rng.below(2);
  for (std::uint64_t region = 0; region < regions; ++region)
    options.regions.resize(std::min<std::size_t>(7, options.regions.size() + 1 + rng.below(3)),
                           kRegionNames.at(region));
  options.shards.assign(options.regions.size(), 1);
  options.n = static_cast<std::uint32_t>(options.regions.size());
  options.region_delay_us = 1000 * rng.between(40, 75);
  plan.regions = true;
  plan.only_link_fails = rng.below(3) == 0;
  plan.bank->is_pinned = !plan.only_link_fails && rng.below(4) == 0;
  plan.bank->write_levels = {Level::kLocal, Level::kLocal, Level::kQuorum};
}

// Of five consecutive seeds, two meet the conditions for rollbacks, and two have regions.
void shape_bank(Plan& plan) {
  Rng rng = stream(plan.seed, "bank shape");
  ClusterOptions& options = plan.cluster;
  BankPlan& bank = plan.bank.emplace();
  options.seed = plan.seed;
  options.partitions = 1;
  options.redis_layout = redis_layout_of(plan.seed);
  options.kept_changes = 0;
  options.heartbeat_interval_ms = 1'000;
  const std::uint64_t layout = plan.seed % 5;
  if (layout >= 3) {
    place_bank_in_regions(plan, rng);
  } else {
    options.n = layout < 2 ? 3 : one_of(rng, std::array{2U, 3U, 3U, 3U, 4U, 5U});
    plan.reforms = layout == 2 && rng.below(3) == 0;
    options.members = plan.reforms ? options.n : 0;
    options.shards.assign(options.n + (plan.reforms || rng.below(4) == 0 ? 1 : 0), 1);
    bank.write_levels.assign(3, Level::kQuorum);
  }
  if (rng.below(4) == 0) bank.write_levels.push_back(Level::kAll);
  if (layout >= 2) bank.write_levels.resize(bank.write_levels.size() + rng.below(5), Level::kOne);
  if (rng.below(5) == 0) bank.durability = Durability::kDisk;
  bank.audits_every_commit = rng.below(3) != 0;
  bank.drill = rng.below(3) == 0   ? BankPlan::Drill::kCatchUp
               : rng.below(4) == 0 ? BankPlan::Drill::kFullDisks
                                   : BankPlan::Drill::kNone;
  plan.keys = rng.below(3) == 0 ? 4 : 0;
  plan.upgrades = !plan.reforms && rng.below(5) == 0;
  options.voted_format = options.core.format = plan.upgrades ? kOrderFormat - 1 : kLatestFormat;
  options.core.votes = plan.upgrades || plan.reforms || bank.is_pinned;
}

void choose_bank_limits(Plan& plan) {
  Rng rng = stream(plan.seed, "bank limits");
  CoreOptions& core = plan.cluster.core;
  ReplicationOptions& replication = core.replication;
  if (!plan.regions && rng.below(3) == 0) plan.cluster.max_turn_delay_us = rng.between(100, 3'000);
  if (rng.below(2) == 0) core.key_cache_bytes = std::size_t{8192} << rng.below(10);
  if (rng.below(6) == 0) core.max_log_entries = 20 + rng.below(200);
  if (rng.below(2) == 0) replication.overdue_ms = rng.between(600, 3'000);
  if (rng.below(2) == 0) replication.page.bytes = 500 + rng.below(3'000);
  if (rng.below(2) == 0) replication.page.dots = 16 + rng.below(64);
  if (!plan.only_link_fails && rng.below(3) == 0)
    replication.max_in_flight_bytes = 4'000 + rng.below(20'000);
  if (rng.below(2) == 0) replication.max_waiting_bytes = std::size_t{2'000} << rng.below(7);
  if (!plan.only_link_fails && rng.below(3) == 0) replication.max_command_bytes = 10'000;
}

// Adds episodes of faults one after another, and the commands that are sent meanwhile.
class BankPlanner {
 public:
  explicit BankPlanner(Plan& plan) : plan_(plan), rng_(stream(plan.seed, "bank plan")) {}

  void add_all() {
    choose_uses();
    const std::vector<Episode> episodes = choose_episodes();
    load(300);
    if (plan_.bank->is_pinned) add(Kind::kPin, any_node(), 2'000);
    if (plan_.upgrades) {
      if (rng_.below(2) == 0) (this->*one_of(rng_, episodes))();
      mend();
      for (int attempt = 0; attempt < 3; ++attempt) {
        load(rng_.between(100, 900));
        add(Kind::kUpgrade, any_node(), 2'000);
      }
    }
    for (std::uint64_t left = 3 + rng_.below(3); left > 0; --left) {
      if (plan_.reforms) change_members();
      (this->*one_of(rng_, episodes))();
      if (rng_.below(4) == 0) continue;  // The next fault comes on top of this one.
      mend();
      // Often the next fault interrupts the recovery.
      load(rng_.between(0, rng_.below(3) == 0 ? 40 + plan_.cluster.region_delay_us / 200 : 1'500));
    }
    plan_.chaos_ms = at_ms_;
  }

 private:
  using Episode = void (BankPlanner::*)();

  void choose_uses() {
    if (rng_.below(3) == 0) {
      uses_.insert(uses_.end(), 2, BankUse::kJournalTransfer);
      uses_.push_back(BankUse::kJournalAudit);
    }
    for (const BankUse use : {BankUse::kClaim, BankUse::kRotation, BankUse::kLimiter})
      uses_.insert(uses_.end(), rng_.below(use == BankUse::kClaim ? 5 : 2), use);
    has_large_transfers_ = rng_.below(4) == 0;
  }

  std::vector<Episode> choose_episodes() {
    std::vector<Episode> episodes;
    if (plan_.regions) episodes.assign(2, &BankPlanner::break_far_link);
    if (plan_.only_link_fails) return episodes;
    if (plan_.regions) episodes.push_back(&BankPlanner::kill_region);
    if (plan_.bank->durability == Durability::kDisk) ends_.push_back(Kind::kPowerLoss);
    if (!plan_.upgrades && rng_.below(8) == 0)
      for (const Kind loss : {Kind::kPowerLoss, Kind::kWipe}) ends_.push_back(loss);
    episodes.push_back(rng_.below(2) == 0 ? &BankPlanner::freeze : &BankPlanner::kill);
    for (const Episode episode :
         {&BankPlanner::freeze, &BankPlanner::kill, &BankPlanner::kill_in_catch_up,
          &BankPlanner::partition, &BankPlanner::disturb_link, &BankPlanner::storm})
      if (rng_.below(2) == 0) episodes.push_back(episode);
    if (rng_.below(4) == 0) episodes.insert(episodes.end(), 2, &BankPlanner::fill_disks);
    return episodes;
  }

  std::uint32_t nodes() const { return static_cast<std::uint32_t>(plan_.cluster.shards.size()); }
  std::uint32_t any_node() { return static_cast<std::uint32_t>(rng_.below(nodes())); }

  // ---- Commands ----

  void add_command() {
    Action action{.at_ms = at_ms_, .node = any_node(), .value = plan_.actions.size() + 1};
    action.level = one_of(rng_, plan_.bank->write_levels);
    action.amount = rng_.between(300, 5'000);
    action.is_bank = plan_.keys == 0 || rng_.below(5) != 0;
    if (action.is_bank) {
      BankUse use = one_of(rng_, uses_);
      if (use == BankUse::kTransfer && has_large_transfers_ && rng_.below(6) == 0)
        use = BankUse::kLargeTransfer;
      if (use == BankUse::kAudit || use == BankUse::kJournalAudit) action.kind = Kind::kGet;
      action.key = static_cast<std::uint32_t>(use);
      action.value = rng_.next();
    } else {
      action.kind = one_of(rng_, std::array{Kind::kPut, Kind::kPut, Kind::kGet, Kind::kDelete});
      action.key = static_cast<std::uint32_t>(rng_.below(plan_.keys));
    }
    if ((action.kind == Kind::kGet || !action.is_bank) && rng_.below(2) == 0)
      action.level = Level::kOne;
    plan_.actions.push_back(action);
  }

  void load(std::int64_t ms, std::int64_t every_ms = 40) {
    const std::int64_t until_ms = at_ms_ + ms;
    for (; at_ms_ < until_ms; at_ms_ += rng_.between(0, 2 * every_ms)) add_command();
    at_ms_ = until_ms;
  }

  // ---- Faults ----

  Action& add(Kind kind, std::uint32_t node = 0, std::int64_t amount = 0) {
    return plan_.actions.emplace_back(
        Action{.at_ms = at_ms_, .kind = kind, .node = node, .amount = amount});
  }

  // Adds a fault that comes while commands are in progress, mostly at the primary near `node`.
  Action& strike(Kind kind, std::uint32_t node, std::int64_t amount = 0) {
    for (std::uint64_t left = 2 + rng_.below(6); left > 0; --left) {
      add_command();
      plan_.actions.back().at_primary = rng_.below(2) == 0;
    }
    Action& action = add(kind, node, amount);
    action.other = any_node();
    action.value = rng_.below(60);
    action.at_primary = rng_.below(4) != 0;
    return action;
  }

  void mend() {
    add(Kind::kHeal);
    if (plan_.only_link_fails) return;
    add(Kind::kDiskWell);
    add(Kind::kStartAll);
  }

  void change_members() {
    for (int step = 0; step < 2; ++step) {  // The first makes a plan, and the second commits it.
      const std::int64_t choice = rng_.between(0, 1'000'000);
      add(Kind::kReform, any_node(), choice);
      load(rng_.between(20, 200));
    }
  }

  // Mostly blocks or slows a primary's outgoing links, so that its last commands before the next
  // fault reach only some of its peers, or none. Returns a node of its region.
  std::uint32_t hold_back_primary(Kind kind) {
    constexpr std::int64_t kDelayMs = 41;  // A slow link with an odd delay keeps its order.
    const std::uint32_t node = any_node();
    if (rng_.below(3) == 0) return node;
    for (std::uint32_t peer = 0; peer < nodes(); ++peer) {
      if (rng_.below(8) == 0) continue;
      Action& fault = add(kind, node, kDelayMs);
      fault.other = peer;
      fault.at_primary = true;
    }
    const std::size_t first = plan_.actions.size();
    load(rng_.between(30, 70), 5);
    for (std::size_t i = first; i < plan_.actions.size(); i += 2) {
      plan_.actions[i].node = node;
      plan_.actions[i].at_primary = true;
    }
    return node;
  }

  // The peers give a paused node up. Some pauses are too short for the node to notice them.
  void freeze() {
    const std::int64_t timeout_ms = rng_.between(50, 1'000);
    const std::int64_t rest_ms = rng_.between(200, 2'000);
    const Action pause =
        strike(Kind::kPause, hold_back_primary(Kind::kSlowLink), timeout_ms + rest_ms);
    load(timeout_ms, 80);
    add(Kind::kGiveUp, pause.node, rest_ms + rng_.between(0, 50)).at_primary = pause.at_primary;
    load(rest_ms - 10);
    load(70, 8);
  }

  void kill() {
    const std::uint32_t node =
        hold_back_primary(rng_.below(2) == 0 ? Kind::kOneWay : Kind::kSlowLink);
    strike(one_of(rng_, ends_), node, 1);
    load(20, 10);
    add(Kind::kHeal);
    load(rng_.between(0, 1'500));
  }

  // A node that was away dies again while it catches up, or the node that supplies it does.
  void kill_in_catch_up() {
    const std::uint32_t node = any_node();
    add(Kind::kIsolate, node);
    load(rng_.between(300, 1'200), 20);
    add(Kind::kHeal);
    if (rng_.below(3) != 0) {
      add(Kind::kCrashInCommit, node, rng_.between(1, 4));
    } else {
      load(rng_.between(5, 30));
      strike(Kind::kCrash, node);
    }
    load(rng_.between(100, 800));
  }

  void partition() {
    const std::int64_t ms = rng_.between(100, 2'000);
    const Kind kind = one_of(rng_, std::array{Kind::kIsolate, Kind::kCut, Kind::kGiveUp});
    strike(kind, hold_back_primary(Kind::kSlowLink), ms);
    load(ms);
  }

  // Each failover is interrupted by the next, which slow disks and links make more likely.
  void storm() {
    for (std::uint64_t left = 4 + rng_.below(10); left > 0; --left) {
      const Kind kind =
          one_of(rng_, std::array{Kind::kGiveUp, Kind::kGiveUp, Kind::kIsolate, Kind::kCut,
                                  Kind::kPause, Kind::kCrash, Kind::kCrashAll, Kind::kCommitErrors,
                                  Kind::kSlowDisk, Kind::kSlowLink});
      const std::int64_t ms = rng_.between(5, 150);
      strike(kind, any_node(), ms);
      load(rng_.between(1, rng_.below(3) == 0 ? 400 : 40), 25);
      if (rng_.below(2) == 0) add(Kind::kHeal);
      if (rng_.below(3) != 0) add(Kind::kStartAll);
      load(rng_.between(0, 60), 25);
    }
  }

  void disturb_link() {
    const Kind kind = one_of(
        rng_, std::array{Kind::kSlowLink, Kind::kLossy, Kind::kReplay, Kind::kClog, Kind::kOneWay});
    const std::int64_t amount = rng_.between(5, 300);
    strike(kind, any_node(), amount);
    load(rng_.between(100, 800), 20);
    if (rng_.below(2) == 0) partition();
  }

  void fill_disks() {
    for (std::uint64_t left = 1 + rng_.below(nodes() + 1); left > 0; --left) {
      const std::int64_t full_ms = rng_.below(3) == 0 ? rng_.between(1, 1'000) : 0;
      const bool at_primary = rng_.below(3) == 0;
      strike(Kind::kLowDisk, any_node(), full_ms).at_primary = at_primary;
      load(rng_.between(20, 400));
    }
  }

  void add_between_regions(Kind kind, std::uint32_t node, std::int64_t amount = 0) {
    std::uint32_t other = any_node();
    while (plan_.cluster.regions[other] == plan_.cluster.regions[node]) other = any_node();
    strike(kind, node, amount).other = other;
  }

  // The link may flap afterwards.
  void break_far_link() {
    const std::uint32_t node = any_node();
    const Kind kind = one_of(rng_, std::array{Kind::kCutRegions, Kind::kCutRegions,
                                              Kind::kSilenceRegions, Kind::kNarrow});
    add_between_regions(kind, node, std::int64_t{8'000} << rng_.below(4));
    load(rng_.between(200, 2'000));
    for (std::uint64_t flaps = rng_.below(3); flaps > 0; --flaps) {
      add(Kind::kHeal);
      load(rng_.between(50, 600));
      add_between_regions(Kind::kCutRegions, node);
      load(rng_.between(20, 200));
    }
  }

  // A region dies while another one catches up with it.
  void kill_region() {
    const std::uint32_t node = any_node();
    add_between_regions(Kind::kCutRegions, node);
    load(rng_.between(300, 1'500));
    add(Kind::kHeal);
    if (rng_.below(3) == 0) add(Kind::kKillRelay);
    load(rng_.between(0, 600));
    for (std::uint32_t each = 0; each < nodes(); ++each)
      if (plan_.cluster.regions[each] == plan_.cluster.regions[node]) add(Kind::kCrash, each);
    load(rng_.between(200, 1'000));
  }

  Plan& plan_;
  Rng rng_;
  // A use that is listed twice is twice as frequent.
  std::vector<BankUse> uses_{BankUse::kTransfer, BankUse::kTransfer, BankUse::kAudit,
                             BankUse::kAudit};
  // The ways in which a process may end.
  std::vector<Kind> ends_{Kind::kCrash, Kind::kCrash, Kind::kCrashInCommit, Kind::kStop};
  bool has_large_transfers_ = false;
  std::int64_t at_ms_ = kBankOpensAtMs;
};

}  // namespace

Plan make_bank_plan(std::uint64_t seed) {
  Plan plan;
  plan.seed = seed;
  shape_bank(plan);
  choose_bank_limits(plan);
  BankPlanner(plan).add_all();
  return plan;
}

}  // namespace kv::sim
