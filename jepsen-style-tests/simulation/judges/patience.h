// How long the judges wait for a mended cluster, and how much of it they probe.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kv::sim {

constexpr std::int64_t kServeWithinMs = 20'000;
constexpr std::int64_t kRestWithinMs = 60'000;
constexpr std::int64_t kLookEveryMs = 250;
constexpr std::size_t kCheckedKeys = 12;

}  // namespace kv::sim
