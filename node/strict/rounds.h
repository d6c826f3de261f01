// The coordinator's part in the votes about strict keys: Paxos for each key, without a log
// (Rystsov: "CASPaxos", 2018).
//
// A key has one round at a time, for all operations that wait for it. A round *looks* if they would
// change nothing. Otherwise, or if no majority has voted for what it sees, it *prepares*, which
// asks for promises, and then has the replicas *accept* the next version. A *follow-up* to this
// node's own proposal begins with the accept.
// docs/design/strict-keys.md has the rules. Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/base/counter.h"
#include "node/coordinator/router.h"
#include "node/replica/peer_states.h"
#include "node/ring/quorum.h"
#include "node/strict/commands.h"
#include "node/strict/draft.h"
#include "node/strict/follow_ups.h"
#include "node/strict/voter.h"

namespace kv {

#define KV_STRICT_COUNTERS(X) X(operations) X(proposals) X(retries) X(refused)
KV_COUNTERS(StrictCounters, KV_STRICT_COUNTERS);

namespace strict {

class Rounds {
 public:
  // What is given by reference outlives it.
  Rounds(const PeerStates& peer_states, Replicas& replicas, Voter& voter, FollowUps& follow_ups,
         Router& router, Commands& commands, Rng rng, RequestLimits request_limits)
      : peer_states_(peer_states),
        replicas_(replicas),
        voter_(voter),
        follow_ups_(follow_ups),
        router_(router),
        commands_(commands),
        rng_(rng),
        request_limits_(request_limits) {}

  // Why this node cannot coordinate in the partition; empty: it can.
  std::string obstacle(Partition partition, Now now) const;
  std::string too_few(Partition partition) const;  // likewise, why no node that it reaches can

  void add(Task task);
  void on_answer(Step& step, NodeIndex from, StrictAnswer answer);
  void on_peer_down(Step& step, NodeIndex peer);
  // Nothing counts that replicas have said so far. None: of any partition.
  void begin_again(std::optional<Partition> partition);

  void resume(Step& step);  // with what is due
  Instant next_wake() const;

  struct Ended {
    Task task;
    std::optional<StrictResult> result;  // none: it only looks, and that was not enough
    Publications published{};
  };
  std::vector<Ended> take_ended() { return std::exchange(ended_, {}); }

  std::size_t pending() const { return deadlines_.size() + ended_.size(); }
  const StrictCounters& counters() const { return counters_; }

 private:
  // What an operation is answered if a proposal wins.
  struct Attempt {
    Hlc ballot;
    bool changes = false;
    StrictResult result;
    Publications published{};
  };
  struct Waiting {
    Task task;
    std::vector<Attempt> attempts{};  // in proposals that have left this node
    std::optional<Attempt> answer{};  // in the round under way

    bool may_be_made() const;
  };
  enum class Stage : std::uint8_t { kPaused, kLooking, kPreparing, kAccepting };
  struct Round {
    Stage stage = Stage::kPaused;
    std::uint64_t number = 0;
    Actor actor{};  // of the replica here
    Hlc ballot{};
    std::uint64_t until = 0;  // it is for the operations before this one
    std::optional<Version> newest{};
    NodeSet asked{};
    NodeSet granted{};
    NodeSet refusing{};
    std::vector<std::pair<NodeIndex, Hlc>> votes{};
    bool is_superseded = false;
    bool is_newest_decided = false;  // A majority is known to have voted for `newest`.
  };
  struct Key {
    Partition partition;
    const std::string* name = nullptr;
    std::map<std::uint64_t, Waiting> waiting{};  // in the order in which they came
    Round round{};
    // The request ids of the round's operations, and the records of them that replicas have archived.
    std::vector<std::uint64_t> request_names{};
    std::vector<storage::RequestRecord> archived{};
    Hlc undecided{};  // The ballot of this node's last proposal, until some round is decided.
    bool must_ask = false;
    int failures = 0;  // of rounds, in a row
    std::pair<Instant, std::uint64_t> wake{};
  };

  void wake(Step& step, Key& key);
  void wake_at(Key& key, Instant when);
  void pause(Key& key, Instant until);
  void begin(Step& step, Key& key);
  absl::Status look_up_requests(Step& step, Key& key, const Replica& replica);
  bool lacks_clocks(const Key& key, Now now) const;
  MajorityTime time_for(const Key& key, Now now) const;
  std::optional<Hlc> follow_up(const Key& key, const Replica& replica, const Object& held, Now now);
  bool would_change(Step& step, Key& key);
  void enter(Step& step, Key& key, Stage stage, const std::optional<std::string>& value = {});
  Envelope::Recipients ask_more(Key& key, bool all);
  bool send_ask(Step& step, Key& key, bool all);
  void judge(Step& step, Key& key);
  void judge_look(Step& step, Key& key);
  void propose(Step& step, Key& key);
  void put_to_vote(Step& step, Key& key, Draft next, const Object& held);
  Draft draft(Step& step, Key& key);
  Attempt execute(Step& step, const Waiting& waiting, Draft& draft, Hlc ballot);
  void decide(Key& key, const NodeSet& voters);
  void fail(Step& step, Key& key);
  void give_up(Key& key, const std::string& why);
  void end(Key& key, std::uint64_t place, std::optional<StrictResult> result,
           Publications published = {});
  void end_undecided(Key& key, std::uint64_t place, absl::StatusCode code, const std::string& why);

  bool is_majority(const Key& key, const NodeSet& replicas) const;
  bool may_succeed(const Key& key) const;
  static NodeSet voters_of_newest(const Round& round);

  const PeerStates& peer_states_;
  Replicas& replicas_;
  Voter& voter_;
  FollowUps& follow_ups_;
  Router& router_;
  Commands& commands_;
  Rng rng_;
  const RequestLimits request_limits_;

  std::map<std::pair<Partition, std::string>, Key> keys_;
  std::map<std::uint64_t, Key*> by_round_;
  std::map<std::pair<Instant, std::uint64_t>, Key*> wakes_;      // one for each key
  std::map<std::pair<Instant, std::uint64_t>, Key*> deadlines_;  // with the operation's place
  std::uint64_t next_place_ = 1;
  std::uint64_t next_wake_ = 1;
  std::vector<Ended> ended_;
  StrictCounters counters_;
};

}  // namespace strict
}  // namespace kv
