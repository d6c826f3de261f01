#include "node/redis/executor/hand_over.h"

#include <algorithm>
#include <cstdint>

#include "node/redis/executor/replies.h"
#include "node/redis/executor/traits.h"

namespace kv {
namespace {

// A stopping primary resigns at the latest this long before the deadline of the request.
constexpr std::int64_t kHandOverMs = 15'000;

}  // namespace

bool PrimaryHandOver::resign_when_ready(Step& step) {
  if (requests_.empty() || election_.has_left()) return false;
  // No other primary can begin before the last part of a command, so this one serves until then.
  if (key_locks_.is_any_writing_parts() &&
      after_ms(step.now.mono, kHandOverMs) < requests_.front().deadline)
    return false;
  handed_over_ = election_.leave(step);
  return true;
}

void PrimaryHandOver::answer_when_done(Step& step) {
  std::erase_if(requests_, [&](const ClientControl& control) {
    const bool is_done = is_complete();
    if (step.now.mono < control.deadline && !is_done) return false;
    if (!is_done)
      step.effects.warnings.emplace_back(
          "stopping although a Redis command is unfinished, or no other replica has the last "
          "writes");
    // If a peer has all commands, only expiry and sweeps can follow, which need no rollback.
    for (const Partition partition : handed_over_) {
      const auto here = replicas_.find(partition);
      if (!is_done || here == replicas_.end() || own_writes(here->second).empty()) continue;
      const auto has_all = [&](const auto& peer) {
        return peer.second.applied.covers(own_writes(here->second));
      };
      const auto& peers = here->second.peers();
      if (std::any_of(peers.begin(), peers.end(), has_all))
        step.outbox.unfenced.push_back(partition);
    }
    answer_control(step, control.id, {});
    return true;
  });
}

Instant PrimaryHandOver::next_deadline() const {
  Instant next = kNever;
  for (const ClientControl& control : requests_) next = std::min(next, control.deadline);
  return next;
}

bool PrimaryHandOver::is_complete() const {
  if (!election_.has_left() || acknowledgements_.size() > 0 || key_locks_.is_any_writing_parts())
    return false;
  return std::ranges::all_of(handed_over_, [&](Partition partition) {
    const auto here = replicas_.find(partition);
    return here == replicas_.end() ||
           placement_.successor_has(here->second, own_writes(here->second), true);
  });
}

}  // namespace kv
