// Chooses the *gateway* of a region: the replica that speaks for the region to other regions. It is
// the relay for their pushes, and it fetches what its region lacks.
#pragma once

#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "node/replica/peer_states.h"

namespace kv {

// Returns the first of the partition's replicas in `region` that is connected and in sync, in the
// ring's order. If there is none, returns the first that is connected. It may be this node.
std::optional<NodeIndex> gateway_of(const PeerStates& peer_states, const Replica& replica,
                                    const std::string& region);

// Like the above, but treats the peers for which `is_shunned` returns true as out of sync.
std::optional<NodeIndex> gateway_of(const PeerStates& peer_states, const Replica& replica,
                                    const std::string& region,
                                    absl::FunctionRef<bool(NodeIndex)> is_shunned);

}  // namespace kv
