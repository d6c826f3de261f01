// Answers the questions of operators and tests about the replicas of one shard. It reads committed
// data, so use it between two groups of steps, on the shard's thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/replica/conflicts.h"
#include "node/replica/peer_states.h"
#include "node/replica/replica.h"
#include "node/storage/engine.h"

namespace kv {

// The digests of a replica's clocks. Replicas with equal digests have processed the same writes.
struct ReplicaClocks {
  Partition partition;
  std::uint64_t applied = 0;
  std::uint64_t durable = 0;
};

// The writes that a local replica had processed at some time.
struct HeldClock {
  Partition partition;
  Clock clock;
};

// Which local replica has processed a write, and whether it has synced it.
struct HeldDot {
  Partition partition;
  bool durable = false;
};

class ReplicaInspector {
 public:
  // All arguments outlive the inspector.
  ReplicaInspector(const PeerStates& peer_states, const Replicas& replicas,
                   const storage::Engine& engine)
      : peer_states_(peer_states), replicas_(replicas), engine_(engine) {}

  // Returns true if the shard has a replica of the partition that is neither corrupt nor rebuilding.
  bool is_in_sync(Partition partition) const;
  // Returns true if the partition's replica has a new actor and has not caught up with a peer since.
  bool is_catching_up(Partition partition) const;

  // Returns the digests of all replicas. Those of a corrupt replica differ from every other node's.
  std::vector<ReplicaClocks> clocks() const;
  // Looks for the write in the replicas that are not corrupt.
  std::optional<HeldDot> find(Dot dot) const;

  // Returns the current clock of each replica.
  std::vector<HeldClock> held_clocks() const;
  // Returns true if enough reachable, in-sync peers have all of `held` to serve `level` without this
  // node, or if the partition has left this node.
  bool is_backed(const HeldClock& held, Level level) const;

  // Returns the raw object with this storage key, or NOT_FOUND if the partition is not held here.
  absl::StatusOr<Object> object(Partition partition, const std::string& key) const;
  // Returns the conflict journals, ordered by partition, with the latest entry of each first.
  absl::StatusOr<std::vector<NotedConflict>> conflicts() const;

 private:
  const PeerStates& peer_states_;
  const Replicas& replicas_;
  const storage::Engine& engine_;
};

}  // namespace kv
