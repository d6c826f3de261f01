// Parses what a node of a Redis Cluster says about the cluster's slots. Pure.
#pragma once

#include <bitset>
#include <map>
#include <string>
#include <vector>
#include "client/cli/commands/migrate/resp.h"
#include "proto/shared/hash_slot.h"

namespace kv::cli::migrate {

using SlotSet = std::bitset<kHashSlots>;

// Returns ranges such as "0-5460,7000-7000".
std::string slot_ranges(const SlotSet& slots);

struct ShardLocation {
  SlotSet slots{};
  std::vector<std::string> addresses{};  // the master first, then its replicas
};

// Parses the reply to CLUSTER SLOTS from the node at `address`. That reply, unlike CLUSTER NODES,
// has the addresses that are meant for clients.
std::vector<ShardLocation> parse_cluster_slots(const Reply& reply, const std::string& address);

struct ClusterView {
  std::map<std::string, SlotSet> masters{};  // those that have slots, by node id
  bool is_master = false;
  SlotSet slots{};         // of this node, or of its master
  bool is_moving = false;  // this node is importing or migrating a slot
};

ClusterView parse_cluster_nodes(const std::string& text);

}  // namespace kv::cli::migrate
