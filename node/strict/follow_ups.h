// Which of its ballots a coordinator may go on with, without a prepare.
//
// The promises for a ballot hold for its follow-ups (draft.h), since no other coordinator has a
// ballot between them. The stored version tells whose ballot it has, so nothing is kept for a key.
// Not thread-safe: one shard owns it.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "node/replica/peer_states.h"
#include "node/replica/replica.h"

namespace kv::strict {

class FollowUps {
 public:
  // `peer_states` outlives it.
  explicit FollowUps(const PeerStates& peer_states) : peer_states_(peer_states) {}

  // A majority has promised the ballot to this node.
  void note_promised(Partition partition, Hlc ballot) { since_.try_emplace(partition, ballot); }
  // The ballots so far get no more follow-ups. None: of any partition.
  void end(std::optional<Partition> partition);
  // The replica's version is the last proposal under a ballot of this node, which has not ended.
  bool may_follow(const Replica& replica, const Object& held) const;

  // Records that this node has stopped waiting for the votes on its proposal with this ballot.
  void note_undecided(Partition partition, Hlc ballot);
  // For a version that may_follow() accepts and that no round is still deciding: returns whether a
  // majority is known to have voted for it.
  bool is_decided(Partition partition, Hlc ballot) const;

  // A request id is forgotten by the age of its fence. A coordinator that does not know how those
  // of follow-ups lag would forget it too soon.
  void note_peer(NodeIndex peer, bool knows_follow_ups);
  bool are_known_to_all(Partition partition) const;

 private:
  const PeerStates& peer_states_;
  std::map<Partition, Hlc> since_;      // a node's ballots in a partition only grow
  std::map<Partition, Hlc> undecided_;  // The greatest such ballot.
  std::set<NodeIndex> knowing_;
};

}  // namespace kv::strict
