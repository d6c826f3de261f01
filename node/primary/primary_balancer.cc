#include "node/primary/primary_balancer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "node/base/simulation.h"
#include "node/replica/offered_clock.h"

namespace kv {
namespace {

constexpr std::int64_t kOfferIntervalMs = 500;
// A node that keeps crashing within three seconds of its start gets no partitions.
constexpr int kAcceptancesNeeded = 6;
// A handover delays the partition's commands, so all partitions together take this many rounds.
constexpr std::uint32_t kRoundsForAllPartitions = 16;

}  // namespace

void PrimaryBalancer::tick(Step& step) {
  const Ring& ring = peer_states_.ring;
  // Before this format there are no epochs, and some members may not know offers.
  if (step.now.mono < next_round_ || ring.format() < kOrderFormat) return;
  next_round_ = after_ms(step.now.mono, kOfferIntervalMs);
  ++round_;
  handovers_left_ = std::max(ring.held_partitions() / kRoundsForAllPartitions, 1U);
  std::map<Partition, Offered> before = std::exchange(offered_, {});
  for (const Partition partition : sharded_) {
    const std::optional<NodeIndex> owner = election_.owner_to_return_to(step, partition);
    if (!owner.has_value()) continue;
    const Clock clock = offered_clock(replicas_.at(partition));
    Offered offered{*owner, clock, clock};
    if (const auto last = before.find(partition);
        last != before.end() && last->second.owner == *owner) {
      offered.previous = std::move(last->second.latest);
      offered.acceptances = last->second.acceptances;
    }
    offered_.emplace(partition, std::move(offered));
    send(step, *owner, partition, election::Offer{round_, reached_replicas(partition)});
  }
}

// With fewer connections than the primary, this node might be unable to reach a quorum.
void PrimaryBalancer::on_offer(Step& step, NodeIndex from, Partition partition,
                               const election::Offer& offer) {
  note_sharded(partition);
  const Replica& here = replicas_.at(partition);
  if (!election_.is_willing() || here.transactional().is_installing() ||
      here.transactional().is_incomplete() || here.transactional().rollback().has_value() ||
      (offer.reached & ~reached_replicas(partition)) != 0)
    return;
  send(step, from, partition, election::Acceptance{offer.round}, offered_clock(here));
}

bool PrimaryBalancer::on_acceptance(Step& step, NodeIndex from, Partition partition,
                                    const election::Acceptance& acceptance, const Clock& has,
                                    bool is_half_done) {
  const auto it = offered_.find(partition);
  if (it == offered_.end() || acceptance.round != round_) return false;
  Offered& offered = it->second;
  if (offered.owner != from || !has.covers(offered.previous)) return false;
  if (++offered.acceptances < kAcceptancesNeeded || is_half_done || handovers_left_ == 0 ||
      election_.owner_to_return_to(step, partition) != from)
    return false;
  KV_MARK(kPrimaryReturns);
  --handovers_left_;
  offered_.erase(it);
  election_.return_to(step, partition, from);
  return true;
}

std::uint64_t PrimaryBalancer::reached_replicas(Partition partition) const {
  std::uint64_t bits = 0;
  for (const NodeIndex node : peer_states_.ring.replicas(partition))
    bits = bits << 1 | (peer_states_.is_up(node) ? 1U : 0U);
  return bits;
}

void PrimaryBalancer::send(Step& step, NodeIndex to, Partition partition, election::Body body,
                           Clock has) {
  Envelope& envelope = step.outbox.messages.emplace_back();
  envelope.to = {to};
  envelope.message.partition = partition;
  auto& message = envelope.message.body.emplace<ElectionMessage>();
  message.request = router_.next_number();
  message.body = std::move(body);
  message.has = std::move(has);
}

}  // namespace kv
