#include "node/redis/executor/routing/placement.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/messages/redis_failure.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/storage/keys.h"

namespace kv {

// ---- Replicas -----------------------------------------------------------------------------------

bool CommandPlacement::may_read_here(Partition partition) const {
  const auto here = replicas_.find(partition);
  return here != replicas_.end() && here->second.is_in_sync() &&
         peer_states_.ring.is_replica(partition, peer_states_.self);
}

bool CommandPlacement::may_write_here(const Step& step, Partition partition) const {
  return may_read_here(partition) && !replicas_.at(partition).is_catching_up() &&
         !peer_states_.clocks.is_off(step.now);
}

bool CommandPlacement::is_installing(Partition partition) const {
  const auto here = replicas_.find(partition);
  return here != replicas_.end() && here->second.transactional().is_installing();
}

bool CommandPlacement::may_run_here(const Step& step, const CommandTask& task) const {
  const Partition partition = task.partition;
  return task.writes ? may_write_here(step, partition) : may_read_here(partition);
}

std::string CommandPlacement::why_not_here(const Step& step, Partition partition) const {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end()) return "no replica of the key can be reached";
  const std::string& self = peer_states_.ring.node_id(peer_states_.self);
  if (here->second.is_in_sync() && peer_states_.clocks.is_off(step.now))
    return absl::StrCat(peer_states_.clock_off(step.now), ", so it orders no writes");
  if (election_.has_left()) return absl::StrCat(self, " is stopping");
  return absl::StrCat("the replica at ", self, " has yet to catch up with the others");
}

// A replica that is not in sync may lack keys, so it is left out. A node whose clock is skewed
// rejects writes, so it comes last for them.
Candidates CommandPlacement::candidates(const Step& step, const CommandTask& task) const {
  if (may_run_here(step, task)) {
    const auto stand_in =
        uses_transactional_keys(task) ? election_.stand_in(step.now, task.partition) : std::nullopt;
    if (stand_in.has_value()) return {*stand_in, peer_states_.self};
    return {peer_states_.self};
  }
  std::vector<NodeIndex> nodes = peer_states_.reachable(task.partition);
  const auto here = replicas_.find(task.partition);
  std::erase_if(nodes, [&](NodeIndex node) {
    return node == peer_states_.self ||
           (here != replicas_.end() && !here->second.peers().at(node).is_in_sync);
  });
  if (peer_states_.ring.has_regions()) {
    const auto is_near = [&](NodeIndex node) { return peer_states_.is_near(node); };
    const auto far = std::stable_partition(nodes.begin(), nodes.end(), is_near);
    if (task.level == Level::kLocal) nodes.erase(far, nodes.end());
  }
  if (task.writes)
    std::stable_partition(nodes.begin(), nodes.end(), [&](NodeIndex node) {
      return !peer_states_.clocks.seems_off(node, step.now);
    });
  return {nodes.begin(), nodes.end()};
}

// ---- Primaries ----------------------------------------------------------------------------------

std::optional<NodeIndex> CommandPlacement::primary_for(Step& step, Partition partition,
                                                       std::string_view database, bool may_be_far,
                                                       bool needs_majority) {
  const Pin* const pin = pin_of(database);
  if (pin != nullptr && is_pinned_elsewhere(database))
    return election_.of_region(step.now, partition, pin->region);
  const auto primary = election_.of(step, partition, may_write_here(step, partition));
  if (pin != nullptr || !may_be_far || !peer_states_.ring.has_regions()) return primary;
  if (primary.has_value() &&
      (!needs_majority || election_.reaches_majority(partition, peer_states_.self)))
    return primary;
  for (const NodeIndex node : peer_states_.ring.replicas(partition))
    if (peer_states_.is_near(node) && election_.may_connect_soon(node, step.now))
      return std::nullopt;
  const auto far = election_.of_other_region(step.now, partition, needs_majority);
  return far.has_value() ? far : primary;
}

// A region whose disks are all low refuses the writes of other regions, which QUORUM and ALL must see.
// So reads and deletes of keys go to a region with space. Commands that grant something stay.
std::optional<NodeIndex> CommandPlacement::primary_for(Step& step, const CommandTask& task) {
  const Partition partition = task.partition;
  if (is_fenced(task) && peer_states_.ring.has_regions() && spans_regions(task) &&
      pin_of(task.database) == nullptr &&
      (!task.writes || task.args.front() == "DEL" || task.args.front() == "UNLINK" ||
       task.args.front() == redis::kFlush)) {
    const auto node = election_.replica_with_space(partition);
    if (node.has_value() && !peer_states_.is_near(*node) &&
        election_.reaches_majority(partition, *node)) {
      const auto far = election_.of_region(step.now, partition, peer_states_.ring.region_of(*node));
      if (far.has_value()) return far;
    }
  }
  return primary_for(step, partition, task.database, task.level != Level::kLocal, is_fenced(task));
}

