// The clocks of this process. Thread-safe.
#pragma once

#include "node/base/time.h"
#include "node/membership/clock_verdict.h"

namespace kv {

Instant monotonic_now();

// Returns the machine's wall clock, right or wrong. It is for heartbeats, which would feed corrections
// back otherwise, for certificates, which OpenSSL checks by it, and for the core, which corrects it.
WallMs machine_wall();
inline Now machine_now() { return {monotonic_now(), machine_wall()}; }

// Returns the time that the node acts on: the machine's clock, unless the peers' clocks outvote it.
CorrectedTime corrected_now();
inline WallMs wall_now() { return corrected_now().now.wall; }

// Sets the verdict that corrected_now() applies. Until then it returns the machine's clock.
void publish_clock_verdict(const ClockVerdict& verdict);

}  // namespace kv
