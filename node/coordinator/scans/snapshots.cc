#include "node/coordinator/scans/snapshots.h"

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/keyspace/visible_range.h"

namespace kv {
namespace {

// One that has not been read for so long gives way to a new one: most likely its client has ended.
constexpr std::int64_t kAbandonedMs = 10'000;
constexpr std::int64_t kExpireEveryMs = 1'000;

ScanChunkReply in_state(const ScanChunkRequest& request, SnapshotState state) {
  ScanChunkReply reply;
  reply.request = request.request;
  reply.state = state;
  return reply;
}

}  // namespace

ScanChunkReply Snapshots::take(Step& step, NodeIndex from, Partition partition,
                               const ScanChunkRequest& request) {
  // The last primary may still be writing the parts of a command.
  if (source_.engine == nullptr || (request.use == SnapshotUse::kTakeAtPrimary &&
                                    !source_.is_settled_primary(step, partition, from)))
    return in_state(request, SnapshotState::kNotYet);
  const auto here = replicas_.find(partition);
  if (here == replicas_.end() || !here->second.is_in_sync())
    return in_state(request, SnapshotState::kNotYet);
  const Replica& replica = here->second;
  ScanChunkReply reply = in_state(request, SnapshotState::kReady);
  reply.reserved = replica.state().reserved;
  const std::pair asked{from, request.request};
  for (auto it = held_.lower_bound({partition, 0});
       it != held_.end() && it->first.first == partition; ++it) {
    if (it->second.request != asked) continue;
    reply.snapshot = it->first.second;
    return reply;
  }
  if (!replica.clock().covers(request.needs)) {
    for (const auto& [peer, known] : replica.peers())
      step.outbox.exchanges.emplace_back(partition, peer);
    return in_state(request, SnapshotState::kNotYet);
  }
  if (replica.transactional().is_installing() || source_.is_writing_parts(partition))
    return in_state(request, SnapshotState::kNotYet);
  if (!make_room(partition, step.now.mono)) return in_state(request, SnapshotState::kTooMany);
  if (held_.empty()) next_expiry_ = after_ms(step.now.mono, kExpireEveryMs);
  reply.snapshot = rng_.next() | 1;
  Held& held = held_
                   .emplace(Name{partition, reply.snapshot},
                            Held{asked, step.now.mono, step.now.mono,
                                 FrozenReplica(replica, *source_.engine, step.tx.batch)})
                   .first->second;
  held.keyspace = std::make_unique<Keyspace>(held.frozen.replica());
  held.keyspace->lazy_deletes().copy_flush_progress(held.frozen.view(),
                                                    keyspace_of(replica).lazy_deletes());
  return reply;
}

bool Snapshots::make_room(Partition partition, Instant now) {
  std::size_t count = 0;
  auto idlest = held_.lower_bound({partition, 0});
  for (auto it = idlest; it != held_.end() && it->first.first == partition; ++it, ++count)
    if (it->second.read_at < idlest->second.read_at) idlest = it;
  if (count < kMaxSnapshots) return true;
  if (now < after_ms(idlest->second.read_at, kAbandonedMs)) return false;
  held_.erase(idlest);
  return true;
}

// A replica that leaves or is discarded is erased by range, which takes the data from under its
// snapshots. Its successor has another actor.
bool Snapshots::is_lost(const Held& held, Instant now) const {
  const auto here = replicas_.find(held.frozen.replica().partition());
  return here == replicas_.end() || here->second.actor() != held.frozen.replica().actor() ||
         !here->second.is_in_sync() || now >= after_ms(held.read_at, kMaxSnapshotIdleMs) ||
         now >= after_ms(held.taken_at, kMaxSnapshotAgeMs);
}

ScanChunkReply Snapshots::read(Step& step, Partition partition, const ScanChunkRequest& request) {
  const auto it = held_.find({partition, request.snapshot});
  if (it == held_.end() || request.max_items == 0 || is_lost(it->second, step.now.mono))
    return in_state(request, SnapshotState::kLost);
  Held& held = it->second;
  held.read_at = step.now.mono;
  const auto read_into = [&](ScanChunkReply& chunk, const Replica& replica,
                             const storage::View& view) {
    chunk.clock = replica.clock();
    chunk.floor = replica.state().floor;
    return read_visible_range(keyspace_of(replica), view, step.now.wall, request.from, request.end,
                              request.max_items, request.max_bytes, chunk.items, chunk.more);
  };
  ScanChunkReply reply = in_state(request, SnapshotState::kReady);
  const absl::Status status = read_into(reply, held.frozen.replica(), held.frozen.view());
  if (status.ok()) return reply;
  step.effects.warnings.push_back(absl::StrCat("read of a snapshot: ", status.ToString()));
  // The replica itself is to find the damage, so that it is rebuilt.
  ScanChunkReply unused;
  read_into(unused, replicas_.at(partition), step.tx.view).IgnoreError();
  held_.erase(it);
  return in_state(request, SnapshotState::kLost);
}

void Snapshots::expire(Instant now) {
  if (held_.empty() || now < next_expiry_) return;
  std::erase_if(held_, [&](const auto& entry) { return is_lost(entry.second, now); });
  next_expiry_ = after_ms(now, kExpireEveryMs);
}

}  // namespace kv