RedisReply CommandPlacement::majority_unreachable(const CommandTask& task) const {
  const Ring& ring = peer_states_.ring;
  std::string why = peer_states_.too_few(task.partition, task.level);
  if (peer_states_.reaches_enough(task.level, task.partition))
    why = absl::StrCat(to_string(task.level),
                       " needs a majority of the replicas in the primary's region ",
                       ring.region_of(peer_states_.self), ", and ", ring.node_id(peer_states_.self),
                       " reaches too few of them: ",
                       pin_of(task.database) != nullptr
                           ? "wait, use level ONE, or move the pin with `kv cluster pin`"
                           : "try again");
  return failed(RedisFailure::kTooFew, absl::StrCat("NOREPLICAS ", why, "; nothing was changed"));
}

bool CommandPlacement::may_find_primary_soon(Now now, const CommandTask& task) const {
  const Ring& ring = peer_states_.ring;
  if (!ring.has_regions()) return election_.may_meet_more(task.partition, now);
  const Pin* const pin = pin_of(task.database);
  return std::ranges::any_of(ring.replicas(task.partition), [&](NodeIndex node) {
    return (pin == nullptr || ring.region_of(node) == pin->region) &&
           election_.may_connect_soon(node, now);
  });
}

// During a move, old replicas in other regions matter only if this region had no replica before.
bool CommandPlacement::lacks_earlier_decisions(const Step& step, const Replica& here,
                                               const std::string& database, bool is_low_on_disk) {
  const Ring& ring = peer_states_.ring;
  if (!ring.has_regions()) return peer_states_.still_deciding(here).has_value();
  if (lacks_writes_before_pin(step, here, database, is_low_on_disk)) return true;
  if (!peer_states_.still_deciding(here).has_value()) return false;
  const NearNodes near = ring.near(ring.sources(here.partition()), peer_states_.self);
  const std::uint64_t since = ring.move_of(here.partition())->since;
  return near.empty() || std::ranges::any_of(near, [&](NodeIndex node) {
           return node != peer_states_.self && peer_states_.is_up(node) &&
                  here.peers().at(node).covered_since < since;
         });
}

// Once the pinned primary has begun, it does not stop for a region that returns. That region's
// writes are concurrent anyway, and may take long to arrive. So the fact that the primary has begun
// is stored, and survives a restart.
bool CommandPlacement::lacks_writes_before_pin(const Step& step, const Replica& here,
                                               const std::string& database, bool is_low_on_disk) {
  const Pin* const pin = pin_of(database);
  if (pin == nullptr) return false;
  if (KV_PLANTED(kPinBeginsEarly)) return false;
  std::uint64_t& begun = begun_pins_[{here.partition(), database}];
  if (begun == pin->since) return false;
  const std::string key = storage::pins_prefix(here.partition()) + database;
  const std::string since = absl::StrCat(pin->since);
  if (const auto stored = step.tx.view.get(storage::Family::kMeta, key);
      !stored.ok() || *stored != since) {
    for (const auto& [peer, known] : here.peers()) {
      if (peer_states_.is_near(peer) || !known.is_in_sync || known.covered_since >= pin->since)
        continue;
      if (peer_states_.is_up(peer) || election_.may_connect_soon(peer, step.now)) return true;
    }
    if (!is_low_on_disk) step.tx.batch.put(storage::Family::kMeta, key, since);
  }
  begun = pin->since;
  return false;
}

bool CommandPlacement::successor_has(const Replica& here, const Clock& dots,
                                     bool is_leaving) const {
  for (const bool is_near : {true, false}) {
    bool is_alone = true;
    for (const auto& [peer, known] : here.peers()) {
      if (!peer_states_.is_up(peer) || !election_.may_follow(peer) ||
          peer_states_.is_near(peer) != is_near)
        continue;
      if (known.applied.covers(dots)) return true;
      is_alone &= !known.is_in_sync && !is_leaving;
    }
    if (!is_alone || !is_leaving) return is_alone;
  }
  return true;
}

// ---- Pins ---------------------------------------------------------------------------------------

const Pin* CommandPlacement::pin_of(std::string_view database) const {
  if (KV_PLANTED(kPinIgnored)) return nullptr;
  const auto& pins = peer_states_.ring.topology().pins;
  const auto pin = pins.find(database);
  return pin == pins.end() ? nullptr : &pin->second;
}

bool CommandPlacement::is_pinned_elsewhere(std::string_view database) const {
  const Pin* const pin = pin_of(database);
  return pin != nullptr && pin->region != peer_states_.ring.region_of(peer_states_.self);
}

RedisReply CommandPlacement::pin_unreachable(const CommandTask& task) const {
  const Ring& ring = peer_states_.ring;
  const std::string& region = pin_of(task.database)->region;
  const bool has_replica = std::ranges::any_of(ring.replicas(task.partition), [&](NodeIndex node) {
    return ring.is_member(node) && ring.region_of(node) == region;
  });
  return unavailable(
      absl::StrCat(task.database, " is pinned to region ", region,
                   has_replica ? absl::StrCat(", where ", ring.node_id(peer_states_.self),
                                              " reaches no replica that takes commands: wait, or")
                               : ", which has no replica of it:",
                   " move the pin with `kv cluster pin`"));
}

void CommandPlacement::forget_removed_pins() {
  std::erase_if(begun_pins_,
                [&](const auto& each) { return pin_of(each.first.second) == nullptr; });
}

}  // namespace kv
