// Tracks the corrupt replicas of a shard, and decides when each may be discarded.
//
// A corrupt replica may hold the only copy of some writes. So it is kept, and still answers
// anti-entropy, until an intact peer has all that can be read of it. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "node/messages/message.h"
#include "node/replica/peer_states.h"
#include "node/replica/replica.h"
#include "node/replica/step.h"

namespace kv {

class Quarantine {
 public:
  // Both arguments outlive this object.
  Quarantine(const PeerStates& peer_states, const Replicas& replicas)
      : peer_states_(peer_states), replicas_(replicas) {}

  // Returns true if a corrupt replica still handles the message: it says what a peer has or lacks.
  static bool lets_through(const Message& message);

  // Adds the replicas that have become corrupt, warns about each, and returns their partitions.
  std::vector<Partition> admit_corrupt(Step& step);

  // Removes and returns the partitions that a peer can restore, and warns about each. The caller
  // discards their replicas.
  std::vector<Partition> take_discardable(Step& step);
  // Returns how many partitions take_discardable() has returned in total.
  std::uint64_t discarded() const { return discarded_; }

  // The shard no longer holds the partition.
  void forget(Partition partition) { corrupt_since_.erase(partition); }

 private:
  bool may_discard(const Step& step, const Replica& replica) const;

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  std::map<Partition, Instant> corrupt_since_;
  std::uint64_t discarded_ = 0;
};

}  // namespace kv
