#include "node/core/topology/partition_moves.h"

#include <algorithm>
#include <utility>

namespace kv {
namespace {

NodeIndex move_driver(const PeerStates& peer_states) {
  for (const NodeIndex voter : peer_states.ring.voters())
    if (peer_states.is_up(voter)) return voter;
  return peer_states.self;
}

}  // namespace

void fetch_moving_partitions(Step& step, const Ring& ring, const Replicas& replicas,
                             Replication& replication) {
  for (const Move& move : ring.topology().moves) {
    const Partition partition{move.partition};
    const auto here = replicas.find(partition);
    if (here == replicas.end()) continue;
    for (const auto& [peer, known] : here->second.peers())
      if (known.covered_since < move.since) replication.exchange(step, peer, partition);
  }
}

void report_moves(Step& step, const PeerStates& peer_states, const Replicas& replicas) {
  MoveReport report;
  const Topology& topology = peer_states.ring.topology();
  for (const Move& move : topology.moves) {
    const auto here = replicas.find(Partition{move.partition});
    if (here == replicas.end()) continue;
    // A replica that has lost its votes on strict keys cannot recover them while another holder is
    // away, and the next phase would need it to vote.
    const auto& peers = here->second.peers();
    const bool waits = here->second.state().forgot &&
                       std::any_of(peers.begin(), peers.end(), [&](const auto& peer) {
                         return !peer_states.is_up(peer.first);
                       });
    MoveReport::Entry entry{here->first, move.since, here->second.is_in_sync() && !waits};
    for (const std::uint16_t place : topology.replicas[move.partition])
      if (const auto peer = here->second.peers().find(peer_states.ring.node_at(place));
          peer != here->second.peers().end() && peer->second.covered_since >= move.since)
        entry.covered.push_back(place);
    report.entries.push_back(std::move(entry));
  }
  if (!report.entries.empty())
    step.effects.send(move_driver(peer_states), Partition{0}, std::move(report));
}

}  // namespace kv
