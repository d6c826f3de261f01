// Which node carries a command out, and what comes back from there.
#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/command_traits.h"
#include "node/coordinator/commands.h"
#include "node/redis/scripts.h"
#include "node/redis/several.h"

namespace kv {
namespace {

// After what time a home is looked for again, and how often.
constexpr std::int64_t kLookAgainUs = 10'000;
constexpr std::size_t kMostRefusals = 100;

// From when on it may be carried out without its home.
Instant alone_from(const Now& now, const ClientCommand& command) {
  constexpr std::size_t kMany = 1000;  // arguments: it takes longer
  const bool may_be =
      command.is_whole && command.args.size() < kMany && redis::may_repeat(command.args);
  return may_be ? after_ms(now.mono, kAloneMs) : kNever;
}

// What an error means that a node of an earlier version has sent: it says so by the first word alone. A script's own error may begin with
// the same, so of a script nothing is concluded.
RedisFailure failure_by_word(const RedisReply& error, const std::vector<std::string>& args) {
  const auto begins = [&](const char* word) { return absl::StartsWith(error.text, word); };
  if (args.front() == redis::kEval) return RedisFailure::kAnswer;
  return begins("TRYAGAIN ")     ? RedisFailure::kRefused
         : begins("NOREPLICAS ") ? RedisFailure::kTooFew
         : begins("TIMEOUT ")    ? RedisFailure::kLost
         : begins("MISCONF ")    ? RedisFailure::kNoRoom
         : begins("WRONGTYPE ")  ? RedisFailure::kWrongType
                                 : RedisFailure::kAnswer;
}

// All that this replica has written itself.
Clock own_writes(const Replica& replica) {
  Clock own;
  const std::uint64_t last = replica.clock().base(replica.actor());
  if (last > 0) own.add_run({replica.actor(), 1, last});
  return own;
}

}  // namespace

bool Commands::may_run_here(const Step& step, const ClientCommand& command) const {
  const auto here = replicas_.find(command.partition);
  if (here == replicas_.end() || !here->second.is_fit()) return false;
  if (!neighbours_.ring.is_replica(command.partition, neighbours_.self)) return false;
  return !is_write(command.args) ||
         (!here->second.is_catching_up() && !neighbours_.clocks.is_off(step.now));
}

// Those that can be asked, the best first: a replica that is being filled does not know what there is, and one whose clock is off orders
// no writes.
std::vector<NodeIndex> Commands::candidates(const Step& step, const ClientCommand& command) {
  std::vector<NodeIndex> nodes = neighbours_.reachable(command.partition);
  const auto here = replicas_.find(command.partition);
  std::erase_if(nodes, [&](NodeIndex node) {
    if (node == neighbours_.self) return !may_run_here(step, command);
    return here != replicas_.end() && !here->second.peers().at(node).is_fit;
  });
  if (is_write(command.args))
    std::stable_partition(nodes.begin(), nodes.end(), [&](NodeIndex node) {
      return node == neighbours_.self || !neighbours_.clocks.seems_off(node, step.now);
    });
  return nodes;
}

std::string Commands::why_not_here(const Step& step, const ClientCommand& command) {
  const auto here = replicas_.find(command.partition);
  if (here == replicas_.end()) return "no replica of the key can be reached";
  const std::string& self = neighbours_.ring.node_id(neighbours_.self);
  if (here->second.is_fit() && neighbours_.clocks.is_off(step.now))
    return absl::StrCat(neighbours_.clock_off(step.now), ", so it orders no writes");
  return absl::StrCat("the replica at ", self, " has yet to catch up with the others");
}

// The others may have another home by now.
void Commands::look_whether_awake(Step& step) {
  const Instant woke_at = peer_requests_.woke_at(step.now.mono);
  if (std::exchange(woke_at_, woke_at) != woke_at) homes_.ask_again(step);
}

void Commands::start(Step& step, ClientCommand command) {
  look_whether_awake(step);
  if (command.args.front() == kAwait) return await(step, command);
  if (command.args.front() == kPublish) return publish(step, command);
  if (command.args.front() == kHomeOf) {
    const auto home = homes_.of(step, command.partition, may_run_here(step, command));
    RedisReply name = RedisReply::of(home.has_value() ? neighbours_.ring.node_id(*home) : "");
    return answer(step, {std::move(command)}, std::move(name));
  }
  if (command.args.front() == kLeave) {
    homes_.leave(step);
    return answer(step, {std::move(command)}, {});
  }
  if (goes_home(command)) {
    Task task{std::move(command)};
    if (replicas_.contains(task.command.partition))
      task.alone_at = alone_from(step.now, task.command);
    const bool is_held = pending() < max_pending_ && is_held_up(late_, task.command);
    return is_held ? wait_for_home(step, std::move(task), 0) : go_home(step, std::move(task));
  }
  if (may_run_here(step, command)) return take(step, {std::move(command)});
  std::vector<NodeIndex> nodes = candidates(step, command);
  if (!nodes.empty()) return start_at(step, {std::move(command)}, std::move(nodes));
  RedisReply refusal = unavailable(why_not_here(step, command));
  answer(step, {std::move(command)}, std::move(refusal));
}

// To the partition's home, which may be here; from another node, too, if that does not know where it is.
void Commands::go_home(Step& step, Task task) {
  const bool may_be_here = may_run_here(step, task.command);
  look_whether_alone(step, task);
  task.is_alone &= may_be_here;
  if (task.is_alone) {
    KV_MARK(kCommandAlone);
    return take(step, std::move(task));
  }
  const std::optional<NodeIndex> home =
      homes_.of(step, task.command.partition, may_be_here, task.from);
  if (home == neighbours_.self) return take(step, std::move(task));
  if (home.has_value() && !task.is_passed_on) return start_at(step, std::move(task), {*home});
  if (!task.from.has_value() && (home.has_value() || task.alone_at != kNever))
    return wait_for_home(step, std::move(task), kLookAgainUs);
  answer(step, task,
         unavailable(home.has_value() ? "another node is about to take such commands"
                                      : why_not_here(step, task.command)));
}

void Commands::look_whether_alone(const Step& step, Task& task) const {
  if (step.now.mono < task.alone_at) return;
  task.is_alone = may_run_here(step, task.command);
  task.alone_at = kNever;
}

// `us`: then it is looked for; 0: as soon as nothing that came earlier is in the way.
void Commands::wait_for_home(Step& step, Task task, std::int64_t us) {
  const Instant until = task.command.deadline;
  const Instant look_at = after_us(step.now.mono, us);
  late_.push_back({std::move(task), us == 0 ? until : look_at, false, true, until, look_at});
  note_groups();
}

// Precondition: there is one.
void Commands::start_at(Step& step, Task task, std::vector<NodeIndex> nodes) {
  const NodeIndex target = nodes.front();
  const ClientCommand& command = task.command;
  if (pending() >= max_pending_)
    return answer(step, task, unavailable("too many commands are under way at this node"));
  if (bytes_of(command.args) > kMaxSentBytes) {
    const std::string why = absl::StrCat("ERR the command has more than ", kMaxSentBytes >> 20,
                                         " MiB, and another node has to carry it out: send it in "
                                         "parts; nothing was changed");
    return answer(step, task, failed(in_pieces_or(command, RedisFailure::kAnswer), why));
  }
  KV_MARK(kCommandForwarded);
  nodes.erase(nodes.begin());
  const std::uint64_t request = peer_requests_.next();
  // If it is carried out here, it must not come back there after what its client does next.
  const Instant until_there = std::min(task.alone_at, command.deadline);
  const std::int64_t left_ms = elapsed_us(step.now.mono, until_there) / 1000;
  // The target must have what has been written here: the client may have seen it.
  Clock after = command.after;
  if (const auto here = replicas_.find(command.partition); here != replicas_.end())
    after.join(own_writes(here->second));
  step.effects.send(target, command.partition,
                    CommandRequest{request, command.database, command.args,
                                   static_cast<std::uint32_t>(
                                       std::clamp<std::int64_t>(left_ms, 1, kMaxDeadlineMs)),
                                   command.level, std::move(after),
                                   neighbours_.clocks.wall_at(target, until_there, step.now),
                                   command.is_whole, task.from.has_value(), command.grant});
  const Instant until = command.deadline;
  deadlines_.emplace(until, request);
  if (task.alone_at != kNever) patience_.emplace(task.alone_at, request);
  forwarded_.emplace(request, Forwarded{std::move(task), target, std::move(nodes),
                                        neighbours_.ring.version(), until});
}

Commands::Forwarded Commands::end(Iterator it) {
  deadlines_.erase({it->second.until, it->first});
  patience_.erase({it->second.task.alone_at, it->first});
  return std::move(forwarded_.extract(it).mapped());
}

// As if the network were split: the home does not take them in time.
void Commands::take_alone(Step& step) {
  while (!patience_.empty() && patience_.begin()->first <= step.now.mono) {
    const auto it = forwarded_.find(patience_.begin()->second);
    if (!may_run_here(step, it->second.task.command)) {
      if (!neighbours_.is_up(it->second.target)) {
        fail(step, it, "the node that takes such commands has gone");
        continue;
      }
      patience_.erase(patience_.begin());
      it->second.task.alone_at = kNever;
      continue;
    }
    Task task = end(it).task;
    task.was_sent = true;
    go_home(step, std::move(task));
  }
}

void Commands::on_request(Step& step, NodeIndex from, Partition partition, CommandRequest request) {
  if (!peer_requests_.add(from, request.request)) return;
  look_whether_awake(step);
  if (request.args.front() == kPublish && request.args.size() == 3) {
    step.effects.published.push_back({std::move(request.args[1]), std::move(request.args[2])});
    return;
  }
  if (Homes::is_message(request.args)) {
    homes_.on_message(step, from, partition, request.args, request.after);
    return go_on(step, false);
  }
  Task task{{request.request, partition, std::move(request.database), std::move(request.args),
             end_of(step.now, request.timeout_ms, request.until), request.level,
             std::move(request.after), request.is_whole, std::move(request.grant)},
            from};
  task.is_passed_on = request.is_passed_on;
  if (is_write(task.command.args) &&
      peer_requests_.is_from_before(step.now, request.timeout_ms, request.until))
    return answer(step, task, unavailable("the node stood still"));
  if (goes_home(task.command)) return go_home(step, std::move(task));
  if (!may_run_here(step, task.command))
    return answer(step, task, unavailable(why_not_here(step, task.command)));
  take(step, std::move(task));
}

void Commands::on_reply(Step& step, NodeIndex from, CommandReply reply) {
  const auto it = forwarded_.find(reply.request);
  if (it == forwarded_.end()) {
    if (homes_.on_reply(step, from, reply.request)) go_on(step, false);
    return;
  }
  if (it->second.target != from) return;
  if (reply.reply.is_error() && failure_of(reply.reply) == RedisFailure::kLonger) {
    const Task& task = it->second.task;
    deadlines_.erase({it->second.until, it->first});
    it->second.until = end_of_work(task.command);
    deadlines_.emplace(it->second.until, it->first);
    if (task.from.has_value()) answer(step, task, std::move(reply.reply));
    return;
  }
  Forwarded ended = end(it);
  Task& task = ended.task;
  const ClientCommand& command = task.command;
  std::erase_if(ended.others, [&](NodeIndex node) { return !neighbours_.is_up(node); });
  if (command.is_whole && reply.reply.is_error() &&
      absl::StartsWith(reply.reply.text, absl::StrCat("ERR unknown command '", kInWhole)))
    reply.reply = unavailable(absl::StrCat(neighbours_.ring.node_id(from),
                                           " runs an older version, which does not know such "
                                           "databases: upgrade it"));
  if (reply.reply.is_error() && reply.reply.number == 0)
    reply.reply = failed(failure_by_word(reply.reply, command.args), reply.reply.text);
  const bool is_refused =
      reply.reply.is_error() && failure_of(reply.reply) == RedisFailure::kRefused;
  if (is_refused && goes_home(command) && !task.from.has_value() &&
      ++task.refusals < kMostRefusals) {
    KV_MARK(kCommandTakenOn);
    return wait_for_home(step, std::move(task), kLookAgainUs);
  }
  if (is_refused && ended.version < neighbours_.ring.version() && !task.from.has_value())
    return start(step, std::move(task.command));  // others answer for it by now
  if (is_refused && !ended.others.empty()) {
    KV_MARK(kCommandTakenOn);
    return start_at(step, std::move(task), std::move(ended.others));
  }
  if (task.from.has_value()) return answer(step, task, std::move(reply.reply), reply.wrote);
  step.effects.replies.push_back(
      ClientCommandReply{command.id, std::move(reply.reply), reply.wrote, from, true});
}

void Commands::on_peer_up(Step& step, NodeIndex peer) {
  homes_.on_peer_up(step, peer);
  go_on(step, false);
}

// What only reads is asked of another replica. A write may have been made; some are made here as well, in a moment.
void Commands::on_peer_down(Step& step, NodeIndex peer) {
  homes_.on_peer_down(step, peer);
  std::vector<std::uint64_t> broken;
  for (const auto& [request, forwarded] : forwarded_)
    if (forwarded.target == peer) broken.push_back(request);
  for (const std::uint64_t request : broken) {
    const auto it = forwarded_.find(request);
    if (it->second.task.alone_at != kNever) continue;
    if (is_write(it->second.task.command.args)) {
      fail(step, it, absl::StrCat("the connection to ", neighbours_.ring.node_id(peer), " broke"));
      continue;
    }
    Task task = end(it).task;
    goes_home(task.command) ? go_home(step, std::move(task)) : start(step, std::move(task.command));
  }
  go_on(step, false);
}

}  // namespace kv
