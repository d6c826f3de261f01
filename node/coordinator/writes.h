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
// pre_write_query.h has what the coordinator asks other replicas first; reorder.cc keeps clocks
// from deciding which of two successive writes is later; known_requests.cc answers retries.
// Not thread-safe: one shard owns it.
#pragma once

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/base/hlc.h"
#include "node/coordinator/pre_write_query.h"
#include "node/coordinator/retry_order.h"
#include "node/coordinator/router.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/ring/quorum.h"

namespace kv {

class Writes {
 public:
  struct Task : ClientWrite {
    Route route{};
    std::optional<NodeIndex> known_at{};  // the replica that knows its request id
    Dot dot{};                            // once its coordinator has told; else counter 0
    Hlc hlc{};
  };

  // All but the limits outlive it.
  Writes(const PeerStates& peer_states, Replicas& replicas, HlcClock& hlc, Router& router,
         std::size_t max_pending, RequestLimits requests = {});

  void start(Step& step, ClientWrite write);
  void on_forward_request(Step& step, NodeIndex from, Partition partition, ForwardRequest request);
  void on_forward_reply(Step& step, NodeIndex from, const ForwardReply& reply);

  void on_write_query(Step& step, NodeIndex from, Partition partition, const WriteQuery& query);
  void on_write_answer(Step& step, NodeIndex from, const WriteAnswer& answer);

  // `node` has these dots of the partition: in memory or page cache, or (durable) on its disk. May
  // repeat.
  void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                    bool durable);
  void on_acknowledged(Step& step, NodeIndex node, Partition partition, const Ack& ack);
  // What `node` is known to have after an exchange. `stated`: all that it said it held, or nothing
  // if it did not say.
  void on_exchanged(Step& step, NodeIndex node, const Replica& here, const Clock& stated);

  void on_peer_down(Step& step, NodeIndex peer);
  // The ring shows a later version, in which others answer for these partitions.
  void on_new_ring(Step& step, const std::set<Partition>& changed);
  void expire(Step& step);  // answers what is past its deadline
  Instant next_deadline() const {
    return std::min(
        {pending_.next_deadline(), pre_writes_.next_deadline(), order_checks_.next_deadline()});
  }
  std::size_t pending() const {
    return pending_.size() + pre_writes_.size() + order_checks_.size() + router_.forwarded(kKind);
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
  // Who gets the answer.
  struct Asker {
    explicit Asker(const Task& write)
        : id(write.id), partition(write.partition), peer(write.route.from) {}
    std::uint64_t id;
    Partition partition;
    std::optional<NodeIndex> peer;
  };

  // A write that waits for acknowledgements.
  struct Pending {
    Asker asker;
    Hlc hlc;
    Quorum quorum;
    Instant deadline;
    // The write itself, where it may have to be ordered again; and the replicas that have made it
    // so.
    std::optional<ClientWrite> again{};
    std::vector<NodeIndex> superseded_at{};
    // What each replica has reported that the write replaced there without having seen it.
    std::vector<std::pair<NodeIndex, Clock>> overwritten{};
  };

  // A write that lost at `node`. If something else has replaced it here, that may be ordered again
  // itself. So it is in doubt until `node` has what replaced it, too.
  struct PendingReorder {
    NodeIndex node;
    Partition partition;
    Ack::Lost lost;
    bool durable = false;  // at `node`
    Dot replaced_by{};
    bool is_in_order = false;  // once `node` has that
  };

  // Several may wait for one dot: the attempts of one request.
  using PendingKey = std::pair<Dot, std::uint64_t>;
  using PendingAt = DeadlineMap<PendingKey, Pending>::Iterator;

  // A write that has not been made yet. It waits for the answers to its query or, without one, for
  // the replica here to catch up with another.
  struct PreWrite {
    Task write;
    std::optional<PreWriteQuery> query;
    Instant deadline;  // when to look at it again
  };

  using PreWriteAt = DeadlineMap<std::uint64_t, PreWrite>::Iterator;

  // A retry that waits to learn whether its request's earlier attempts are in order.
  struct OrderCheck {
    Task write;
    RetryOrder order;
    Instant deadline;  // when to ask again
    std::int64_t interval_us;
  };

  using OrderCheckAt = DeadlineMap<std::uint64_t, OrderCheck>::Iterator;

  // The replica here that may coordinate, or null.
  const Replica* coordinator_here(Partition partition) const;
  // If these four say that the write cannot go on, they have answered it.
  bool has_capacity(Step& step, const Task& write);
  bool reaches_enough(Step& step, const Task& write);
  bool reject_if_late(Step& step, const Task& write);
  bool can_still_write(Step& step, const Task& write);  // after it has waited
  void write_here(Step& step, Task write, const PreWriteQuery& query);
  // Issues the next dot for the write, whose value it takes, and has it pushed. Not ok: nothing has
  // changed.
  absl::StatusOr<Version> issue(Step& step, ClientWrite& write,
                                const ObservedKey* observed = nullptr);
  Quorum own_quorum(const ClientWrite& write) const;
  void wait_for(Step& step, Pending pending, Dot dot);
  PendingAt settle(Step& step, PendingAt it);

  // reorder.cc
  static bool may_be_superseded(const ClientWrite& write);
  bool is_in_order(Step& step, PendingReorder reorder);
  void settle_reorders(Step& step, NodeIndex node, Partition partition, const Clock& held);
  // `counts`: whether that is a confirmation of this write.
  using Counts = absl::FunctionRef<bool(Dot dot, const Pending& pending)>;
  void confirm(Step& step, NodeIndex node, Partition partition, const Clock& dots, bool durable,
               Counts counts);

  // known_requests.cc
  bool answer_known(Step& step, const Task& write);
  void resume(Step& step, const Task& write, const storage::RequestRecord& made);
  void on_order_answer(Step& step, NodeIndex from, const WriteAnswer& answer);
  void check_order(Step& step, OrderCheckAt it);
  void write_again(Step& step, OrderCheck check, const std::vector<StoredRequest>& attempts);
  void reject_unreadable(Step& step, const Task& write, const absl::Status& why);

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
  // Applies the retraction to the journal here, and sends it to the other replicas.
  void retract(Step& step, Partition partition, Retraction retraction);

  bool is_skewed_for(Now now, const std::string& key) const;
  bool is_corrupt_here(Partition partition) const;
  void reject_corrupt(Step& step, const Task& write);
  void reject_failed(Step& step, const Task& write, const absl::Status& why);  // of issue()
  void reject_skewed(Step& step, const Task& write);
  void reject(Step& step, const Task& write, absl::StatusCode code, const std::string& why);
  void answer(Step& step, const Asker& asker, const WriteResult& result, bool final,
              std::optional<NodeIndex> coordinator = {}) const;

  const PeerStates& peer_states_;
  Replicas& replicas_;
  HlcClock& hlc_;
  const std::size_t max_pending_;
  const RequestLimits request_limits_;
  Router& router_;
  std::uint64_t next_pending_ = 0;

  DeadlineMap<PendingKey, Pending> pending_;
  std::vector<PendingReorder> reorders_;
  DeadlineMap<std::uint64_t, PreWrite> pre_writes_;
  DeadlineMap<std::uint64_t, OrderCheck> order_checks_;

  std::string low_disk_;
};

}  // namespace kv
