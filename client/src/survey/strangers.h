// Endpoints that do not answer and that no member names, such as that of a node that was removed. They hold no replica.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "kv/types.h"

namespace kv::client {

// Takes them out, and returns their addresses. Only a node that holds data is believed to know all members.
inline std::vector<std::string> take_strangers(std::vector<NodeStatus>& nodes) {
  std::vector<std::string> addresses;
  const auto holds_data = [](const NodeStatus& node) {
    return node.report.has_value() && node.report->partitions > 0;
  };
  if (std::none_of(nodes.begin(), nodes.end(), holds_data)) return addresses;
  // A member that advertises a wrong address may be behind one of them.
  std::set<std::string> unfound;
  for (const NodeStatus& node : nodes)
    if (node.report.has_value())
      for (const NodeReport::Member& member : node.report->members) unfound.insert(member.id);
  for (const NodeStatus& node : nodes) unfound.erase(node.id);
  if (!unfound.empty()) return addresses;
  const auto is_stranger = [](const NodeStatus& node) {
    return node.id.empty() && !node.report.has_value() && !node.refusal.has_value();
  };
  for (const NodeStatus& node : nodes)
    if (is_stranger(node)) addresses.push_back(node.address);
  std::erase_if(nodes, is_stranger);
  return addresses;
}

}  // namespace kv::client
