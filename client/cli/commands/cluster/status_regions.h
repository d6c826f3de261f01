// The regions of a cluster and the links between them, from what its nodes report. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/commands/io/output.h"
#include "kv/types.h"

namespace kv::cli {

// The region of the member `id`, as this node knows it. Empty: none.
std::string region_of(const client::NodeReport& report, const std::string& id);

// A node hears only rarely what a peer in another region has, so that peer's own lag says nothing.
bool is_far(const client::NodeReport& report, const client::NodeReport::Peer& peer);

// By id, also of nodes that did not answer. Empty without regions.
std::map<std::string, std::string> regions_by_node(const std::vector<client::NodeStatus>& nodes);

// By (from, to): what the nodes of one region together say of another.
using RegionLinks = std::map<std::pair<std::string, std::string>, client::NodeReport::Region>;
RegionLinks links_of(const std::vector<client::NodeStatus>& nodes);

// With an empty line before it. Empty without regions.
std::string links_table(const std::vector<client::NodeStatus>& nodes);

// `status`: status_json() of these nodes. It stays as it is without regions.
void add_regions(const std::vector<client::NodeStatus>& nodes, Json& status);

}  // namespace kv::cli
