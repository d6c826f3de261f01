// Which node executes a command, and what comes back from there.
#include <algorithm>
#include <iterator>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/publish.h"
#include "node/messages/command_codec.h"
#include "node/redis/executor/executor.h"
#include "node/redis/executor/traits.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv {
namespace {

// A command that is too large for one message is sent in pieces, one at a time: a link holds
// little.
constexpr std::size_t kPieceBytes = 8 << 20;
constexpr std::size_t kMostIncomplete = 4;

constexpr std::uint64_t kFirstFarQuery = std::uint64_t{1} << 63;  // beyond the ids of clients

RedisReply too_large(const ClientCommand& command) {
  return failed(in_pieces_or(command, RedisFailure::kAnswer),
                absl::StrCat("ERR the command has more than ", kMaxSentBytes >> 20,
                             " MiB, and another node has to execute it: send it in parts; "
                             "nothing was changed"));
}

// The first has only the name: it may be rejected many times.
void fill_next_piece(CommandTask& task, CommandRequest& request) {
  const redis::Args& all = task.args;
  for (std::size_t bytes = 0; task.sent_args < all.size();) {
    bytes += bytes_of_word(all[task.sent_args]);
    if (!request.args.empty() && (task.last_piece == 0 || bytes > kPieceBytes)) break;
    request.args.push_back(all[task.sent_args++]);
  }
  request.piece = CommandRequest::Piece{task.last_piece, task.sent_args == all.size()};
}

bool seems_harmless_twice(const ClientCommand& command) {
  const std::string& name = command.args.front();
  return name == "SET" || name == "HSET" || name == "SADD" || name == "ZADD" || name == "DEL" ||
         name == "EXPIRE";
}

// Of a key that nobody can write: what the replicas know of it is all that they know.
ClientGet query_before(const ClientCommand& command) {
  const storage::Leaf nothing{{"?"}, PolicyKind::kCounter, ""};
  return {command.id,    command.partition, storage::leaf_key(database_of(command), "?", nothing),
          command.level, command.deadline,  command.after};
}

}  // namespace

RedisReply too_few_know(const ClientReadReply& reply) {
  return failed(RedisFailure::kTooFew,
                absl::StrCat("NOREPLICAS ", reply.message, "; the command was not executed"));
}

// ---- Who can ------------------------------------------------------------------------------------

bool CommandExecutor::may_read_here(Partition partition) const {
  const auto here = replicas_.find(partition);
  return here != replicas_.end() && here->second.is_fit() &&
         neighbours_.ring.is_replica(partition, neighbours_.self);
}

bool CommandExecutor::may_write_here(const Step& step, Partition partition) const {
  return may_read_here(partition) && !replicas_.at(partition).is_catching_up() &&
         !neighbours_.clocks.is_off(step.now);
}

bool CommandExecutor::may_run_here(const Step& step, const Task& task) const {
  const Partition partition = task.partition;
  return task.writes ? may_write_here(step, partition) : may_read_here(partition);
}

std::optional<NodeIndex> CommandExecutor::find_primary(Step& step, Partition partition,
                                                       std::optional<NodeIndex> sender) {
  notice_pause(step);
  if (!sender.has_value()) return primary_for(step, partition, "", true);
  return election_.of(step, partition, may_write_here(step, partition), sender);
}

bool CommandExecutor::is_settled_primary(Step& step, Partition partition, NodeIndex asker) {
  const auto sender = asker == neighbours_.self ? std::nullopt : std::optional(asker);
  return find_primary(step, partition, sender) == neighbours_.self &&
         !election_.must_wait(partition);
}

// For a command that needs no primary. A replica that is being filled does not know what there is,
// and one whose clock is off orders no writes.
Candidates CommandExecutor::candidates(const Step& step, const Task& task) const {
  if (may_run_here(step, task)) return {neighbours_.self};
  std::vector<NodeIndex> nodes = neighbours_.reachable(task.partition);
  const auto here = replicas_.find(task.partition);
  std::erase_if(nodes, [&](NodeIndex node) {
    return node == neighbours_.self ||
           (here != replicas_.end() && !here->second.peers().at(node).is_fit);
  });
  if (neighbours_.ring.has_regions()) {
    const auto is_near = [&](NodeIndex node) { return neighbours_.is_near(node); };
    const auto far = std::stable_partition(nodes.begin(), nodes.end(), is_near);
    if (task.level == Level::kLocal) nodes.erase(far, nodes.end());
  }
  if (task.writes)
    std::stable_partition(nodes.begin(), nodes.end(), [&](NodeIndex node) {
      return !neighbours_.clocks.seems_off(node, step.now);
    });
  return {nodes.begin(), nodes.end()};
}

