// Hash fields with TTLs, used from all regions. A field merges as a string with a TTL does, so to the
// merge table each is a key of its own.
#pragma once

#include <string>

#include "jepsen-style-tests/simulation/judges/region_uses.h"

namespace kv::sim {

Request use_timed_field(const Turn& turn);
Request read_timed_hash(const std::string& judged_field = "f0");

}  // namespace kv::sim
