// Seeds in which one sequential client moves between nodes with unequal delays, and retries what
// fails. Only its answers are judged, by the model of a plain server in checkers/sequential.
#pragma once

#include "jepsen-style-tests/simulation/outcome.h"
#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {

Plan make_sequential_plan(std::uint64_t seed);
Outcome play_sequential(const Plan& plan, bool with_transcript);

}  // namespace kv::sim
