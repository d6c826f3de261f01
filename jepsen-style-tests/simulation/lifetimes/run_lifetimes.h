// The workload "lifetimes": concurrent clients touch keys and write numbers that expire, and retry with
// request ids. Meanwhile links fail, nodes crash, and one clock may be wrong. Now and then the cluster is
// mended and audited. Every value has a TTL, so nothing may be left in the end.
#pragma once

#include "jepsen-style-tests/simulation/outcome.h"
#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {

Outcome play_lifetimes(const Plan& plan, bool with_transcript);

}  // namespace kv::sim
