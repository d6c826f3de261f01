// The machine's clocks, as the core wants them. Thread-safe.
#pragma once

#include "node/base/time.h"

namespace kv {

Instant monotonic_now();
WallMs wall_now();
inline Now now() { return {monotonic_now(), wall_now()}; }

// The CPU time of the calling thread. It may be up to a millisecond ahead: the exact time takes a
// system call, which costs as much as a short command.
std::int64_t thread_cpu_us();

}  // namespace kv
