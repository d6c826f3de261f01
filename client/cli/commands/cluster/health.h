// How the cluster is, in the words that the nodes' own page has too.
#pragma once

#include <string>
#include <vector>

#include "kv/client.h"
#include "proto/shared/cluster_health.h"

namespace kv::cli {

// Writes that other nodes of its region are not known to have.
std::uint64_t owed(const client::NodeReport& report);

// What the nodes have said of themselves and of each other. Pure.
ClusterFacts facts_of(const std::vector<client::NodeStatus>& nodes);

// For each node that would not find its cluster again after the loss of its disk: what to add to its configuration. Pure.
std::vector<std::string> rejoin_warnings(const std::vector<client::NodeStatus>& nodes);

// Asks for what their reports lack, too: who joins and leaves, and which writes were lost.
std::string health_line(std::vector<client::NodeStatus> nodes, client::Client& client,
                        std::chrono::milliseconds timeout);

}  // namespace kv::cli
