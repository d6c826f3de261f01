// What operators are told about a layout of regions, and before they give one up. Pure.
#pragma once

#include <string>
#include <vector>

#include "node/ring/topology.h"

namespace kv {

// What the layout does not survive, once nothing moves. None without several regions.
std::vector<std::string> region_warnings(const Topology& topology);

// What may be lost, and what changes, on the way from `now` to the recovery `next`.
std::vector<std::string> recovery_warnings(const Topology& now, const Topology& next);

}  // namespace kv
