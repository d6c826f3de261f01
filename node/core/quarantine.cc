#include "node/core/quarantine.h"

#include <variant>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/replica/corruption.h"

namespace kv {
namespace {

// A peer that became corrupt at the same time as this replica has said so within this time.
constexpr std::int64_t kCorruptionToldMs = 500;

}  // namespace

bool Quarantine::lets_through(const Message& message) {
  return std::holds_alternative<Ack>(message.body) || std::holds_alternative<Probe>(message.body) ||
         std::holds_alternative<Statement>(message.body) ||
         std::holds_alternative<SyncRequest>(message.body);
}

std::vector<Partition> Quarantine::admit_corrupt(Step& step) {
  std::vector<Partition> admitted;
  for (const auto& [partition, replica] : replicas_) {
    if (!replica.is_corrupt() || !corrupt_since_.try_emplace(partition, step.now.mono).second)
      continue;
    KV_MARK(kDamageFound);
    step.effects.warnings.push_back(absl::StrCat(
        "DAMAGE: partition ", partition.value, ": ", replica.corruption(),
        ". It is not served here ",
        replica.peers().empty()
            ? "any more. There is no other replica, so what is there is kept: restore a backup"
            : "until it has been rebuilt from other replicas, which waits for one that has all "
              "that is left here"));
    admitted.push_back(partition);
  }
  return admitted;
}

bool Quarantine::may_discard(const Step& step, const Replica& replica) const {
  const Instant told = after_ms(corrupt_since_.at(replica.partition()), kCorruptionToldMs);
  for (const auto& [peer, known] : replica.peers()) {
    if (KV_PLANTED(kDiscardsOnlyCopy)) return true;
    if (!peer_states_.is_up(peer) || !known.intact_at.has_value() || *known.intact_at < told)
      continue;
    if (is_backed_by(replica, step.tx.view, peer)) return true;
  }
  KV_MARK(kDamagedKept);
  return false;
}

// Only replicas found corrupt in an earlier group qualify, so the batch has no changes of theirs.
std::vector<Partition> Quarantine::take_discardable(Step& step) {
  std::vector<Partition> backed;
  for (const auto& [partition, since] : corrupt_since_)
    if (since < step.now.mono && may_discard(step, replicas_.at(partition)))
      backed.push_back(partition);
  for (const Partition partition : backed) {
    corrupt_since_.erase(partition);
    ++discarded_;
    step.effects.warnings.push_back(
        absl::StrCat("partition ", partition.value,
                     ": corrupt; discarded, and rebuilt from other replicas under a new actor"));
  }
  return backed;
}

}  // namespace kv
