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
namespace {

bool may_hand_out_data(const CommandTask& task, const RedisReply& reply) {
  return is_script_or_exec(task) ||
         (reply.kind != RedisReply::Kind::kNumber && reply.kind != RedisReply::Kind::kStatus);
}

}  // namespace

// Effects are executed in order, so this replica has committed a write before anybody hears of it.
Quorum CommandAcknowledgements::own_quorum(const ClientCommand& command) const {
  Quorum quorum = peer_states_.quorum(command.partition, command.level, command.durability);
  quorum.acknowledge(peer_states_.self);
  return quorum;
}

// A replica applies a command only after all that the command has seen, so a write names only its
// own dots. Replicas that are low on disk refuse earlier writes, so nothing waits for them to get those.
std::optional<Epochs::Result> CommandAcknowledgements::to_confirm(const CommandTask& task,
                                                                  const RedisReply& reply) const {
  if (task.epoch == 0) return std::nullopt;
  Epochs::Result result{task.partition, task.epoch, task.dots,
                        task.writes ? task.durability : Durability::kOs};
  if (!task.writes || task.wrote.counter == 0) {
    if (outcome_of(reply) != Outcome::kApplied || !election_.majority_has_space(task.partition))
      return std::nullopt;
    result.dots = replicas_.at(task.partition).clock();
  } else if (!task.removed.empty() && may_hand_out_data(task, reply)) {
    // Such replicas do apply deletes early. An element must not be granted if its move can be lost.
    result.dots.join(task.removed.intersect(replicas_.at(task.partition).clock()));
  }
  if (epochs_.judge(result) == Epochs::Verdict::kConfirmed) return std::nullopt;
  return result;
}

void CommandAcknowledgements::await_quorum(Step& step, CommandTask task, RedisReply reply,
                                           bool awaits_earlier_writes,
                                           std::optional<Epochs::Result> result) {
  KV_MARK(kCommandConfirmed);
  const Partition partition = task.partition;
  const Replica& here = replicas_.at(partition);
  const bool needs_disk = task.durability == Durability::kDisk;
  const bool was_long = task.progress.wrote_in_parts;
  const std::int64_t at_least_ms = task.is_patient ? kRedisPatienceMs : kDefaultDeadlineMs;
  Instant until = task.deadline;
  if (was_long) until = std::max(until, after_ms(step.now.mono, at_least_ms));
  if (awaits_earlier_writes && !needs_disk && !result.has_value())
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
  const bool has_written = task.writes && task.wrote.counter > 0;
  const bool is_deposed = result.has_value() && epochs_.judge(*result) == Epochs::Verdict::kDeposed;
  if (result.has_value() && !is_deposed)
    epochs_.await(step.now.mono, *result, has_written && own_writes(here).covers(result->dots));
  reply_bytes_ += bytes_of(reply);
  const UnconfirmedKey key{partition, next_unconfirmed_++};
  unconfirmed_.add(key, Unconfirmed{std::move(task), std::move(reply), std::move(quorum),
                                    std::move(lacking), until, has_written, std::move(result)});
  if (is_deposed) return answer_if_confirmed(step, unconfirmed_.find(key));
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
  Unconfirmed& waiting = it->second;
  if (waiting.result.has_value()) {
    const Epochs::Verdict verdict = epochs_.judge(*waiting.result);
    if (verdict == Epochs::Verdict::kPending) return;
    if (verdict == Epochs::Verdict::kDeposed) {
      KV_MARK(kCommandFenced);
      return fail(
          step, it,
          absl::StrCat(peer_states_.ring.node_id(peer_states_.self),
                       " lost its majority as the primary before the result was confirmed"));
    }
    epochs_.release(step.now.mono, *waiting.result);
    waiting.result.reset();
  }
  if (!waiting.task.dots.empty() && !waiting.quorum.suffices()) return;
  Unconfirmed done = take(step.now.mono, it);
  replies_.answer(step, done.task, std::move(done.reply), done.quorum.acks());
}

CommandAcknowledgements::Unconfirmed CommandAcknowledgements::take(Instant now,
                                                                   UnconfirmedIterator it) {
  Unconfirmed taken = unconfirmed_.pop(it);
  if (taken.result.has_value()) epochs_.release(now, *taken.result);
  reply_bytes_ -= bytes_of(taken.reply);
  return taken;
}

// A read is not routed again, because later commands of its connection may have run by now.
void CommandAcknowledgements::fail(Step& step, UnconfirmedIterator it, const std::string& why) {
  Unconfirmed ended = take(step.now.mono, it);
  ended.task.wrote = {};
  const char* const did = ended.task.writes ? "found nothing to change" : "read its keys";
  replies_.answer(
      step, ended.task,
      ended.has_written
          ? failed(RedisFailure::kUnknown, absl::StrCat("TIMEOUT the command was executed, but ",
                                                        why, "; it may still take effect"))
          : failed(RedisFailure::kTooFew, absl::StrCat("NOREPLICAS the command ", did, ", but ",
                                                       why, "; nothing was changed")));
}

void CommandAcknowledgements::abandon(Step& step, Partition partition) {
  auto it = unconfirmed_.lower_bound({partition, 0});
  while (it != unconfirmed_.end() && it->first.first == partition)
    fail(step, it++, "another primary took over before the result was confirmed");
}

void CommandAcknowledgements::review(Step& step) {
  for (auto it = unconfirmed_.begin(); it != unconfirmed_.end();) answer_if_confirmed(step, it++);
}

// A broken connection is often back in a moment, so the commands are not failed at once.
void CommandAcknowledgements::shorten_unreachable(Instant now) {
  const Instant until = after_ms(now, kDefaultDeadlineMs);
  for (auto it = unconfirmed_.begin(); it != unconfirmed_.end(); ++it) {
    const Quorum& quorum = it->second.quorum;
    const bool lacks_voters = it->second.result.has_value() &&
                              !election_.reaches_majority(quorum.partition(), peer_states_.self);
    if (until < it->second.deadline &&
        (lacks_voters || !peer_states_.reaches_enough(quorum.level(), quorum.partition())))
      unconfirmed_.set_deadline(it, until);
  }
}

void CommandAcknowledgements::expire(Step& step) {
  while (unconfirmed_.next_deadline() <= step.now.mono) {
    const auto it = unconfirmed_.first_due(step.now.mono);
    if (it->second.task.is_patient && !is_abandoned(it->second.task, step.now.mono) &&
        it->second.result.has_value() && epochs_.awaits_repair(step.now.mono, it->first.first)) {
      unconfirmed_.set_deadline(it, after_ms(step.now.mono, kDefaultDeadlineMs));
      continue;
    }
    const Partition partition = it->first.first;
    const bool lacks_space = election_.reaches_majority(partition, peer_states_.self) &&
                             !election_.majority_has_space(partition);
    fail(step, it,
         absl::StrCat("fewer replicas than ", to_string(it->second.quorum.level()),
                      " needs confirmed ", it->second.has_written ? "it" : "the earlier writes",
                      " in time",
                      lacks_space ? " (too many are low on disk space: see `kv status`)" : ""));
  }
}

}  // namespace kv
