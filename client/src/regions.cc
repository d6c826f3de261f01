#include "client/src/regions.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <set>

#include "kv/v1/admin.pb.h"

namespace kv::client {

std::string region_of(const v1::LayoutResponse& layout, const std::string& id) {
  for (const auto& member : layout.members())
    if (member.id() == id) return member.region();
  return "";
}

std::string region_of(const std::vector<NodeStatus>& nodes, const std::string& id) {
  for (const NodeStatus& node : nodes) {
    if (!node.report.has_value()) continue;
    for (const NodeReport::Member& member : node.report->members)
      if (member.id == id) return member.region;
  }
  return "";
}

std::string first_region(const std::vector<NodeStatus>& nodes,
                         const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses)
    for (const NodeStatus& node : nodes)
      if (node.address == address && node.report.has_value()) return region_of(nodes, node.id);
  for (const NodeStatus& node : nodes)
    if (node.report.has_value()) return region_of(nodes, node.id);
  return "";
}

bool has_region(const v1::LayoutResponse& layout, const std::string& region) {
  return !region.empty() &&
         std::any_of(layout.members().begin(), layout.members().end(),
                     [&](const auto& member) { return member.region() == region; });
}

absl::Status check_region(const v1::LayoutResponse& layout, const std::string& region) {
  std::set<std::string> regions;
  for (const auto& member : layout.members())
    if (!member.region().empty()) regions.insert(member.region());
  if (region.empty() || regions.empty() || regions.contains(region)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the cluster has no region \"", region,
                                                 "\"; use one of ", absl::StrJoin(regions, ", ")));
}

}  // namespace kv::client
