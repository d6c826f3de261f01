#include <absl/strings/str_cat.h>

#include <algorithm>

#include "jepsen-style-tests/checkers/checkers.h"

namespace kv::check {

void check_progress(const history::History& history, const Rules& rules, Verdict& verdict) {
  constexpr std::uint64_t kLeastWrites = 3;
  if (history.setup.least_percent == 0) return;
  // What succeeded before anything was hurt counts only in a run too short to recover in.
  std::int64_t from_us = history.faults.empty() ? 0 : INT64_MAX;
  for (const history::Fault& fault : history.faults) from_us = std::min(from_us, fault.start_us);
  const auto is_late = [&](const history::Operation& op) {
    return is_write(op) && op.start_us > from_us + rules.grace_us;
  };
  if (std::none_of(history.operations.begin(), history.operations.end(), is_late)) from_us = 0;
  for (const auto& [bucket, policy] : history.setup.policies) {
    std::uint64_t tried = 0;
    std::uint64_t written = 0;
    std::uint64_t unmet = 0;
    for (const history::Operation& op : history.operations) {
      if (op.bucket != bucket || !is_write(op) || op.start_us < from_us) continue;
      ++tried;
      written += op.outcome == history::Outcome::kOk ? 1 : 0;
      unmet += op.unmet ? 1 : 0;
    }
    if (written < kLeastWrites || (written + unmet) * 100 < tried * history.setup.least_percent)
      verdict.add(
          Demand::kProgress,
          absl::StrCat("of ", tried, " writes to ", bucket, " since ", from_us / 1000, " ms, ",
                       written, " succeeded, and ", unmet, " had a condition that was not met"));
  }
}

}  // namespace kv::check
