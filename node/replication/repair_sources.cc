#include "node/replication/repair_sources.h"

#include <algorithm>

#include "node/base/simulation.h"

namespace kv {
namespace {

// A page is late after this fraction of a probe interval. But a session that stands by gives it at
// least so many times as long as its own last page took: it would not be faster itself.
constexpr std::int64_t kPatiencesPerProbe = 10;
constexpr std::int64_t kTimesSlower = 4;

// A checkpoint keeps the replica from copying pushed writes, so it lasts only so many page timeouts.
constexpr std::int64_t kTimeoutsOfCheckpoint = 12;

}  // namespace

bool RepairSources::on_unfinished(NodeIndex peer, Partition partition, Instant now) {
  Sessions& sessions = peers_.at(peer).sessions;
  const Sessions::Active& session = *sessions.active_at(partition);
  if (session.target.has_value()) {
    Checkpoint& checkpoint = checkpoints_[partition];
    // A position among the request ids means nothing to another peer.
    if (session.after >= checkpoint.after)
      checkpoint = {std::min(session.after, std::string(kBehindAllKeys)), *session.target, now};
  }
  standing_by_.erase({peer, partition});
  if (standby_until(peer, replicas_.at(partition)) <= now) return false;
  KV_MARK(kSessionStoodBy);
  sessions.rest(partition);
  standing_by_.emplace(peer, partition);
  return true;
}

void RepairSources::on_transfer_finished(Partition partition) {
  forget(partition);
  const Replica& replica = replicas_.at(partition);
  for (const auto& [peer, known] : replica.peers())
    if (peer_states_.is_near(peer)) restart_if_served(peer, replica);
}

// A transfer yields only the dots that all its pages reflected. So it starts over unless the pages
// before the checkpoint reflected all that it is to bring.
void RepairSources::skip_to_checkpoint(NodeIndex peer, Partition partition) {
  if (KV_PLANTED(kTransferStartsOver)) return;
  const auto it = checkpoints_.find(partition);
  if (it == checkpoints_.end()) return;
  const Checkpoint& checkpoint = it->second;
  Sessions& sessions = peers_.at(peer).sessions;
  const Sessions::Active& session = *sessions.active_at(partition);
  if (!session.full || session.after >= checkpoint.after ||
      !replicas_.at(partition).clock().covers(session.needed.minus(checkpoint.target)))
    return;
  KV_MARK(kTransferContinued);
  sessions.skip_to(partition, checkpoint.after, checkpoint.target);
}

Instant RepairSources::standby_until(NodeIndex peer, const Replica& replica) const {
  const Partition partition = replica.partition();
  const Sessions::Active& session = *peers_.at(peer).sessions.active_at(partition);
  Instant until{};
  if (KV_PLANTED(kEverySourceSends)) return until;
  if (!peer_states_.is_near(peer) || replica.clock().covers(session.needed)) return until;
  const std::int64_t patience_us = std::max(options_.probe_interval_ms * 1000 / kPatiencesPerProbe,
                                            kTimesSlower * session.page_us);
  for (const auto& [node, known] : replica.peers()) {
    const Sessions::Active* const other = peers_.at(node).sessions.active_at(partition);
    if (node == peer || other == nullptr || !peer_states_.is_near(node) ||
        standing_by_.contains({node, partition}))
      continue;
    // Pages from the log are cheaper, so they never wait for a full transfer.
    if ((other->full && !session.full) ||
        !replica.clock().covers(session.needed.minus(other->offered)))
      continue;
    until = std::max(until, other->is_resting() ? kNever : after_us(other->asked_at, patience_us));
  }
  return until;
}

bool RepairSources::restart_if_served(NodeIndex peer, const Replica& replica) {
  const Partition partition = replica.partition();
  Sessions& sessions = peers_.at(peer).sessions;
  const Sessions::Active* const session = sessions.active_at(partition);
  // A transfer with a checkpoint may still lack its request ids.
  if (session == nullptr || !session->full || checkpoints_.contains(partition) ||
      !replica.clock().covers(session->needed))
    return false;
  sessions.drop(partition);
  sessions.want(partition);
  return true;
}

std::vector<RepairSources::Session> RepairSources::take_resumed(Instant now) {
  std::vector<Session> resumed;
  next_wake_ = kNever;
  std::erase_if(standing_by_, [&](const Session& each) {
    const Sessions::Active* const session = peers_.at(each.first).sessions.active_at(each.second);
    return session == nullptr || !session->is_resting();
  });
  for (auto it = standing_by_.begin(); it != standing_by_.end();) {
    const auto [peer, partition] = *it;
    const Replica& replica = replicas_.at(partition);
    if (const Instant until = standby_until(peer, replica); now < until) {
      next_wake_ = std::min(next_wake_, until);
      ++it;
      continue;
    }
    it = standing_by_.erase(it);
    if (!restart_if_served(peer, replica) && peers_.at(peer).sessions.resume(partition, now))
      resumed.emplace_back(peer, partition);
  }
  return resumed;
}

Transfers RepairSources::transfers(Partition partition) const {
  Transfers all;
  for (const auto& [node, peer] : peers_)
    if (const Sessions::Active* session = peer.sessions.active_at(partition);
        session != nullptr && session->target.has_value())
      all.push_back({session->after, &*session->target});
  if (const auto it = checkpoints_.find(partition); it != checkpoints_.end())
    all.push_back({it->second.after, &it->second.target});
  return all;
}

void RepairSources::expire(Instant now) {
  std::erase_if(checkpoints_, [&](const auto& each) {
    return !replicas_.contains(each.first) ||
           after_ms(each.second.at, kTimeoutsOfCheckpoint * options_.overdue_ms) <= now;
  });
}

}  // namespace kv