std::string CommandExecutor::why_not_here(const Step& step, Partition partition) const {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end()) return "no replica of the key can be reached";
  const std::string& self = neighbours_.ring.node_id(neighbours_.self);
  if (here->second.is_fit() && neighbours_.clocks.is_off(step.now))
    return absl::StrCat(neighbours_.clock_off(step.now), ", so it orders no writes");
  if (election_.has_left()) return absl::StrCat(self, " is stopping");
  return absl::StrCat("the replica at ", self, " has yet to catch up with the others");
}

// A connection hands over no more while this node is busy, so its commands need not be rejected.
bool CommandExecutor::is_full(const Task& task) const {
  return pending() >= max_pending_ && task.connection == 0 && !task.is_paced;
}

// The others may have another primary by now, and may have given up what they had sent here.
void CommandExecutor::notice_pause(Step& step) {
  const Instant resumed_at = router_.resumed_at(step.now.mono);
  if (std::exchange(resumed_at_, resumed_at) == resumed_at) return;
  election_.ask_again(step);
  reject_deferred(step, {}, "the node stalled");
}

// ---- From a client ------------------------------------------------------------------------------

std::optional<ClientGet> CommandExecutor::start(Step& step, ClientCommand command) {
  notice_pause(step);
  if (command.is_trial) {
    try_in_empty(step, command);
    return std::nullopt;
  }
  Task task(std::move(command));
  task.number = ++last_number_;
  task.came_at = step.now.mono;
  route_by_limit(task);
  if (is_full(task)) {
    answer(step, task, unavailable(kTooMany));
    return std::nullopt;
  }
  std::optional<ClientGet> query;
  route_by_pin(task);
  // LOCAL counts the region that executes the command, so the query is made there.
  task.is_querying =
      task.level != Level::kOne &&
      !(task.level == Level::kLocal && task.needs_primary && is_pinned_elsewhere(task.database));
  const Way way = lanes_.way_of_new(task);
  if (task.is_querying || way.kind == Way::Kind::kBusy || !dispatch(step, task, way)) {
    if (task.is_querying) {
      query = query_before(task);
      queries_.emplace(task.id, std::pair(CommandLanes::key_of(task), task.number));
    }
    lanes_.wait(std::move(task));
  }
  advance_lanes(step);
  return query;
}

void CommandExecutor::try_in_empty(Step& step, const ClientCommand& command) {
  ClientCommandReply tried{command.id, {}, {}, neighbours_.self};
  if (is_script_or_exec(command)) tried.reply = debts_.check(command.payer, step.now.mono);
  if (!tried.reply.is_error()) {
    runner_.set_grant(command.grant);
    std::tie(tried.reply, tried.wrote) = debts_.timed(
        command.payer, step.now.mono, tried.busy_us,
        [&] { return runner_.try_in_empty(step.now, command.database, command.args); });
    publish_events(step, command.partition);
  }
  step.effects.replies.push_back(std::move(tried));
}

void CommandExecutor::on_query_reply(Step& step, ClientReadReply reply) {
  if (far_queries_.contains(reply.id)) return on_far_query_reply(step, std::move(reply));
  const auto [key, number] = queries_.extract(reply.id).mapped();
  Task* const task = lanes_.find(key, number);
  if (task == nullptr) return;  // its connection has ended
  task->is_querying = false;
  if (reply.code == absl::StatusCode::kOk)
    task->after = std::move(reply.session);
  else
    answer(step, *task, too_few_know(reply));
  lanes_.look_at(key);
  advance_lanes(step);
}

