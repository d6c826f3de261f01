// Promises is the voter's side of epochs (epochs.h). For each partition it stores the highest epoch
// that this replica has promised, and the node to which it was promised.
//
// A replica promises each number to one node only, and says so only when the promise is on its disk.
// From the moment of the promise, its acknowledgements no longer count for lower epochs.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "node/coordinator/router.h"
#include "node/messages/election.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

class Promises {
 public:
  static constexpr Epoch kUnknown = UINT64_MAX;

  // All arguments must outlive this object.
  Promises(const PeerStates& peer_states, const Replicas& replicas, Router& router)
      : peer_states_(peer_states), replicas_(replicas), router_(router) {}

  // Returns the highest epoch that was promised, or 0 if there is none. Returns kUnknown while reads
  // of the stored promise fail. A corrupt promise counts as none, and marks the replica as corrupt.
  Epoch promised(const storage::View& view, Partition partition) {
    return record_of(view, partition).epoch;
  }
  // Promises `epoch` to `node`. Returns false if the disk is full.
  // Precondition: promised() is not kUnknown, and is below `epoch`.
  bool promise(Step& step, Partition partition, Epoch epoch, NodeIndex node);
  // Returns true if the partition's latest promise is on the disk.
  bool is_synced(Partition partition) const { return !unsynced_.contains(partition); }

  // Answers a claim. If that makes a new promise, the answer follows the next sync. No new promise
  // is made if this replica `follows_another` primary.
  void on_claim(Step& step, NodeIndex from, Partition partition, const election::Claim& claim,
                bool follows_another);
  // Sets Ack::promised in all acknowledgements among the step's effects. Call this when a turn ends.
  void stamp_acknowledgements(Step& step);

  // Nothing can be stored before this time.
  void set_disk_full_until(Instant until) { full_until_ = until; }

  // Returns true if a promise needs a sync that has not begun.
  bool awaits_sync() const;
  void on_sync_begun();
  // Sends the answers that have waited for this sync.
  void on_synced(Step& step);

 private:
  struct Record {
    Epoch epoch = kUnknown;
    std::string node{};  // The id of the node that has the promise.
  };
  struct Unsynced {
    NodeIndex claimant{};
    bool is_syncing = false;
  };

  // Reads the record from the engine when it is first needed.
  Record& record_of(const storage::View& view, Partition partition);
  void answer(Step& step, NodeIndex to, Partition partition, const election::Claim& claim,
              election::Promise::Verdict verdict);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Router& router_;
  std::map<Partition, Record> records_;
  std::map<Partition, Unsynced> unsynced_;
  Instant full_until_{};
};

}  // namespace kv
