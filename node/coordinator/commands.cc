#include "node/coordinator/commands.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/command_traits.h"
#include "node/messages/message.h"
#include "node/messages/redis_failure.h"
#include "node/redis/commands.h"
#include "node/redis/names.h"
#include "node/redis/several.h"
#include "node/redis/stream.h"

namespace kv {
namespace {

// How long what another replica has written may be on its way here, and how long the answer to being asked for it.
constexpr std::int64_t kOnItsWayUs = 5'000;
constexpr std::int64_t kAskAgainUs = 100'000;

// Others have their turn between two parts of a command.
constexpr std::int64_t kGoOnUs = 100;

}  // namespace

// Of a key that nobody can write: what the replicas know of it is all that they know.
ClientGet query_before(const ClientCommand& command) {
  const storage::Leaf nothing{{"?"}, PolicyKind::kCounter, ""};
  return {command.id,
          command.partition,
          storage::leaf_key(database_of(command), command.args.at(1), nothing),
          command.level,
          command.deadline,
          command.after};
}

RedisReply too_few_know(const ClientReadReply& reply) {
  return failed(RedisFailure::kTooFew,
                absl::StrCat("NOREPLICAS ", reply.message, "; the command was not carried out"));
}

Commands::Commands(const Neighbours& neighbours, Replicas& replicas, HlcClock& hlc,
                   LeafWatch& leaves, PeerRequests& peer_requests, std::size_t max_pending, Rng rng,
                   redis::RunScript run_script, const redis::Orders::Limits& orders,
                   redis::WantsKeyEvents wants_key_events)
    : neighbours_(neighbours),
      replicas_(replicas),
      max_pending_(max_pending),
      peer_requests_(peer_requests),
      homes_(neighbours, replicas, peer_requests),
      runner_(neighbours, replicas, hlc, leaves, rng, std::move(run_script), orders,
              std::move(wants_key_events)),
      confirmations_(neighbours.ring),
      leaves_(leaves) {}

// ---- Here -----------------------------------------------------------------------------------------------------------

// Precondition: it may run here. Commands do not overtake each other where one has to wait.
void Commands::take(Step& step, Task task) {
  if (wait_for_news_ > 0) go_on(step, false);
  const bool needs_news = must_wait(step, task);
  const bool is_behind = needs_news || is_held_up(late_, task.command);
  if (!is_behind && carry_out(step, task)) return;
  KV_MARK(kCommandLate);
  if (pending() >= max_pending_ && !task.progress.has_begun())
    return answer(step, task, not_here(task, "too many commands are under way at this node"));
  wait_for_news_ += needs_news ? 1U : 0U;
  const Instant until = patience(task, !needs_news);
  late_.push_back({std::move(task), after_us(step.now.mono, is_behind ? kOnItsWayUs : kGoOnUs),
                   !is_behind, false, until});
  note_groups();
}

// For what its client has seen, or until this node is the home.
bool Commands::must_wait(const Step& step, const Task& task) {
  const ClientCommand& command = task.command;
  const Replica& here = replicas_.at(command.partition);
  if (goes_home(command) && !task.is_alone &&
      (neighbours_.still_deciding(here).has_value() ||
       homes_.must_wait(command.partition, step.now)))
    return true;
  if (KV_PLANTED(kCommandIgnoresSeen)) return false;
  return !here.clock().covers(command.after);
}

// By one about the same key that goes on in parts. Transactions and scripts wait for all that have done a part.
bool Commands::is_held_up(const std::vector<Late>& earlier, const ClientCommand& command) {
  if (earlier.empty()) return false;
  return std::any_of(earlier.begin(), earlier.end(), [&](const Late& late) {
    const ClientCommand& other = late.task.command;
    if (other.partition != command.partition || other.database != command.database) return false;
    if (is_about_any(command) && late.task.progress.has_part()) return true;
    if (!late.is_long && !late.is_elsewhere) return false;
    // RENAME and the like have a second one.
    return may_name(command, other.args.at(1)) ||
           (other.args.size() > 2 && is_about_several(other) && may_name(command, other.args[2]));
  });
}

// While such a command waits, others do no parts, or it would wait for ever.
void Commands::note_groups() {
  groups_.clear();
  for (const Late& late : late_)
    if (is_about_any(late.task.command))
      groups_.emplace(late.task.command.partition, late.task.command.database);
}

// Whether it cannot go on, and has been answered.
bool Commands::is_over(Step& step, Late& late) {
  const ClientCommand& command = late.task.command;
  const auto here = replicas_.find(command.partition);
  const bool is_here = here != replicas_.end() && here->second.is_fit();
  if (late.task.progress.has_begun()) {
    if (!is_here)
      answer(
          step, late.task,
          failed(RedisFailure::kUnknown,
                 "PARTIAL a part of the command was carried out, and then the key left this node"));
    return !is_here;
  }
  if (here != replicas_.end() || late.is_elsewhere) return false;
  if (goes_home(command)) {
    late.is_elsewhere = true;
    return false;
  }
  if (late.task.from.has_value())
    answer(step, late.task, unavailable("the key has left this node"));
  else
    start(step, std::move(late.task.command));
  return true;
}

// `is_new_turn`: what is done in parts goes on.
void Commands::go_on(Step& step, bool is_new_turn) {
  std::vector<Late> still_late;
  std::vector<Task> elsewhere;
  wait_for_news_ = 0;
  bool has_holder = false;  // of others behind it
  for (Late& late : std::exchange(late_, {})) {
    if (is_over(step, late)) continue;
    const ClientCommand& command = late.task.command;
    const bool is_held = has_holder && is_held_up(still_late, command);
    const bool has_begun = late.task.progress.has_begun();
    look_whether_alone(step, late.task);
    late.is_elsewhere |= !has_begun && !late.task.is_alone && goes_home(command) &&
                         !homes_.is_here(command.partition);
    if (late.is_elsewhere && !is_held && late.look_at <= step.now.mono &&
        command.deadline > step.now.mono) {
      elsewhere.push_back(std::move(late.task));
      continue;
    }
    const bool needs_news = !has_begun && !late.is_elsewhere && must_wait(step, late.task);
    const bool may_go_on =
        has_begun || (!late.is_elsewhere && !needs_news && !is_held && may_run_here(step, command));
    if (may_go_on && (is_new_turn || !late.is_long)) {
      if (carry_out(step, late.task)) continue;
      late.is_long = true;
    }
    late.until =
        patience(late.task, late.is_long || (is_held && !needs_news && !late.is_elsewhere));
    if (late.until > command.deadline) tell_longer(step, late.task);
    if (late.until <= step.now.mono && !late.task.is_answered) {
      answer(step, late.task, too_late(step, late));
      if (!late.task.progress.has_begun()) continue;
      late.task.is_answered = true;
    }
    if (late.is_long) {
      late.next_at = after_us(step.now.mono, kGoOnUs);
    } else if (late.next_at <= step.now.mono) {
      if (needs_news) fetch(step, command.partition);
      late.next_at = after_us(step.now.mono, kAskAgainUs);
    }
    late.next_at = std::min(late.next_at, late.task.alone_at);
    wait_for_news_ += needs_news ? 1U : 0U;
    has_holder |= late.is_long || late.is_elsewhere || late.task.progress.has_part();
    still_late.push_back(std::move(late));
  }
  // What has been started meanwhile, because its key has left this node, comes after these.
  std::move(late_.begin(), late_.end(), std::back_inserter(still_late));
  late_ = std::move(still_late);
  note_groups();
  for (Task& task : elsewhere) go_home(step, std::move(task));
}

// What a command waits for, from whoever has it.
void Commands::fetch(Step& step, Partition partition) {
  KV_MARK(kCommandFetched);
  for (const auto& [peer, clock] : replicas_.at(partition).peers())
    if (neighbours_.is_up(peer)) step.outbox.exchanges.emplace_back(partition, peer);
}

// A write that has not begun by its deadline is not made any more: its client may have gone elsewhere.
Instant Commands::patience(const Task& task, bool takes_long) {
  const bool may_wait = task.is_tried || !is_write(task.command.args);
  return takes_long && may_wait ? end_of_work(task.command) : task.command.deadline;
}

// The node that has sent it on would otherwise take it for lost.
void Commands::tell_longer(Step& step, Task& task) {
  constexpr std::int64_t kBeforeMs = 1000;
  if (!task.from.has_value() || task.has_told) return;
  if (after_ms(step.now.mono, kBeforeMs) < task.command.deadline) return;
  task.has_told = true;
  send(step, task,
       failed(RedisFailure::kLonger, "TIMEOUT the command takes longer, and may be carried out"));
}

RedisReply Commands::too_late(const Step& step, const Late& late) {
  const std::string& self = neighbours_.ring.node_id(neighbours_.self);
  if (late.task.progress.has_begun())
    return failed(RedisFailure::kUnknown,
                  "TIMEOUT the command takes longer, and will be carried out");
  if (late.is_long)
    return not_here(late.task,
                    absl::StrCat("the key is large, and ", self, " has not read it in time"));
  if (late.is_elsewhere && late.task.refusals > 0)
    return unavailable("no node could take the command in time");
  if (late.is_elsewhere || !must_wait(step, late.task))
    return unavailable("commands about the same key that came earlier take long");
  return unavailable(absl::StrCat("the replica at ", self,
                                  " lacks a write that this client has seen, and did not get it in "
                                  "time"));
}

// Where an answer decides something, no other node is to give one while this one is there.
RedisReply Commands::not_here(const Task& task, const std::string& why) {
  RedisReply reply = unavailable(why);
  if (task.from.has_value() && redis::use_of(task.command.args) == redis::Use::kDecides)
    reply.number = static_cast<std::int64_t>(RedisFailure::kTooFew);
  return reply;
}

// False: it goes on in a later turn.
bool Commands::carry_out(Step& step, Task& task) {
  const Partition partition = task.command.partition;
  const Level level = task.command.level;
  if (!task.progress.has_begun()) {
    RedisReply refusal = refuse(step, task);
    if (refusal.is_error()) {
      answer(step, task, std::move(refusal));
      return true;
    }
    task.is_tried = true;
  }
  Tally here(0);
  here.add(neighbours_.self);
  const bool is_enough = neighbours_.ring.are_enough(level, partition, here);
  runner_.set_grant(task.command.grant);
  std::optional<RedisReply> reply =
      runner_.run(step, partition, database_of(task.command), task.command.args, task.progress,
                  is_about_several(task.command)
                      ? task.command.deadline <= after_ms(step.now.mono, kDefaultDeadlineMs / 2)
                      : groups_.contains({partition, task.command.database}));
  std::vector<Delta> deltas = runner_.take_deltas();
  for (std::size_t i = 0; i < deltas.size(); ++i) {
    Delta& delta = deltas[i];
    task.wrote = delta.version.dot;
    if (!is_enough) task.dots.add(task.wrote);
    // Else the acknowledgement, or the client's next command, is waited for.
    delta.answered = is_enough && !task.from.has_value();
    delta.is_bulk = task.progress.has_begun() || task.progress.is_done;
    delta.has_next = i + 1 < deltas.size();
    if (KV_PLANTED(kHalfOfACommand)) delta.has_next = false;
    step.outbox.pushes.emplace_back(partition, std::move(delta));
  }
  tell_all(step, partition);
  if (!reply.has_value()) {
    task.progress.has_begun() ? KV_MARK(kLargeWritten) : KV_MARK(kLargeRead);
    return false;
  }
  // What its client watches it also reads, or something later.
  if (task.command.args.front() == redis::kDigest) {
    const Replica& replica = replicas_.at(partition);
    task.wrote = {replica.actor(), replica.clock().base(replica.actor())};
  }
  bool is_confirmed = task.dots.empty() || task.is_answered;
  if (KV_PLANTED(kCommandUnconfirmed)) is_confirmed = true;
  if (is_confirmed) {
    answer(step, task, *std::move(reply), task.wrote);
    return true;
  }
  KV_MARK(kCommandConfirmed);
  std::vector<NodeIndex> others;
  for (const auto& [peer, clock] : replicas_.at(partition).peers()) others.push_back(peer);
  const std::uint64_t number = next_unconfirmed_++;
  const bool was_long = task.progress.is_done;
  const Instant until =
      was_long ? std::max(task.command.deadline, after_ms(step.now.mono, kDefaultDeadlineMs))
               : task.command.deadline;
  confirmations_.add(number, partition, task.dots, neighbours_.self, others, level, until);
  task.command.args.clear();
  const Dot wrote = task.wrote;
  unconfirmed_.emplace(number, Unconfirmed{std::move(task), *std::move(reply), wrote});
  if (was_long) confirm_parts(step, partition);
  return true;
}

// The others may have confirmed the first parts of a command before its last one was written.
void Commands::confirm_parts(Step& step, Partition partition) {
  for (const auto& [peer, clock] : replicas_.at(partition).peers())
    answer_confirmed(step, confirmations_.confirm(peer, partition, clock.applied));
}

// Why it is not begun, or null.
RedisReply Commands::refuse(const Step& step, const Task& task) const {
  const ClientCommand& command = task.command;
  if (command.deadline <= step.now.mono && is_write(command.args) && !task.is_tried)
    return unavailable("the command's time was over before it could begin");
  if (neighbours_.reaches_enough(command.level, command.partition)) return {};
  return failed(RedisFailure::kTooFew,
                absl::StrCat("NOREPLICAS ", neighbours_.too_few(command.partition, command.level),
                             "; nothing was changed"));
}

void Commands::on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots) {
  if (!unconfirmed_.empty()) answer_confirmed(step, confirmations_.confirm(node, partition, dots));
}

