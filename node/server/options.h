// What a node's configuration means for its parts.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/api/http/host_names.h"
#include "node/ring/ring.h"
#include "node/runtime/config/config.h"
#include "node/runtime/config/memory_plan.h"
#include "node/runtime/shard/shard.h"
#include "node/server/server.h"

namespace kv {

const ConfigNode& own_entry(const ServerOptions& options);  // it has been checked to be there

std::uint32_t shard_count(const Config& config, const Ring& ring);
MemoryPlan memory_plan(const Config& config);  // on this machine

// All but the callbacks.
Shard::Options shard_options(const ServerOptions& node, const Ring& ring, std::uint32_t shard);

std::vector<std::string> database_names(const std::set<std::uint32_t>& numbers);

// By which HTTP requests may call this node.
HostNames host_names(const Config& config, const std::set<std::string>& further);

std::uint64_t random_bits();

}  // namespace kv
