#include "node/strict/majority_time.h"

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "node/base/simulation.h"
#include "node/ring/quorum.h"

namespace kv::strict {
namespace {

using Readings = absl::InlinedVector<std::pair<WallMs, NodeIndex>, 8>;

// The reading with which those before it become a majority.
std::optional<WallMs> at_majority(const Ring& ring, Partition partition, const Readings& readings) {
  Quorum majority(ring, partition, Level::kQuorum);
  for (const auto& [wall, node] : readings) {
    majority.acknowledge(node);
    if (majority.suffices()) return wall;
  }
  return std::nullopt;
}

}  // namespace

std::optional<MajorityTime> majority_time(const PeerStates& peer_states, Partition partition,
                                          Now now) {
  // This node's own reading is the corrected one. Without that, a sole replica would act on a wrong clock.
  const CorrectedTime own = peer_states.clocks.verdict().correct(now);
  if (own.doubt.is_unchecked) return std::nullopt;
  const WallBounds own_bounds{own_wall({now.mono, own.earliest()}).low_us,
                              own_wall({now.mono, own.doubt.latest(own.now.wall)}).high_us};
  Readings least;
  Readings most;
  for (const NodeIndex node : peer_states.ring.holders(partition)) {
    const std::optional<WallBounds> wall =
        node == peer_states.self ? own_bounds : peer_states.clocks.heard(node);
    if (!wall.has_value()) continue;
    least.emplace_back(WallMs{(wall->low_us + now.mono.us) / 1000}, node);
    most.emplace_back(WallMs{(wall->high_us + now.mono.us) / 1000}, node);
  }
  std::sort(least.rbegin(), least.rend());
  std::sort(most.begin(), most.end());
  std::optional<WallMs> earliest = at_majority(peer_states.ring, partition, least);
  std::optional<WallMs> latest = at_majority(peer_states.ring, partition, most);
  if (!earliest.has_value() || !latest.has_value()) return std::nullopt;
  if (KV_PLANTED(kStrictOwnClockEnds)) earliest = std::max(*earliest, now.machine);
  if (KV_PLANTED(kStrictOwnClockStarts)) latest = std::min(*latest, now.machine);
  return MajorityTime{*earliest, *latest};
}

}  // namespace kv::strict
