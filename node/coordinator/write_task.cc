#include "node/coordinator/write_task.h"

#include "absl/strings/str_cat.h"
#include "node/storage/keys.h"

namespace kv {

const Replica* coordinator_here(const PeerStates& peer_states, const Replicas& replicas,
                                Partition partition) {
  const auto here = replicas.find(partition);
  const bool is_one =
      here != replicas.end() && peer_states.ring.is_replica(partition, peer_states.self);
  return is_one ? &here->second : nullptr;
}

bool is_skewed_for(const PeerStates& peer_states, Now now, const std::string& key) {
  return storage::policy_of(key).is_ordered() && peer_states.clocks.is_off(now);
}

void WriteReplies::answer(Step& step, const WriteAsker& asker, const WriteResult& result,
                          bool final, std::optional<NodeIndex> coordinator) const {
  if (asker.peer.has_value())
    step.effects.send(*asker.peer, asker.partition, ForwardReply{asker.id, final, result});
  else if (final)
    step.effects.replies.push_back(
        ClientWriteReply{asker.id, coordinator.value_or(peer_states_.self), result});
}

void WriteReplies::reject(Step& step, const WriteTask& write, absl::StatusCode code,
                          const std::string& why) const {
  answer(step, WriteAsker(write),
         {Outcome::kNotApplied, code, absl::StrCat(why, "; not applied"), Dot{}, Hlc{}, 0}, true);
}

void WriteReplies::reject_corrupt(Step& step, const WriteTask& write) const {
  reject(step, write, absl::StatusCode::kUnavailable,
         absl::StrCat("the replica at ", peer_states_.ring.node_id(peer_states_.self),
                      " is corrupt and serves no requests, and too few others are reachable"));
}

void WriteReplies::reject_failed(Step& step, const WriteTask& write,
                                 const absl::Status& why) const {
  if (is_refusal(why.code()) || (write.renews && absl::IsUnavailable(why)))
    return reject(step, write, why.code(), std::string(why.message()));
  step.effects.warnings.push_back(absl::StrCat("write: ", why.ToString()));
  reject(step, write,
         absl::IsDataLoss(why) ? absl::StatusCode::kUnavailable : absl::StatusCode::kInternal,
         absl::StrCat("the replica could not read the key or its request id: ", why.message()));
}

}  // namespace kv
