// A temporary replica on which Redis commands run without leaving a trace: its writes go into a
// batch that is never committed. Trial commands, commands on strict keys and rehearsals of scripts
// use one. Not thread-safe.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "node/keyspace/keyspace.h"
#include "node/replica/replica.h"
#include "node/replica/step.h"

namespace kv {

class ScratchReplica {
 public:
  // Creates a replica with `state` and `peers` that reads its objects from `stored`, which must
  // outlive it. `voted_format` is the disk format that the cluster has voted for.
  ScratchReplica(Partition partition, const storage::Readable& stored, Now now,
                 std::uint32_t voted_format, storage::ReplicaState state = {Actor{1}, {}, {}},
                 const std::vector<NodeIndex>& peers = {})
      : keyspace_(
            replicas_.try_emplace(partition, partition, std::move(state), peers, &replica_events_)
                .first->second,
            &keyspace_events_),
        step_{now, {storage::View(stored, effects_.batch), effects_.batch, now.wall}, effects_} {
    keyspace_.replica().use_format(1, voted_format);
  }

  // These two are what the constructor of a CommandRunner needs.
  Replicas& replicas() { return replicas_; }
  LeafWatch& leaves() { return keyspace_events_.leaves; }

  Keyspace& keyspace() { return keyspace_; }
  // Returns the step in which all commands on this replica run.
  Step& step() { return step_; }

 private:
  ReplicaEvents replica_events_;
  KeyspaceEvents keyspace_events_;
  Replicas replicas_;  // Holds only this replica.
  Keyspace keyspace_;
  Effects effects_;
  Step step_;
};

}  // namespace kv
