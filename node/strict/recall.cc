#include "node/strict/recall.h"

#include <algorithm>

#include "node/base/simulation.h"

namespace kv::strict {
namespace {

constexpr std::int64_t kMostPatienceMs = 8'000;

}  // namespace

// Answers count only at one version of the topology: who has come since may have got more from one who has left.
Recall::Inquiry& Recall::inquiry_of(const Replica& replica) {
  Inquiry& inquiry = inquiries_[replica.partition()];
  if (inquiry.actor == replica.actor() && inquiry.version == neighbours_.ring.version())
    return inquiry;
  inquiry = {replica.actor(), neighbours_.ring.version(), numbers_.next()};
  for (const auto& [peer, known] : replica.peers()) inquiry.peers[peer];
  return inquiry;
}

void Recall::on_reply(NodeIndex from, Replica& replica, const RecallReply& reply) {
  if (!replica.forgot()) return;
  Inquiry& inquiry = inquiry_of(replica);
  if (reply.request != inquiry.request) return;
  // What it has lost since, with its power, was no vote yet. What it has got since is not needed.
  std::optional<Clock>& clock = inquiry.peers.at(from).clock;
  if (!clock.has_value()) voter_.refuse_up_to(replica, reply.latest);
  clock = clock.has_value() ? clock->intersect(reply.clock) : reply.clock;
  end_if_done(replica);
}

void Recall::on_peer_up(NodeIndex peer) {
  for (auto& [partition, inquiry] : inquiries_)
    if (const auto asked = inquiry.peers.find(peer); asked != inquiry.peers.end())
      asked->second.again_at = {};
}

void Recall::end_if_done(Replica& replica) {
  for (const auto& [peer, asked] : inquiry_of(replica).peers) {
    if (KV_PLANTED(kStrictRenew)) break;
    if (!asked.clock.has_value() || !replica.clock().covers(*asked.clock)) return;
  }
  if (!replica.clock().empty()) KV_MARK(kStrictRecalled);
  replica.set_forgot(false);
  inquiries_.erase(replica.partition());
}

void Recall::go_on(Step& step) {
  std::erase_if(inquiries_, [&](const auto& entry) { return !replicas_.contains(entry.first); });
  for (auto& [partition, replica] : replicas_) {
    if (replica.forgot()) end_if_done(replica);
    if (!replica.forgot()) continue;
    Inquiry& inquiry = inquiry_of(replica);
    for (auto& [peer, asked] : inquiry.peers) {
      if (asked.again_at > step.now.mono || !neighbours_.is_up(peer)) continue;
      if (asked.clock.has_value() && (!replica.is_fit() || replica.clock().covers(*asked.clock)))
        continue;
      step.effects.send(peer, partition, RecallRequest{inquiry.request});
      asked.again_at = after_ms(step.now.mono, asked.patience_ms);
      asked.patience_ms = std::min(2 * asked.patience_ms, kMostPatienceMs);
    }
  }
}

}  // namespace kv::strict
