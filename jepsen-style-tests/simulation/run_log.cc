#include "jepsen-style-tests/simulation/run_log.h"

#include <utility>

namespace kv::sim {

RunLog::RunLog(const Plan& plan, const Cluster& cluster, Outcome& outcome, bool with_transcript)
    : cluster_(cluster), outcome_(outcome), with_transcript_(with_transcript) {
  if (plan.trace.has_value()) tracer_.emplace(cluster_, *plan.trace);
}

void RunLog::violate(Check check, std::string text) {
  say([&] { return absl::StrCat("VIOLATION ", std::string(name_of(check)), ": ", text); });
  outcome_.violations.add(check, now_ms(), std::move(text));
}

}  // namespace kv::sim
