// What one run has found and done.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/violations.h"

namespace kv::sim {

struct Outcome {
  Violations violations;
  std::uint64_t trace = 0;  // of everything that happened; the same plan gives the same
  std::int64_t simulated_us = 0;
  std::int64_t equal_after_ms = 0;  // from when all was mended until all replicas were equal
  std::uint64_t acknowledged = 0;
  std::array<std::uint64_t, kKinds> done{};  // operations and faults carried out, by kind
  std::vector<std::string> transcript;       // when asked for
};

}  // namespace kv::sim