void Commands::answer_confirmed(Step& step, const std::vector<std::uint64_t>& numbers) {
  for (const std::uint64_t number : numbers) {
    Unconfirmed done = std::move(unconfirmed_.extract(number).mapped());
    answer(step, done.task, std::move(done.reply), done.wrote);
  }
}

void Commands::on_new_ring(Step& step) {
  homes_.on_new_ring(step);
  answer_confirmed(step, confirmations_.look_again());
  go_on(step, false);
}

void Commands::await(Step& step, const ClientCommand& command) {
  const auto it = replicas_.find(command.partition);
  if (it == replicas_.end() || !it->second.is_fit() || waits_.size() >= max_pending_)
    return answer(step, {command}, {});
  const std::string& key = command.args.at(1);
  std::string all = storage::leaves_under(database_of(command), redis::stored_key(key), {}).from;
  if (command.args.size() > 2)
    all = redis::summary_prefix(all);
  else if (runner_.exists(step, command.partition, database_of(command), key))
    return answer(step, {command}, RedisReply::of(1));
  leaves_.await(all);
  waits_.add(all, command.deadline, command.id);
}

void Commands::wake(Step& step) {
  for (const std::string& key : leaves_.take_woken())
    for (const std::uint64_t client : waits_.take(key))
      step.effects.replies.push_back(ClientCommandReply{client, RedisReply::of(1)});
}

