// The order in which the operations of a batch start. Pure; thread-safe.
//
// Operations on one key must take effect in the order of the batch. Some writes first ask the other
// replicas (node/coordinator/pre_write_query.h), so a later operation of another kind could
// overtake them. A batch therefore runs in rounds, and a round starts when the one before it has
// been answered. Most batches need only one.
#pragma once

#include <vector>

#include "kv/v1/kv.pb.h"

namespace kv {

struct BatchStep {
  int place;  // the index of the operation in the request
  int round;
};

// All operations of the request, sorted by round and then by place.
std::vector<BatchStep> order_batch(const v1::BatchRequest& request);

}  // namespace kv
