#include "node/replication/push_receiver.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/messages/group_codec.h"

namespace kv {
namespace {

// How long a gap may last before a repair is requested. Until then, the predecessors are probably on
// their way from another node. The first two apply if a client waits for the acknowledgement.
constexpr std::int64_t kNearGapMs = 20;
constexpr std::int64_t kFarGapMs = 100;
constexpr std::int64_t kUnawaitedGapMs = 250;

// By this time, a peer that has the predecessors has said so.
constexpr std::int64_t kOrphanedAfterMs = 10'000;

// The bytes of waiting groups that one commit applies, besides those that new arrivals pay for.
constexpr std::size_t kResumedBytes = 128 << 10;

// A write that overtakes its writer's missing commands adds a run to the replica clock, which every
// commit stores. The more runs there are, the better a reason it needs. These are the limits for any
// write, for one that a client waits for or that frees space, for one delete per second, and for the
// deletes of large keys.
constexpr std::size_t kMaxRunsForAnyWrite = 1024;
constexpr std::size_t kMaxRunsForNeededWrites = 8192;
constexpr std::size_t kMaxRunsForRareDeletes = 14'336;
constexpr std::size_t kMaxRunsForLargeDeletes = 16'384;
constexpr std::int64_t kBetweenRareDeletesMs = 1000;

bool is_awaited(const Group& group) { return !group.answered && !group.is_bulk; }

// True if the replica has the predecessors of a transactional group.
bool is_in_order(const Replica& replica, const Group& group) {
  const Clock& clock = replica.clock();
  if (clock.covers(group.predecessors.value())) return true;
  // An incomplete replica may have the group's leading deletes without their predecessors.
  return replica.transactional().is_incomplete() ? clock.covers(dots_in(group))
                                                 : clock.contains(first_dot(group));
}

// Records that the replica has applied writes without `dots`, which should have come with them.
void add_skipped(Step& step, const PeerStates& peer_states, Replica& replica, const Clock& dots) {
  // Reads are forwarded to a peer whose clock is known to have the dots.
  if (!replica.transactional().is_incomplete())
    for (const auto& [node, known] : replica.peers())
      if (peer_states.is_near(node)) step.outbox.exchanges.emplace_back(replica.partition(), node);
  Clock skipped = replica.transactional().skipped();
  skipped.join(dots);
  replica.transactional().set_skipped(skipped.minus(replica.clock()));
}

// True if an incomplete replica can get dots that it has skipped from the group's writer or sender.
bool can_supply_skipped(const Replica& replica, NodeIndex from, const Group& group) {
  const Clock lacking =
      replica.transactional().skipped().minus(replica.clock()).minus(dots_in(group));
  const Actor writer = first_dot(group).actor;
  return std::ranges::count(lacking.runs(), writer, &Clock::Run::actor) > 0 ||
         !lacking.intersect(replica.peers().at(from).applied).empty();
}

// True if the group's predecessors seem to have been lost with their writer.
bool is_orphaned(const Replica& replica, const WaitingGroups::Entry& entry, Instant now) {
  if (now < after_ms(entry.arrived, kOrphanedAfterMs)) return false;
  Clock lacking = entry.group.predecessors.value_or(Clock{}).minus(replica.clock());
  for (const auto& [node, known] : replica.peers()) lacking = lacking.minus(known.applied);
  return !lacking.empty();
}

}  // namespace

void PushReceiver::follow() {
  const auto is_unshared = [&](Partition partition, NodeIndex from) {
    const auto here = replicas_.find(partition);
    return here == replicas_.end() || !here->second.peers().contains(from);
  };
  waiting_.drop(is_unshared);
  forget_owed(is_unshared);
}

// What has crossed the link between regions is kept, or a flapping link would carry it again and again.
void PushReceiver::on_peer_down(NodeIndex node) {
  const auto is_of_node = [&](Partition, NodeIndex from) { return from == node; };
  if (peer_states_.is_near(node)) waiting_.drop(is_of_node);
  waiting_.close(node);
  forget_owed(is_of_node);
}

void PushReceiver::start_over(Partition partition) {
  drop_waiting(partition);
  forget_owed([&](Partition each, NodeIndex) { return each == partition; });
}

void PushReceiver::drop_waiting(Partition partition) {
  waiting_.drop([&](Partition each, NodeIndex) { return each == partition; });
}

void PushReceiver::forget_owed(absl::FunctionRef<bool(Partition, NodeIndex)> is_forgotten) {
  const auto erase_from = [&](auto& by_source) {
    for (auto it = by_source.begin(); it != by_source.end();)
      it = is_forgotten(it->first.second, it->first.first) ? by_source.erase(it) : std::next(it);
  };
  erase_from(acks_);
  erase_from(receipts_);
  erase_from(durable_acks_);
  erase_from(pauses_);
}

void PushReceiver::set_low_disk(bool is_low) {
  is_disk_low_ = is_low;
  if (is_low) waiting_.drop([](Partition, NodeIndex) { return true; });
}

// ---- When a group is applied ----

PushReceiver::Verdict PushReceiver::verdict_on(const Replica& replica, NodeIndex from,
                                               const Group& group) const {
  if (replica.is_corrupt()) return Verdict::kDrop;
  if (!group.predecessors.has_value()) return verdict_on_plain(replica, group);
  if (replica.transactional().is_installing()) return Verdict::kWait;
  if (KV_PLANTED(kPredecessorsIgnored)) return Verdict::kApply;
  if (is_disk_low_) return Verdict::kApply;
  if (!is_in_order(replica, group)) return Verdict::kWait;
  // The clock of an incomplete replica has dots without their predecessors, so it proves nothing. But
  // if the sender lacks the same dots, waiting would block its commands until their holder returns.
  if (replica.transactional().is_incomplete() && can_supply_skipped(replica, from, group))
    return Verdict::kWait;
  return Verdict::kApply;
}

// Plain writes and commands take their dots from one counter, so each overtaking write may add a run.
PushReceiver::Verdict PushReceiver::verdict_on_plain(const Replica& replica,
                                                     const Group& group) const {
  const std::size_t limit = is_awaited(group) ? kMaxRunsForNeededWrites : kMaxRunsForAnyWrite;
  if (replica.clock().runs().size() < limit) return Verdict::kApply;
  // Before a rollback, commands are refused without being queued.
  if (replica.transactional().rollback().has_value()) return Verdict::kDrop;
  const Dot first = first_dot(group);
  const WaitingGroups::Entry* const oldest = waiting_.front({replica.partition(), first.actor});
  return oldest != nullptr && first_dot(oldest->group) < first ? Verdict::kWait : Verdict::kApply;
}

bool PushReceiver::admit_early_delete(const Replica& replica, const Group& group, Instant now) {
  bool removes_stored = false;
  bool is_large = group.is_bulk;
  for (const Delta& delta : deltas_in(group)) {
    removes_stored |= !delta.context.intersect(replica.clock()).empty();
    is_large |= is_value(delta.version);  // Such a marker stands for many objects.
  }
  const std::size_t runs = replica.clock().runs().size();
  if (is_large) return runs < kMaxRunsForLargeDeletes;
  if (!removes_stored && !is_awaited(group)) return false;
  if (runs < kMaxRunsForNeededWrites) return true;
  // The deletes that directly follow this one are in order, so they add no run.
  if (runs >= kMaxRunsForRareDeletes || now < next_rare_delete_) return false;
  next_rare_delete_ = after_ms(now, kBetweenRareDeletesMs);
  return true;
}

absl::Status PushReceiver::on_group(Step& step, NodeIndex from, Replica& replica, Group&& group) {
  if (group.writes.empty()) return absl::OkStatus();
  const std::size_t bytes = group.writes.size();
  Verdict verdict = verdict_on(replica, from, group);
  if (is_disk_low_ && group.predecessors.has_value() && !is_in_order(replica, group) &&
      !admit_early_delete(replica, group, step.now.mono))
    verdict = Verdict::kDrop;
  absl::Status status;
  if (verdict == Verdict::kApply) {
    status = apply(step, from, replica, group);
  } else {
    if (replica.transactional().are_present() || group.predecessors.has_value())
      send_receipt(from, replica.partition(), group);
    if (verdict == Verdict::kWait) hold(step, from, replica.partition(), std::move(group));
  }
  // The buffer must drain faster than it fills.
  if (!waiting_.empty()) apply_ready(step, 2 * bytes);
  return status;
}

void PushReceiver::hold(Step& step, NodeIndex from, Partition partition, Group&& group) {
  // The shard may still handle messages of a connection that has ended.
  if (!peer_states_.up[from.value]) return;
  KV_MARK(kCommandAwaitedPredecessors);
  const WaitingGroups::Origin origin{partition, first_dot(group).actor};
  std::int64_t patience_ms = peer_states_.is_near(from) ? kNearGapMs : kFarGapMs;
  if (!is_awaited(group)) patience_ms = kUnawaitedGapMs;
  waiting_.add(partition, {from, std::move(group), step.now.mono}, patience_ms);
  if (waiting_.front(origin) == nullptr) step.outbox.exchanges.emplace_back(partition, from);
}

void PushReceiver::apply_ready(Step& step, std::size_t budget) {
  // A group of one origin may be what the first group of another waits for.
  for (bool has_progressed = true; has_progressed && budget > 0;) {
    has_progressed = false;
    for (const WaitingGroups::Origin origin : waiting_.origins()) {
      Replica& replica = replicas_.at(origin.partition);
      const WaitingGroups::Entry& first = *waiting_.front(origin);
      const Verdict verdict = verdict_on(replica, first.from, first.group);
      if (verdict == Verdict::kWait) continue;
      const WaitingGroups::Entry entry = waiting_.pop(origin);
      has_progressed = true;
      budget -= std::min(budget, entry.group.writes.size());
      if (verdict == Verdict::kDrop) continue;
      if (const absl::Status status = apply(step, entry.from, replica, entry.group); !status.ok())
        step.effects.warnings.push_back(absl::StrCat("message of a peer: ", status.ToString()));
    }
  }
}

bool PushReceiver::resume(Step& step) {
  if (waiting_.empty() && pauses_.empty()) return false;
  apply_ready(step, kResumedBytes);
  for (const WaitingGroups::Origin origin : waiting_.take_stalled(step.now.mono)) {
    const Replica& replica = replicas_.at(origin.partition);
    const NodeIndex from = waiting_.front(origin)->from;
    // The receipt renews the sender's pause.
    if (waiting_.is_closed(origin)) receipts_.try_emplace({from, origin.partition});
    if (replica.transactional().is_installing()) continue;
    step.outbox.exchanges.emplace_back(origin.partition, from);
    if (is_orphaned(replica, *waiting_.front(origin), step.now.mono))
      while (waiting_.front(origin) != nullptr) waiting_.pop(origin);
  }
  update_pauses(step);
  return true;
}

void PushReceiver::update_pauses(Step& step) {
  Pauses pauses;
  for (const WaitingGroups::Origin origin : waiting_.origins())
    if (waiting_.is_closed(origin))
      pauses[{waiting_.front(origin)->from, origin.partition}].push_back(origin.actor);
  if (pauses == pauses_) return;
  for (const auto& [source, actors] : pauses) receipts_.try_emplace(source);
  for (const auto& [source, actors] : pauses_) {
    if (pauses.contains(source)) continue;
    receipts_.try_emplace(source);
    step.outbox.exchanges.emplace_back(source.second, source.first);  // For what was skipped.
  }
  pauses_ = std::move(pauses);
}

bool PushReceiver::is_ready(WaitingGroups::Origin origin) const {
  const WaitingGroups::Entry& first = *waiting_.front(origin);
  return verdict_on(replicas_.at(origin.partition), first.from, first.group) != Verdict::kWait;
}

bool PushReceiver::is_draining(Partition partition) const {
  return std::ranges::any_of(waiting_.origins(), [&](WaitingGroups::Origin origin) {
    return origin.partition == partition && is_ready(origin);
  });
}

Instant PushReceiver::next_wake(Instant now) const {
  if (waiting_.empty()) return kNever;
  for (const WaitingGroups::Origin origin : waiting_.origins())
    if (is_ready(origin)) return after_us(now, 1);
  return waiting_.next_stalled();
}

// ---- Applying ----

absl::Status PushReceiver::apply(Step& step, NodeIndex from, Replica& replica, const Group& group) {
  const bool is_transactional = group.predecessors.has_value();
  if (is_transactional && !waiting_.empty())
    waiting_.note_progress({replica.partition(), first_dot(group).actor}, step.now.mono);
  if (is_transactional && is_disk_low_ && !is_in_order(replica, group))
    add_skipped(step, peer_states_, replica, *group.predecessors);
  const bool may_copy = transfers_of_(replica.partition()).empty();
  absl::Status status;
  bool is_inside_command = false;
  for (ByteReader writes(group.writes); !writes.at_end();) {
    GroupWrite write = next_write(writes);
    status.Update(apply_write(step, from, replica, group, write, may_copy));
    if (status.ok() || (!is_transactional && !replica.is_corrupt())) {
      is_inside_command = write.has_next;
      continue;
    }
    // Writes cannot be undone, so the replica is incomplete until it has the rest of the command.
    while (write.has_next && !writes.at_end()) write = next_write(writes);
    if (is_transactional && is_inside_command)
      add_skipped(step, peer_states_, replica, Clock{dot_of(write)});
    break;
  }
  return status;
}

absl::Status PushReceiver::apply_write(Step& step, NodeIndex from, Replica& replica,
                                       const Group& group, const GroupWrite& write, bool may_copy) {
  const auto copied = may_copy ? replica.copy(step.tx, group, write) : std::nullopt;
  if (!copied.ok()) return copied.status();
  if (!copied->has_value()) {
    KV_MARK(kGroupJoined);
    return on_delta(step, from, replica, to_delta(group, write));
  }
  const Source source{from, replica.partition()};
  const Dot dot = (*copied)->dot;
  hlc_.observe(step.tx.wall, (*copied)->hlc);
  Owed& owed = acks_[source];
  owed.acks.add(dot, std::nullopt);
  owed.is_awaited |= !group.answered;
  if (group.wants_durable) durable_acks_[source].add(dot, std::nullopt);
  step.outbox.wants_sync |= group.wants_durable;
  return absl::OkStatus();
}

absl::Status PushReceiver::on_delta(Step& step, NodeIndex from, Replica& replica,
                                    const Delta& delta) {
  hlc_.observe(step.tx.wall, delta.version.hlc);
  const Partition partition = replica.partition();
  const Dot dot = delta.version.dot;
  const Transfers transfers = transfers_of_(partition);
  // The acknowledgement of a repeated write does not claim that the write is in order.
  const bool is_repeated =
      replica.clock().contains(dot) || replica.has_inherited_effect(step.tx.view, delta, transfers);
  const absl::Status status = replica.apply(step.tx, delta, transfers);
  if (!status.ok()) return status;
  if (!transfers.empty()) KV_MARK(kDeltaRacedSession);
  if (replica.durable().contains(dot)) {  // No further sync will report it.
    KV_MARK(kDurableAckRepeated);
    step.effects.send(from, partition, Ack{Clock{dot}, true, {}, true});
    return absl::OkStatus();
  }
  std::optional<Ack::Lost> lost;
  if (!is_repeated) lost = replica.take_lost();
  const auto owe = [&](OwedAcks& acks) {
    is_repeated ? acks.add_repeated(Clock{dot}) : acks.add(dot, lost);
  };
  Owed& owed = acks_[{from, partition}];
  owe(owed.acks);
  if (Clock replaced = replica.conflicts().lost_to(dot); !replaced.empty() && !delta.answered)
    owed.acks.add_overwrite({dot, std::move(replaced)});
  owed.is_awaited |= !delta.answered;
  if (KV_PLANTED(kDurableAtOnce) && delta.wants_durable)
    step.effects.send(from, partition, Ack{Clock{dot}, true});
  if (delta.wants_durable) {
    owe(durable_acks_[{from, partition}]);
    step.outbox.wants_sync = true;
  }
  return absl::OkStatus();
}

// ---- Acknowledgements and receipts ----

void PushReceiver::send_receipt(NodeIndex from, Partition partition, const Group& group) {
  receipts_[{from, partition}].join(dots_in(group));
}

void PushReceiver::acknowledge_repaired(NodeIndex from, Partition partition, const Clock& dots) {
  if (dots.empty()) return;
  Owed& owed = acks_[{from, partition}];
  owed.acks.add_repeated(dots);
  owed.is_awaited = true;
}

void PushReceiver::on_durable(Step& step, const FlatMap<Partition, Clock>& clocks) {
  for (auto it = durable_acks_.begin(); it != durable_acks_.end();) {
    const auto [node, partition] = it->first;
    if (const auto durable = clocks.find(partition); durable != clocks.end())
      for (Ack& ack : it->second.take_durable(durable->second))
        step.effects.send(node, partition, std::move(ack));
    it = it->second.empty() ? durable_acks_.erase(it) : std::next(it);
  }
}

void PushReceiver::flush(Step& step) {
  for (auto& [source, owed] : acks_)
    for (Ack& ack : owed.acks.take_all())
      step.effects.send(Envelope::Recipients{source.first}, source.second, std::move(ack),
                        !owed.is_awaited);
  acks_.clear();
  for (auto& [source, dots] : receipts_) {
    if (!peer_states_.up[source.first.value]) continue;
    Receipt receipt{std::move(dots)};
    if (const auto paused = pauses_.find(source); paused != pauses_.end())
      receipt.paused = paused->second;
    step.effects.send(Envelope::Recipients{source.first}, source.second, std::move(receipt), true);
  }
  receipts_.clear();
}

}  // namespace kv
