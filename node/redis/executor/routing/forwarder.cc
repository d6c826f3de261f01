#include "node/redis/executor/routing/forwarder.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/messages/command_codec.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/routing/pieces.h"
#include "node/redis/executor/traits.h"

namespace kv {
namespace {

RedisReply too_large(const ClientCommand& command) {
  return failed(in_pieces_or(command, RedisFailure::kAnswer),
                absl::StrCat("ERR the command has more than ", kMaxSentBytes >> 20,
                             " MiB, and another node has to execute it: send it in parts; "
                             "nothing was changed"));
}

// Serves only the simulator's planted bug kPrimaryNotAwaited, which sends these writes again as if
// they were idempotent. They are not: the first attempt may take effect after a later write.
bool is_resent_by_planted_bug(const ClientCommand& command) {
  const std::string& name = command.args.front();
  return name == "SET" || name == "HSET" || name == "SADD" || name == "ZADD" || name == "DEL" ||
         name == "EXPIRE";
}

}  // namespace

void CommandForwarder::forward(Step& step, CommandTask task, NodeIndex target,
                               std::uint64_t follows) {
  const ClientCommand& command = task;
  if (is_abandoned(command, step.now.mono)) return replies_.answer(step, task, abandoned());
  if (Router::is_over(step.now, command.deadline))
    return replies_.answer(step, task,
                           unavailable("the command's deadline passed before it could be sent on"));
  task.needs_pieces = bytes_of(command.args) > kMaxSentBytes;
  if (task.needs_pieces && task.route.from.has_value())
    return replies_.answer(step, task, unavailable("another node is about to take such commands"));
  const auto fits = [](const std::string& arg) { return arg.size() <= kMaxSentBytes; };
  if (task.needs_pieces && !std::ranges::all_of(command.args, fits))
    return replies_.answer(step, task, too_large(command));
  if (task.last_piece == 0) task.sent_args = 0;
  KV_MARK(kCommandForwarded);
  task.sent_after = follows;
  task.route.is_idempotent = redis::has_flag(task.args, redis::kIdempotent);
  if (KV_PLANTED(kPrimaryNotAwaited) && !task.route.from.has_value() &&
      placement_.may_run_here(step, task) && is_resent_by_planted_bug(task)) {
    task.route.is_idempotent = true;
    task.route.is_probed = false;
    task.needs_primary = false;
  }
  router_.forward(step, *this, std::move(task), target);
}

CommandRequest CommandForwarder::message(CommandTask& task, const RequestHeader& header) {
  CommandRequest request{header,     task.database, {},         task.level,
                         task.after, task.layout,   task.grant, task.is_patient};
  if (task.needs_pieces)
    fill_next_piece(task, request);
  else
    request.args = task.args;
  if (task.writes) request.durability = task.durability;
  request.needs_primary = !task.may_be_stale;
  request.is_passed_on = task.route.from.has_value();
  request.follows = task.sent_after;
  request.payer = task.payer;
  // The target must have this replica's own writes, because the client may have seen them. The
  // primary has already waited for them in its election, unless it does not reach this node. Older
  // releases execute most commands of a sharded database without an election.
  const bool skips_election =
      task.may_be_stale || !uses_transactional_keys(task) ||
      (!task.is_single_partition() && peer_states_.ring.format() < kOrderFormat);
  const bool is_indirect =
      peer_states_.is_near(*task.route.at) && !election_.known(task.partition).has_value();
  if (const auto here = replicas_.find(task.partition);
      here != replicas_.end() && (skips_election || is_indirect))
    request.after.join(own_writes(here->second));
  task.last_piece = 0;  // on_result() sets it again if this piece is accepted.
  if (!task.route.from.has_value())
    lanes_.leave(task, {CommandLanes::Way::Kind::kTo, *task.route.at, header.request});
  return request;
}

bool CommandForwarder::on_reply(Step& step, NodeIndex from, const CommandTask& sent,
                                CommandReply reply) {
  const std::uint64_t request = reply.request;
  const std::string& node = peer_states_.ring.node_id(from);
  if (reply.reply.is_error())
    reply.reply = decode_older_error(std::move(reply.reply), sent.args.front(), node,
                                     [&sent] { return too_large(sent); });
  switch (Router::classify(reply.reply)) {
    case Router::Verdict::kInProgress:
      // A repair can take minutes, and this node cannot stop until the command is answered.
      if (!is_abandoned(sent, step.now.mono)) router_.extend(step.now, request, end_of_work(sent));
      if (sent.route.from.has_value())
        send_command_reply(step, *sent.route.from, sent.partition,
                           {sent.id, std::move(reply.reply)});
      return false;
    case Router::Verdict::kLost:
      router_.on_unknown(step, request, absl::StrCat("the answer of ", node, " was lost"));
      break;
    case Router::Verdict::kRejected: {
      KV_MARK(kCommandTakenOn);
      const Router::Retry how = retry_after_rejection(sent);
      router_.on_rejected(step, *this, router_.finish<CommandForwarder>(request),
                          std::move(reply.reply.text), how);
      break;
    }
    case Router::Verdict::kFinal:
      on_result(step, from, router_.finish<CommandForwarder>(request), std::move(reply));
      break;
  }
  return true;
}

Router::Retry CommandForwarder::retry_after_rejection(const CommandTask& task) const {
  if (task.sent_after != 0) return Router::Retry::kAtOnce;
  if (!task.needs_primary) return Router::Retry::kElsewhere;
  return election_.is_known(task.partition, task.route.at.value()) ? Router::Retry::kSameNode
                                                                   : Router::Retry::kSuccessor;
}

void CommandForwarder::on_result(Step& step, NodeIndex from, CommandTask task, CommandReply reply) {
  task.wrote = reply.wrote;
  task.busy_us += reply.busy_us;
  if (task.route.from.has_value()) {
    peer_commands_.executed(*task.route.from, task.id, task.follows, bytes_of(reply.reply));
    replies_.answer(step, task, std::move(reply.reply), reply.acks, std::move(reply.has));
  } else if (!reply.reply.is_error() && task.sent_args > 0 && task.sent_args < task.args.size()) {
    task.last_piece = reply.request;
    lanes_.wait(std::move(task));
  } else if (!task.writes && !reply.has.empty() && task.needs_primary &&
             placement_.may_read_here(task.partition)) {
    // The reply is too large to be sent. The read runs here, once this replica has the primary's clock.
    task.after.join(reply.has);
    task.may_be_stale = true;
    task.needs_primary = false;
    task.skips_replica_reads = true;
    lanes_.wait(std::move(task));
  } else {
    lanes_.end(task, CommandLanes::End::kExecuted, reply.wrote);
    step.effects.replies.push_back(
        ClientCommandReply{task.id, std::move(reply.reply), reply.wrote, from, true, reply.acks,
                           task.writes ? std::move(reply.has) : Clock{}, task.busy_us});
  }
}

void CommandForwarder::fail(Step& step, CommandTask task, Outcome outcome) {
  const Route& route = task.route;
  if (outcome == Outcome::kNotApplied)
    return replies_.answer(step, task,
                           route.why.empty()
                               ? unavailable(placement_.why_not_here(step, task.partition))
                               : failed(RedisFailure::kRefused, route.why));
  // A read changes nothing even if it was executed, so its sender may simply repeat it.
  if (route.is_idempotent) return replies_.answer(step, task, unavailable(route.why));
  replies_.answer(
      step, task,
      failed(RedisFailure::kLost,
             absl::StrCat("TIMEOUT ", route.why, "; the command may have been executed")));
}

}  // namespace kv
