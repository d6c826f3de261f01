// The inputs and outputs that all parts of the core share while it handles one group of events.
#pragma once

#include <utility>
#include <vector>

#include "node/base/time.h"
#include "node/messages/effects.h"
#include "node/storage/view.h"

namespace kv {

// A batch under construction. Reads through `view` see the engine as it will be once the batch is committed.
struct Transaction {
  storage::View view;
  storage::WriteBatch& batch;
  WallMs wall{};  // The wall clock time of the changes.
  TimeDoubt doubt{};
  // Garbage collection erases only what had expired by this time (SkewGuard::confirmed).
  WallMs confirmed{INT64_MAX};

  WallMs earliest() const { return doubt.earliest(wall); }
  WallMs latest() const { return doubt.latest(wall); }
  // The time by which writes and maintenance treat a value as expired. A clock that no peer has
  // checked expires nothing for them, because what they do cannot be undone.
  WallMs expired_by() const { return doubt.is_unchecked ? kEmptiedTime : earliest(); }
};

// Work that one part of the core leaves to others. The core handles it in the order of the members.
struct Outbox {
  std::vector<std::pair<Partition, Delta>> pushes;    // Writes for the other replicas.
  std::vector<Envelope> messages;                     // Sent after the pushes.
  std::vector<std::pair<Partition, Repair>> repairs;  // Versions that the local replica lacks.
  // The peers with which anti-entropy should compare clocks at once.
  std::vector<std::pair<Partition, NodeIndex>> exchanges;
  // The partitions in which a write without an epoch has changed a transactional key. Such a write is
  // never rolled back.
  std::vector<Partition> unfenced;
  bool wants_sync = false;  // A request waits for this node's disk to be synced.
};

struct Step {
  Now now;
  Transaction tx;
  Effects& effects;
  Outbox outbox{};
};

}  // namespace kv
