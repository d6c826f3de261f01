// Sends the operations of the sequential client as a client library does: with request ids, and again
// at another node after a failure. It also causes the failures. Answers get lost, deadlines are too
// short, and the links of one node stall for some operations, after which that node may lose power.
//
// A retry may apply twice until the replicas meet. So an abandoned attempt stays out of sight behind
// the stalled links, and when the stall ends, the client waits until the replicas agree.
#pragma once

#include "jepsen-style-tests/simulation/sequential/core_api.h"

namespace kv::sim {

class RetryingClient {
 public:
  // `delay_ms` is the longest delay of a link. Links stall only if `may_stall`.
  RetryingClient(Cluster& cluster, CoreApi api, Rng rng, std::int64_t delay_ms, bool may_stall)
      : cluster_(cluster),
        api_(std::move(api)),
        rng_(rng),
        delay_ms_(delay_ms),
        may_stall_(may_stall) {}

  // Waits for the operation's pause, and returns the answer of its last attempt.
  sequential::Answer send(sequential::Operation operation);

 private:
  struct Stall {
    std::size_t node = 0;
    std::int64_t operations_left = 0;
    bool is_one_way = false;    // Only the messages to the node are held.
    bool is_down = false;       // The node has lost power.
    std::size_t abandoned = 0;  // How many writes have failed during the stall.
  };

  bool one_in(std::uint64_t count) { return rng_.below(count) == 0; }
  bool has_attempts() const { return cluster_.ring().format() >= kAttemptsFormat; }
  std::size_t any_serving_node();

  // Sends the first attempt, and says whether its answer is to be treated as lost.
  std::pair<sequential::Answer, bool> send_first(sequential::Operation& operation);
  sequential::Answer retry(sequential::Operation operation, const sequential::Answer& first);

  void stall_links();
  void hold_writes();
  void end_stall();
  void await_agreement();

  Cluster& cluster_;
  CoreApi api_;
  Rng rng_;
  const std::int64_t delay_ms_;
  const bool may_stall_;
  std::optional<Stall> stall_;
};

}  // namespace kv::sim
