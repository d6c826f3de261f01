// Decides when each operation of a batch may start. Not thread-safe.
//
// Operations on one key must take effect in the order of the batch. Usually it is enough to start
// them in that order. But some writes first ask the other replicas
// (node/coordinator/pre_write_query.h), and a later operation could overtake them. So the later
// operations on that key wait until such a write has been answered. Gets and writes of one key
// also wait for each other, since they may be served by different replicas. Other keys do not wait.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/v1/kv.pb.h"
#include "proto/shared/policies.h"

namespace kv {

// An operation is named by its *place*, which is its index in the request.
class BatchOrder {
 public:
  // `request` must be unchanged until plan() has returned.
  explicit BatchOrder(const v1::BatchRequest& request);

  // The buckets in which several operations share a key. Most batches have none.
  std::vector<std::string> buckets_to_look_up() const;

  // Call this once, before the methods below. `policies` has those of the buckets that exist.
  void plan(const std::map<std::string, PolicyKind>& policies);

  // The next operation that may start. None if all have started, or the rest must wait.
  std::optional<int> next() const;
  void pop_next() { ready_.pop_front(); }
  void on_answered(int place);

 private:
  // Operations on one key that may be in progress together.
  struct Round {
    int unanswered = 0;
    std::vector<int> successors{};  // the places of the key's next round
  };
  struct SharedKey {
    std::string bucket;
    std::vector<int> places;
  };

  const v1::BatchRequest& request_;
  std::vector<SharedKey> shared_keys_;
  std::vector<Round> rounds_;
  std::map<int, std::size_t> round_of_;  // by place, for the operations on shared keys
  std::deque<int> ready_;
};

}  // namespace kv
