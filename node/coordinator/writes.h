// Writes in flight: from a client's request to the answer that says what became of it.
//
// A node that holds a replica of the key issues the dot and counts confirmations; one that does not forwards to one that
// does. A write with a condition goes to the first replica of the key's preference list that is alive: so one replica decides
// all conditions of a key while nothing is wrong. It asks the others first, and catches up with one that has a later write.
// Every request gets exactly one reply, at its deadline at the latest. Nothing is refused after its dot was issued:
// from then on the answer is "ok" or "outcome unknown".
// A node whose wall clock is off (node/membership/skew_guard.h) issues no dot in a bucket of an ordered policy: it forwards such
// a write to another replica, and what one refuses as UNAVAILABLE is taken to the next, as long as there is one.
//
// A write with a request id (requests.cc) whose request is known here is answered for the dot that it has made. Else, unless
// its client says that it is the first attempt, the other replicas that can be reached are asked, once, for a part of the time
// that is left: one that knows it gets the write; if none does, it is made here. So a retry finds its first attempt at any node that can reach one which has processed it. They are
// asked likewise what a write of an ordered bucket must be after, where the replica here does not know: it is catching up.
//
// Where the later write wins, "later" must not depend on clocks: of two writes at QUORUM or ALL of which one had been answered before
// the other began, some replica of the second one's majority knows the first. If the first has the greater time there, that replica says
// so, and the second is ordered again, after it (order.cc).
//
// Nothing is written for a client whose time is over: it may have gone to another node meanwhile, and have written more there.
//
// Not thread-safe: one shard owns it.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/base/hlc.h"
#include "node/base/rng.h"
#include "node/coordinator/peer_requests.h"
#include "node/replica/neighbours.h"
#include "node/replica/step.h"
#include "node/ring/quorum.h"

namespace kv {

class Writes {
 public:
  // All but the limits outlive it.
  Writes(const Neighbours& neighbours, Replicas& replicas, HlcClock& hlc,
         PeerRequests& peer_requests, std::size_t max_pending, RequestLimits requests = {});

  void start(Step& step, ClientWrite write);
  void on_forward_request(Step& step, NodeIndex from, Partition partition,
                          const ForwardRequest& request);
  void on_forward_reply(Step& step, NodeIndex from, const ForwardReply& reply);

  void on_write_query(Step& step, NodeIndex from, Partition partition, const WriteQuery& query);
  void on_write_answer(Step& step, NodeIndex from, const WriteAnswer& answer);

  // `node` has these dots of the partition: in memory or page cache, or (durable) on its disk. May repeat.
  void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                    bool durable);
  void on_acknowledged(Step& step, NodeIndex node, Partition partition, const Ack& ack);
  // What `node` is known to have after an exchange. `stated`: all that it said it held, or nothing if it did not say.
  void on_exchanged(Step& step, NodeIndex node, const Replica& here, const Clock& stated);

  void on_peer_down(Step& step, NodeIndex peer);
  // The ring shows a later version, in which others answer for these partitions.
  void on_new_ring(Step& step, const std::set<Partition>& changed);
  void expire(Step& step);  // answers what is past its deadline
  Instant next_deadline() const;
  std::size_t pending() const { return pending_.size() + forwards_.size() + inquiries_.size(); }

  // Why only writes that make room are taken; empty: all are.
  void set_shortage(std::string why) { shortage_ = std::move(why); }

 private:
  struct Forwarded {
    NodeIndex from;
    std::uint64_t request = 0;
  };
  // A client's request id, or the node that forwarded.
  using Asker = std::variant<std::uint64_t, Forwarded>;

  struct Pending {
    Asker asker;
    Hlc hlc;
    Quorum quorum;
    Instant deadline;
    // The write itself, where it may have to be ordered again; and the replicas that have made it so.
    std::optional<ClientWrite> again{};
    std::vector<NodeIndex> outdone_at{};
  };
  struct Forward {
    Asker asker;
    ClientWrite write;
    NodeIndex target;
    std::vector<NodeIndex> others;  // who may be asked when the target refuses, the best first
    Dot dot;                        // counter 0 until the target has told
    Hlc hlc;
    std::uint64_t version = 0;  // of the topology by which they were chosen
  };

  // A write that lost at `node`. If something else has replaced it here, that may be ordered again itself. So it is in doubt until
  // `node` has what replaced it, too.
  struct Doubt {
    NodeIndex node;
    Partition partition;
    Ack::Lost lost;
    bool durable = false;  // at `node`
    Dot replaced_by{};
    bool is_in_order = false;  // once `node` has that
  };

