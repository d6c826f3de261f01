// From what clients noted of a strict key to the operations that must have one order.
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include <map>

#include "jepsen-style-tests/checkers/checkers.h"
#include "jepsen-style-tests/checkers/strict/linearizable.h"

namespace kv::check {
namespace {

using history::Kind;
using history::Operation;
using history::Outcome;

// Nodes count in milliseconds, and by another clock of the same machine.
constexpr std::int64_t kExpiresEarlyUs = 20'000;

StrictOperation to_strict(const Operation& op, const ClocksOff& clocks_off) {
  using Strict = StrictOperation;
  Strict strict{.kind = op.kind == Kind::kGet      ? Strict::Kind::kGet
                        : op.kind == Kind::kPut    ? Strict::Kind::kPut
                        : op.kind == Kind::kDelete ? Strict::Kind::kDelete
                                                   : Strict::Kind::kAdd,
                .outcome = op.unmet                          ? Strict::Outcome::kNotMet
                           : op.outcome == Outcome::kOk      ? Strict::Outcome::kOk
                           : op.outcome == Outcome::kUnknown ? Strict::Outcome::kUnknown
                                                             : Strict::Outcome::kNotApplied,
                .start_us = op.start_us,
                .end_us = op.end_us,
                .fence = op.fence,
                .condition = op.only_if == history::If::kAlways   ? Strict::If::kAlways
                             : op.only_if == history::If::kAbsent ? Strict::If::kAbsent
                                                                  : Strict::If::kCurrent,
                .current_fence = op.current_fence,
                .amount = op.amount,
                .sum = op.sum,
                .who = absl::StrCat("client ", op.client, " at ", op.node)};
  if (op.kind == Kind::kPut) strict.value = op.value;
  if (op.kind == Kind::kGet && !op.values.empty()) strict.value = op.values.front();
  if (!op.current.empty()) strict.current = op.current;
  if (op.ttl_us > 0)
    strict.may_expire_us = clocks_off.between(op.start_us, op.end_us + op.ttl_us)
                               ? op.start_us
                               : op.start_us + op.ttl_us - kExpiresEarlyUs;
  return strict;
}

}  // namespace

void check_strict(const history::History& history, const KeyOperations& key, Verdict& verdict) {
  struct Request {
    std::size_t place = 0;
    const Operation* confirmed = nullptr;
  };
  const ClocksOff clocks_off(history);
  std::vector<StrictOperation> all;
  std::map<std::string, Request> requests;  // that may have been applied, by their ids
  for (const Operation* op : key.operations) {
    if (op->outcome == Outcome::kNotApplied && !op->unmet) continue;
    if (op->values.size() > 1) verdict.add(Demand::kLinearizable, "several values", {op});
    const bool is_ok = op->outcome == Outcome::kOk;
    const bool has_value = is_write(*op) ? op->kind != Kind::kDelete : !op->values.empty();
    if (is_ok && has_value && op->fence == 0 && !is_by_redis(*op))
      verdict.add(Demand::kLinearizable, "a value without a fence", {op});
    StrictOperation strict = to_strict(*op, clocks_off);
    const auto known = requests.find(op->request);
    if (known == requests.end()) {
      if (!op->request.empty() && !op->unmet)
        requests[op->request] = {all.size(), is_ok ? op : nullptr};
      all.push_back(std::move(strict));
    } else if (const Operation* first = known->second.confirmed) {
      if (op->unmet || (is_ok && (op->fence != first->fence || op->sum != first->sum)))
        verdict.add(Demand::kLinearizable, "one request has two answers", {first, op});
    } else if (op->unmet) {
      all.push_back(std::move(strict));  // the earlier attempt may still arrive
    } else if (is_ok) {
      StrictOperation& earlier = all[known->second.place];
      strict.start_us = earlier.start_us;
      strict.may_expire_us = earlier.may_expire_us;
      earlier = std::move(strict);
      known->second.confirmed = op;
    }
  }
  const StrictFinding found = check_linearizable(all);
  if (found.result != StrictFinding::Result::kLinearizable)
    verdict.add(Demand::kLinearizable,
                absl::StrCat(key.bucket, "/", key.key, ": ",
                             absl::StrReplaceAll(found.why, {{"\n", "\n  "}})));
}

}  // namespace kv::check
