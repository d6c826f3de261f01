// Commands that have been executed, and are answered once a quorum has what they wrote.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/executor.h"

namespace kv {

// Effects are executed in order: by the time anybody hears of a write, this replica has committed
// it.
Quorum CommandExecutor::own_quorum(const ClientCommand& command) const {
  Quorum quorum = neighbours_.quorum(command.partition, command.level, command.durability);
  quorum.acknowledge(neighbours_.self);
  return quorum;
}

// `relies`: it has written nothing itself, and waits for earlier writes.
void CommandExecutor::await_quorum(Step& step, Task task, RedisReply reply, bool relies) {
  KV_MARK(kCommandConfirmed);
  const Partition partition = task.partition;
  const Replica& here = replicas_.at(partition);
  const bool needs_disk = task.durability == Durability::kDisk;
  const bool was_long = task.progress.is_done;
  const std::int64_t at_least_ms = task.is_patient ? kRedisPatienceMs : kDefaultDeadlineMs;
  Instant until = task.deadline;
  if (was_long) until = std::max(until, after_ms(step.now.mono, at_least_ms));
  if (relies && !needs_disk) until = std::min(until, after_ms(step.now.mono, kDefaultDeadlineMs));
  Quorum quorum = own_quorum(task);
  std::vector<std::pair<NodeIndex, Clock>> lacking;
  // A segment shows nothing without its base, so a replica counts only once it has both.
  const Clock bases = task.bases.minus(task.dots);
  const auto await = [&](NodeIndex node, const Clock& has) {
    Clock& dots = lacking.emplace_back(node, task.dots).second;
    if (!bases.empty()) dots.join(bases.minus(has));
  };
  if (!quorum.has(neighbours_.self)) await(neighbours_.self, here.durable());
  NodeSet with_bases;
  with_bases.add(neighbours_.self);
  for (const auto& [peer, known] : here.peers()) {
    const Clock& has = needs_disk ? known.durable : known.applied;
    await(peer, has);
    if (neighbours_.is_up(peer) && has.covers(bases)) with_bases.add(peer);
  }
  // Only its writer hears a base acknowledged, so the others are asked.
  const bool asks_far = spans_regions(task);
  if (!bases.empty() && !quorum.would_suffice(with_bases)) fetch(step, partition, asks_far);
  task.args.clear();
  const UnconfirmedKey key{partition, next_unconfirmed_++};
  unconfirmed_.add(key, Unconfirmed{std::move(task), std::move(reply), std::move(quorum),
                                    std::move(lacking), until, relies});
  if (!was_long && !relies) return;
  // Replicas may have acknowledged these writes before the command waited for that.
  acknowledge(step, key, neighbours_.self, here.durable(), Durability::kDisk);
  for (const auto& [peer, known] : here.peers()) {
    acknowledge(step, key, peer, known.applied, Durability::kOs);
    acknowledge(step, key, peer, known.durable, Durability::kDisk);
  }
  if (relies && unconfirmed_.find(key) != unconfirmed_.end()) {
    step.outbox.wants_sync |= needs_disk;
    fetch(step, partition, asks_far);
  }
}

void CommandExecutor::on_confirmed(Step& step, NodeIndex node, Partition partition,
                                   const Clock& dots, bool durable) {
  acknowledge(step, {partition, 0}, node, dots, durable ? Durability::kDisk : Durability::kOs);
}

// For the partition's commands from `first` on.
void CommandExecutor::acknowledge(Step& step, UnconfirmedKey first, NodeIndex node,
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

void CommandExecutor::answer_if_confirmed(Step& step, UnconfirmedIterator it) {
  if (!it->second.quorum.suffices()) return;
  Unconfirmed done = unconfirmed_.pop(it);
  answer(step, done.task, std::move(done.reply), done.quorum.acks());
}

// A connection that has broken is often back in a moment, so they are not ended at once.
void CommandExecutor::shorten_unreachable(Instant now) {
  const Instant until = after_ms(now, kDefaultDeadlineMs);
  for (auto it = unconfirmed_.begin(); it != unconfirmed_.end(); ++it) {
    const Quorum& quorum = it->second.quorum;
    if (until < it->second.deadline &&
        !neighbours_.reaches_enough(quorum.level(), quorum.partition()))
      unconfirmed_.set_deadline(it, until);
  }
}

void CommandExecutor::expire_unconfirmed(Step& step) {
  while (unconfirmed_.next_deadline() <= step.now.mono) {
    Unconfirmed ended = unconfirmed_.pop(unconfirmed_.first_due(step.now.mono));
    const std::string few =
        absl::StrCat("fewer replicas than ", to_string(ended.quorum.level()), " needs confirmed ");
    answer(step, ended.task,
           ended.relies
               ? failed(RedisFailure::kTooFew,
                        absl::StrCat("NOREPLICAS the command found nothing to change, but ", few,
                                     "the earlier writes in time; nothing was changed"))
               : failed(RedisFailure::kUnknown,
                        absl::StrCat("TIMEOUT the command was executed, but ", few,
                                     "it in time; it may still take effect")));
  }
}

}  // namespace kv
