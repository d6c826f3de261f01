// Commands that have been executed, and are answered once a quorum has what they wrote.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/commands.h"
#include "node/messages/redis_failure.h"

namespace kv {

// Effects are executed in order: by the time anybody hears of a write, this replica has committed it.
Quorum Commands::own_quorum(const ClientCommand& command) const {
  Quorum quorum(neighbours_.ring, command.partition, command.level, command.durability);
  quorum.acknowledge(neighbours_.self);
  return quorum;
}

// `relies`: it has written nothing itself, and waits for earlier writes.
void Commands::await_quorum(Step& step, Task task, RedisReply reply, bool relies) {
  KV_MARK(kCommandConfirmed);
  const Partition partition = task.command.partition;
  const Replica& here = replicas_.at(partition);
  const bool was_long = task.progress.is_done;
  const std::int64_t at_least_ms = task.command.is_patient ? kRedisPatienceMs : kDefaultDeadlineMs;
  Instant until = task.command.deadline;
  if (was_long) until = std::max(until, after_ms(step.now.mono, at_least_ms));
  Quorum quorum = own_quorum(task.command);
  std::vector<std::pair<NodeIndex, Clock>> lacking;
  if (!quorum.has(neighbours_.self)) lacking.emplace_back(neighbours_.self, task.dots);
  for (const auto& [peer, known] : here.peers()) lacking.emplace_back(peer, task.dots);
  task.command.args.clear();
  const UnconfirmedKey key{partition, next_unconfirmed_++};
  unconfirmed_deadlines_.emplace(until, key);
  unconfirmed_.emplace(key, Unconfirmed{std::move(task), std::move(reply), std::move(quorum),
                                        std::move(lacking), until});
  if (!was_long && !relies) return;
  // Replicas may have acknowledged these writes before the command waited for that.
  acknowledge(step, key, neighbours_.self, here.durable(), Durability::kDisk);
  for (const auto& [peer, known] : here.peers()) {
    acknowledge(step, key, peer, known.applied, Durability::kOs);
    acknowledge(step, key, peer, known.durable, Durability::kDisk);
  }
  if (relies && unconfirmed_.contains(key)) {
    step.outbox.wants_sync = true;
    fetch(step, partition);
  }
}

void Commands::on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                            bool durable) {
  acknowledge(step, {partition, 0}, node, dots, durable ? Durability::kDisk : Durability::kOs);
}

// For the partition's commands from `first` on.
void Commands::acknowledge(Step& step, UnconfirmedKey first, NodeIndex node, const Clock& dots,
                           Durability reached) {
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

Commands::Unconfirmed Commands::pop_unconfirmed(UnconfirmedIterator it) {
  unconfirmed_deadlines_.erase({it->second.deadline, it->first});
  return std::move(unconfirmed_.extract(it).mapped());
}

void Commands::answer_if_confirmed(Step& step, UnconfirmedIterator it) {
  if (!it->second.quorum.suffices()) return;
  Unconfirmed done = pop_unconfirmed(it);
  answer(step, done.task, std::move(done.reply), done.quorum.acks());
}

// A connection that has broken is often back in a moment, so they are not ended at once.
void Commands::shorten_unreachable(Instant now) {
  const Instant until = after_ms(now, kDefaultDeadlineMs);
  for (auto& [key, waiting] : unconfirmed_) {
    if (waiting.deadline <= until || neighbours_.reaches_enough(waiting.quorum.level(), key.first))
      continue;
    unconfirmed_deadlines_.erase({std::exchange(waiting.deadline, until), key});
    unconfirmed_deadlines_.emplace(until, key);
  }
}

void Commands::expire_unconfirmed(Step& step) {
  while (!unconfirmed_deadlines_.empty() &&
         unconfirmed_deadlines_.begin()->first <= step.now.mono) {
    Unconfirmed ended = pop_unconfirmed(unconfirmed_.find(unconfirmed_deadlines_.begin()->second));
    answer(step, ended.task,
           failed(RedisFailure::kUnknown,
                  absl::StrCat("TIMEOUT the command was executed, but fewer replicas than ",
                               to_string(ended.quorum.level()),
                               " needs confirmed it in time; it may still take effect")));
  }
}

}  // namespace kv