void CommandExecutor::advance_lanes(Step& step) {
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

// False: it has to wait, until `not_before` or for those that are away. True: it has been taken, or
// answered.
bool CommandExecutor::dispatch(Step& step, Task& task, const Way& way) {
  if (task.is_answered) return true;
  route_by_pin(task);
  if (task.route.why.empty() || step.now.mono < task.deadline) {
    if (task.needs_primary) return go_to_primary(step, task, way);
    if (const auto node = router_.choose(task.route, candidates(step, task)); node.has_value())
      return go_to(step, task, *node, way);
  }
  fail(step, std::move(task), Outcome::kNotApplied);
  return true;
}

bool CommandExecutor::go_to_primary(Step& step, Task& task, const Way& way) {
  const Partition partition = task.partition;
  const std::optional<NodeIndex> primary =
      primary_for(step, partition, task.database, task.level != Level::kLocal);
  if (primary.has_value()) {
    if (*primary == neighbours_.self || !may_join_group(step, task, *primary) ||
        way.kind == Way::Kind::kTo)
      return go_to(step, task, *primary, way);
    join_group(std::move(task));
    return true;
  }
  if (may_find_primary_soon(step.now, task) && step.now.mono < task.deadline) {
    task.route.not_before = std::min(after_us(step.now.mono, Router::kBackoffUs), task.deadline);
    return false;
  }
  if (pin_of(task.database) != nullptr) {
    answer(step, task, pin_unreachable(task));
    return true;
  }
  // A replica that has just caught up says so only with its next probe, and a node that is stopping
  // cannot wait for that. If the replica is still bootstrapping, it rejects the command.
  if (election_.has_left())
    for (const NodeIndex node : neighbours_.reachable(partition))
      if (node != neighbours_.self && neighbours_.is_near(node) && election_.may_follow(node))
        return go_to(step, task, node, way);
  if (task.writes) {
    answer(step, task, unavailable(why_not_here(step, partition)));
    return true;
  }
  // No node that can be reached takes writes, so there is no later state to be missed.
  task.needs_primary = false;
  task.may_be_stale = true;
  return dispatch(step, task, way);
}

bool CommandExecutor::go_to(Step& step, Task& task, NodeIndex node, const Way& way) {
  const bool follows = way.kind == Way::Kind::kTo && way.node == node;
  if (way.kind != Way::Kind::kFree && !follows) return false;
  if (node == neighbours_.self)
    execute(step, std::move(task));
  else
    forward(step, std::move(task), node, follows ? way.request : 0);
  return true;
}

void CommandExecutor::forward(Step& step, Task task, NodeIndex target, std::uint64_t follows) {
  const ClientCommand& command = task;
  if (task.route.from.has_value() && is_full(task))
    return answer(step, task, unavailable(kTooMany));
  if (is_abandoned(command, step.now.mono)) return answer(step, task, abandoned());
  if (command.deadline <= step.now.mono)
    return answer(step, task,
                  unavailable("the command's deadline passed before it could be sent on"));
  const bool is_large = bytes_of(command.args) > kMaxSentBytes;
  if (is_large && task.route.from.has_value())
    return answer(step, task, unavailable("another node is about to take such commands"));
  const auto fits = [](const std::string& arg) { return arg.size() <= kMaxSentBytes; };
  if (is_large && !(command.is_single_partition && std::ranges::all_of(command.args, fits)))
    return answer(step, task, too_large(command));
  if (task.last_piece == 0) task.sent_args = 0;
  KV_MARK(kCommandForwarded);
  task.sent_after = follows;
  task.route.is_idempotent = redis::has_flag(task.args, redis::kIdempotent);
  if (KV_PLANTED(kPrimaryNotAwaited) && !task.route.from.has_value() && may_run_here(step, task) &&
      seems_harmless_twice(task)) {
    task.route.is_idempotent = true;
    task.route.is_probed = false;
    task.needs_primary = false;
  }
  router_.send(step, *this, std::move(task), target);
}

CommandRequest CommandExecutor::message(Task& task, const RequestHeader& header) {
  CommandRequest request{header,     task.database,  {},
                         task.level, task.after,     task.is_single_partition,
                         task.grant, task.is_patient};
  if (bytes_of(task.args) > kMaxSentBytes)
    fill_next_piece(task, request);
  else
    request.args = task.args;
  if (task.writes) request.durability = task.durability;
  request.needs_primary = !task.may_be_stale;
  request.is_passed_on = task.route.from.has_value();
  request.follows = task.sent_after;
  request.payer = task.payer;
  // The target must have what has been written here: the client may have seen it. The primary of a
  // single-partition database has waited for it.
  if (const auto here = replicas_.find(task.partition);
      here != replicas_.end() && (!task.is_single_partition || task.may_be_stale))
    request.after.join(own_writes(here->second));
  task.last_piece = 0;  // unless this one is accepted
  if (!task.route.from.has_value())
    lanes_.leave(task, {Way::Kind::kTo, *task.route.at, header.request});
  return request;
}

// ---- From another node --------------------------------------------------------------------------

void CommandExecutor::on_election(Step& step, NodeIndex from, Partition partition,
                                  const ElectionMessage& message) {
  if (router_.is_repeat(from, message.request)) return;
  notice_pause(step);
  election_.on_message(step, from, partition, message,
                       {may_write_here(step, partition), is_writing_parts(partition)});
  lanes_.look_at_all();
  resume(step, false);
}

std::optional<ClientGet> CommandExecutor::on_request(Step& step, NodeIndex from,
                                                     Partition partition, CommandRequest request) {
  const auto arrival = router_.accept(step.now, from, request);
  if (!arrival.has_value()) return std::nullopt;
  notice_pause(step);
  if (request.piece.has_value() && !put_together(step, from, partition, request))
    return std::nullopt;
  Task task({.id = request.request,
             .partition = partition,
             .database = std::move(request.database),
             .args = std::move(request.args),
             .deadline = arrival->deadline,
             .level = request.level,
             .after = std::move(request.after),
             .is_single_partition = request.is_single_partition,
             .grant = std::move(request.grant),
             .may_be_stale = !request.needs_primary,
             .durability = request.durability,
             .is_patient = request.is_patient,
             .payer = request.payer},
            from);
  task.follows = request.follows;
  task.is_passed_on = request.is_passed_on;
  route_by_limit(task);
  if (task.writes && arrival->is_stale) {
    answer(step, task, unavailable("the node stalled"));
    return std::nullopt;
  }
  std::optional<ClientGet> query;
  task.is_querying = task.level == Level::kLocal && !neighbours_.is_near(from);
  if (task.is_querying) {
    query = query_before(task);
    query->id = kFirstFarQuery + ++last_number_;
    far_queries_.emplace(query->id, std::pair(from, task.id));
  }
  peer_commands_.open(from, request.request);
  execute(step, std::move(task));
  return query;
}

// True: that was the last piece, and the request has the whole command. Else it has been answered.
bool CommandExecutor::put_together(Step& step, NodeIndex from, Partition partition,
                                   CommandRequest& request) {
  const auto say = [&](RedisReply reply) {
    send(step, from, partition, {request.request, std::move(reply)});
    return false;
  };
  auto before = incomplete_.extract({from, request.piece->previous});
  if (before.empty() && (request.piece->previous != 0 || incomplete_.size() >= kMostIncomplete))
    return say(unavailable("other large commands are being sent to the primary"));
  redis::Args all = before.empty() ? redis::Args{} : std::move(before.mapped().args);
  std::move(request.args.begin(), request.args.end(), std::back_inserter(all));
  if (request.piece->is_last) {
    request.args = std::move(all);
    return true;
  }
  incomplete_[{from, request.request}] = {std::move(all), after_ms(step.now.mono, Router::kMuteMs)};
  return say(RedisReply::ok());
}

void CommandExecutor::on_progress_query(Step& step, NodeIndex from, Partition partition,
                                        const ProgressQuery& query) {
  if (router_.is_repeat(from, query.request)) return;
  notice_pause(step);
  if (!peer_commands_.is_open(from, query.about))
    send(step, from, partition,
         {query.about, failed(RedisFailure::kLost, "TIMEOUT the answer was lost on its way")});
  else if (query.is_patient)
    send(step, from, partition,
         {query.about, failed(RedisFailure::kLonger, "TIMEOUT it is under way")});
}

// ---- What comes back ----------------------------------------------------------------------------

void CommandExecutor::on_reply(Step& step, NodeIndex from, CommandReply reply) {
  notice_pause(step);
  const std::uint64_t request = reply.request;
  const Task* const sent = router_.on_reply<CommandExecutor>(step.now, from, request);
  if (sent == nullptr) {
    if (!on_clock(step, from, reply) && election_.on_reply(step, from, request))
      resume(step, false);
    return;
  }
  RedisFailure failure = RedisFailure::kAnswer;
  const std::string& node = neighbours_.ring.node_id(from);
  if (reply.reply.is_error()) {
    reply.reply = decode_older_error(std::move(reply.reply), sent->args.front(), node,
                                     [sent] { return too_large(*sent); });
    failure = failure_of(reply.reply);
  }
  if (failure == RedisFailure::kLonger) {
    router_.extend(step.now, request, end_of_work(*sent));
    if (sent->route.from.has_value())
      send(step, *sent->route.from, sent->partition, {sent->id, std::move(reply.reply)});
    return;
  }
  if (failure == RedisFailure::kLost) {
    router_.on_unknown(step, request, absl::StrCat("the answer of ", node, " was lost"));
  } else if (failure == RedisFailure::kRefused) {
    KV_MARK(kCommandTakenOn);
    const Router::Retry retry = retry_after_rejection(*sent);
    router_.on_rejected(step, *this, router_.finish<CommandExecutor>(request),
                        std::move(reply.reply.text), retry);
  } else {
    on_result(step, from, router_.finish<CommandExecutor>(request), std::move(reply));
  }
  advance_lanes(step);
}

Router::Retry CommandExecutor::retry_after_rejection(const Task& task) const {
  if (task.sent_after != 0) return Router::Retry::kAtOnce;
  if (!task.needs_primary) return Router::Retry::kElsewhere;
  return election_.is_known(task.partition, task.route.at.value()) ? Router::Retry::kSameNode
                                                                   : Router::Retry::kSuccessor;
}

void CommandExecutor::on_result(Step& step, NodeIndex from, Task task, CommandReply reply) {
  task.wrote = reply.wrote;
  task.busy_us += reply.busy_us;
  if (task.route.from.has_value()) {
    peer_commands_.executed(*task.route.from, task.id, task.follows, bytes_of(reply.reply));
    answer(step, task, std::move(reply.reply), reply.acks, std::move(reply.has));
  } else if (!reply.reply.is_error() && task.sent_args > 0 && task.sent_args < task.args.size()) {
    task.last_piece = reply.request;
    lanes_.wait(std::move(task));
  } else if (!task.writes && !reply.has.empty() && task.needs_primary &&
             may_read_here(task.partition)) {
    // The answer is too large to be sent. It is made here, from at least what the primary had.
    task.after.join(reply.has);
    task.may_be_stale = true;
    task.needs_primary = false;
    task.must_be_sent = true;
    lanes_.wait(std::move(task));
  } else {
    lanes_.end(task, End::kExecuted, reply.wrote);
    step.effects.replies.push_back(
        ClientCommandReply{task.id, std::move(reply.reply), reply.wrote, from, true, reply.acks,
                           task.writes ? std::move(reply.has) : Clock{}, task.busy_us});
  }
}

void CommandExecutor::fail(Step& step, Task task, Outcome outcome) {
  const Route& route = task.route;
  if (outcome == Outcome::kNotApplied)
    return answer(step, task,
                  route.why.empty() ? unavailable(why_not_here(step, task.partition))
                                    : failed(RedisFailure::kRefused, route.why));
  // The node that the client asked may send it again.
  if (route.is_idempotent && route.from.has_value())
    return answer(step, task, unavailable(route.why));
  answer(step, task,
         failed(RedisFailure::kLost,
                absl::StrCat(
                    "TIMEOUT ", route.why,
                    route.is_idempotent ? "; try again" : "; the command may have been executed")));
}

void CommandExecutor::on_peer_up(Step& step, NodeIndex peer) {
  notice_pause(step);
  election_.on_peer_up(step, peer);
  lanes_.look_at_all();
  resume(step, false);
}

void CommandExecutor::on_peer_down(Step& step, NodeIndex peer) {
  notice_pause(step);
  election_.on_peer_down(step, peer);
  replace_relay(step, neighbours_, router_, peer);
  for (auto& [request, group] : asked_) group.is_spoiled |= group.primary == peer;
  reject_deferred(step, peer,
                  absl::StrCat("the connection to ", neighbours_.ring.node_id(peer), " broke"));
  shorten_unreachable(step.now.mono);
  lanes_.look_at_all();
  resume(step, false);
}

}  // namespace kv
