// Who has a write, and whether it is the latest there.
//
// "Superseded" is a write that another version beats by time alone. If that one was acknowledged by
// a majority before this write began, the clocks were wrong about which came later: so the write
// gets a new dot with a time after the other's. Each replica can ask for that once: what it gets
// after it has seen this write does not come before it. At LOCAL all this is about one region.
#include <algorithm>

#include "node/base/simulation.h"
#include "node/coordinator/writes.h"
#include "node/storage/keys.h"

namespace kv {

// A condition has been decided on the versions of a majority. At ONE nobody else is asked.
bool Writes::may_be_superseded(const ClientWrite& write) {
  if (KV_PLANTED(kOutdoneByClock)) return false;
  const Policy& policy = storage::policy_of(write.key);
  const bool has_time = write.value.has_value() || policy.is_ordered();
  return write.level != Level::kOne && write.condition == Condition::kAlways &&
         policy.latest_wins() && has_time;
}

void Writes::confirm(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                     bool durable, Counts counts) {
  const Durability reached = durable ? Durability::kDisk : Durability::kOs;
  for (const Clock::Run& run : dots.runs()) {
    auto it = pending_.lower_bound({Dot{run.actor, run.first}, 0});
    while (it != pending_.end() && it->first.first <= Dot{run.actor, run.last}) {
      Pending& pending = it->second;
      if (pending.quorum.partition() == partition && pending.quorum.counts(reached) &&
          pending.quorum.is_counted(node) && counts(it->first.first, pending))
        pending.quorum.acknowledge(node, reached);
      it = settle(step, it);
    }
  }
}

void Writes::on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                          bool durable) {
  confirm(step, node, partition, dots, durable, [](Dot, const Pending&) { return true; });
}

void Writes::on_acknowledged(Step& step, NodeIndex node, Partition partition, const Ack& ack) {
  for (const Ack::Overwrite& overwrite : ack.overwrites) {
    const auto it = pending_.lower_bound({overwrite.dot, 0});
    if (it == pending_.end() || it->first.first != overwrite.dot) continue;
    // A write with a token says itself what it has seen. Whatever else it replaces is lost.
    if (it->second.again.has_value() && !it->second.again->token.has_value())
      it->second.overwritten.emplace_back(node, overwrite.replaced);
  }
  Clock superseded;
  const std::size_t reorders = reorders_.size();
  // The latest first: once that has been ordered again, those that it replaced need not be.
  for (auto lost = ack.lost.rbegin(); lost != ack.lost.rend(); ++lost)
    if (!is_in_order(step, {node, partition, *lost, ack.durable})) superseded.add(lost->dot);
  bool is_unsure = reorders_.size() > reorders;
  confirm(step, node, partition, ack.dots, ack.durable, [&](Dot dot, const Pending& pending) {
    if (!pending.again.has_value()) return true;
    is_unsure |= ack.is_repeated;
    return !ack.is_repeated && !superseded.contains(dot);
  });
  settle_reorders(step, node, partition, ack.dots);
  if (is_unsure) step.outbox.exchanges.emplace_back(partition, node);
}

// An exchange does not say what lost. But once all is here that the other replica held, the two
// agree on what is the latest.
void Writes::on_exchanged(Step& step, NodeIndex node, const Replica& here, const Clock& stated) {
  settle_reorders(step, node, here.partition(), stated);
  const auto stands = [&](Dot dot, const Pending& pending) {
    if (!pending.again.has_value()) return true;
    if (!stated.contains(dot) || !here.clock().covers(stated)) return false;
    const auto object = here.read(step.tx.view, pending.again->key);
    const Version* const latest = object.ok() ? latest_of(object->versions) : nullptr;
    if (latest == nullptr || !stated.contains(latest->dot)) return false;
    // What one node writes is in the order in which it does so.
    return latest->dot.actor == dot.actor && latest->dot.counter >= dot.counter;
  };
  const PeerClock& known = here.peers().at(node);
  confirm(step, node, here.partition(), known.applied, false, stands);
  confirm(step, node, here.partition(), known.durable, true, stands);
}

// `held`: what the replica at `node` is known to have, at least.
void Writes::settle_reorders(Step& step, NodeIndex node, Partition partition, const Clock& held) {
  if (reorders_.empty()) return;
  std::vector<PendingReorder> settled;
  std::erase_if(reorders_, [&](const PendingReorder& reorder) {
    const bool is_settled = reorder.node == node && reorder.partition == partition &&
                            held.contains(reorder.replaced_by);
    if (is_settled) settled.push_back(reorder);
    return is_settled;
  });
  for (const PendingReorder& reorder : settled)
    if (reorder.is_in_order || is_in_order(step, reorder))
      confirm(step, node, partition, Clock{reorder.lost.dot}, reorder.durable,
              [](Dot, const Pending&) { return true; });
}

// False: it would have to be ordered again, which is in doubt or cannot be done here now. If it has
// been, it is under another dot.
bool Writes::is_in_order(Step& step, PendingReorder reorder) {
  const Ack::Lost& lost = reorder.lost;
  auto it = pending_.lower_bound({lost.dot, 0});
  while (it != pending_.end() && it->first.first == lost.dot && !it->second.again.has_value()) ++it;
  if (it == pending_.end() || it->first.first != lost.dot) return true;
  Pending& superseded = it->second;
  if (!superseded.quorum.is_counted(reorder.node)) return true;
  if (KV_PLANTED(kLocalNotReordered) && superseded.quorum.level() == Level::kLocal) return true;
  if (std::find(superseded.superseded_at.begin(), superseded.superseded_at.end(), reorder.node) !=
      superseded.superseded_at.end())
    return true;
  // This node may have been paused, and the client may have written something else since.
  if (superseded.deadline <= step.now.mono) return false;
  const auto here = replicas_.find(reorder.partition);
  if (here == replicas_.end() || here->second.is_corrupt()) return false;
  const auto object = here->second.read(step.tx.view, superseded.again->key);
  const Version* const latest = object.ok() ? latest_of(object->versions) : nullptr;
  if (latest == nullptr || is_skewed_for(step.now, superseded.again->key)) return false;
  const bool is_replaced = !dots_of(*object).contains(lost.dot) &&
                           !here->second.conflicts().has_lost_to(lost.dot, latest->dot);
  if (is_replaced && reorder.replaced_by != latest->dot) {
    KV_MARK(kOrderWaits);
    reorder.replaced_by = latest->dot;
    reorder.is_in_order = is_earlier({lost.to, lost.hlc, {}, {}}, *latest);
    reorders_.push_back(reorder);
    return false;
  }
  ClientWrite again = *superseded.again;
  Token seen = again.token.value_or(Token{dots_of(*object), Hlc{}});
  if (!again.token.has_value()) seen.context.add(lost.to);
  seen.context.add(lost.dot);
  again.token = std::move(seen);
  again.after = std::max(again.after, lost.hlc);
  // The new dot is a further attempt of the request. Older releases expect one for each actor.
  if (!again.attempt.is_described()) again.request.reset();
  const auto made = issue(step, again);
  if (!made.ok()) return false;
  KV_MARK(kOrderedAgain);
  Pending pending = pending_.pop(it);
  // The first attempt is no lost write, whichever version it has lost to.
  retract(step, reorder.partition, {pending.again->key, lost.dot, pending.hlc, Clock{lost.dot}});
  pending.hlc = made->hlc;
  pending.quorum = own_quorum(*pending.again);
  pending.superseded_at.push_back(reorder.node);
  wait_for(step, std::move(pending), made->dot);
  return true;
}

}  // namespace kv
