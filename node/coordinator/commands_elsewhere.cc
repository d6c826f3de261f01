// Which node executes a command, and what comes back from there.
#include <algorithm>
#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/command_traits.h"
#include "node/coordinator/commands.h"
#include "node/redis/multi_key/several.h"
#include "node/redis/scripts.h"

namespace kv {
namespace {

// A command that only nodes send: is the one that it follows still under way? Its answer may have been lost with a connection of which
// only the other node knows that it broke.
constexpr char kProbe[] = "is it under way";

// Another: a piece of a command that is too large for one message. args[1] is the request of the piece before, or 0; args[2] says whether
// more follow. Each but the last is answered at once, and only then is the next one sent: a link holds little.
constexpr char kPiece[] = "piece";
constexpr std::size_t kPieceBytes = 8 << 20;
constexpr std::size_t kMostIncomplete = 4;

constexpr std::int64_t kLookAgainUs = 10'000;  // for a home
constexpr std::int64_t kProbeEveryMs = 1000;
// A node that answers its heartbeats, and for so long nothing else, cannot reach this one.
constexpr std::int64_t kMuteMs = 10'000;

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

RedisReply too_large(const ClientCommand& command) {
  return failed(in_pieces_or(command, RedisFailure::kAnswer),
                absl::StrCat("ERR the command has more than ", kMaxSentBytes >> 20,
                             " MiB, and another node has to execute it: send it in parts; "
                             "nothing was changed"));
}

// The first has only the name: it may be rejected many times.
redis::Args next_piece(CommandTask& task) {
  const redis::Args& all = task.command.args;
  redis::Args piece{kPiece, absl::StrCat(task.last_piece), ""};
  for (std::size_t bytes = 0; task.sent_args < all.size();) {
    bytes += all[task.sent_args].size() + 8;
    if (piece.size() > 3 && (task.last_piece == 0 || bytes > kPieceBytes)) break;
    piece.push_back(all[task.sent_args++]);
  }
  piece[2] = task.sent_args < all.size() ? "more" : "last";
  return piece;
}

// An error of a node that may run an earlier version, as this version would have said it.
RedisReply in_own_terms(RedisReply error, const ClientCommand& command, const std::string& node) {
  if (error.number != 0 || (command.args.front() == redis::kEval &&
                            !absl::StartsWith(error.text, "ERR unknown command '")))
    return error;
  const auto knows_not = [&](const char* word) {
    return absl::StartsWith(error.text, absl::StrCat("ERR unknown command '", word, "'"));
  };
  const auto upgrade = [&](const char* what) {
    return absl::StrCat("TRYAGAIN ", node, " runs an older version, which ", what,
                        ": upgrade it; nothing was changed");
  };
  if (knows_not(kInWhole))
    return failed(RedisFailure::kRefused, upgrade("does not know such databases"));
  if (knows_not(kToDisk) || knows_not(kCountOnDisk))
    return failed(RedisFailure::kTooFew, upgrade("does not wait for the disk"));
  if (knows_not(kPiece)) return too_large(command);
  if (knows_not(redis::kFlush)) return failed(RedisFailure::kInPieces, std::move(error.text));
  const RedisFailure failure = failure_by_word(error, command.args);
  return failed(failure, std::move(error.text));
}

// Of a key that nobody can write: what the replicas know of it is all that they know.
ClientGet query_before(const ClientCommand& command) {
  const storage::Leaf nothing{{"?"}, PolicyKind::kCounter, ""};
  std::string key = storage::leaf_key(database_of(command), command.args.at(1), nothing);
  // Peers drop a request whose key is malformed, and some commands name none.
  if (!storage::is_storage_key(key)) key = storage::leaf_key(database_of(command), "?", nothing);
  return {command.id,    command.partition, std::move(key),
          command.level, command.deadline,  command.after};
}

}  // namespace

RedisReply too_few_know(const ClientReadReply& reply) {
  return failed(RedisFailure::kTooFew,
                absl::StrCat("NOREPLICAS ", reply.message, "; the command was not executed"));
}

// ---- Who can ----------------------------------------------------------------------------------------------------------

bool Commands::may_read_here(Partition partition) const {
  const auto here = replicas_.find(partition);
  return here != replicas_.end() && here->second.is_fit() &&
         neighbours_.ring.is_replica(partition, neighbours_.self);
}

bool Commands::may_write_here(const Step& step, Partition partition) const {
  return may_read_here(partition) && !replicas_.at(partition).is_catching_up() &&
         !neighbours_.clocks.is_off(step.now);
}

bool Commands::may_run_here(const Step& step, const Task& task) const {
  const Partition partition = task.command.partition;
  return task.writes ? may_write_here(step, partition) : may_read_here(partition);
}

std::optional<NodeIndex> Commands::find_home(Step& step, Partition partition,
                                             std::optional<NodeIndex> sender) {
  look_whether_awake(step);
  return homes_.of(step, partition, may_write_here(step, partition), sender);
}

bool Commands::is_settled_home(Step& step, Partition partition, NodeIndex asker) {
  const auto sender = asker == neighbours_.self ? std::nullopt : std::optional(asker);
  return find_home(step, partition, sender) == neighbours_.self && !homes_.must_wait(partition);
}

// The other replicas that can be asked, the best first: one that is being filled does not know what there is, and one whose clock is off
// orders no writes.
std::vector<NodeIndex> Commands::candidates(const Step& step, Task& task) const {
  if (std::exchange(task.refused_at_version, neighbours_.ring.version()) !=
      neighbours_.ring.version())
    task.refused_by.clear();
  std::vector<NodeIndex> nodes = neighbours_.reachable(task.command.partition);
  const auto here = replicas_.find(task.command.partition);
  std::erase_if(nodes, [&](NodeIndex node) {
    return node == neighbours_.self ||
           std::find(task.refused_by.begin(), task.refused_by.end(), node) !=
               task.refused_by.end() ||
           (here != replicas_.end() && !here->second.peers().at(node).is_fit);
  });
  if (task.writes)
    std::stable_partition(nodes.begin(), nodes.end(), [&](NodeIndex node) {
      return !neighbours_.clocks.seems_off(node, step.now);
    });
  return nodes;
}

std::string Commands::why_not_here(const Step& step, Partition partition) const {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end()) return "no replica of the key can be reached";
  const std::string& self = neighbours_.ring.node_id(neighbours_.self);
  if (here->second.is_fit() && neighbours_.clocks.is_off(step.now))
    return absl::StrCat(neighbours_.clock_off(step.now), ", so it orders no writes");
  if (homes_.has_left()) return absl::StrCat(self, " is stopping");
  return absl::StrCat("the replica at ", self, " has yet to catch up with the others");
}

