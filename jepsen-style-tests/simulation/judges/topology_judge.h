// TopologyJudge checks that all nodes show the same topology under each version number.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class TopologyJudge {
 public:
  explicit TopologyJudge(RunLog& log) : log_(log) {}

  // Call this whenever a node shows a new version.
  void check_version(std::size_t node, const Ring& shown);

 private:
  RunLog& log_;
  std::map<std::uint64_t, std::uint64_t> digests_;  // of the topology, by version
};

// Returns the version and the moves of partitions, in words.
std::string version_and_moves(const Topology& topology);

}  // namespace kv::sim
