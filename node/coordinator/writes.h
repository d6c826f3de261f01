// Writes of single keys, from a client's request to the answer that says what became of it.
//
// A replica of the key issues the dot and counts acknowledgements; the router finds that replica.
// Every request gets exactly one reply, at its deadline at the latest. Nothing is rejected after
// its dot was issued: from then on the outcome is applied or unknown.
//
// A conditional write goes to the first live replica of the key's preference list, so one replica
// decides all conditions of a key while nothing is wrong; at LOCAL, one in each region. A node whose
// wall clock is off (node/membership/skew_guard.h) issues no dot in a bucket of an ordered policy.
//
// This class admits and routes a write. PreWriteQuery asks other replicas before it is made,
// PendingWrites makes it and counts acknowledgements, and KnownRequests answers retries.
// Not thread-safe: one shard owns it.
#pragma once

#include <algorithm>
#include <set>
#include <utility>

#include "node/base/hlc.h"
#include "node/coordinator/known_requests.h"
#include "node/coordinator/pending_writes.h"
#include "node/coordinator/pre_write_query.h"
#include "node/coordinator/router.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

class Writes {
 public:
  using Task = WriteTask;

  // All but the limits outlive it.
  Writes(const PeerStates& peer_states, Replicas& replicas, HlcClock& hlc, Router& router,
         std::size_t max_pending, RequestLimits requests = {});
  Writes(const Writes&) = delete;
  Writes& operator=(const Writes&) = delete;

  void start(Step& step, ClientWrite write);
  void on_forward_request(Step& step, NodeIndex from, Partition partition, ForwardRequest request);
  void on_forward_reply(Step& step, NodeIndex from, const ForwardReply& reply);

  void on_write_query(Step& step, NodeIndex from, Partition partition, const WriteQuery& query);
  void on_write_answer(Step& step, NodeIndex from, const WriteAnswer& answer);

  // Takes the acknowledgements of the writes that this node has made.
  PendingWrites& acknowledgements() { return pending_; }

  void on_peer_down(Step& step, NodeIndex peer);
  // The ring shows a later version, in which others answer for these partitions.
  void on_new_ring(Step& step, const std::set<Partition>& changed);
  void expire(Step& step);  // answers what is past its deadline
  Instant next_deadline() const {
    return std::min(
        {pending_.next_deadline(), pre_writes_.next_deadline(), known_.next_deadline()});
  }
  std::size_t pending() const {
    return pending_.size() + pre_writes_.size() + known_.size() + router_.forwarded(kKind);
  }

  // Why only writes that free disk space are taken; empty: all are.
  void set_low_disk(std::string why) { low_disk_ = std::move(why); }

  // For the router (Routable).
  static constexpr RouteKind kKind = RouteKind::kWrite;
  Candidates candidates(const Step& step, const Task& write) const;
  void execute(Step& step, Task write);
  static ForwardRequest message(const Task& write, const RequestHeader& header);
  void retry(Step& step, Task write);
  void fail(Step& step, const Task& write, Outcome outcome);

 private:
  // A write that has not been made yet. It waits for the answers to its query or, without one, for
  // the replica here to catch up with another.
  struct PreWrite {
    Task write;
    std::optional<PreWriteQuery> query;
    Instant deadline;  // when to look at it again
  };

  using PreWriteAt = DeadlineMap<std::uint64_t, PreWrite>::Iterator;

  // If these four say that the write cannot go on, they have answered it.
  bool has_capacity(Step& step, const Task& write);
  bool reaches_enough(Step& step, const Task& write);
  bool reject_if_late(Step& step, const Task& write);
  bool can_still_write(Step& step, const Task& write);  // after it has waited
  void write_here(Step& step, Task write, const PreWriteQuery& query);

  // Ends the query if its verdict is there. Returns false if it goes on waiting.
  bool try_finish_query(Step& step, PreWriteAt it);
  void act_on_verdict(Step& step, Task write, const PreWriteQuery& query);
  // Fetches the writes of `peer`, and executes the write again after a short time.
  void catch_up(Step& step, Task write, NodeIndex peer);
  // Executes the write again after a short time, because a repair has paused its key.
  void await_installation(Step& step, Task write);
  // For a node whose clock no peer has checked. Returns true if it has postponed or rejected the write.
  bool await_clocks(Step& step, Task& write);
  // Executes the write again in a moment. Returns false if it has no time left, and is rejected with `why`.
  bool postpone(Step& step, Task write, const std::string& why);

  bool is_corrupt_here(Partition partition) const;
  void reject_skewed(Step& step, const Task& write);

  const PeerStates& peer_states_;
  Replicas& replicas_;
  const std::size_t max_pending_;
  const RequestLimits request_limits_;
  Router& router_;
  const WriteReplies replies_;

  PendingWrites pending_;
  KnownRequests known_;
  DeadlineMap<std::uint64_t, PreWrite> pre_writes_;

  std::string low_disk_;
};

}  // namespace kv