// A connection hands over no more while this node is busy, so its commands need not be rejected.
bool Commands::is_full(const Task& task) const {
  return pending() >= max_pending_ && task.command.connection == 0 && !task.command.is_paced;
}

// The others may have another home by now, and may have given up what they had sent here.
void Commands::look_whether_awake(Step& step) {
  const Instant woke_at = peer_requests_.woke_at(step.now.mono);
  if (std::exchange(woke_at_, woke_at) == woke_at) return;
  homes_.ask_again(step);
  reject_late(step, {}, "the node stalled");
  heard_at_.clear();
  for (auto& [request, forwarded] : forwarded_) forwarded.sent_at = step.now.mono;
}

// ---- From a client ------------------------------------------------------------------------------------------------------

std::optional<ClientGet> Commands::start(Step& step, ClientCommand command) {
  look_whether_awake(step);
  if (start_own(step, command)) return std::nullopt;
  Task task(std::move(command));
  task.number = ++last_number_;
  task.came_at = step.now.mono;
  if (is_full(task)) {
    answer(step, task, unavailable(kTooMany));
    return std::nullopt;
  }
  std::optional<ClientGet> query;
  task.is_querying = task.command.level != Level::kOne;
  const Way way = lanes_.way_of_new(task);
  if (task.is_querying || way.kind == Way::Kind::kBusy || !dispatch(step, task, way)) {
    if (task.is_querying) {
      query = query_before(task.command);
      queries_.emplace(task.command.id, std::pair(CommandLanes::key_of(task), task.number));
    }
    lanes_.wait(std::move(task));
  }
  advance_lanes(step);
  return query;
}

