#include "node/coordinator/pending_writes.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/resolution/sums.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// A client's delete of a counter is to remove what its token has seen, and nothing else. A sum can
// only be removed as a whole.
absl::Status check_counter_delete(const Replica& replica, const Transaction& tx,
                                  const KeyWrite& write, const ObservedKey* observed) {
  if (write.value.has_value() || !write.token.has_value() || !storage::policy_of(write.key).adds())
    return absl::OkStatus();
  const auto object = observed != nullptr ? observed->object : replica.read(tx.view, write.key);
  if (!object.ok()) return object.status();
  if (!is_seen_in_part(without_expired(object->versions, tx.expired_by()), write.token->context))
    return absl::OkStatus();
  return absl::AbortedError(
      "the counter has changed since the token was read, and the later increments cannot be kept "
      "apart; read it again, or delete it without a token");
}

}  // namespace

// A condition has been decided on the versions of a majority. At ONE nobody else is asked. A touch
// is meant to lose to other writes.
bool may_be_superseded(const ClientWrite& write) {
  if (KV_PLANTED(kOutdoneByClock)) return false;
  const Policy& policy = storage::policy_of(write.key);
  const bool has_time = write.value.has_value() || policy.is_ordered();
  return write.level != Level::kOne && write.condition == Condition::kAlways &&
         policy.latest_wins() && has_time && !write.renews;
}

absl::StatusOr<Version> PendingWrites::issue(Step& step, ClientWrite& write,
                                             const ObservedKey* observed) {
  const Hlc of_token = write.token.has_value() ? write.token->hlc : Hlc{};
  Replica& replica = replicas_.at(write.partition);
  const absl::Status exact = check_counter_delete(replica, step.tx, write, observed);
  if (!exact.ok()) return exact;
  Clock seen_elsewhere;
  if (!write.session.empty() && !write.token.has_value() && !write.renews &&
      storage::policy_of(write.key).is_ordered())
    seen_elsewhere = write.session.minus(replica.clock());
  KeyWrite& taken = write;
  auto delta = replica.write(step.tx, hlc_, std::move(taken), observed);
  if (!delta.ok()) return delta.status();
  if (delta->predecessors.has_value()) step.outbox.unfenced.push_back(write.partition);
  Version made{delta->version.dot, delta->version.hlc, {}, delta->version.expires};
  delta->wants_durable = write.durability == Durability::kDisk;
  if (KV_PLANTED(kPushedTimeOff) && made.dot.counter % 8 == 0) ++delta->version.hlc.bits;
  if (KV_PLANTED(kPushedExpiryOff) && delta->version.expires.ms > 0 &&
      !storage::policy_of(delta->key).is_ordered())
    ++delta->version.expires.ms;
  if (KV_PLANTED(kExpiryForgotten)) delta->version.expires = {};
  step.outbox.wants_sync |= delta->wants_durable;
  delta->answered = own_quorum(write).suffices();
  delta->is_bulk = write.is_bulk;
  delta->goes_to_all = write.level == Level::kQuorum || write.level == Level::kAll;
  if (!seen_elsewhere.empty())
    retract(step, write.partition, {delta->key, made.dot, made.hlc, std::move(seen_elsewhere)});
  step.outbox.pushes.emplace_back(write.partition, *std::move(delta));
  if (KV_PLANTED(kReplyTellsOldTime) && of_token > Hlc{}) made.hlc = of_token;
  return made;
}

// Effects are executed in order: by the time anybody hears of what was written here, the commit has
// been made.
Quorum PendingWrites::own_quorum(const ClientWrite& write) const {
  Quorum quorum = peer_states_.quorum(write.partition, write.level, write.durability);
  if (KV_PLANTED(kDurableAtOnce)) quorum.acknowledge(peer_states_.self, Durability::kDisk);
  quorum.acknowledge(peer_states_.self);
  return quorum;
}

void PendingWrites::wait_for(Step& step, Pending pending, Dot dot) {
  const WriteResult result{Outcome::kApplied, absl::StatusCode::kOk, "",         dot,
                           pending.hlc,       pending.quorum.acks(), pending.sum};
  const bool is_final = pending.quorum.suffices();
  replies_.answer(step, pending.asker, result, is_final);
  if (!is_final) pending_.add({dot, next_pending_++}, std::move(pending));
}

// Answers the write if it has enough acknowledgements. Returns the next one.
PendingWrites::PendingAt PendingWrites::settle(Step& step, PendingAt it) {
  const auto next = std::next(it);
  if (!it->second.quorum.suffices()) return next;
  const Dot dot = it->first.first;
  const Pending done = pending_.pop(it);
  Clock overwritten;
  for (const auto& [node, replaced] : done.overwritten)
    if (done.quorum.has(node)) overwritten.join(replaced);
  if (!overwritten.empty())
    retract(step, done.asker.partition, {done.again->key, dot, done.hlc, std::move(overwritten)});
  replies_.answer(
      step, done.asker,
      {Outcome::kApplied, absl::StatusCode::kOk, "", dot, done.hlc, done.quorum.acks(), done.sum},
      true);
  return next;
}

