// What the first shard of a node does about the topology: it votes, hears of new versions, takes what operators ask for, and, on one
// node at a time, sees to it that partitions go on to their next phase.
//
// A version counts only once it is on the disk here. Then all shards of the node are told (Effects::topology), and show it from the
// beginning of their next group on.
//
// Which node drives does not matter for what is decided, only for how soon: it is the first voter that can be reached. Those who
// hold what moves report to it (MoveReport).
//
// If all data directories have a newer disk format than the voted one, as in a new cluster, a vote
// prevents no downgrade that was possible before. So each such member sends a FormatReport to the
// first voter, which proposes the oldest reported format without an operator.
//
// Giving up a region without a majority is in membership_recovery.cc.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/core/topology/voting.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/ring/pins.h"
#include "node/ring/plan.h"

namespace kv {

// What an operator asks for.
struct ClientChange {
  enum class Kind : std::uint8_t {
    kPlan = 1,
    kCommit = 2,
    kAbort = 3,
    kUpgrade = 4,
    kPin = 5,
    kRecover = 6
  };
  std::uint64_t id = 0;
  Kind kind = Kind::kPlan;
  std::uint64_t version = 0;  // that has the plan to be committed
  MemberChange change{};
  std::vector<std::string> lost{};
  // For kUpgrade: by id, the latest disk format that each other member says it knows.
  std::map<std::string, std::uint32_t> known_formats{};
  Instant deadline;
  PinChange pin{};
  std::set<std::string> without{};  // for kRecover: the lost regions
};

// Returns the error text with which a node outside the cluster rejects a ClientChange.
std::string not_a_member_error(const std::string& node_id);

class Membership {
 public:
  // `configured`: the first version by this node's configuration, which may have learnt of more nodes since; or null.
  // `format`: of the data directory.
  Membership(const PeerStates& peer_states, std::shared_ptr<const Topology> configured,
             std::uint32_t format, Rng rng)
      : peer_states_(peer_states),
        configured_(std::move(configured)),
        format_(format),
        voting_(rng) {}

  // `may_forget`: as Voting has it. The caller makes `batch` durable before the start is complete,
  // because a later start cannot tell that the directory was empty or a copy.
  absl::Status recover(const storage::Engine& engine, bool may_forget, storage::WriteBatch& batch);

  void start(Step& step, ClientChange change);
  // False: the message is none of these.
  bool handle(Step& step, NodeIndex from, const Message& message);
  // `from`: the member that has it, if that is known.
  void hear(Step& step, const std::string& document, std::optional<NodeIndex> from = {});
  void on_taken(Step& step);  // the ring shows a later version
  void on_peer_up(Step& step, NodeIndex peer);

  void tick(Step& step);
  void flush(Step& step);  // at the end of a group
  Instant next_wake() const;
  bool remembers_votes() const { return !voting_.is_new(); }
  // A later version may come of what is under way here. A proposal outlives the request that asked for it.
  bool is_changing() const {
    return !asked_.empty() || voting_.is_proposing() || heard_.has_value();
  }

  // Something waits for this node's disk.
  bool awaits_sync() const { return !replies_.empty() || !written_.empty(); }
  void on_sync_begun();
  void on_synced(Step& step);

 private:
  struct Asked {
    ClientChange change;
    std::string document{};               // as it was proposed
    std::optional<std::uint64_t> made{};  // the version that has it
    bool is_forced = false;
  };

  const Ring& ring() const { return peer_states_.ring; }
  void add_addresses(Topology& topology) const;
  absl::StatusOr<Topology> made_by(const ClientChange& change, WallMs wall) const;
  absl::Status check_upgrade(const ClientChange& change) const;
  std::string too_few_voters() const;  // empty: there are enough
  std::string why_late() const;
  void answer(Step& step, const Asked& asked, const absl::Status& status);
  void go_on(Step& step);
  void propose_asked(Step& step);
  void propose_configured(Step& step);
  void propose_advance(Step& step);
  bool wants_format() const;
  void report_format(Step& step) const;
  void propose_format(Step& step);
  bool is_ready(const Move& move) const;
  bool drives() const;
  void tell(Step& step, const Topology& latest, std::optional<std::size_t> place) const;

  // Lost regions (membership_recovery.cc).
  std::optional<Topology> forced_in(const std::string& document) const;
  std::vector<NodeIndex> survivors_of(const Topology& recovery) const;
  const Member* reached_among_lost(const Topology& recovery) const;
  std::string unreached_survivors(const Topology& recovery) const;
  bool has_majority_without(const std::set<std::string>& regions) const;
  absl::StatusOr<Topology> recovery_by(const Topology& now, const ClientChange& change,
                                       WallMs wall) const;
  bool force_asked(Step& step);
  bool finish_forced(Step& step);
  bool is_bound_against(const Topology& later, std::optional<NodeIndex> from) const;
  void on_vote_request(Step& step, NodeIndex from, const VoteRequest& request);
  void on_vote_reply(Step& step, NodeIndex from, VoteReply reply);

  const PeerStates& peer_states_;
  const std::shared_ptr<const Topology> configured_;
  const std::uint32_t format_;
  Voting voting_;
  bool is_stored_ = false;  // the version that the ring shows
  std::deque<Asked> asked_;
  std::map<std::pair<std::uint16_t, NodeIndex>, MoveReport::Entry> reports_;
  // The directory formats that peers have reported at this version, and since they last connected.
  std::map<NodeIndex, std::uint32_t> reported_formats_;
  Instant taken_at_;
  Instant forced_at_;  // when a forced proposal last came by

  // A later version, and what this voter says, on their way to the disk: committed, then with the sync that is under way.
  std::string written_;
  std::uint32_t written_format_ = 1;
  std::optional<Topology> heard_;  // the latest, until the ring shows it
  std::string syncing_;
  std::vector<Voting::Outgoing> replies_;
  std::vector<Voting::Outgoing> syncing_replies_;
};

// The latest version that the node has on its disk; none: it has shown only that of its configuration.
absl::StatusOr<std::optional<Topology>> stored_topology(const storage::Engine& engine);

}  // namespace kv
