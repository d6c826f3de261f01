// Decides when each operation of a batch may start. Not thread-safe.
//
// Operations on one key must take effect in the order of the batch. Starting them in that order is
// not enough: a write may first query other replicas or be retried at another coordinator, and a get
// may be served by another replica. So they run in rounds, and a round starts when the previous one
// has been answered. Operations share a round only if their order does not affect the key's value.
// Operations on different keys never wait for each other.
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

  // Returns a number that identifies the operation's key, if that key has more than one round.
  std::optional<std::size_t> ordered_key_of(int place) const;

 private:
  // Operations on one key that may be in progress together.
  struct Round {
    std::size_t key = 0;  // an index into shared_keys_
    int unanswered = 0;
    std::vector<int> successors{};  // the places of the key's next round
  };
  struct SharedKey {
    std::string bucket;
    std::vector<int> places;
    bool is_addressed_whole = false;  // Some operation names no leaf.
  };

  const v1::BatchRequest& request_;
  std::vector<SharedKey> shared_keys_;
  std::vector<Round> rounds_;
  std::map<int, std::size_t> round_of_;  // by place, for the keys with several rounds
  std::deque<int> ready_;
};

}  // namespace kv