void Commands::publish(Step& step, const ClientCommand& command) {
  const std::size_t nodes = tell_others(step, command.partition, command.args);
  answer(step, {command}, RedisReply::of(static_cast<std::int64_t>(nodes)));
}

// What the runner has to say, to the clients of all nodes.
void Commands::tell_all(Step& step, Partition partition) {
  tell_all(step, partition, runner_.take_published());
}

void Commands::tell_all(Step& step, Partition partition,
                        std::vector<Effects::Publication> messages) {
  for (Effects::Publication& message : messages) {
    tell_others(step, partition, {kPublish, message.channel, message.payload});
    step.effects.published.push_back(std::move(message));
  }
}

// By the node that has set the time. If that has gone, by the home, a while later.
void Commands::tell_expired(Step& step, const std::vector<ReplicaNews::Expired>& keys) {
  for (const ReplicaNews::Expired& key : keys) {
    if (!key.is_own && !homes_.is_here(key.partition)) continue;
    runner_.tell_expired(key.expiry);
    tell_all(step, key.partition);
  }
}

std::size_t Commands::tell_others(Step& step, Partition partition, const redis::Args& args) {
  Envelope::Recipients others;
  for (std::size_t i = 0; i < neighbours_.up.size(); ++i)
    if (const NodeIndex node{static_cast<std::uint16_t>(i)};
        node != neighbours_.self && neighbours_.is_up(node))
      others.push_back(node);
  const std::size_t count = others.size();
  if (count > 0)
    step.effects.send(std::move(others), partition,
                      CommandRequest{peer_requests_.next(), "", args, 1}, true);
  return count;
}

