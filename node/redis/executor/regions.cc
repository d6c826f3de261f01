// Which region executes a command: the client's own, the one that its database is pinned to, or any
// other if the client's region has no replica that can.
//
// A pin is a part of the topology, and a message waits until its receiver knows the sender's
// version. A node that knows a pin writes nothing to the database outside that region. So the pinned
// primary has all earlier writes of a replica once it has what that held at the pin's version.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/redis/executor/executor.h"
#include "node/storage/keys.h"

namespace kv {

const Pin* CommandExecutor::pin_of(std::string_view database) const {
  if (KV_PLANTED(kPinIgnored)) return nullptr;
  const auto& pins = neighbours_.ring.topology().pins;
  const auto pin = pins.find(database);
  return pin == pins.end() ? nullptr : &pin->second;
}

bool CommandExecutor::is_pinned_elsewhere(std::string_view database) const {
  const Pin* const pin = pin_of(database);
  return pin != nullptr && pin->region != neighbours_.ring.region_of(neighbours_.self);
}

// In a sharded database any replica would take a blind write or a read.
void CommandExecutor::route_by_pin(Task& task) const {
  if (!task.needs_primary && (task.writes || !task.may_be_stale) &&
      pin_of(task.database) != nullptr)
    task.needs_primary = true;
}

// `may_be_far`: another region may stand in for this one.
std::optional<NodeIndex> CommandExecutor::primary_for(Step& step, Partition partition,
                                                      std::string_view database, bool may_be_far) {
  const Pin* const pin = pin_of(database);
  if (pin != nullptr && is_pinned_elsewhere(database))
    return election_.of_region(step.now, partition, pin->region);
  const auto primary = election_.of(step, partition, may_write_here(step, partition));
  if (primary.has_value() || pin != nullptr || !may_be_far || !neighbours_.ring.has_regions())
    return primary;
  for (const NodeIndex node : neighbours_.ring.replicas(partition))
    if (neighbours_.is_near(node) && election_.may_connect_soon(node, step.now))
      return std::nullopt;
  return election_.of_other_region(step.now, partition);
}

bool CommandExecutor::may_find_primary_soon(Now now, const Task& task) const {
  const Ring& ring = neighbours_.ring;
  if (!ring.has_regions()) return election_.may_meet_more(task.partition, now);
  const Pin* const pin = pin_of(task.database);
  return std::ranges::any_of(ring.replicas(task.partition), [&](NodeIndex node) {
    return (pin == nullptr || ring.region_of(node) == pin->region) &&
           election_.may_connect_soon(node, now);
  });
}

RedisReply CommandExecutor::pin_unreachable(const Task& task) const {
  const Ring& ring = neighbours_.ring;
  const std::string& region = pin_of(task.database)->region;
  const bool has_replica = std::ranges::any_of(ring.replicas(task.partition), [&](NodeIndex node) {
    return ring.is_member(node) && ring.region_of(node) == region;
  });
  return unavailable(
      absl::StrCat(task.database, " is pinned to region ", region,
                   has_replica ? absl::StrCat(", where ", ring.node_id(neighbours_.self),
                                              " reaches no replica that takes commands: wait, or")
                               : ", which has no replica of it:",
                   " move the pin with `kv cluster pin`"));
}

// Of a primary that the topology has replaced: by a pin, or because the partition moves. Old
// replicas in other regions have decided for this one only if it had none.
bool CommandExecutor::lacks_earlier_decisions(const Step& step, const Replica& here,
                                              const std::string& database) {
  const Ring& ring = neighbours_.ring;
  if (!ring.has_regions()) return neighbours_.still_deciding(here).has_value();
  if (lacks_writes_before_pin(step, here, database)) return true;
  if (!neighbours_.still_deciding(here).has_value()) return false;
  const NearNodes near = ring.near(ring.sources(here.partition()), neighbours_.self);
  const std::uint64_t since = ring.move_of(here.partition())->since;
  return near.empty() || std::ranges::any_of(near, [&](NodeIndex node) {
           return node != neighbours_.self && neighbours_.is_up(node) &&
                  here.peers().at(node).covered_since < since;
         });
}

// Once it has begun it does not stop for a region that returns: what that wrote meanwhile is
// concurrent anyway, and may take long to arrive. So a restart must not forget that it has begun.
bool CommandExecutor::lacks_writes_before_pin(const Step& step, const Replica& here,
                                              const std::string& database) {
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
      if (neighbours_.is_near(peer) || !known.is_fit || known.covered_since >= pin->since) continue;
      if (neighbours_.is_up(peer) || election_.may_connect_soon(peer, step.now)) return true;
    }
    if (!runner_.is_low_on_disk()) step.tx.batch.put(storage::Family::kMeta, key, since);
  }
  begun = pin->since;
  return false;
}

// A command in parts writes the rest at once, before this node says anything at the pin's version.
void CommandExecutor::finish_before_pin(Step& step, Task& task) {
  while (!run_turn(step, task, false)) runner_.begin_turn();
}

// The command goes on at the end of the turn, in expire().
void CommandExecutor::on_far_query_reply(Step& step, ClientReadReply reply) {
  const auto sent = far_queries_.extract(reply.id).mapped();
  const auto it = std::ranges::find_if(deferred_, [&](const Deferred& each) {
    return each.task.route.from == sent.first && each.task.id == sent.second;
  });
  if (it == deferred_.end()) return;  // it has been rejected meanwhile
  it->task.is_querying = false;
  if (reply.code == absl::StatusCode::kOk) {
    it->task.after.join(reply.session);
  } else {
    answer(step, it->task, too_few_know(reply));
    deferred_.erase(it);
  }
}

}  // namespace kv