void PendingWrites::retract(Step& step, Partition partition, Retraction retraction) {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end() || here->second.is_corrupt()) return;
  const absl::Status status = here->second.retract_conflicts(step.tx, retraction);
  if (!status.ok())
    step.effects.warnings.push_back(absl::StrCat("conflict journal: ", status.ToString()));
  Envelope::Recipients peers;
  for (const auto& [peer, clock] : here->second.peers())
    if (peer_states_.is_up(peer)) peers.push_back(peer);
  if (!peers.empty()) step.effects.send(std::move(peers), partition, std::move(retraction), true);
}

void PendingWrites::on_new_ring(Step& step, const std::set<Partition>& changed) {
  std::erase_if(reorders_,
                [&](const PendingReorder& reorder) { return changed.contains(reorder.partition); });
  for (auto it = pending_.begin(); it != pending_.end();) it = settle(step, it);
}

void PendingWrites::on_peer_down(NodeIndex peer) {
  std::erase_if(reorders_, [&](const PendingReorder& reorder) { return reorder.node == peer; });
}

void PendingWrites::expire(Step& step) {
  const Instant now = step.now.mono;
  for (auto it = pending_.first_due(now); it != pending_.end(); it = pending_.first_due(now)) {
    const Dot dot = it->first.first;
    const Pending pending = pending_.pop(it);
    KV_MARK(kWriteExpired);
    Outcome outcome = Outcome::kUnknown;
    bool is_final = true;
    if (KV_PLANTED(kOkAtDeadline)) outcome = Outcome::kApplied;
    if (KV_PLANTED(kNotAppliedAtDeadline)) outcome = Outcome::kNotApplied;
    if (KV_PLANTED(kDeadlineForgotten)) is_final = false;
    replies_.answer(
        step, pending.asker,
        {outcome, absl::StatusCode::kDeadlineExceeded,
         absl::StrCat("written, but only ", pending.quorum.count(), " of the ",
                      pending.quorum.needed(), " replicas that ", to_string(pending.quorum.level()),
                      " needs confirmed it in time; it may still take effect"),
         dot, pending.hlc, pending.quorum.acks()},
        is_final);
  }
}

// ---- Acknowledgements, and ordering again -------------------------------------------------------

void PendingWrites::confirm(Step& step, NodeIndex node, Partition partition, const Clock& dots,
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

void PendingWrites::on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                                 bool durable) {
  confirm(step, node, partition, dots, durable, [](Dot, const Pending&) { return true; });
}

void PendingWrites::on_acknowledged(Step& step, NodeIndex node, Partition partition,
                                    const Ack& ack) {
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
void PendingWrites::on_exchanged(Step& step, NodeIndex node, const Replica& here,
                                 const Clock& stated) {
  settle_reorders(step, node, here.partition(), stated);
  const auto stands = [&](Dot dot, const Pending& pending) {
    if (!pending.again.has_value()) return true;
    if (!stated.contains(dot) || !here.clock().covers(stated)) return false;
    const auto object = here.read(step.tx.view, pending.again->key);
    const Version* const latest = object.ok() ? latest_of(object->versions) : nullptr;
    if (latest == nullptr || !stated.contains(latest->dot)) return false;
    // What one node writes is in the order in which it does so.
    const Dot origin = origin_of(*latest);
    return origin.actor == dot.actor && origin.counter >= dot.counter;
  };
  const PeerClock& known = here.peers().at(node);
  confirm(step, node, here.partition(), known.applied, false, stands);
  confirm(step, node, here.partition(), known.durable, true, stands);
}

// `held`: what the replica at `node` is known to have, at least.
void PendingWrites::settle_reorders(Step& step, NodeIndex node, Partition partition,
                                    const Clock& held) {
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
bool PendingWrites::is_in_order(Step& step, PendingReorder reorder) {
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
  if (latest == nullptr || is_skewed_for(peer_states_, step.now, superseded.again->key))
    return false;
  const Dot origin = origin_of(*latest);
  const bool is_replaced = !dots_of(*object).contains(lost.dot) && origin != lost.dot &&
                           !here->second.conflicts().has_lost_to(lost.dot, origin);
  if (is_replaced && reorder.replaced_by != origin) {
    KV_MARK(kOrderWaits);
    reorder.replaced_by = origin;
    reorder.is_in_order = is_earlier({lost.to, lost.hlc, {}, {}}, {origin, latest->hlc, {}, {}});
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
