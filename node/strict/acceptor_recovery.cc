#include "node/strict/acceptor_recovery.h"

#include <algorithm>

#include "node/base/simulation.h"

namespace kv::strict {
namespace {

constexpr std::int64_t kMostPatienceMs = 8'000;

}  // namespace

// Answers count only at one version of the topology: who has come since may have got more from one
// who has left.
AcceptorRecovery::Inquiry& AcceptorRecovery::inquiry_of(const Replica& replica) {
  Inquiry& inquiry = inquiries_[replica.partition()];
  if (inquiry.actor == replica.actor() && inquiry.version == peer_states_.ring.version())
    return inquiry;
  inquiry = {replica.actor(), peer_states_.ring.version(), router_.next_number()};
  for (const auto& [peer, known] : replica.peers()) inquiry.peers[peer];
  return inquiry;
}

void AcceptorRecovery::on_reply(Step& step, NodeIndex from, Replica& replica,
                                const RecoveryReply& reply) {
  if (!replica.state().forgot) return;
  Inquiry& inquiry = inquiry_of(replica);
  if (reply.request != inquiry.request) return;
  // What it has lost since, with its power, was no vote yet. What it has got since is not needed.
  std::optional<Clock>& clock = inquiry.peers.at(from).clock;
  if (!clock.has_value()) voter_.refuse_up_to(replica, reply.latest);
  clock = clock.has_value() ? clock->intersect(reply.clock) : reply.clock;
  resume(step, replica);
}

void AcceptorRecovery::on_peer_up(NodeIndex peer) {
  for (auto& [partition, inquiry] : inquiries_)
    if (const auto asked = inquiry.peers.find(peer); asked != inquiry.peers.end())
      asked->second.again_at = {};
}

bool AcceptorRecovery::is_done(const Replica& replica) {
  if (KV_PLANTED(kStrictRenew)) return true;
  Inquiry& inquiry = inquiry_of(replica);
  auto& peers = inquiry.peers;
  const auto has_answered = [](const auto& peer) { return peer.second.clock.has_value(); };
  if (KV_PLANTED(kStrictRecalledOnce)) inquiry.is_second = true;
  if (!inquiry.is_second && std::all_of(peers.begin(), peers.end(), has_answered)) {
    inquiry.is_second = true;
    inquiry.request = router_.next_number();
    for (auto& [peer, asked] : peers) asked = {};
  }
  return std::all_of(peers.begin(), peers.end(), [&](const auto& peer) {
    return has_answered(peer) && replica.clock().covers(*peer.second.clock);
  });
}

void AcceptorRecovery::resume(Step& step) {
  std::erase_if(inquiries_, [&](const auto& entry) { return !replicas_.contains(entry.first); });
  for (auto& [partition, replica] : replicas_)
    if (replica.state().forgot) resume(step, replica);
}

void AcceptorRecovery::resume(Step& step, Replica& replica) {
  if (is_done(replica)) {
    if (!replica.clock().empty()) KV_MARK(kStrictRecalled);
    replica.set_forgot(false);
    step.outbox.wants_sync = true;
    inquiries_.erase(replica.partition());
    return;
  }
  Inquiry& inquiry = inquiry_of(replica);
  for (auto& [peer, asked] : inquiry.peers) {
    if (asked.again_at > step.now.mono || !peer_states_.is_up(peer)) continue;
    if (asked.clock.has_value() && (!replica.is_in_sync() || replica.clock().covers(*asked.clock)))
      continue;
    step.effects.send(peer, replica.partition(), RecoveryRequest{inquiry.request});
    asked.again_at = after_ms(step.now.mono, asked.patience_ms);
    asked.patience_ms = std::min(2 * asked.patience_ms, kMostPatienceMs);
  }
}

}  // namespace kv::strict
