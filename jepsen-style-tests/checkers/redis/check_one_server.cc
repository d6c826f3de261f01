#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "jepsen-style-tests/checkers/checkers.h"
#include "jepsen-style-tests/checkers/redis/one_order.h"

namespace kv::check {
namespace {

using history::Operation;
using history::Outcome;

// While a clock is wrong: more than the nemesis `clocks-apart` makes it.
constexpr std::int64_t kClocksApartMs = 250;

// A time in which the cluster need not be like one server, nor afterwards for the keys that were in use.
struct Excuse {
  std::int64_t from_us = 0;
  std::int64_t to_us = 0;
};

// Whether what happens to the node matters to the clients of `region`; empty: of all regions.
bool matters(const history::Setup& setup, const std::string& node, const std::string& region) {
  return region.empty() || region_of(setup, node) == region;
}

bool is_partitioned(const history::Setup& setup, const history::Condition& condition,
                    const Rules& rules, const std::string& region) {
  const auto is_between_nodes = [&](const std::pair<std::string, std::string>& link) {
    if (!matters(setup, link.first, region) || !matters(setup, link.second, region)) return false;
    return std::count(setup.places.begin(), setup.places.end(), link.first) +
               std::count(setup.places.begin(), setup.places.end(), link.second) ==
           0;
  };
  const auto is_given_up = [&](const auto& late) {
    return is_between_nodes(late.first) && 2 * 1000 * late.second >= rules.given_up_us;
  };
  return std::any_of(condition.cuts.begin(), condition.cuts.end(), is_between_nodes) ||
         std::any_of(condition.broken.begin(), condition.broken.end(), is_between_nodes) ||
         std::any_of(condition.late_ms.begin(), condition.late_ms.end(), is_given_up);
}

std::vector<Excuse> excuses_in(const history::History& history, const Rules& rules,
                               const std::string& region) {
  constexpr std::int64_t kNoEndUs = INT64_MAX / 2;
  std::vector<Excuse> all;
  const auto was_silent = [&](std::int64_t from_us, std::int64_t to_us) {
    if (to_us - from_us >= rules.given_up_us) all.push_back({from_us, to_us + rules.grace_us});
  };
  std::map<std::string, std::int64_t> paused_since;
  for (std::size_t i = 0; i < history.conditions.size(); ++i) {
    const history::Condition& condition = history.conditions[i];
    const bool is_last = i + 1 == history.conditions.size();
    const std::int64_t end_us = is_last ? kNoEndUs : history.conditions[i + 1].at_us;
    if (condition.may_crash) all.push_back({condition.at_us, end_us});
    if (is_partitioned(history.setup, condition, rules, region))
      all.push_back({condition.at_us, end_us + rules.grace_us});
    std::erase_if(paused_since,
                  [&](const auto& since) { return !condition.paused.contains(since.first); });
    for (const std::string& node : condition.paused)
      if (matters(history.setup, node, region))
        was_silent(paused_since.try_emplace(node, condition.at_us).first->second, end_us);
  }
  for (const history::Stall& stall : history.stalls) was_silent(stall.start_us, stall.end_us);
  return all;
}

// "GET k", or a transaction or script: "MULTI: GET k, DEL k".
Asked asked_by(const Operation& op) {
  Asked asked{.answer = op.values.empty() ? "" : op.values[0],
              .is_known = op.outcome == Outcome::kOk,
              .start_us = op.start_us,
              .end_us = op.end_us,
              .connection = op.session};
  const std::vector<std::string> parts = absl::StrSplit(op.value, ": ");
  for (const absl::string_view command : absl::StrSplit(parts.back(), ", "))
    asked.commands.push_back(absl::StrSplit(command, ' '));
  return asked;
}

// By their starts. Those of a pipeline have the same, and are in its order. A FLUSHDB is about these keys too, whoever sent it.
std::vector<Asked> asked_in(const KeyOperations& key, const std::vector<const Operation*>& flushes,
                            std::int64_t begin_us) {
  std::vector<Asked> all;
  for (const Operation* op : key.operations)
    if (op->outcome != Outcome::kNotApplied) all.push_back(asked_by(*op));
  for (const Operation* op : flushes)
    if (op->bucket == key.bucket && op->key != key.key &&
        (op->outcome != Outcome::kOk || op->end_us >= begin_us))
      all.push_back(asked_by(*op));
  std::stable_sort(all.begin(), all.end(),
                   [](const Asked& a, const Asked& b) { return a.start_us < b.start_us; });
  return all;
}

std::string executing_region(const history::Setup& setup, const Operation& op) {
  const auto pin = setup.pins.find(op.bucket);
  return pin != setup.pins.end() ? pin->second : region_of(setup, op.node);
}

// The last digits of the stream ids that the regions of jepsen choose (docs/redis.md). They must not
// change with a release.
std::int64_t id_suffix_of(const std::string& region) {
  const std::map<std::string, std::int64_t> suffixes{
      {"eu", 858'735}, {"us", 462'397}, {"ap", 741'731}};
  const auto found = suffixes.find(region);
  return found == suffixes.end() ? 0 : found->second;
}

}  // namespace

void check_one_server(const history::History& history, const std::vector<KeyOperations>& keys,
                      const Rules& rules, Verdict& verdict) {
  std::map<std::string, std::vector<Excuse>> excuses{{"", excuses_in(history, rules, "")}};
  for (const auto& [region, replicas] : history.setup.replicas_in)
    excuses[region] = excuses_in(history, rules, region);
  const ClocksOff clocks_off(history);
  std::vector<const Operation*> flushes;
  for (const Operation& op : history.operations)
    if (op.value == "FLUSHDB" && op.outcome != Outcome::kNotApplied) flushes.push_back(&op);
  std::size_t judged = 0;
  std::size_t not_judged = 0;
  for (const KeyOperations& key : keys) {
    if (key.policy != "commands") continue;
    std::int64_t begin_us = INT64_MAX;
    for (const Operation* op : key.operations)
      if (op->outcome != Outcome::kNotApplied) begin_us = std::min(begin_us, op->start_us);
    std::int64_t end_us = key.operations.back()->end_us;
    const Operation& first = *key.operations.front();
    const std::string region =
        is_regional(history.setup, first) ? region_of(history.setup, first.node) : "";
    for (const Excuse& excuse : excuses.at(region))
      if (excuse.to_us >= begin_us) end_us = std::min(end_us, excuse.from_us);
    if (end_us <= begin_us) continue;
    std::vector<Asked> all = until(asked_in(key, flushes, begin_us), end_us);
    const std::int64_t id_suffix = id_suffix_of(executing_region(history.setup, first));
    for (Asked& asked : all) asked.id_suffix = id_suffix;
    const Search search =
        look_for_order(all, clocks_off.between(begin_us, end_us) ? kClocksApartMs : 0);
    ++(search.order == Order::kNotKnown ? not_judged : judged);
    if (search.order == Order::kNone) verdict.add(Demand::kOneServer, search.why_none);
  }
  if (4 * not_judged > judged)
    verdict.add(Demand::kOneServer,
                absl::StrCat(not_judged, " of ", judged + not_judged,
                             " stretches have too many possible orders to be judged"));
}

}  // namespace kv::check
