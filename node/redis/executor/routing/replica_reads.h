// ReplicaReads serves reads at a replica that is not the primary of its partition,
// much like Raft's ReadIndex. Each read sees every write that was acknowledged before it.
//
// The reads of one turn form a group, for which the primary is asked once for its replica clock.
// The group is served at the moment when this replica has all writes in that clock and no later
// write of the primary. A later write may be half of a command, or may have overtaken another one.
// If that moment does not come soon, the reads return to their lanes and go to the primary.
//
// Writes of other regions reach the replicas in any order. A write that the primary lacks must not
// be visible here, since the next read may go there. A write that this replica lacks is not waited
// for. In both cases the primary serves the reads.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "node/coordinator/router.h"
#include "node/primary/election.h"
#include "node/redis/executor/local_execution.h"
#include "node/redis/executor/reply_pacing.h"
#include "node/redis/executor/routing/lanes.h"
#include "node/redis/executor/routing/placement.h"
#include "node/redis/executor/task.h"

namespace kv {

class ReplicaReads {
 public:
  // All arguments must outlive this object.
  ReplicaReads(const PeerStates& peer_states, const Replicas& replicas, Router& router,
               const Election& election, const CommandPlacement& placement, CommandLanes& lanes,
               ReplyPacing& pacing, LocalExecution& execution)
      : peer_states_(peer_states),
        replicas_(replicas),
        router_(router),
        election_(election),
        placement_(placement),
        lanes_(lanes),
        pacing_(pacing),
        execution_(execution) {}

  // Returns true if the command is a read that this replica may serve in place of `primary`.
  bool may_join_group(const Step& step, const CommandTask& task, NodeIndex primary) const;
  // Adds such a read to the open group of its partition.
  void join_group(CommandTask task);
  bool has_open_groups() const { return !gathering_.empty(); }
  // Closes the open groups, and asks their primaries for their clocks. Call this when a turn ends.
  void ask_for_clocks(Step& step);

  // Returns true if `request` is the number under which a waiting group asked for its clock.
  bool is_clock_request(std::uint64_t request) const { return asked_.contains(request); }
  // Takes the reply to such a request. Returns false if it is a repeat or is from another node.
  bool on_clock(Step& step, NodeIndex from, CommandReply reply);
  // Returns true if a waiting group has its clock, so that serve_ready() may execute reads.
  bool has_clocks() const { return with_clock_ > 0; }
  // Serves the groups whose moment has come, and gives up those whose moment will not come.
  // Returns true if any group has ended; the caller then advances the lanes.
  bool serve_ready(Step& step);

  // Invalidates the partition's closed groups. Call this when anti-entropy applies only a part of
  // what the replica lacks, because that part may include half of a later command.
  void on_partial_repair(Partition partition);
  // Invalidates the groups that have asked this peer.
  void on_peer_down(NodeIndex peer);

  Instant next_deadline() const;
  // Returns the number of reads in all groups.
  std::size_t size() const { return grouped_; }

 private:
  struct ReadGroup {
    Partition partition{};
    std::vector<CommandTask> tasks{};
    NodeIndex primary{};
    Instant until{};               // From this time on the reads are left to the primary.
    std::optional<Clock> clock{};  // The primary's replica clock, once it has answered.
    Actor actor{};                 // The actor of the primary's own writes.
    WallMs wall{};                 // The primary's wall time when it answered.
    bool is_invalid = false;       // The group must not be served here.
  };

  // Serves the group or gives it up. Returns false if it has to go on waiting.
  bool serve(Step& step, ReadGroup& group);
  // Returns the group's reads to their lanes, from where they go to the primary.
  void give_up(Step& step, ReadGroup& group);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Router& router_;
  const Election& election_;
  const CommandPlacement& placement_;
  CommandLanes& lanes_;
  ReplyPacing& pacing_;
  LocalExecution& execution_;

  std::map<Partition, ReadGroup> gathering_;  // The open groups.
  std::map<std::uint64_t, ReadGroup> asked_;  // The closed groups, by the number of their request.
  std::size_t grouped_ = 0;                   // The number of reads in both maps.
  std::size_t with_clock_ = 0;                // The number of closed groups that have their clock.
  // After a group was given up, the partition's reads go straight to the primary until this time.
  std::map<Partition, Instant> lags_until_;
};

}  // namespace kv