// Whether it is about no data.
bool Commands::start_own(Step& step, ClientCommand& command) {
  const std::string& name = command.args.front();
  const auto say = [&](RedisReply reply) {
    step.effects.replies.push_back(
        ClientCommandReply{command.id, std::move(reply), {}, neighbours_.self});
  };
  if (name == kAwait) {
    await(step, command);
  } else if (name == kPublish) {
    const std::size_t nodes = tell_others(step, command.partition, command.args);
    say(RedisReply::of(static_cast<std::int64_t>(nodes)));
  } else if (name == kHomeOf) {
    const auto home = homes_.of(step, command.partition, may_write_here(step, command.partition));
    say(RedisReply::of(home.has_value() ? neighbours_.ring.node_id(*home) : ""));
  } else if (name == kLeave) {
    leaving_.push_back(std::move(command));
  } else if (name == kTry) {
    command.args.erase(command.args.begin());
    runner_.set_grant(command.grant);
    auto [reply, wrote] = runner_.try_in_empty(step.now, command.database, command.args);
    tell_all(step, command.partition);
    step.effects.replies.push_back(
        ClientCommandReply{command.id, std::move(reply), wrote, neighbours_.self});
  } else {
    return false;
  }
  return true;
}

void Commands::on_query_reply(Step& step, ClientReadReply reply) {
  const auto [key, number] = queries_.extract(reply.id).mapped();
  Task* const task = lanes_.find(key, number);
  if (task == nullptr) return;  // its connection has ended
  task->is_querying = false;
  if (reply.code == absl::StatusCode::kOk)
    task->command.after = std::move(reply.session);
  else
    answer(step, *task, too_few_know(reply));
  lanes_.look_at(key);
  advance_lanes(step);
}

void Commands::advance_lanes(Step& step) {
  lanes_.advance(
      step.now.mono, [&](Task& task, Way way) { return dispatch(step, task, way); },
      [&](Task& task) {
        constexpr char kWhy[] = "the command could not be executed in the order of its connection";
        answer(step, task,
               task.writes
                   ? unavailable(kWhy)
                   : failed(RedisFailure::kLost, absl::StrCat("TIMEOUT ", kWhy, "; try again")));
      });
}

// False: it has to wait, until `not_before` or for those that are away. True: it has been taken, or answered.
bool Commands::dispatch(Step& step, Task& task, const Way& way) {
  if (task.is_answered) return true;
  if (task.refusal.is_error() && task.command.deadline <= step.now.mono) {
    answer(step, task, std::move(task.refusal));
    return true;
  }
  if (task.needs_home) return go_home(step, task, way);
  if (may_run_here(step, task)) return go_to(step, task, neighbours_.self, way);
  const std::vector<NodeIndex> nodes = candidates(step, task);
  if (!nodes.empty()) return go_to(step, task, nodes.front(), way);
  answer(step, task,
         task.refusal.is_error() ? std::move(task.refusal)
                                 : unavailable(why_not_here(step, task.command.partition)));
  return true;
}

bool Commands::go_home(Step& step, Task& task, const Way& way) {
  const Partition partition = task.command.partition;
  const std::optional<NodeIndex> home = homes_.of(step, partition, may_write_here(step, partition));
  if (home.has_value()) {
    if (*home == neighbours_.self || !may_join_group(step, task, *home) ||
        way.kind == Way::Kind::kTo)
      return go_to(step, task, *home, way);
    join_group(std::move(task));
    return true;
  }
  if (homes_.may_meet_more(partition, step.now) && step.now.mono < task.command.deadline) {
    task.not_before = std::min(after_us(step.now.mono, kLookAgainUs), task.command.deadline);
    return false;
  }
  if (task.writes) {
    answer(step, task, unavailable(why_not_here(step, partition)));
    return true;
  }
  // No node that can be reached takes writes, so there is no later state to be missed.
  task.needs_home = false;
  task.command.may_be_stale = true;
  return dispatch(step, task, way);
}

bool Commands::go_to(Step& step, Task& task, NodeIndex node, const Way& way) {
  const bool follows = way.kind == Way::Kind::kTo && way.node == node;
  if (way.kind != Way::Kind::kFree && !follows) return false;
  if (node == neighbours_.self)
    take(step, std::move(task));
  else
    forward(step, std::move(task), node, follows ? way.request : 0);
  return true;
}

