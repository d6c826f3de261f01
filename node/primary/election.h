// Elects the primary of a partition: the node that orders the commands of its Redis databases.
//
// There is one at a time while the replicas reach each other. It changes only when it has gone or
// hands over. A candidate asks all replicas that it reaches. Each reports its clock, and objects if
// it still reaches another primary. The candidate begins when all have answered and it has their
// writes: no timer ends that wait, only the loss of the replica. A candidate that is far behind
// names the replica that has most instead. So a node that returns takes nothing away; it gets
// its share of sharded databases back later (primary_balancer.h).
//
// If the network splits, each side has a primary. When two meet, the one that most replicas had
// agreed to continues, and the other hands over. Epochs (epochs.h) ensure that only one of them
// acknowledges commands above level ONE.
//
// Each region has an election of its own, among its replicas. What nodes of other regions announce
// only tells where to send a command that has to go there. Not thread-safe: one shard owns it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/base/time.h"
#include "node/coordinator/router.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

class Election {
 public:
  // All outlive it.
  Election(const PeerStates& peer_states, const Replicas& replicas, Router& router)
      : peer_states_(peer_states), replicas_(replicas), router_(router), far_(far_nodes()) {}

  // Who is to execute a command of the partition in this region, as far as this node knows. If
  // there is none, and this node is the next, it begins to ask the others. None: nobody can.
  // `can_be_here`: this node's replica takes writes. `sender`: of a command that another node has
  // forwarded; it is not the primary.
  std::optional<NodeIndex> of(Step& step, Partition partition, bool can_be_here,
                              std::optional<NodeIndex> sender = {});
  // The same for another region. A replica that is not its primary passes the command on.
  std::optional<NodeIndex> of_region(Now now, Partition partition, const std::string& region) const;
  // For a region in which nobody can: all its nodes choose the same other region. With
  // `needs_majority`, only regions in which a majority of the replicas is reachable are considered.
  std::optional<NodeIndex> of_other_region(Now now, Partition partition, bool needs_majority) const;

  // Returns true if this node reaches a majority of the partition's replicas in `member`'s region.
  bool reaches_majority(Partition partition, NodeIndex member) const;
  // Returns true if it reaches such a majority in its own region without replicas that are low on disk.
  bool majority_has_space(Partition partition) const;
  // Returns a reachable replica that is not low on disk, if possible one of this region.
  std::optional<NodeIndex> replica_with_space(Partition partition) const;

  // This node is the primary, or about to be: then commands have to wait.
  bool is_here(Partition partition) const;
  // `sender` is the node that forwarded the command. Its writes are awaited even if this node does
  // not count it as connected yet, because its client may have made them.
  bool must_wait(Partition partition, std::optional<NodeIndex> sender = {});
  // The primary, if it has begun and can be reached.
  std::optional<NodeIndex> known(Partition partition) const;
  bool is_known(Partition partition, NodeIndex node) const;  // as the primary of any region
  // No region whose name comes before this one's has a primary that can be reached. So one primary
  // does what is to be done once for all regions.
  bool is_first(Partition partition) const;
  // This node has just started or was paused, and a replica that it does not reach may yet connect.
  bool may_meet_more(Partition partition, Now now) const;
  // It is not connected, but that says nothing yet: also if its connection has only just broken.
  bool may_connect_soon(NodeIndex peer, Now now) const;
  bool may_follow(NodeIndex peer) const {
    return !leaving_.contains(peer) && !low_on_disk_.contains(peer);
  }
  std::size_t count_here() const;  // partitions

  // This node was paused: before it goes on as a primary, the others say whether they have another
  // one by now.
  void ask_again(Step& step);
  // Turns this node from the primary into a candidate, because most replicas follow another primary.
  void stand_again(Step& step, Partition partition);

  // This node has hardly any disk space, or has some again. Until then it is a primary only if no
  // other node has more.
  void note_disk_space(Step& step, bool is_low);

  // While the replica here installs a repair or is incomplete, returns a replica of this region that
  // already has the missing writes and can take commands, if there is one.
  std::optional<NodeIndex> stand_in(Now now, Partition partition) const;
  // Hands over to that replica if this node is the primary, and returns whether it did.
  bool yield_to_stand_in(Step& step, Partition partition);

  // If this node is the settled primary of a partition that is not moving, returns the first replica
  // of this region that precedes it in the list and can take commands, if there is one.
  std::optional<NodeIndex> owner_to_return_to(Step& step, Partition partition);
  // Hands over to that replica.
  void return_to(Step& step, Partition partition, NodeIndex owner);
  // Returns false if this node is stopping or low on disk.
  bool is_willing() const { return !has_left_ && !is_low_on_disk_; }

  // Hands over everything, and says what that was: the node is about to stop.
  std::vector<Partition> leave(Step& step);
  bool has_left() const { return has_left_; }

  struct Here {  // this node's replica
    bool takes_writes = false;
    bool is_finishing = false;  // It has commands to finish before another primary may begin.
  };
  void on_message(Step& step, NodeIndex from, Partition partition, const ElectionMessage& message,
                  Here here);
  // Whether the reply rejects an ElectionMessage, as nodes of older releases do.
  bool on_reply(Step& step, NodeIndex from, std::uint64_t request);

