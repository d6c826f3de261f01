#include "node/redis/executor/acknowledgements.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/replicate.h"
#include "node/redis/executor/traits.h"

namespace kv {

// Effects are executed in order, so this replica has committed a write before anybody hears of it.
Quorum CommandAcknowledgements::own_quorum(const ClientCommand& command) const {
  Quorum quorum = peer_states_.quorum(command.partition, command.level, command.durability);
  quorum.acknowledge(peer_states_.self);
  return quorum;
}

void CommandAcknowledgements::await_quorum(Step& step, CommandTask task, RedisReply reply,
                                           bool awaits_earlier_writes) {
  KV_MARK(kCommandConfirmed);
  const Partition partition = task.partition;
  const Replica& here = replicas_.at(partition);
  const bool needs_disk = task.durability == Durability::kDisk;
  const bool was_long = task.progress.wrote_in_parts;
  const std::int64_t at_least_ms = task.is_patient ? kRedisPatienceMs : kDefaultDeadlineMs;
  Instant until = task.deadline;
  if (was_long) until = std::max(until, after_ms(step.now.mono, at_least_ms));
  if (awaits_earlier_writes && !needs_disk)
    until = std::min(until, after_ms(step.now.mono, kDefaultDeadlineMs));
  Quorum quorum = own_quorum(task);
  std::vector<std::pair<NodeIndex, Clock>> lacking;
  // A segment is invisible without its base, so a replica counts only once it has both.
  const Clock bases = task.bases.minus(task.dots);
  const auto await = [&](NodeIndex node, const Clock& has) {
    Clock& dots = lacking.emplace_back(node, task.dots).second;
    if (!bases.empty()) dots.join(bases.minus(has));
  };
  if (!quorum.has(peer_states_.self)) await(peer_states_.self, here.durable());
  NodeSet with_bases;
  with_bases.add(peer_states_.self);
  for (const auto& [peer, known] : here.peers()) {
    const Clock& has = needs_disk ? known.durable : known.applied;
    await(peer, has);
    if (peer_states_.is_up(peer) && has.covers(bases)) with_bases.add(peer);
  }
  // Acknowledgements of a base went only to the node that wrote it, so the peers must be asked.
  const bool all_regions = spans_regions(task);
  if (!bases.empty() && !quorum.would_suffice(with_bases))
    request_exchanges(step, peer_states_, here, all_regions);
  task.args.clear();
  const UnconfirmedKey key{partition, next_unconfirmed_++};
  unconfirmed_.add(key, Unconfirmed{std::move(task), std::move(reply), std::move(quorum),
                                    std::move(lacking), until, awaits_earlier_writes});
  if (!was_long && !awaits_earlier_writes) return;
  // Replicas may have acknowledged these writes before the command waited for that.
  acknowledge(step, key, peer_states_.self, here.durable(), Durability::kDisk);
  for (const auto& [peer, known] : here.peers()) {
    acknowledge(step, key, peer, known.applied, Durability::kOs);
    acknowledge(step, key, peer, known.durable, Durability::kDisk);
  }
  if (awaits_earlier_writes && unconfirmed_.find(key) != unconfirmed_.end()) {
    step.outbox.wants_sync |= needs_disk;
    request_exchanges(step, peer_states_, here, all_regions);
  }
}

void CommandAcknowledgements::on_confirmed(Step& step, NodeIndex node, Partition partition,
                                           const Clock& dots, bool durable) {
  acknowledge(step, {partition, 0}, node, dots, durable ? Durability::kDisk : Durability::kOs);
}

void CommandAcknowledgements::acknowledge(Step& step, UnconfirmedKey first, NodeIndex node,
                                          const Clock& dots, Durability reached) {
  auto it = unconfirmed_.lower_bound(first);
  while (it != unconfirmed_.end() && it->first.first == first.first) {
    Unconfirmed& waiting = it->second;
    const auto lacking = std::find_if(waiting.lacking.begin(), waiting.lacking.end(),
                                      [&](const auto& each) { return each.first == node; });
    if (lacking != waiting.lacking.end() && waiting.quorum.counts(reached)) {
      lacking->second = lacking->second.minus(dots);
      if (lacking->second.empty()) {
        waiting.lacking.erase(lacking);
        waiting.quorum.acknowledge(node, reached);
      }
    }
    answer_if_confirmed(step, it++);
  }
}

void CommandAcknowledgements::answer_if_confirmed(Step& step, UnconfirmedIterator it) {
  if (!it->second.quorum.suffices()) return;
  Unconfirmed done = unconfirmed_.pop(it);
  replies_.answer(step, done.task, std::move(done.reply), done.quorum.acks());
}

void CommandAcknowledgements::on_new_ring(Step& step) {
  for (auto it = unconfirmed_.begin(); it != unconfirmed_.end();) answer_if_confirmed(step, it++);
}

// A broken connection is often back in a moment, so the commands are not failed at once.
void CommandAcknowledgements::shorten_unreachable(Instant now) {
  const Instant until = after_ms(now, kDefaultDeadlineMs);
  for (auto it = unconfirmed_.begin(); it != unconfirmed_.end(); ++it) {
    const Quorum& quorum = it->second.quorum;
    if (until < it->second.deadline &&
        !peer_states_.reaches_enough(quorum.level(), quorum.partition()))
      unconfirmed_.set_deadline(it, until);
  }
}

void CommandAcknowledgements::expire(Step& step) {
  while (unconfirmed_.next_deadline() <= step.now.mono) {
    Unconfirmed ended = unconfirmed_.pop(unconfirmed_.first_due(step.now.mono));
    const std::string few =
        absl::StrCat("fewer replicas than ", to_string(ended.quorum.level()), " needs confirmed ");
    replies_.answer(
        step, ended.task,
        ended.awaits_earlier_writes
            ? failed(RedisFailure::kTooFew,
                     absl::StrCat("NOREPLICAS the command found nothing to change, but ", few,
                                  "the earlier writes in time; nothing was changed"))
            : failed(RedisFailure::kUnknown,
                     absl::StrCat("TIMEOUT the command was executed, but ", few,
                                  "it in time; it may still take effect")));
  }
}

}  // namespace kv