// ---- Answers --------------------------------------------------------------------------------------------------------

void Commands::expire(Step& step) {
  look_whether_awake(step);
  homes_.note_room(step, runner_.is_short_of_room());
  runner_.begin_turn();
  homes_.tick(step);
  take_alone(step);
  if (!late_.empty()) go_on(step, true);
  const auto end_await = [this](const std::string& key) { leaves_.end_await(key); };
  for (const std::uint64_t client : waits_.take_expired(step.now.mono, end_await))
    step.effects.replies.push_back(ClientCommandReply{client, RedisReply::of(0)});
  for (const std::uint64_t number : confirmations_.take_expired(step.now.mono)) {
    const Unconfirmed ended = std::move(unconfirmed_.extract(number).mapped());
    answer(step, ended.task,
           failed(RedisFailure::kUnknown,
                  absl::StrCat("TIMEOUT the command was carried out, but fewer replicas than ",
                               to_string(ended.task.command.level),
                               " needs confirmed it in time; it may spread")));
  }
  while (!deadlines_.empty() && deadlines_.begin()->first <= step.now.mono) {
    const auto it = forwarded_.find(deadlines_.begin()->second);
    KV_CHECK(it != forwarded_.end(), "every deadline has its command");
    fail(step, it,
         absl::StrCat(neighbours_.ring.node_id(it->second.target), " did not answer in time"));
  }
}