void Commands::forward(Step& step, Task task, NodeIndex target, std::uint64_t follows) {
  const ClientCommand& command = task.command;
  if (task.from.has_value() && is_full(task)) return answer(step, task, unavailable(kTooMany));
  if (is_abandoned(command, step.now.mono)) return answer(step, task, abandoned());
  if (command.deadline <= step.now.mono)
    return answer(step, task,
                  unavailable("the command's deadline passed before it could be sent on"));
  const bool is_large = bytes_of(command.args) > kMaxSentBytes;
  if (is_large && task.from.has_value())
    return answer(step, task, unavailable("another node is about to take such commands"));
  const auto fits = [](const std::string& arg) { return arg.size() <= kMaxSentBytes; };
  if (is_large && !(command.is_whole && std::ranges::all_of(command.args, fits)))
    return answer(step, task, too_large(command));
  if (task.last_piece == 0) task.sent_args = 0;
  KV_MARK(kCommandForwarded);
  const std::uint64_t number = peer_requests_.next();
  const std::int64_t left_ms = elapsed_us(step.now.mono, command.deadline) / 1000;
  CommandRequest request{.request = number,
                         .database = command.database,
                         .args = is_large ? next_piece(task) : command.args,
                         .timeout_ms = static_cast<std::uint32_t>(
                             std::clamp<std::int64_t>(left_ms, 1, kMaxDeadlineMs)),
                         .level = command.level,
                         .after = command.after,
                         .until = neighbours_.clocks.wall_at(target, command.deadline, step.now),
                         .is_whole = command.is_whole,
                         .is_passed_on = task.from.has_value(),
                         .grant = command.grant,
                         .follows = follows,
                         .needs_home = !command.may_be_stale,
                         .is_patient = command.is_patient,
                         .durability = task.writes ? command.durability : Durability::kOs};
  // The target must have what has been written here: the client may have seen it. The home of a whole database has waited for it.
  if (const auto here = replicas_.find(command.partition);
      here != replicas_.end() && (!command.is_whole || command.may_be_stale))
    request.after.join(own_writes(here->second));
  step.effects.send(target, command.partition, std::move(request));
  task.last_piece = 0;  // unless this one is taken
  if (!task.from.has_value()) lanes_.leave(task, {Way::Kind::kTo, target, number});
  // The target answers by the deadline, or says that it takes longer.
  const Instant until = after_ms(command.deadline, command.is_patient ? kDefaultDeadlineMs : 0);
  Instant look_at = std::min(until, after_ms(step.now.mono, kProbeEveryMs));
  if (KV_PLANTED(kPrimaryNotAwaited)) look_at = after_ms(step.now.mono, 100);
  deadlines_.emplace(look_at, number);
  forwarded_.emplace(
      number, Forwarded{std::move(task), target, follows != 0, step.now.mono, until, look_at});
}

Commands::Forwarded Commands::end(Iterator it) {
  deadlines_.erase({it->second.look_at, it->first});
  return std::move(forwarded_.extract(it).mapped());
}

// ---- From another node ----------------------------------------------------------------------------------------------------

void Commands::on_request(Step& step, NodeIndex from, Partition partition, CommandRequest request) {
  if (!peer_requests_.add(from, request.request)) return;
  look_whether_awake(step);
  if (request.args.front() == kPublish && request.args.size() == 3) {
    step.effects.published.push_back({std::move(request.args[1]), std::move(request.args[2])});
    return;
  }
  if (request.args.front() == kProbe) return on_probe(step, from, partition, request);
  if (Homes::is_message(request.args)) {
    homes_.on_message(step, from, partition, request.args, request.after,
                      {may_write_here(step, partition), is_writing_parts(partition)});
    lanes_.look_at_all();
    return go_on(step, false);
  }
  if (request.args.front() == kPiece && !put_together(step, from, partition, request)) return;
  Task task({.id = request.request,
             .partition = partition,
             .database = std::move(request.database),
             .args = std::move(request.args),
             .deadline = end_of(step.now, request.timeout_ms, request.until),
             .level = request.level,
             .after = std::move(request.after),
             .is_whole = request.is_whole,
             .grant = std::move(request.grant),
             .may_be_stale = !request.needs_home,
             .durability = request.durability,
             .is_patient = request.is_patient},
            from);
  task.follows = request.follows;
  task.is_passed_on = request.is_passed_on;
  if (task.writes && peer_requests_.is_from_before(step.now, request.timeout_ms, request.until))
    return answer(step, task, unavailable("the node stalled"));
  peer_commands_.open(from, request.request);
  take(step, std::move(task));
}

