// How a replica that has forgotten its promises and votes comes to vote again: one that began
// empty, or from a copy.
//
// It asks every other holder of the partition. Only holders coordinate, so these are all who can
// count on something that it has said. Each begins its rounds again, and names the greatest ballot
// that it has heard of, and its clock. The replica refuses ballots up to those, which keeps every
// promise. And it waits until it has all that the clocks name, among which is whatever it has voted
// for.
//
// It asks twice. Until the last holder has been asked once, a vote from before can still decide
// something that the first one's clock lacks.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>

#include "node/coordinator/router.h"
#include "node/replica/peer_states.h"
#include "node/strict/voter.h"

namespace kv::strict {

class AcceptorRecovery {
 public:
  // All outlive it.
  AcceptorRecovery(const PeerStates& peer_states, Replicas& replicas, Voter& voter, Router& router)
      : peer_states_(peer_states), replicas_(replicas), voter_(voter), router_(router) {}

  void on_reply(Step& step, NodeIndex from, Replica& replica, const RecoveryReply& reply);
  void on_peer_up(NodeIndex peer);
  void resume(Step& step);

 private:
  struct Asked {
    std::optional<Clock> clock{};  // none: it has not answered
    Instant again_at{};
    std::int64_t patience_ms = 250;
  };
  struct Inquiry {
    Actor actor;                // of the replica that asks
    std::uint64_t version = 0;  // of the topology
    std::uint64_t request = 0;
    std::map<NodeIndex, Asked> peers{};
    bool is_second = false;
  };

  Inquiry& inquiry_of(const Replica& replica);
  bool is_done(const Replica& replica);
  void resume(Step& step, Replica& replica);

  const PeerStates& peer_states_;
  Replicas& replicas_;
  Voter& voter_;
  Router& router_;
  std::map<Partition, Inquiry> inquiries_;
};

}  // namespace kv::strict
