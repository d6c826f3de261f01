#include "jepsen-style-tests/simulation/judges/bank_judge.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/judges/patience.h"

namespace kv::sim {

void BankJudge::check_commit(std::size_t node, const storage::WriteBatch& batch) {
  if (changes_objects(batch)) commands_.bank()->on_objects_changed(node);
  // Writes of other buckets, those before the vote and deletes on a low disk may arrive in any order.
  if (plan_.keys > 0 || plan_.upgrades || log_.has_done(Kind::kLowDisk) ||
      plan_.bank->drill == BankPlan::Drill::kFullDisks)
    return;
  const Clock& clock = oracle_.clock_of(node, commands_.bank()->partition());
  if (std::ranges::any_of(clock.runs(), [](const Clock::Run& run) { return run.first > 1; }))
    log_.violate(Check::kClockCompact, absl::StrCat("n", node + 1, " has ", to_string(clock)));
}

// A replica that has lost its disk, or whose partition moves, may need nodes that are out of reach.
// So does one that has lost its power: it takes no Redis writes until it has caught up with a peer.
void BankJudge::check_served(const std::vector<std::size_t>& nodes) {
  const auto takes_writes = [this](std::size_t node) {
    return cluster_.nodes().is_up(node) &&
           cluster_.inspect().is_replica(node, commands_.bank()->partition()) &&
           !cluster_.inspect().is_catching_up(node, commands_.bank()->partition());
  };
  if (oracle_.lost_something() && std::ranges::none_of(nodes, takes_writes)) return;
  if (!oracle_.lost_a_disk() && !plan_.reforms && !plan_.bank->is_pinned)
    commands_.drills()->check_served(nodes);
}

void BankJudge::check_at_end() {
  cluster_.run_for(kReunitedMs);
  commands_.bank()->await_answers();
  std::vector<std::size_t> members;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.nodes().is_member(node)) members.push_back(node);
  commands_.drills()->check_served(members);
  log_.say([] { return "the drill begins"; });
  commands_.drills()->run_planned();
  for (std::int64_t ms = 0; !cluster_.inspect().is_quiet(); ms += kLookEveryMs) {
    if (ms > 4 * kRestWithinMs)
      return log_.violate(Check::kAtRest,
                          "no rest after the drill. " + cluster_.inspect().difference());
    cluster_.run_for(kLookEveryMs);
  }
  const BankPlan& bank = *plan_.bank;
  OrderPromises promises;
  promises.keeps_what_was_read = !oracle_.lost_something();
  promises.keeps_writes =
      bank.durability == Durability::kDisk ? !oracle_.lost_a_disk() : !oracle_.lost_something();
  // A node merges its unacknowledged commands if it cannot tell what the others had of them.
  const bool may_doubt = oracle_.lost_something() || log_.has_done(Kind::kLowDisk) ||
                         bank.drill == BankPlan::Drill::kFullDisks;
  promises.is_serial = !may_doubt && plan_.cluster.n == 3 && !plan_.regions && !plan_.reforms &&
                       std::ranges::count(bank.write_levels, Level::kOne) == 0;
  commands_.bank()->check_at_end(promises);
}

}  // namespace kv::sim