// True: that was the last piece, and the request has the whole command. Else it has been answered.
bool Commands::put_together(Step& step, NodeIndex from, Partition partition,
                            CommandRequest& request) {
  redis::Args& piece = request.args;
  const auto say = [&](RedisReply reply) {
    send(step, from, partition, {request.request, std::move(reply)});
    return false;
  };
  if (piece.size() < 4) return say(redis::syntax_error());
  auto before = incomplete_.extract({from, piece[1]});
  if (before.empty() && (piece[1] != "0" || incomplete_.size() >= kMostIncomplete))
    return say(unavailable("other large commands are being sent to the primary"));
  redis::Args all = before.empty() ? redis::Args{} : std::move(before.mapped().args);
  std::move(piece.begin() + 3, piece.end(), std::back_inserter(all));
  if (piece[2] == "last") {
    piece = std::move(all);
    return true;
  }
  incomplete_[{from, absl::StrCat(request.request)}] = {std::move(all),
                                                        after_ms(step.now.mono, kMuteMs)};
  return say(RedisReply::ok());
}

void Commands::on_probe(Step& step, NodeIndex from, Partition partition,
                        const CommandRequest& probe) {
  if (!peer_commands_.is_open(from, probe.follows))
    send(step, from, partition,
         {probe.follows, failed(RedisFailure::kLost, "TIMEOUT the answer was lost on its way")});
  else if (probe.is_patient)
    send(step, from, partition,
         {probe.follows, failed(RedisFailure::kLonger, "TIMEOUT it is under way")});
}

// ---- What comes back ------------------------------------------------------------------------------------------------------

void Commands::on_reply(Step& step, NodeIndex from, CommandReply reply) {
  look_whether_awake(step);
  heard_at_[from] = step.now.mono;
  const auto it = forwarded_.find(reply.request);
  if (it == forwarded_.end()) {
    if (!on_clock(step, from, reply) && homes_.on_reply(step, from, reply.request))
      go_on(step, false);
    return;
  }
  if (it->second.target != from) return;
  Task& waiting = it->second.task;
  const bool is_error = reply.reply.is_error();
  if (is_error)
    reply.reply =
        in_own_terms(std::move(reply.reply), waiting.command, neighbours_.ring.node_id(from));
  const RedisFailure failure = is_error ? failure_of(reply.reply) : RedisFailure::kAnswer;
  if (failure == RedisFailure::kLonger) {
    Instant& until = it->second.until;
    until = std::max(until, end_of_work(waiting.command));
    if (waiting.command.is_patient) until = std::max(until, after_ms(step.now.mono, kMuteMs));
    if (waiting.from.has_value())
      send(step, *waiting.from, waiting.command.partition,
           {waiting.command.id, std::move(reply.reply)});
    return;
  }
  if (failure == RedisFailure::kLost) {
    lose(step, it, absl::StrCat("the answer of ", neighbours_.ring.node_id(from), " was lost"));
    return advance_lanes(step);
  }
  Forwarded ended = end(it);
  Task& task = ended.task;
  task.wrote = reply.wrote;
  if (task.from.has_value()) {
    if (failure != RedisFailure::kRefused)
      peer_commands_.executed(*task.from, task.command.id, task.follows, bytes_of(reply.reply));
    return answer(step, task, std::move(reply.reply), reply.acks, std::move(reply.has));
  }
  if (failure == RedisFailure::kRefused) {
    on_refused(step, std::move(ended), std::move(reply.reply));
  } else if (!is_error && task.sent_args > 0 && task.sent_args < task.command.args.size()) {
    task.last_piece = reply.request;
    lanes_.wait(std::move(task));
  } else if (!reply.has.empty() && task.needs_home && may_read_here(task.command.partition)) {
    // The answer is too large to be sent. It is made here, from at least what the home had.
    task.command.after.join(reply.has);
    task.command.may_be_stale = true;
    task.needs_home = false;
    task.must_be_sent = true;
    lanes_.wait(std::move(task));
  } else {
    lanes_.end(task, End::kExecuted, reply.wrote);
    step.effects.replies.push_back(ClientCommandReply{task.command.id, std::move(reply.reply),
                                                      reply.wrote, from, true, reply.acks});
  }
  advance_lanes(step);
}

