// PrimaryHandOver lets a node stop gracefully. It resigns as the primary of all partitions, and
// answers ClientControl::HandOver once no command is half done and a successor has every write.
// Not thread-safe: one shard owns it.
#pragma once

#include <utility>
#include <vector>

#include "node/primary/election.h"
#include "node/redis/executor/acknowledgements.h"
#include "node/redis/executor/key_locks.h"
#include "node/redis/executor/routing/placement.h"

namespace kv {

class PrimaryHandOver {
 public:
  // All arguments must outlive this object.
  PrimaryHandOver(const Replicas& replicas, Election& election, const CommandPlacement& placement,
                  const KeyLocks& key_locks, const CommandAcknowledgements& acknowledgements)
      : replicas_(replicas),
        election_(election),
        placement_(placement),
        key_locks_(key_locks),
        acknowledgements_(acknowledgements) {}

  void request(ClientControl control) { requests_.push_back(std::move(control)); }
  // Resigns if that was requested, once no command is half written or the request's deadline is
  // near. Returns true if this call has resigned; waiting commands must then be routed again.
  bool resign_when_ready(Step& step);
  // Answers the requests if the hand-over is complete. A request whose deadline has passed is
  // answered in any case, and a warning is logged.
  void answer_when_done(Step& step);
  Instant next_deadline() const;

 private:
  bool is_complete() const;

  const Replicas& replicas_;
  Election& election_;
  const CommandPlacement& placement_;
  const KeyLocks& key_locks_;
  const CommandAcknowledgements& acknowledgements_;
  std::vector<ClientControl> requests_;  // The requests that have not been answered.
  std::vector<Partition> handed_over_;   // The partitions whose primary this node was.
};

}  // namespace kv
