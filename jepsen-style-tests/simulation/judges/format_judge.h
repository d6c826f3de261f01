// FormatJudge checks that no node stores data of a new disk format before it may, in runs that vote on the format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class FormatJudge {
 public:
  FormatJudge(const Cluster& cluster, RunLog& log) : cluster_(cluster), log_(log) {}

  // Call this with every commit.
  void check_format(std::size_t node, const storage::WriteBatch& batch);

 private:
  const Cluster& cluster_;
  RunLog& log_;
  std::map<std::pair<Partition, Dot>, std::uint32_t> formats_;  // voted where each was first stored
};

}  // namespace kv::sim
