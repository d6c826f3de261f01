// RunLog records what a run does and finds: its transcript, its violations, and the counts of its actions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/outcome.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/tracer.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class RunLog {
 public:
  RunLog(const Plan& plan, const Cluster& cluster, Outcome& outcome, bool with_transcript);

  // Adds `line()` to the transcript. It is called only if there is a transcript, since most runs have none.
  template <typename Line>
  void say(const Line& line) {
    if (!with_transcript_) [[likely]]
      return;
    if (tracer_.has_value()) return tracer_->print(line());
    outcome_.transcript.push_back(absl::StrCat(now_ms(), " ms  ", line()));
  }
  [[gnu::cold]] void violate(Check check, std::string text);

  // Counts an operation or fault that was carried out.
  void count(Kind kind) { ++outcome_.done[static_cast<std::size_t>(kind)]; }
  bool has_done(Kind kind) const { return outcome_.done[static_cast<std::size_t>(kind)] > 0; }

  bool has_transcript() const { return with_transcript_; }
  std::int64_t now_ms() const { return cluster_.now().us / 1000; }
  Outcome& outcome() { return outcome_; }
  // Returns null unless the plan asks for a trace.
  Tracer* tracer() { return tracer_.has_value() ? &*tracer_ : nullptr; }

 private:
  const Cluster& cluster_;
  Outcome& outcome_;
  const bool with_transcript_;
  std::optional<Tracer> tracer_;
};

}  // namespace kv::sim
