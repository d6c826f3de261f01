// CommandPlacement decides which node may execute a Redis command.
//
// Commands run at the primary of their partition (node/primary/election.h). Reads that may be stale
// run at this node's replica, or at the nearest one.
//
// Each region has its own primary. A command runs in its client's region, unless that region has no
// usable replica or the database is pinned to another region. A pin is part of the topology, and a
// message waits until its receiver knows the sender's topology version. A node that knows a pin
// writes nothing to the database outside the pinned region. So the pinned primary has all earlier
// writes of a replica once it has what that replica held at the pin's version.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/coordinator/router.h"
#include "node/primary/election.h"
#include "node/redis/executor/task.h"

namespace kv {

class CommandPlacement {
 public:
  // All arguments must outlive this object.
  CommandPlacement(const PeerStates& peer_states, const Replicas& replicas, Election& election)
      : peer_states_(peer_states), replicas_(replicas), election_(election) {}

  // ---- Replicas ----

  // Returns true if this node is a replica of the partition, and is in sync.
  bool may_read_here(Partition partition) const;
  // Returns true if, in addition, the replica is not catching up and the wall clock is not skewed.
  bool may_write_here(const Step& step, Partition partition) const;
  // Returns true while the replica installs a repair. Its keys must not be read or written then.
  bool is_installing(Partition partition) const;
  // Returns may_write_here() for a write, and may_read_here() for a read.
  bool may_run_here(const Step& step, const CommandTask& task) const;
  // Returns the reason why this node takes no commands of the partition, for an error reply.
  std::string why_not_here(const Step& step, Partition partition) const;
  // Returns the replicas that can execute a command that needs no primary, the best first.
  Candidates candidates(const Step& step, const CommandTask& task) const;

  // ---- Primaries ----

  // Returns the primary for the database's commands, or nothing if none can be reached. May start
  // an election. With `may_be_far`, another region stands in if this one can have no primary, or if
  // the command `needs_majority` and most replicas of this region cannot be reached.
  std::optional<NodeIndex> primary_for(Step& step, Partition partition, std::string_view database,
                                       bool may_be_far, bool needs_majority = false);
  // Returns the primary for this command, in the same way.
  std::optional<NodeIndex> primary_for(Step& step, const CommandTask& task);
  // Returns true if the command must run in an epoch (node/primary/epochs.h).
  bool is_fenced(const CommandTask& task) const {
    return task.level != Level::kOne && task.needs_primary &&
           peer_states_.ring.format() >= kOrderFormat;
  }
  // Returns the error for such a command if this node reaches no majority in its region.
  RedisReply majority_unreachable(const CommandTask& task) const;
  // Returns true if a replica that could be the command's primary may be about to connect.
  bool may_find_primary_soon(Now now, const CommandTask& task) const;
  // Returns true while `here` may lack writes of a primary that a pin or a move of the partition
  // has replaced. Once the replica has all writes from before a pin, this is stored, so that a
  // restart does not wait again. Nothing is stored if `is_low_on_disk`.
  bool lacks_earlier_decisions(const Step& step, const Replica& here, const std::string& database,
                               bool is_low_on_disk);
  // Returns true if a connected replica that could be the next primary has `dots`, or if there is
  // no such replica. If this node `is_leaving` as the last replica of its region, the replicas of
  // other regions count.
  bool successor_has(const Replica& here, const Clock& dots, bool is_leaving) const;

  // ---- Pins ----

  // Returns the database's pin, or null if the database has a primary in each region.
  const Pin* pin_of(std::string_view database) const;
  bool is_pinned_elsewhere(std::string_view database) const;
  // Returns the error for a command whose database is pinned to a region that cannot be reached.
  RedisReply pin_unreachable(const CommandTask& task) const;
  // Frees the state of the pins that the topology no longer has.
  void forget_removed_pins();

 private:
  bool lacks_writes_before_pin(const Step& step, const Replica& here, const std::string& database,
                               bool is_low_on_disk);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Election& election_;
  // For each partition and database, the version of the pin under which this node has begun to
  // serve as the primary.
  std::map<std::pair<Partition, std::string>, std::uint64_t> begun_pins_;
};

}  // namespace kv