// A home that is only busy is waited for. While there is none, one is looked for only for a while.
void Commands::on_refused(Step& step, Forwarded ended, RedisReply refusal) {
  Task& task = ended.task;
  KV_MARK(kCommandTakenOn);
  if (!ended.follows && !task.needs_home) task.refused_by.push_back(ended.target);
  if (!ended.follows && task.needs_home) {
    const bool is_home = homes_.known(task.command.partition) == ended.target;
    task.refused_since = is_home ? kNever : std::min(task.refused_since, step.now.mono);
    if (after_ms(task.refused_since, task.command.is_patient ? kMuteMs : kDefaultDeadlineMs) <=
        step.now.mono)
      return answer(step, task, std::move(refusal));
    task.not_before = std::min(after_us(step.now.mono, kLookAgainUs), task.command.deadline);
  }
  task.refusal = std::move(refusal);
  lanes_.wait(std::move(task));
}

// An idempotent command is sent again. Any other may have been executed, and must not be once more.
void Commands::lose(Step& step, Iterator it, const std::string& why) {
  Task task = end(it).task;
  const bool is_idempotent = redis::has_flag(task.command.args, redis::kIdempotent);
  if (is_idempotent && task.from.has_value()) return answer(step, task, unavailable(why));
  if (is_idempotent && step.now.mono < task.command.deadline) return lanes_.wait(std::move(task));
  answer(
      step, task,
      failed(RedisFailure::kLost,
             absl::StrCat("TIMEOUT ", why,
                          is_idempotent ? "; try again" : "; the command may have been executed")));
}

void Commands::look_at_forwarded(Step& step) {
  const Instant now = step.now.mono;
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    const auto it = forwarded_.find(deadlines_.begin()->second);
    Forwarded& sent = it->second;
    // Only those that seem harmless if they are executed twice.
    if (KV_PLANTED(kPrimaryNotAwaited) && !sent.task.from.has_value() &&
        may_run_here(step, sent.task) &&
        absl::StrContains(" SET HSET SADD ZADD DEL EXPIRE ",
                          absl::StrCat(" ", sent.task.command.args.front(), " "))) {
      sent.task.needs_home = false;
      lanes_.wait(end(it).task);
      continue;
    }
    const Instant heard_at = std::max(sent.sent_at, heard_at_[sent.target]);
    const bool is_mute = sent.task.command.is_patient && after_ms(heard_at, kMuteMs) <= now;
    if (sent.until <= now || is_mute) {
      lose(step, it,
           absl::StrCat(neighbours_.ring.node_id(sent.target), " did not answer in time"));
      continue;
    }
    step.effects.send(sent.target, sent.task.command.partition,
                      CommandRequest{.request = peer_requests_.next(),
                                     .database = "",
                                     .args = {kProbe, ""},
                                     .timeout_ms = kProbeEveryMs,
                                     .follows = it->first,
                                     .is_patient = sent.task.command.is_patient});
    deadlines_.erase(deadlines_.begin());
    sent.look_at = std::min(sent.until, after_ms(now, kProbeEveryMs));
    deadlines_.emplace(sent.look_at, it->first);
  }
}

void Commands::on_peer_up(Step& step, NodeIndex peer) {
  look_whether_awake(step);
  homes_.on_peer_up(step, peer);
  lanes_.look_at_all();
  go_on(step, false);
}

void Commands::on_peer_down(Step& step, NodeIndex peer) {
  look_whether_awake(step);
  homes_.on_peer_down(step, peer);
  const std::string why =
      absl::StrCat("the connection to ", neighbours_.ring.node_id(peer), " broke");
  for (auto it = forwarded_.begin(); it != forwarded_.end();) {
    const auto one = it++;
    if (one->second.target == peer) lose(step, one, why);
  }
  for (auto& [request, group] : asked_) group.is_spoiled |= group.home == peer;
  reject_late(step, peer, why);
  shorten_unreachable(step.now.mono);
  lanes_.look_at_all();
  go_on(step, false);
}

}  // namespace kv
