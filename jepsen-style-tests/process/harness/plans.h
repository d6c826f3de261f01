// The steps of `kv cluster`, asked of the node `by`. A step that is rejected fails the test.
#pragma once

#include <cstdint>
#include <string>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e {

// Null if the node does not answer.
Json cluster_seen_by(const Cluster& cluster, const std::string& id);

// Returns the version to commit.
std::uint64_t plan(const Cluster& cluster, const std::string& by, Arguments changes);
void commit(const Cluster& cluster, const std::string& by, std::uint64_t version,
            Arguments more = {});
void await_done(const Cluster& cluster, const std::string& by);

// The value of --add for this node.
std::string add(const Cluster& cluster, const std::string& id);

}  // namespace kv::e2e
