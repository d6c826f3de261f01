#include <absl/strings/str_cat.h>

#include <algorithm>
#include <set>
#include <unordered_map>

#include "jepsen-style-tests/checkers/checkers.h"

namespace kv::check {

using history::Kind;
using history::Operation;
using history::Outcome;

namespace {

// Returns how many running peers the node exchanges heartbeats with.
std::size_t count_peers(const history::History& history, const history::Condition& condition,
                        const std::string& node) {
  return static_cast<std::size_t>(
      std::ranges::count_if(history.setup.nodes, [&](const std::string& peer) {
        return peer != node && !condition.out.contains(peer) &&
               !condition.cuts.contains({node, peer}) && !condition.cuts.contains({peer, node});
      }));
}

// Updates the nodes that may not know two right clocks, for a condition that lasts so long.
void follow_unsure(const history::History& history, const history::Condition& condition,
                   std::int64_t lasts_us, bool are_several_wrong, std::set<std::string>& unsure) {
  constexpr std::int64_t kUntilHeardUs = 1'000'000;
  for (const std::string& node : history.setup.nodes) {
    const std::size_t peers = count_peers(history, condition, node);
    const bool may_restart = condition.out.contains(node) && !condition.paused.contains(node);
    // It remembers a wrong clock, which would side with its own if that went wrong next.
    const bool has_lost_wrong_clock =
        are_several_wrong &&
        std::ranges::any_of(condition.clocks_off, [&](const std::string& peer) {
          return condition.cuts.contains({node, peer}) || condition.cuts.contains({peer, node});
        });
    if (may_restart || has_lost_wrong_clock)
      unsure.insert(node);
    else if (peers >= 2 && lasts_us >= kUntilHeardUs && !condition.out.contains(node))
      unsure.erase(node);
  }
}

bool overlaps(const std::vector<std::pair<std::int64_t, std::int64_t>>& spells,
              std::int64_t from_us, std::int64_t to_us) {
  return std::ranges::any_of(
      spells, [&](const auto& spell) { return spell.first <= to_us && from_us <= spell.second; });
}

}  // namespace

ClocksOff::ClocksOff(const history::History& history) {
  constexpr std::int64_t kUntilNoticedUs = 2'000'000;
  std::set<std::string> ever_wrong;
  for (const history::Condition& condition : history.conditions)
    ever_wrong.insert(condition.clocks_off.begin(), condition.clocks_off.end());
  std::set<std::string> unsure;
  for (std::size_t i = 0; i < history.conditions.size(); ++i) {
    const history::Condition& condition = history.conditions[i];
    const std::int64_t until_us =
        i + 1 < history.conditions.size() ? history.conditions[i + 1].at_us : INT64_MAX / 2;
    const bool is_some_unsure = !unsure.empty();
    follow_unsure(history, condition, until_us - condition.at_us, ever_wrong.size() > 1, unsure);
    if (condition.clocks_off.empty()) continue;
    spells_.emplace_back(condition.at_us, until_us + kUntilNoticedUs);
    if (history.setup.nodes.size() < 3 || condition.clocks_off.size() > 1 ||
        !condition.late_ms.empty() || is_some_unsure)
      uncorrected_.push_back(spells_.back());
  }
}

bool ClocksOff::between(std::int64_t from_us, std::int64_t to_us) const {
  return overlaps(spells_, from_us, to_us);
}

bool ClocksOff::is_uncorrected_between(std::int64_t from_us, std::int64_t to_us) const {
  return overlaps(uncorrected_, from_us, to_us);
}

void check_expiry(const history::History& history, const KeyOperations& key, const Rules& rules,
                  Verdict& verdict) {
  std::unordered_map<std::string_view, const Operation*> expiring;  // puts, by value
  for (const Operation* op : key.operations)
    if (op->kind == Kind::kPut && op->ttl_us > 0) expiring.emplace(op->value, op);
  if (expiring.empty()) return;
  const ClocksOff clocks_off(history);
  for (const Operation* read : key.operations) {
    if (is_write(*read) || read->outcome != Outcome::kOk) continue;
    for (const std::string& value : read->values) {
      const auto found = expiring.find(value);
      if (found == expiring.end()) continue;
      const Operation& write = *found->second;
      // Its time counts from when a node took it: by the answer, or by nobody knows when.
      if (write.outcome != Outcome::kOk) continue;
      const std::int64_t gone_us = write.end_us + write.ttl_us;
      if (read->start_us <= gone_us + clocks_off.tolerance_us(write, rules) ||
          clocks_off.is_uncorrected_between(write.start_us, read->end_us))
        continue;
      verdict.add(Demand::kExpired,
                  absl::StrCat("a value is shown ", (read->start_us - gone_us) / 1000,
                               " ms after it has expired"),
                  {&write, read});
    }
  }
}

}  // namespace kv::check
