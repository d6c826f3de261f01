#include "node/core/peer_debts.h"

#include <algorithm>

namespace kv {

void PeerDebts::update(const Replicas& replicas, Instant now) {
  std::erase_if(debts_, [&](const auto& entry) {
    const auto& [peer, debt] = entry;
    return std::all_of(debt.clocks.begin(), debt.clocks.end(), [&, peer = peer](const auto& owed) {
      const auto here = replicas.find(owed.first);
      if (here == replicas.end() || !here->second.peers().contains(peer)) return true;
      return here->second.peers().at(peer).applied.covers(owed.second);
    });
  });
  for (const auto& [partition, replica] : replicas) {
    for (const auto& [peer, clock] : replica.peers()) {
      if (clock.applied.covers(replica.clock())) continue;
      Debt& debt = debts_.try_emplace(peer, Debt{now, {}}).first->second;
      if (debt.since == now) debt.clocks.emplace_back(partition, replica.clock());
    }
  }
}

std::int64_t PeerDebts::age_ms(NodeIndex peer, Instant now) const {
  const auto debt = debts_.find(peer);
  return debt == debts_.end() ? 0 : elapsed_us(debt->second.since, now) / 1000;
}

}  // namespace kv
