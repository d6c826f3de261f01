#pragma once

#include <string>
#include <vector>

#include "kv/types.h"

namespace kv::cli {

// For kv status: who can get in, and what will soon keep everybody out; a sentence each. A cluster is as open as its most open node. Pure.
std::vector<std::string> openness(const std::vector<client::NodeStatus>& nodes);

}  // namespace kv::cli
