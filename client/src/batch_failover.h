// Takes one batch from node to node. A node that is cut off answers a batch with OK, and rejects
// each operation in it. Those operations move on to the next node, as single requests would.
// An operation that may have been applied is sent again only if it has a request id.
// Not thread-safe; one per batch.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <vector>

#include "client/src/cluster.h"

namespace kv::client {

class BatchFailover {
 public:
  BatchFailover(Cluster& cluster, const Call& call, v1::BatchRequest request);

  // One result for each operation. A Failure means that no node has answered the batch.
  Result<v1::BatchResponse> run() &&;

 private:
  grpc::Status attempt(Node::Stubs& stubs, grpc::ClientContext& context);
  void record(v1::BatchResponse answer, const std::vector<int>& places);
  // Drops the operations that are finished. Returns the failure of one that is left, or OK.
  grpc::Status keep_unfinished(const v1::BatchResponse& answer);

  Cluster& cluster_;
  const Call call_;
  v1::BatchRequest pending_;
  std::vector<int> places_;  // of the operations of `pending_`, in `results_`
  v1::BatchResponse results_;
  std::set<int> unanswered_;  // places of operations that were in an attempt of unknown outcome
  std::size_t answers_ = 0;
  std::optional<Failure> malformed_;
};

}  // namespace kv::client