  // Several may wait for one dot: the attempts of one request.
  using PendingKey = std::pair<Dot, std::uint64_t>;

  // A write that the others are asked about first: which of them have not answered yet.
  struct Inquiry {
    Asker asker;
    ClientWrite write;
    std::vector<NodeIndex> silent;
    Instant until;
    std::size_t spared = 0;            // of the silent ones so many need not answer
    bool needs_floor = false;          // what the write must be after is asked
    std::optional<NodeIndex> ahead{};  // who has a later write, which the condition may be about
    bool is_waiting = false;           // for that write
  };

  std::vector<NodeIndex> coordinators_of(Now now, const ClientWrite& write) const;
  // The replica here that may coordinate, or null.
  const Replica* coordinator_here(Partition partition) const;
  void route(Step& step, const Asker& asker, ClientWrite write);
  // False: it has been refused.
  bool has_room(Step& step, const Asker& asker, const ClientWrite& write);
  bool reaches_enough(Step& step, const Asker& asker, Partition partition, Level level);
  bool is_over(Step& step, const Asker& asker, const ClientWrite& write);
  void write_here(Step& step, Asker asker, ClientWrite write);
  // Issues the next dot for the write, whose value it takes, and has it pushed. Not ok: nothing has changed.
  absl::StatusOr<Version> issue(Step& step, ClientWrite& write);
  Quorum own_quorum(const ClientWrite& write) const;
  void wait_for(Step& step, Pending pending, Dot dot);
  void start_at(Step& step, Asker asker, std::vector<NodeIndex> coordinators, ClientWrite write);
  void forward(Step& step, Asker asker, NodeIndex target, std::vector<NodeIndex> others,
               ClientWrite write, bool asked = false);

  // The order of writes (order.cc).
  static bool may_be_outdone(const ClientWrite& write);
  bool is_in_order(Step& step, Doubt doubt);
  void settle_doubts(Step& step, NodeIndex node, Partition partition, const Clock& held);
  // `counts`: whether that is a confirmation of this write.
  using Counts = absl::FunctionRef<bool(Dot dot, const Pending& pending)>;
  void confirm(Step& step, NodeIndex node, Partition partition, const Clock& dots, bool durable,
               Counts counts);

  // Requests (requests.cc).
  bool answer_known(Step& step, const Asker& asker, const ClientWrite& write);
  void resume(Step& step, const Asker& asker, const ClientWrite& write,
              const storage::RequestRecord& made);
  void inquire(Step& step, Asker asker, ClientWrite write);
  Inquiry take_inquiry(std::map<std::uint64_t, Inquiry>::iterator it);
  void note_unknown(Step& step, std::map<std::uint64_t, Inquiry>::iterator it, NodeIndex at);
  void write_unknown(Step& step, Inquiry inquiry);
  bool waits_for_later(Step& step, Inquiry& inquiry);
  std::map<PendingKey, Pending>::iterator settle(Step& step,
                                                 std::map<PendingKey, Pending>::iterator it);

  bool is_skewed_for(Now now, const std::string& key) const;
  bool is_damaged_here(Partition partition) const;
  void refuse_damaged(Step& step, const Asker& asker, Partition partition);
  void refuse_skewed(Step& step, const Asker& asker, Partition partition, const std::string& key);
  void answer(Step& step, const Asker& asker, Partition partition, const WriteResult& result,
              bool final) {
    answer(step, asker, partition, result, final, neighbours_.self);
  }
  void answer(Step& step, const Asker& asker, Partition partition, const WriteResult& result,
              bool final, NodeIndex coordinator);
  void refuse(Step& step, const Asker& asker, Partition partition, absl::StatusCode code,
              std::string why);
  void finish_forward(Step& step, std::map<std::uint64_t, Forward>::iterator it, std::string why);

  const Neighbours& neighbours_;
  Replicas& replicas_;
  HlcClock& hlc_;
  const std::size_t max_pending_;
  const RequestLimits request_limits_;
  PeerRequests& peer_requests_;
  std::uint64_t next_pending_ = 0;

  std::map<PendingKey, Pending> pending_;
  std::set<std::pair<Instant, PendingKey>> deadlines_;
  std::vector<Doubt> doubts_;
  std::map<std::uint64_t, Inquiry> inquiries_;
  std::set<std::pair<Instant, std::uint64_t>> inquiry_deadlines_;
  std::map<std::uint64_t, Forward> forwards_;
  std::set<std::pair<Instant, std::uint64_t>> forward_deadlines_;

  std::string shortage_;
};

}  // namespace kv
