// A read-only copy of a replica as it was at one moment, backed by a snapshot of the engine.
//
// It keeps the disk space of everything that is overwritten meanwhile. It must not be read once the
// original has been discarded or released, because an erased range may vanish from a snapshot.
// Not thread-safe.
#pragma once

#include <memory>

#include "node/replica/replica.h"
#include "node/storage/engine.h"
#include "node/storage/view.h"

namespace kv {

class FrozenReplica {
 public:
  // `batch` holds the replica's uncommitted changes. Nothing is added to it, so a node with a full disk
  // can still serve snapshots. The engine outlives this object.
  FrozenReplica(const Replica& replica, const storage::Engine& engine,
                const storage::WriteBatch& batch);

  // The copy has no owner and no peers.
  Replica& replica() { return *replica_; }
  const Replica& replica() const { return *replica_; }
  storage::View view() const { return {*stored_, uncommitted_}; }

 private:
  std::unique_ptr<const storage::Readable> stored_;
  storage::WriteBatch uncommitted_;
  std::unique_ptr<Replica> replica_;  // A replica cannot be moved, but this object can.
};

}  // namespace kv
