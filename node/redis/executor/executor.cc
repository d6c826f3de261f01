// The execution of commands at this node, and their answers.
#include "node/redis/executor/executor.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/publish.h"
#include "node/messages/message.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/traits.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/table/commands.h"
#include "node/storage/segments.h"

namespace kv {
namespace {

// How long what another replica has written may be on its way here, and how long the answer to
// being asked for it.
constexpr std::int64_t kOnItsWayUs = 5'000;
constexpr std::int64_t kAskAgainUs = 100'000;

// Others have their turn between two parts of a command.
constexpr std::int64_t kGoOnUs = 100;
constexpr std::int64_t kLookForMemoryUs = 1000;
// So long a script or transaction lets others go on while its keys are read.
constexpr std::int64_t kPutOffMs = 1000;

}  // namespace

CommandExecutor::CommandExecutor(const Neighbours& neighbours, Replicas& replicas, HlcClock& hlc,
                                 LeafWatch& leaves, Router& router, TimeDebts& debts,
                                 std::size_t max_pending, Rng rng, redis::RunScript run_script,
                                 const redis::Orders::Limits& orders,
                                 redis::WantsKeyEvents wants_key_events,
                                 ReplyPacing::IsFull are_replies_full)
    : neighbours_(neighbours),
      replicas_(replicas),
      max_pending_(max_pending),
      router_(router),
      debts_(debts),
      election_(neighbours, replicas, router),
      runner_(neighbours, replicas, hlc, leaves, rng, debts.limited(std::move(run_script)), orders,
              std::move(wants_key_events)),
      pacing_(std::move(are_replies_full)),
      leaves_(leaves) {}

// ---- Waiting here -------------------------------------------------------------------------------

// A command of a client that may run here, or any of another node.
void CommandExecutor::execute(Step& step, Task task) {
  Deferred deferred{std::move(task), step.now.mono};
  if (advance(step, deferred, true, true)) return;
  KV_MARK(kCommandLate);
  if (deferred.task.route.from.has_value() && is_full(deferred.task) &&
      !deferred.task.progress.has_begun())
    return answer(step, deferred.task, unavailable(kTooMany));
  if (!deferred.task.route.from.has_value() && !deferred.task.is_answered)
    lanes_.leave(deferred.task, {Way::Kind::kBusy});
  deferred_.push_back(std::move(deferred));
  note_deferred(deferred_.back());
}

// `is_new_turn`: what is done in parts goes on.
void CommandExecutor::resume(Step& step, bool is_new_turn) {
  deferred_wake_ = kNever;
  const bool has_any = !deferred_.empty();
  for (auto it = deferred_.begin(); it != deferred_.end();) {
    const bool was_long = it->is_long;
    if (advance(step, *it, false, is_new_turn)) {
      if (was_long) {
        std::erase(holders_, &*it);
        deferred_wake_ = after_us(step.now.mono, kGoOnUs);  // earlier ones may have waited for it
      }
      it = deferred_.erase(it);
      continue;
    }
    if (it->is_long && !was_long) note_deferred(*it);
    ++it;
  }
  if (has_any) note_all_deferred();
  advance_lanes(step);
}

void CommandExecutor::note_deferred(const Deferred& deferred) {
  const ClientCommand& command = deferred.task;
  if (deferred.is_long) holders_.push_back(&deferred);
  if (!is_about_any(command)) return;
  // Until it is the next of its connection it must hold nobody back: what it waits for may be among
  // them.
  const bool has_turn =
      deferred.is_long || !deferred.task.route.from.has_value() ||
      peer_commands_.turn_after(*deferred.task.route.from, deferred.task.follows) ==
          PeerCommands::Turn::kNow;
  if (has_turn) groups_.emplace(command.partition, command.database);
}

void CommandExecutor::note_all_deferred() {
  holders_.clear();
  groups_.clear();
  for (const Deferred& deferred : deferred_) note_deferred(deferred);
}

// True: it is not here any more. `is_new`: it has just been taken.
bool CommandExecutor::advance(Step& step, Deferred& deferred, bool is_new, bool is_new_turn) {
  Task& task = deferred.task;
  const ClientCommand& command = task;
  if (task.progress.has_begun()) {
    const auto here = replicas_.find(command.partition);
    if (here == replicas_.end() || !here->second.is_fit()) {
      answer(step, task,
             failed(RedisFailure::kUnknown,
                    "PARTIAL a part of the command was executed, and then the key left this node"));
      return true;
    }
    if (is_pinned_elsewhere(command.database)) {
      finish_before_pin(step, task);
      return true;
    }
    if (step.now.mono < task.progress.copy_until &&
        !is_copied(here->second, task.progress.to_be_copied, false))
      return wait_on(step, deferred, Wait::kForCopy);
  } else {
    const auto turn = task.route.from.has_value() && !deferred.is_long
                          ? peer_commands_.turn_after(*task.route.from, task.follows)
                          : PeerCommands::Turn::kNow;
    if (turn == PeerCommands::Turn::kMissed) {
      reject(step, task, "an earlier command of the connection has to come first");
      return true;
    }
    if (turn == PeerCommands::Turn::kLater || task.is_querying)
      return wait_on(step, deferred, Wait::kForTurn);
    if ((task.route.from.has_value() || !is_new) && !stays(step, task, is_new)) return true;
    if (const Wait wait = why_wait(step, deferred); wait != Wait::kNo)
      return wait_on(step, deferred, wait);
  }
  if (is_new_turn || !deferred.is_long) {
    const bool is_overdue = after_ms(deferred.since, kPutOffMs) <= step.now.mono ||
                            command.deadline <= after_ms(step.now.mono, kPutOffMs);
    const bool at_once = is_script_or_exec(command)
                             ? is_overdue
                             : !groups_.empty() &&
                                   groups_.contains({command.partition, command.database}) &&
                                   !is_about_any(command);
    if (run_turn(step, task, at_once)) return true;
    if (!std::exchange(deferred.is_long, true)) deferred.keys = keys_held_by(command);
  }
  return wait_on(step, deferred, Wait::kNo);
}

// False: it has been passed on, rejected, or put back into its lane.
bool CommandExecutor::stays(Step& step, Task& task, bool is_new) {
  const Partition partition = task.partition;
  route_by_pin(task);
  if (task.needs_primary && is_pinned_elsewhere(task.database)) {
    reject(step, task, absl::StrCat(task.database, " is pinned to another region"));
    return false;
  }
  std::optional<NodeIndex> primary;
  if (task.needs_primary)
    primary = election_.of(step, partition, may_write_here(step, partition),
                           is_new ? task.route.from : std::nullopt);
  if (task.needs_primary ? primary == neighbours_.self : may_run_here(step, task)) return true;
  // A node that is about to stop might not see the answer.
  if (task.route.from.has_value() && primary.has_value() && primary != task.route.from &&
      !task.is_passed_on && !election_.has_left()) {
    task.progress = {};
    forward(step, std::move(task), *primary, 0);
    return false;
  }
  reject(step, task,
         primary.has_value() ? "another node is about to take such commands"
                             : why_not_here(step, partition));
  return false;
}

// Precondition: it has not begun. The node where it has come in looks for another place.
void CommandExecutor::reject(Step& step, Task& task, const std::string& why) {
  if (task.route.from.has_value()) return answer(step, task, unavailable(why));
  task.progress = {};
  task.route.why = unavailable(why).text;
  lanes_.wait(std::move(task));
}

// What other nodes, or that one, have sent and may have given up.
void CommandExecutor::reject_deferred(Step& step, std::optional<NodeIndex> sender,
                                      const std::string& why) {
  for (auto it = deferred_.begin(); it != deferred_.end();) {
    Task& task = it->task;
    if (!task.route.from.has_value() || (sender.has_value() && task.route.from != sender) ||
        task.progress.has_begun()) {
      ++it;
      continue;
    }
    reject(step, task, why);
    it = deferred_.erase(it);
  }
  note_all_deferred();
}

// The vote follows a new cluster's first commands within moments, unless a member is missing. Then
// the command is executed in time: it may set no TTL, or else its error says what to do.
bool CommandExecutor::awaits_format(const ClientCommand& command, Instant now) {
  constexpr std::int64_t kVoteTakesMs = 3000;
  if (!redis::has_flag(command.args, redis::kSetsFieldTtls)) return false;
  format_awaited_until_ = std::min(format_awaited_until_, after_ms(now, kVoteTakesMs));
  return now < format_awaited_until_ && after_us(now, 3 * kAskAgainUs) < command.deadline;
}

CommandExecutor::Wait CommandExecutor::why_wait(Step& step, const Deferred& deferred) {
  const ClientCommand& command = deferred.task;
  const Replica& here = replicas_.at(command.partition);
  if (deferred.task.needs_primary && (lacks_earlier_decisions(step, here, command.database) ||
                                      election_.must_wait(command.partition)))
    return Wait::kForPrimary;
  bool lacks = !here.clock().covers(command.after);
  if (KV_PLANTED(kCommandIgnoresSeen)) lacks = false;
  if (lacks) return Wait::kForWrites;
  if (is_held_up(deferred)) return Wait::kForKey;
  if (here.expects_format_vote() && awaits_format(command, step.now.mono)) return Wait::kForFormat;
  if (pacing_.must_wait(step, deferred.task)) return Wait::kForMemory;
  return !sizes_.empty() && waits_for_room(step, deferred) ? Wait::kForRoom : Wait::kNo;
}

// By another one that takes several turns. One that has done a part holds its keys against all,
// else only against those that come later.
bool CommandExecutor::is_held_up(const Deferred& deferred) const {
  if (KV_PLANTED(kPartsHoldNothing)) return false;
  const ClientCommand& command = deferred.task;
  return std::any_of(holders_.begin(), holders_.end(), [&](const Deferred* holder) {
    const ClientCommand& other = holder->task;
    if (holder == &deferred || other.partition != command.partition ||
        other.database != command.database)
      return false;
    const bool has_part = holder->task.progress.has_part();
    if (is_about_any(command)) return has_part;
    if (has_part && is_about_any(other)) return true;
    return (has_part || !deferred.is_long) && may_name(command, holder->keys);
  });
}

bool CommandExecutor::is_writing_parts(Partition partition) const {
  return std::any_of(holders_.begin(), holders_.end(), [&](const Deferred* holder) {
    return holder->task.partition == partition && holder->task.progress.has_begun();
  });
}

WallMs CommandExecutor::oldest_time(Partition partition, WallMs now) const {
  for (const Deferred* holder : holders_)
    if (holder->task.partition == partition)
      now = std::min(now, holder->task.progress.wall.value_or(now));
  return now;
}

// Its client has gone; or it is a read that need not see everything, but lacks the client's own
// write, which the primary has.
bool CommandExecutor::ends_waiting(Step& step, Deferred& deferred, Wait wait) {
  Task& task = deferred.task;
  if (task.route.from.has_value()) return false;
  if (deferred.look_at <= step.now.mono) {
    deferred.look_at = after_us(step.now.mono, kAskAgainUs);
    if (is_abandoned(task, step.now.mono)) {
      answer(step, task, abandoned());
      return true;
    }
  }
  if (wait != Wait::kForWrites || step.now.mono < deferred.fetch_at || !task.is_patient ||
      task.needs_primary || task.must_be_sent)
    return false;
  task.may_be_stale = false;
  task.needs_primary = true;
  task.must_be_sent = true;
  reject(step, task, "this replica lacks a write of the client");
  return true;
}

// True: its time is over, and it has been answered. A write that has not begun by its deadline is
// not made any more: its client may have gone elsewhere.
bool CommandExecutor::wait_on(Step& step, Deferred& deferred, Wait wait) {
  Task& task = deferred.task;
  const ClientCommand& command = task;
  const Instant now = step.now.mono;
  const bool has_begun = task.progress.has_begun();
  if (!has_begun && ends_waiting(step, deferred, wait)) return true;
  const bool takes_long =
      (deferred.is_long || wait == Wait::kForKey) && (task.is_tried || !task.writes);
  Instant until = has_begun && command.is_patient ? kNever
                  : takes_long                    ? end_of_work(command)
                                                  : command.deadline;
  deferred.lacks_since = wait == Wait::kForWrites ? std::min(deferred.lacks_since, now) : kNever;
  // It may have been lost with the last primary.
  if (command.is_patient)
    until = std::min(until, after_ms(deferred.lacks_since, kDefaultDeadlineMs));
  if (until > command.deadline) tell_longer(step, task);
  if (until <= now && !task.is_answered) {
    answer(step, task, too_late(deferred, wait));
    if (!has_begun) return true;
  }
  Instant next = after_us(now, wait == Wait::kNo          ? kGoOnUs
                               : wait == Wait::kForMemory ? kLookForMemoryUs
                               : wait == Wait::kForCopy   ? kOnItsWayUs
                                                          : kAskAgainUs);
  if (wait == Wait::kForWrites || wait == Wait::kForPrimary) {
    if (deferred.fetch_at == kNever) deferred.fetch_at = after_us(now, kOnItsWayUs);
    if (deferred.fetch_at <= now) {
      // Most often a near replica has it, or it is on its way.
      fetch(step, command.partition,
            std::exchange(deferred.has_fetched, true) || spans_regions(command));
      deferred.fetch_at = after_us(now, kAskAgainUs);
    }
    next = deferred.fetch_at;
  }
  deferred_wake_ = std::min({deferred_wake_, next, task.is_answered ? kNever : until});
  return false;
}

// What commands wait for, from whoever has it.
void CommandExecutor::fetch(Step& step, Partition partition, bool asks_far) {
  KV_MARK(kCommandFetched);
  auto& exchanges = step.outbox.exchanges;
  for (const auto& [peer, clock] : replicas_.at(partition).peers()) {
    const std::pair<Partition, NodeIndex> exchange{partition, peer};
    if (neighbours_.is_up(peer) && (asks_far || neighbours_.is_near(peer)) &&
        std::find(exchanges.begin(), exchanges.end(), exchange) == exchanges.end())
      exchanges.push_back(exchange);
  }
}

// The node that has forwarded it would otherwise take it for lost.
void CommandExecutor::tell_longer(Step& step, Task& task) {
  constexpr std::int64_t kBeforeMs = 1000;
  if (!task.route.from.has_value() || task.has_told) return;
  if (after_ms(step.now.mono, kBeforeMs) < task.deadline) return;
  task.has_told = true;
  send(step, *task.route.from, task.partition,
       {task.id,
        failed(RedisFailure::kLonger, "TIMEOUT the command takes longer, and may be executed")});
}

RedisReply CommandExecutor::too_late(const Deferred& deferred, Wait wait) const {
  const std::string& self = neighbours_.ring.node_id(neighbours_.self);
  if (deferred.task.progress.has_begun())
    return failed(RedisFailure::kUnknown, "TIMEOUT the command takes longer, and will be executed");
  if (wait == Wait::kNo)
    return unavailable(absl::StrCat("the key is large, and ", self, " has not read it in time"));
  if (wait == Wait::kForPrimary)
    return unavailable(absl::StrCat(
        self, " is to be the primary, and has yet to hear what the other replicas have"));
  if (wait == Wait::kForRoom)
    return unavailable(absl::StrCat("the database is over its size limit, and ", self,
                                    " has not made room in time"));
  if (wait == Wait::kForMemory)
    return unavailable(
        absl::StrCat("large replies fill the memory of ", self, "; ask for less at once"));
  if (wait != Wait::kForWrites) return unavailable("commands that came earlier take long");
  RedisReply lacks = unavailable(
      absl::StrCat("the replica at ", self,
                   " lacks a write that this client has seen, and did not get it in time"));
  // No other node is to be tried while this one is the primary.
  if (deferred.task.needs_primary) lacks.number = static_cast<std::int64_t>(RedisFailure::kTooFew);
  return lacks;
}

// ---- Executing ----------------------------------------------------------------------------------

// Why it is not begun, or null.
RedisReply CommandExecutor::refuse(const Step& step, const Task& task) const {
  const ClientCommand& command = task;
  if (command.deadline <= step.now.mono && task.writes && !task.is_tried)
    return unavailable("the command's deadline passed before it could begin");
  if (task.writes && is_abandoned(command, step.now.mono)) return abandoned();
  if (command.payer.id != 0 && !task.is_tried && is_script_or_exec(command))
    if (RedisReply error = debts_.check(command.payer, step.now.mono); error.is_error())
      return error;
  if (neighbours_.reaches_enough(command.level, command.partition)) return {};
  return failed(RedisFailure::kTooFew,
                absl::StrCat("NOREPLICAS ", neighbours_.too_few(command.partition, command.level),
                             "; nothing was changed"));
}

// False: it goes on in a later turn. `at_once`: as for CommandRunner::run.
bool CommandExecutor::run_turn(Step& step, Task& task, bool at_once) {
  const ClientCommand& command = task;
  const Partition partition = command.partition;
  if (!task.progress.has_begun()) {
    RedisReply refusal = refuse(step, task);
    if (refusal.is_error()) {
      answer(step, task, std::move(refusal));
      return true;
    }
    task.is_tried = true;
  }
  if (command.args.front() == kReadClock) {
    tell_clock(step, task);
    return true;
  }
  if (command.args.front() == redis::kCountBytes) {
    finish(step, task, count_bytes(step, command), true);
    return true;
  }
  // Of another region only the replica that passes a write on acknowledges it to its writer.
  if (neighbours_.ring.has_regions() && command.args.front() == redis::kConfirmed &&
      command.args.at(1) == kAskAllRegions)
    fetch(step, partition, true);
  const bool is_enough = own_quorum(command).suffices();
  runner_.set_grant(command.grant);
  runner_.set_full(!sizes_.empty() && room_for(step, task) == redis::Room::kNone);
  std::optional<RedisReply> reply =
      command.args.front() == kCountOnDisk
          ? count_on_disk(step, command)
          : debts_.timed(command.payer, step.now.mono, task.busy_us, [&] {
              return runner_.run(step, partition, database_of(command), command.args, task.progress,
                                 at_once);
            });
  if (runner_.take_rejected()) note_rejected(command.database, partition);
  push(step, task, is_enough);
  publish_events(step, partition);
  if (!reply.has_value()) {
    task.progress.has_begun() ? KV_MARK(kLargeWritten) : KV_MARK(kLargeRead);
    return false;
  }
  pacing_.note(task, *reply, step.now.mono);
  finish(step, task, *std::move(reply), is_enough);
  return true;
}

// What it has written in this turn. `is_enough`: this replica is all that its answer needs.
void CommandExecutor::push(Step& step, Task& task, bool is_enough) {
  std::vector<Delta> deltas = runner_.take_deltas();
  for (std::size_t i = 0; i < deltas.size(); ++i) {
    Delta& delta = deltas[i];
    task.wrote = delta.version.dot;
    if (!is_enough) task.dots.add(task.wrote);
    if (const auto segment = storage::segment_in(delta.key);
        segment.has_value() && delta.version.value.has_value() &&
        !replicas_.at(task.partition).is_stable(segment->base))
      task.bases.add(segment->base);
    // Else the acknowledgement, or the client's next command, is waited for.
    delta.answered = is_enough && !task.route.from.has_value();
    delta.wants_durable = task.durability == Durability::kDisk;
    delta.is_bulk = task.progress.has_begun() || task.progress.is_done;
    delta.goes_to_all = task.level == Level::kQuorum || task.level == Level::kAll;
    delta.has_next = i + 1 < deltas.size();
    if (KV_PLANTED(kHalfOfACommand)) delta.has_next = false;
    step.outbox.wants_sync |= delta.wants_durable;
    step.outbox.pushes.emplace_back(task.partition, std::move(delta));
  }
}

// It has been executed: the next one of its connection may be, and it is answered once its level is
// met.
void CommandExecutor::finish(Step& step, Task& task, RedisReply reply, bool is_enough) {
  const ClientCommand& command = task;
  const Partition partition = command.partition;
  const Replica& replica = replicas_.at(partition);
  const Dot latest{replica.actor(), replica.clock().base(replica.actor())};
  // What its client watches it also reads, or something later.
  if (command.args.front() == redis::kDigest) task.wrote = latest;
  if (task.route.from.has_value() && !task.is_answered) {
    const std::size_t bytes = bytes_of(reply);
    peer_commands_.executed(*task.route.from, command.id, task.follows, bytes);
    if (bytes > kMaxSentBytes) {
      const bool has_written = task.writes && task.wrote.counter > 0;
      RedisReply error = failed(
          has_written ? RedisFailure::kUnknown : in_pieces_or(command, RedisFailure::kAnswer),
          absl::StrCat("ERR the answer has more than ", kMaxSentBytes >> 20,
                       " MiB, and another node has it: ",
                       has_written ? "the command was executed, but its answer cannot be sent"
                                   : "ask for less at once"));
      return answer(step, task, std::move(error), 0, task.writes ? Clock{} : replica.clock());
    }
  }
  lanes_.end(task, End::kExecuted);
  // A write that finds nothing to do says that an earlier one has been made. A removal then leaves
  // no tombstone, so its level is met only once enough replicas have all that this one has.
  const bool is_no_op = task.writes && task.dots.empty() && !reply.is_error();
  const bool removes_nothing = is_no_op && command.level != Level::kOne &&
                               reply.kind == RedisReply::Kind::kNumber &&
                               redis::has_flag(command.args, redis::kDeletesKey);
  const bool relies = removes_nothing || (is_no_op && command.durability == Durability::kDisk);
  if (removes_nothing)
    task.dots = replica.clock();
  else if (relies && latest.counter > 0)
    task.dots.add(latest);
  bool is_confirmed = is_enough || task.dots.empty() || task.is_answered;
  if (KV_PLANTED(kCommandUnconfirmed)) is_confirmed = true;
  // If nothing has ever been written, no replica lacks anything.
  const auto acks = static_cast<std::uint32_t>(removes_nothing ? own_quorum(command).needed() : 1);
  if (is_confirmed) return answer(step, task, std::move(reply), acks);
  await_quorum(step, std::move(task), std::move(reply), relies);
}

// Whether this replica has the client's writes on its disk, and how many others are known to.
RedisReply CommandExecutor::count_on_disk(Step& step, const ClientCommand& command) {
  const Replica& here = replicas_.at(command.partition);
  const bool is_here = here.durable().covers(command.after);
  const auto others =
      std::count_if(here.peers().begin(), here.peers().end(),
                    [&](const auto& peer) { return peer.second.durable.covers(command.after); });
  step.outbox.wants_sync |= !is_here;
  if (static_cast<std::size_t>(others) < here.peers().size())
    fetch(step, command.partition, command.args.at(1) == kAskAllRegions);
  return RedisReply::list(RedisReply::Kind::kArray, {RedisReply::of(std::int64_t{is_here ? 1 : 0}),
                                                     RedisReply::of(std::int64_t{others})});
}

void CommandExecutor::on_new_ring(Step& step) {
  notice_pause(step);
  election_.on_new_ring(step);
  std::erase_if(begun_pins_,
                [&](const auto& each) { return pin_of(each.first.second) == nullptr; });
  for (auto it = unconfirmed_.begin(); it != unconfirmed_.end();) answer_if_confirmed(step, it++);
  lanes_.look_at_all();
  resume(step, false);
}

// ---- Answers ------------------------------------------------------------------------------------

void CommandExecutor::expire(Step& step) {
  const Instant now = step.now.mono;
  notice_pause(step);
  election_.note_disk_space(step, runner_.is_low_on_disk());
  runner_.begin_turn();
  election_.tick(step);
  serve_reads(step);
  if (!sizes_.empty()) enforce_limits(step);
  resume(step, true);
  hand_over_when_ready(step);
  while (!gathering_.empty()) {
    ask_for_clocks(step);
    advance_lanes(step);
  }
  lanes_.sweep(now);
  std::erase_if(incomplete_, [now](const auto& each) { return each.second.until <= now; });
  expire_waits(step);
  release_published(step, router_);
  report_missed(step, router_);
  expire_unconfirmed(step);
  answer_hand_over(step);
  plan_sizes(step);
  pacing_.end_turn(now);
}

Instant CommandExecutor::next_deadline() const {
  Instant next = std::min({waits_.next_deadline(), election_.next_deadline(),
                           lanes_.next_deadline(), unconfirmed_.next_deadline(), deferred_wake_,
                           next_sizes_, next_report_, router_.last_published().next_report()});
  for (const auto& [request, group] : asked_) next = std::min(next, group.until);
  for (const ClientControl& leave : leaving_) next = std::min(next, leave.deadline);
  return next;
}

// After what has been written.
void CommandExecutor::send(Step& step, NodeIndex to, Partition partition, CommandReply reply) {
  step.outbox.messages.push_back({{to}, {partition, std::move(reply)}});
}

// `acks`: replicas that are known to have what it has written.
void CommandExecutor::answer(Step& step, Task& task, RedisReply reply, std::uint32_t acks,
                             Clock has) {
  const ClientCommand& command = task;
  const bool is_lost = reply.is_error() && failure_of(reply) == RedisFailure::kLost;
  lanes_.end(task, is_lost ? End::kLost : End::kNoEffect);
  if (std::exchange(task.is_answered, true)) return;
  const Dot wrote = is_unknown(reply) ? Dot{} : task.wrote;
  if (!task.route.from.has_value()) {
    step.effects.replies.push_back(ClientCommandReply{command.id, std::move(reply), wrote,
                                                      neighbours_.self, false, acks,
                                                      std::move(task.bases), task.busy_us});
    return;
  }
  if (task.writes) has.join(task.bases);
  peer_commands_.close(*task.route.from, command.id);
  send(step, *task.route.from, command.partition,
       {command.id, std::move(reply), wrote, acks, std::move(has), task.busy_us});
}

}  // namespace kv
