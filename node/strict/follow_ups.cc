#include "node/strict/follow_ups.h"

#include <algorithm>

#include "node/base/simulation.h"

namespace kv::strict {

void FollowUps::end(std::optional<Partition> partition) {
  if (partition.has_value())
    since_.erase(*partition);
  else
    since_.clear();
}

// A proposal is committed here before it is sent, and a replica that loses commits takes a new
// actor. So no follow-up is made twice.
bool FollowUps::may_follow(const Replica& replica, const Object& held) const {
  const auto since = since_.find(replica.partition());
  if (since == since_.end() || held.versions.empty()) return false;
  const Version& version = held.versions.front();
  if (version.hlc < since->second) return false;
  if (KV_PLANTED(kStrictFollowsOthers)) return true;
  return version.dot.actor == replica.actor() && held.voted == version.hlc;
}

void FollowUps::note_undecided(Partition partition, Hlc ballot) {
  if (ballot != Hlc{}) undecided_[partition] = std::max(undecided_[partition], ballot);
}

bool FollowUps::is_decided(Partition partition, Hlc ballot) const {
  const auto undecided = undecided_.find(partition);
  return undecided == undecided_.end() || ballot > undecided->second;
}

void FollowUps::note_peer(NodeIndex peer, bool knows_follow_ups) {
  if (knows_follow_ups)
    knowing_.insert(peer);
  else
    knowing_.erase(peer);
}

bool FollowUps::are_known_to_all(Partition partition) const {
  const auto& holders = peer_states_.ring.holders(partition);
  return std::all_of(holders.begin(), holders.end(), [&](NodeIndex node) {
    return node == peer_states_.self || knowing_.contains(node);
  });
}

}  // namespace kv::strict
