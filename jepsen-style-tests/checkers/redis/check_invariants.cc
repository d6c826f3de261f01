#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "jepsen-style-tests/checkers/checkers.h"
#include "jepsen-style-tests/checkers/redis/invariants.h"

namespace kv::check {
namespace {

using history::Level;
using history::Operation;

// A loss does not count if the replicas became equal again before the keys were first used.
bool may_have_lost_writes(const history::History& history, const KeyOperations& key) {
  std::int64_t first_us = INT64_MAX;
  for (const Operation* op : key.operations) first_us = std::min(first_us, op->start_us);
  std::int64_t equal_us = 0;
  for (const history::Rest& rest : history.rests)
    if (rest.converged && rest.at_us <= first_us) equal_us = rest.at_us;
  return !history.disk_losses.empty() && history.disk_losses.back().at_us >= equal_us;
}

// Whether the cluster rolls back what a deposed primary never got acknowledged. Databases may share a partition, so a write at ONE to any
// of them can prevent that.
bool rolls_back(const history::History& history) {
  const history::Setup& setup = history.setup;
  const auto changes_members = [](const std::string& nemesis) {
    return nemesis == "members" || nemesis == "two-operators";
  };
  const auto writes_at_one = [](const Operation& op) {
    return is_write(op) && op.level == Level::kOne;
  };
  return setup.replicas == 3 && setup.regions.empty() &&
         std::none_of(setup.nemeses.begin(), setup.nemeses.end(), changes_members) &&
         std::none_of(history.operations.begin(), history.operations.end(), writes_at_one);
}

// Before disk format 3, replicas catch up key by key. A client that reads at ONE has chosen not to
// wait for other replicas, and one at ONE or LOCAL not to wait for other regions, so it may see a
// part of a command that is still arriving. The releases that are being replaced answer in this
// way, and docs/promises.md promises whole commands only from the vote on format 3. A client that
// needs them earlier uses QUORUM, which is always judged.
bool may_see_partial_upgrade(const history::History& history, const Operation& op) {
  const bool is_exposed = history.setup.regions.empty()
                              ? !is_write(op) && op.level == Level::kOne
                              : op.level == Level::kOne || op.level == Level::kLocal;
  return is_exposed && std::ranges::any_of(history.faults, [&op](const history::Fault& fault) {
           return fault.name == history::kUpgradeToWholeCommands && op.start_us <= fault.end_us;
         });
}

// In a regional database only LOCAL says which region executes a command.
void check_claims_by_region(const history::Setup& setup, const KeyOperations& key,
                            Verdict& verdict) {
  std::map<std::string, std::vector<const Operation*>> by_region;
  for (const Operation* op : key.operations) {
    if (!is_regional(setup, *op))
      by_region[""].push_back(op);
    else if (op->level == Level::kLocal)
      by_region[region_of(setup, op->node)].push_back(op);
  }
  for (const auto& [region, claims] : by_region) check_claims(claims, verdict);
}

}  // namespace

void check_invariants(const history::History& history, const std::vector<KeyOperations>& keys,
                      Verdict& verdict) {
  const bool never_merges = rolls_back(history);
  const auto may_see_parts = [&history](const Operation& op) {
    return may_see_partial_upgrade(history, op);
  };
  for (const KeyOperations& key : keys) {
    if (key.policy != "bank" && key.policy != "claims") continue;
    const bool keeps_writes = !may_have_lost_writes(history, key);
    if (key.policy == "bank")
      check_bank(key.operations,
                 {.keeps_writes = keeps_writes,
                  .is_serial = keeps_writes && never_merges,
                  .may_see_parts = may_see_parts},
                 verdict);
    else if (keeps_writes)
      check_claims_by_region(history.setup, key, verdict);
  }
}

}  // namespace kv::check