Instant Commands::next_deadline() const {
  Instant next =
      std::min({waits_.next_deadline(), confirmations_.next_deadline(), homes_.next_deadline()});
  if (!deadlines_.empty()) next = std::min(next, deadlines_.begin()->first);
  if (!patience_.empty()) next = std::min(next, patience_.begin()->first);
  for (const Late& late : late_) {
    next = std::min(next, late.next_at);
    if (!late.task.is_answered) next = std::min(next, late.until);
  }
  return next;
}

void Commands::fail(Step& step, Iterator it, const std::string& why) {
  const Task task = end(it).task;
  answer(step, task,
         failed(RedisFailure::kLost,
                absl::StrCat("TIMEOUT ", why,
                             is_write(task.command.args) ? "; the command may have been carried out"
                                                         : "; try again")));
}

// To the node that has sent the command on; after what it has written.
void Commands::send(Step& step, const Task& task, RedisReply reply, Dot wrote) {
  step.outbox.messages.push_back(
      {{*task.from},
       {task.command.partition, CommandReply{task.command.id, std::move(reply), wrote}}});
}

void Commands::answer(Step& step, const Task& task, RedisReply reply, Dot wrote) {
  if (task.is_answered) return;
  const ClientCommand& command = task.command;
  if (task.was_sent && reply.is_error() && failure_of(reply) != RedisFailure::kAnswer &&
      failure_of(reply) != RedisFailure::kWrongType)
    reply = failed(RedisFailure::kLost,
                   "TIMEOUT another node did not answer in time; the command may have been carried "
                   "out");
  if (task.from.has_value() && bytes_of(reply) > kMaxSentBytes)
    reply = failed(
        wrote.counter == 0 ? in_pieces_or(command, RedisFailure::kAnswer) : RedisFailure::kUnknown,
        absl::StrCat("ERR the answer has more than ", kMaxSentBytes >> 20,
                     " MiB, and another node has it: ask for less at once"));
  if (task.from.has_value())
    send(step, task, std::move(reply), wrote);
  else
    step.effects.replies.push_back(
        ClientCommandReply{command.id, std::move(reply), wrote, neighbours_.self});
}

}  // namespace kv
