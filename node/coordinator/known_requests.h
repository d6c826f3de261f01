// Answers retries whose request id the replica here already knows. Where the latest write wins, it
// first checks the order of the earlier attempts, and writes again if they have lost to an earlier write.
//
// See docs/design/request-ids.md. Not thread-safe: one shard owns it.
#pragma once

#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "node/coordinator/pending_writes.h"
#include "node/coordinator/retry_order.h"
#include "node/coordinator/router.h"

namespace kv {

class KnownRequests {
 public:
  // Takes back a write whose replica has moved, or has forgotten the request, during its check.
  using RouteAgain = std::function<void(Step& step, WriteTask write)>;

  // The references outlive it. `window_ms` is how long replicas remember a request id.
  KnownRequests(const PeerStates& peer_states, Replicas& replicas, Router& router,
                PendingWrites& pending, std::int64_t window_ms, RouteAgain route_again)
      : peer_states_(peer_states),
        replicas_(replicas),
        router_(router),
        pending_(pending),
        window_ms_(window_ms),
        route_again_(std::move(route_again)),
        replies_(peer_states) {}

  // Returns false if the replica here does not know the request. Otherwise the write gets an answer.
  bool answer(Step& step, const WriteTask& write);

  void on_order_answer(Step& step, NodeIndex from, const WriteAnswer& answer);
  void on_new_ring(Step& step, const std::set<Partition>& changed);
  void expire(Step& step);  // asks again, or answers what is past its deadline
  Instant next_deadline() const { return order_checks_.next_deadline(); }
  std::size_t size() const { return order_checks_.size(); }

 private:
  // A retry that waits to learn whether its request's earlier attempts are in order.
  struct OrderCheck {
    WriteTask write;
    RetryOrder order;
    Instant deadline;  // when to ask again
    std::int64_t interval_us;
  };

  using OrderCheckAt = DeadlineMap<std::uint64_t, OrderCheck>::Iterator;

  void resume(Step& step, const WriteTask& write, const storage::RequestRecord& made);
  void check_order(Step& step, OrderCheckAt it);
  void write_again(Step& step, OrderCheck check, const std::vector<StoredRequest>& attempts);

  const PeerStates& peer_states_;
  Replicas& replicas_;
  Router& router_;
  PendingWrites& pending_;
  const std::int64_t window_ms_;
  const RouteAgain route_again_;
  const WriteReplies replies_;
  DeadlineMap<std::uint64_t, OrderCheck> order_checks_;
};

}  // namespace kv
