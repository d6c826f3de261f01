// kvnode --peers: host names instead of [[node]] sections, for containers. Each host runs one node
// at the standard ports, whose id is the first label of the name. Pure functions.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/runtime/config/config.h"

namespace kv {

// The sections for the comma-separated `hosts`, in their order. If none of them is node `self`, it
// comes last, in the domain of the first.
absl::StatusOr<std::vector<Variable>> sections_of_peers(const std::string& hosts,
                                                        const std::string& self);

// Fills in where the nodes listen, unless a setting says so. A container's address changes, so they
// listen on all. The Redis port opens only if its clients can authenticate.
void listen_on_all_addresses(bool has_ipv6, Config& config);

}  // namespace kv
