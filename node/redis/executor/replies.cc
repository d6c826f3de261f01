#include "node/redis/executor/replies.h"

#include <cstdint>
#include <utility>

#include "node/messages/message.h"
#include "node/messages/redis_failure.h"

namespace kv {

void send_command_reply(Step& step, NodeIndex to, Partition partition, CommandReply reply) {
  step.outbox.messages.push_back({{to}, {partition, std::move(reply)}});
}

void answer_control(Step& step, std::uint64_t id, RedisReply reply) {
  auto& answer = step.effects.replies.emplace_back().emplace<ClientCommandReply>();
  answer.id = id;
  answer.reply = std::move(reply);
}

void CommandReplies::answer(Step& step, CommandTask& task, RedisReply reply, std::uint32_t acks,
                            Clock has) {
  const ClientCommand& command = task;
  const bool is_lost = reply.is_error() && failure_of(reply) == RedisFailure::kLost;
  lanes_.end(task, is_lost ? CommandLanes::End::kLost : CommandLanes::End::kNoEffect);
  if (std::exchange(task.is_answered, true)) return;
  const Dot wrote = is_unknown(reply) ? Dot{} : task.wrote;
  if (!task.route.from.has_value()) {
    step.effects.replies.push_back(ClientCommandReply{command.id, std::move(reply), wrote,
                                                      peer_states_.self, false, acks,
                                                      std::move(task.bases), task.busy_us});
    return;
  }
  if (task.writes) has.join(task.bases);
  peer_commands_.close(*task.route.from, command.id);
  send_command_reply(step, *task.route.from, command.partition,
                     {command.id, std::move(reply), wrote, acks, std::move(has), task.busy_us});
}

void CommandReplies::announce_delay(Step& step, CommandTask& task) {
  constexpr std::int64_t kBeforeMs = 1000;
  if (!task.route.from.has_value() || task.has_announced_delay) return;
  if (after_ms(step.now.mono, kBeforeMs) < task.deadline) return;
  task.has_announced_delay = true;
  send_command_reply(step, *task.route.from, task.partition,
                     {task.id, failed(RedisFailure::kLonger,
                                      "TIMEOUT the command takes longer, and may be executed")});
}

void CommandReplies::on_progress_query(Step& step, NodeIndex from, Partition partition,
                                       const ProgressQuery& query) const {
  if (!peer_commands_.is_open(from, query.about))
    send_command_reply(
        step, from, partition,
        {query.about, failed(RedisFailure::kLost, "TIMEOUT the answer was lost on its way")});
  else if (query.is_patient)
    send_command_reply(step, from, partition,
                       {query.about, failed(RedisFailure::kLonger, "TIMEOUT it is under way")});
}

}  // namespace kv
