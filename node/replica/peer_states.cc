#include "node/replica/peer_states.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/ring/plan.h"
#include "node/ring/recovery.h"

namespace kv {

std::vector<NodeIndex> PeerStates::connected_peers() const {
  std::vector<NodeIndex> peers;
  for (std::size_t i = 0; i < up.size(); ++i)
    if (const NodeIndex node{static_cast<std::uint16_t>(i)}; node != self && is_up(node))
      peers.push_back(node);
  return peers;
}

void PeerStates::follow_members(Now now) {
  const std::size_t members = ring.topology().members.size();
  if (!has_first_members(ring.topology()) && members < 3) clocks.acquit();
  clocks.set_members(
      members > (ring.is_member(self) ? 1U : 0U),
      [this](NodeIndex node) { return ring.is_member(node); }, now);
}

std::vector<NodeIndex> PeerStates::reachable(Partition partition) const {
  std::vector<NodeIndex> nodes;
  nodes.reserve(ring.replicas(partition).size());
  if (is_up(self) && ring.is_replica(partition, self)) nodes.push_back(self);
  for (const NodeIndex node : ring.replicas(partition))
    if (node != self && is_up(node)) nodes.push_back(node);
  return nodes;
}

std::size_t PeerStates::count_reachable(Partition partition, Level level) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      ring.replicas(partition),
      [&](NodeIndex node) { return is_up(node) && (level != Level::kLocal || is_near(node)); }));
}

void PeerStates::prefer_near(std::vector<NodeIndex>& nodes, Level level) const {
  if (!ring.has_regions()) return;
  const auto far = std::stable_partition(nodes.begin(), nodes.end(),
                                         [this](NodeIndex node) { return is_near(node); });
  if (KV_PLANTED(kLocalCountsFar)) return;
  if (level == Level::kLocal) nodes.erase(far, nodes.end());
}

bool PeerStates::reaches_enough(Level level, Partition partition, bool with_self) const {
  return quorum(partition, level).would_suffice([&](NodeIndex node) {
    return is_up(node) && (with_self || node != self);
  });
}

std::optional<NodeIndex> PeerStates::still_deciding(const Replica& here) const {
  if (KV_PLANTED(kTwoDecide)) return std::nullopt;
  const Move* const move = ring.move_of(here.partition());
  if (move == nullptr || move->phase != Phase::kReading) return std::nullopt;
  for (const NodeIndex source : ring.sources(here.partition()))
    if (source != self && is_up(source) && here.peers().at(source).covered_since < move->since)
      return source;
  return std::nullopt;
}

std::string PeerStates::being_rebuilt() const {
  if (put_aside.empty())
    return absl::StrCat(ring.node_id(self),
                        " is bootstrapping and has yet to catch up with the others");
  return absl::StrCat(ring.node_id(self),
                      " lost its data to corruption and has yet to catch up with an in-sync "
                      "replica. If there is none, what it had is in ",
                      put_aside, " on its machine");
}

// Of several sets of replicas, the one that lacks some.
std::string PeerStates::too_few(Partition partition, Level level) const {
  if (ring.topology().given_up.contains(ring.node_id(self)))
    return given_up_with_region(ring.node_id(self));
  const auto count_up = [this](const std::vector<NodeIndex>& nodes) {
    return static_cast<std::size_t>(
        std::count_if(nodes.begin(), nodes.end(), [this](NodeIndex node) { return is_up(node); }));
  };
  std::vector<NodeIndex> replicas;
  for (const std::vector<NodeIndex>* each :
       {&ring.replicas(partition), &ring.sources(partition), &ring.targets(partition)}) {
    replicas = *each;
    if (level == Level::kLocal) prefer_near(replicas, level);
    if (count_up(replicas) < needed(level, replicas.size())) break;
  }
  const std::string where = effective(level) == Level::kLocal
                                ? absl::StrCat(" in region ", ring.region_of(self))
                                : std::string();
  if (replicas.empty() && !where.empty())
    return absl::StrCat("LOCAL needs replicas", where,
                        ", and the key has none there: use another level or region, or raise the "
                        "number of replicas");
  const std::size_t alive = count_up(replicas);
  std::string missing;
  for (const NodeIndex node : replicas)
    if (!is_up(node)) absl::StrAppend(&missing, missing.empty() ? "" : ", ", ring.node_id(node));
  return absl::StrCat(to_string(level), " needs ", needed(level, replicas.size()), " of the key's ",
                      replicas.size(), " replicas", where, " and ", alive,
                      alive == 1 ? " is" : " are", " reachable from ", ring.node_id(self),
                      " (not: ", missing, ")");
}

std::string PeerStates::clock_off(Now now) const {
  const std::int64_t skew_ms = clocks.skew_ms(now);
  return absl::StrCat(ring.node_id(self), "'s wall clock is ", std::abs(skew_ms), " ms ",
                      skew_ms > 0 ? "ahead of" : "behind",
                      " most of those that it hears; the limit is ", clocks.limit_ms(), " ms");
}

}  // namespace kv
