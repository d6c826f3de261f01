// Where the nodes of a run stand, and how many replicas each region has. Pure.
#pragma once

#include <cstdint>

#include "jepsen-style-tests/faults/schedule.h"
#include "jepsen-style-tests/history/history.h"

namespace kv::jepsen {

inline constexpr char kPinnedRegion[] = "eu";

// Deals the nodes out to so many regions, up to three; 1: the cluster has none. Each region holds up to three replicas.
void lay_out(history::Setup& setup, std::uint32_t regions);

// All links between regions, as a spell that lasts for the whole run.
fault::Spell distance_in(const history::Setup& setup, std::int64_t round_trip_ms);

}  // namespace kv::jepsen
