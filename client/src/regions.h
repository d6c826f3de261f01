// Which node is in which region, by what nodes have told. Pure.
#pragma once

#include <absl/status/status.h>

#include <string>
#include <vector>

#include "kv/types.h"

namespace kv::v1 {
class LayoutResponse;
}  // namespace kv::v1

namespace kv::client {

// Empty if that is no member, or the cluster has no regions.
std::string region_of(const v1::LayoutResponse& layout, const std::string& id);
std::string region_of(const std::vector<NodeStatus>& nodes, const std::string& id);

// That of the first of `addresses` that has answered, or else of any node that has.
std::string first_region(const std::vector<NodeStatus>& nodes,
                         const std::vector<std::string>& addresses);

bool has_region(const v1::LayoutResponse& layout, const std::string& region);

// kInvalidArgument if a region is named, and the cluster has only others.
absl::Status check_region(const v1::LayoutResponse& layout, const std::string& region);

}  // namespace kv::client