  void on_peer_up(Step& step, NodeIndex peer);
  void on_peer_down(Step& step, NodeIndex peer);
  void on_new_ring(Step& step);  // some replicas may not be here any more, or in other regions
  void tick(Step& step);         // asks again who has not answered
  Instant next_deadline() const;

 private:
  struct State {
    std::int64_t term = 0;  // of the last primary that is known of: the greater one goes on
    std::optional<NodeIndex> primary{};  // none: it is not known, or has handed over
    bool has_begun = true;               // that one, or it still asks
    // Who says that it reaches the primary where this node does not.
    std::optional<NodeIndex> through{};
    Instant through_until{};
    // Until then `through` is an owner that this node has handed over to, and that may not know yet.
    Instant returning_until{};
    // While this node asks whether it may be the primary, or the only one.
    bool is_asking = false;
    bool is_primary = false;  // it was one before it asked
    std::uint64_t round = 0;
    std::set<NodeIndex> unanswered{};
    std::size_t agreed = 0;
    Instant asked_at{};
    bool is_named = false;       // by one that was far behind: it names no other in turn
    std::set<NodeIndex> able{};  // those that have agreed, and could be the primary themselves
    std::map<NodeIndex, Clock> needs{};  // what others had, until it is here
    std::set<NodeIndex> far{};           // the primaries of other regions
    // The primary that this region had, until that version of the topology put it into another.
    std::optional<std::pair<NodeIndex, std::uint64_t>> former{};
  };

  NodeIndex self() const { return peer_states_.self; }
  NearNodes near_replicas(Partition partition) const;
  std::set<NodeIndex> far_nodes() const;
  bool is_able(Now now, Partition partition, NodeIndex peer, bool may_be_low) const;
  bool lacks_former(Partition partition, State& state) const;
  void note_far(State& state, NodeIndex primary) const;
  void note_reason(NodeIndex from, const election::Resignation& resigned);
  void on_far_message(Step& step, NodeIndex from, Partition partition, State& state,
                      const election::Body& body);
  void regroup(Step& step, Partition partition, State& state);
  void say(Step& step, const std::vector<NodeIndex>& to, Partition partition, election::Body body);
  void ask(Step& step, Partition partition, State& state, std::optional<NodeIndex> other = {});
  void repeat(Step& step, Partition partition, State& state);
  bool lacks_some(Partition partition, State& state) const;
  std::optional<NodeIndex> far_ahead(Partition partition, const State& state) const;
  void begin(Step& step, Partition partition, State& state);
  void follow(Partition partition, State& state, NodeIndex primary, std::int64_t term,
              bool has_begun = true);
  std::optional<NodeIndex> next(Step& step, Partition partition, bool can_be_here,
                                std::optional<NodeIndex> sender, bool may_be_low) const;
  election::Resignation resignation(std::optional<NodeIndex> successor = {}) const;
  void hand_over_for_space(Step& step);
  void hand_over(Step& step, Partition partition, State& state, std::optional<NodeIndex> to = {});
  bool gives_way(const State& state, NodeIndex other, std::int64_t term) const;
  void on_announcement(Step& step, NodeIndex from, Partition partition, State& state,
                       std::int64_t term);
  void on_candidacy(Step& step, NodeIndex from, Partition partition, State& state,
                    const election::Candidacy& candidacy, Here here);
  void on_consent(Step& step, NodeIndex from, Partition partition, State& state,
                  const election::Consent& consent, const Clock& has);
  void on_objection(Step& step, NodeIndex from, Partition partition, State& state,
                    const election::Objection& objection);
  void on_resignation(Step& step, NodeIndex from, Partition partition, State& state,
                      const election::Resignation& resigned, Here here);
  void answer_for(Step& step, NodeIndex peer);
  void check_for_rivals(Step& step);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Router& router_;
  std::set<NodeIndex> far_;  // the nodes of other regions, by the last version that it has seen
  std::map<Partition, State> states_;
  std::set<Partition> asking_;       // or waiting for what others had
  std::set<NodeIndex> met_;          // since the start, or found to be down before a process pause
  std::set<NodeIndex> leaving_;      // have said that they are about to stop
  std::set<NodeIndex> low_on_disk_;  // have said that they are short of disk space
  std::set<NodeIndex> older_;
  // Replicas that have connected while this node was the primary, and may be primaries too.
  std::set<std::pair<Partition, NodeIndex>> possible_rivals_;
  Instant check_rivals_at_ = kNever;
  std::map<NodeIndex, Instant> back_by_;  // of broken connections, if both nodes run
  Instant meets_until_ = kNever;          // set in the first turn
  Instant alone_from_{};                  // till then a broken connection may be made again
  std::uint64_t last_round_ = 0;
  bool has_left_ = false;
  bool is_low_on_disk_ = false;   // this node
  std::set<std::uint64_t> sent_;  // messages that may still be answered
};

}  // namespace kv
