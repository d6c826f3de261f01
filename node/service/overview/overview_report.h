// This node's part of the web page that shows the cluster: its status, recent requests, and the
// contents of its buckets. Thread-safe.
#pragma once

#include <functional>
#include <string>

#include "node/service/overview/contents.h"
#include "node/service/overview/history.h"
#include "node/service/overview/status_report.h"

namespace kv {

class OverviewReport {
 public:
  // What is given by reference outlives it. `redis_address`: where clients reach this node.
  OverviewReport(const StatusReport& status, const Ring& ring, NodeIndex self,
                 const storage::Engine& engine, BucketContents::Sample sample,
                 std::function<std::string()> redis_address);

  // Calls back on the thread of a shard.
  void collect(std::function<void(v1::NodeOverview)> done);

 private:
  BucketContents::Counts counted_here() const;

  const StatusReport& status_;
  const std::function<std::string()> redis_address_;
  const Ring& ring_;
  const NodeIndex self_;
  RequestHistory history_;
  BucketContents contents_;
};

// The buckets in this node's own catalog, without their merge functions.
void list_for_overview(const Buckets& buckets, std::function<void(std::vector<v1::Bucket>)> done);

}  // namespace kv
