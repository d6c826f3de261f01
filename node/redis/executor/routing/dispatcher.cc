#include "node/redis/executor/routing/dispatcher.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/traits.h"
#include "node/replica/offered_clock.h"

namespace kv {
namespace {

// The ids of the queries for peers begin here, above the ids of all client requests.
constexpr std::uint64_t kFirstFarQuery = std::uint64_t{1} << 63;

// Offered clocks have all that this region's epochs have confirmed. Other writes need whole clocks.
ClientGet query_before(const ClientCommand& command, const Ring& ring) {
  const bool is_offered =
      uses_transactional_keys(command) && (command.level == Level::kLocal || !ring.has_regions());
  return {command.id,    command.partition, clock_query_key(is_offered),
          command.level, command.deadline,  command.after};
}

}  // namespace

std::optional<ClientGet> CommandDispatcher::submit_from_client(Step& step, CommandTask&& task) {
  task.number = ++last_number_;
  task.came_at = step.now.mono;
  std::optional<ClientGet> query;
  // LOCAL counts the region that executes the command, so the query is made there.
  task.is_querying =
      task.level != Level::kOne && !(task.level == Level::kLocal && task.needs_primary &&
                                     placement_.is_pinned_elsewhere(task.database));
  const Way way = lanes_.way_of_new(task);
  if (task.is_querying || way.kind == Way::Kind::kBusy || !dispatch(step, task, way)) {
    if (task.is_querying) {
      query = query_before(task, peer_states_.ring);
      queries_.emplace(task.id, std::pair(CommandLanes::key_of(task), task.number));
    }
    lanes_.wait(std::move(task));
  }
  advance_lanes(step);
  return query;
}

std::optional<ClientGet> CommandDispatcher::submit_from_peer(Step& step, CommandTask&& task) {
  const NodeIndex from = task.route.from.value();
  std::optional<ClientGet> query;
  task.is_querying = task.level == Level::kLocal && !peer_states_.is_near(from);
  if (task.is_querying) {
    query = query_before(task, peer_states_.ring);
    query->id = kFirstFarQuery + ++last_number_;
    far_queries_.emplace(query->id, std::pair(from, task.id));
  }
  peer_commands_.open(from, task.id);
  scheduler_.execute(step, std::move(task));
  return query;
}

void CommandDispatcher::on_query_reply(Step& step, ClientReadReply reply) {
  if (const auto far = far_queries_.extract(reply.id); !far.empty())
    return scheduler_.on_query_reply(step, far.mapped().first, far.mapped().second, reply);
  const auto [key, number] = queries_.extract(reply.id).mapped();
  CommandTask* const task = lanes_.find(key, number);
  if (task == nullptr) return;  // The command's connection has ended.
  task->is_querying = false;
  if (reply.code == absl::StatusCode::kOk)
    task->after = std::move(reply.session);
  else
    replies_.answer(step, *task, query_failed_error(reply));
  lanes_.mark_ready(key);
  advance_lanes(step);
}

void CommandDispatcher::advance_lanes(Step& step) {
  lanes_.advance(
      step.now.mono, [&](CommandTask& task, Way way) { return dispatch(step, task, way); },
      [&](CommandTask& task) {
        constexpr char kWhy[] = "the command could not be executed in the order of its connection";
        replies_.answer(step, task,
                        task.writes ? unavailable(kWhy)
                                    : failed(RedisFailure::kLost,
                                             absl::StrCat("TIMEOUT ", kWhy, "; try again")));
      });
}

bool CommandDispatcher::dispatch(Step& step, CommandTask& task, const Way& way) {
  if (task.is_answered) return true;
  if (task.route.why.empty() || step.now.mono < task.deadline) {
    if (task.needs_primary) return dispatch_to_primary(step, task, way);
    if (const auto node = router_.choose(task.route, placement_.candidates(step, task));
        node.has_value())
      return dispatch_to(step, task, *node, way);
  }
  forwarder_.fail(step, std::move(task), Outcome::kNotApplied);
  return true;
}

bool CommandDispatcher::dispatch_to_primary(Step& step, CommandTask& task, const Way& way) {
  const Partition partition = task.partition;
  const std::optional<NodeIndex> primary = placement_.primary_for(step, task);
  if (primary.has_value()) {
    if (*primary == peer_states_.self || !replica_reads_.may_join_group(step, task, *primary) ||
        way.kind == Way::Kind::kTo)
      return dispatch_to(step, task, *primary, way);
    replica_reads_.join_group(std::move(task));
    return true;
  }
  if (placement_.may_find_primary_soon(step.now, task) && step.now.mono < task.deadline) {
    task.route.not_before = std::min(after_us(step.now.mono, Router::kBackoffUs), task.deadline);
    return false;
  }
  if (placement_.pin_of(task.database) != nullptr) {
    replies_.answer(step, task, placement_.pin_unreachable(task));
    return true;
  }
  // A replica that has just caught up says so only with its next probe, and a node that is stopping
  // cannot wait for that. If the replica is still bootstrapping, it rejects the command.
  if (election_.has_left())
    for (const NodeIndex node : peer_states_.reachable(partition))
      if (node != peer_states_.self && peer_states_.is_near(node) && election_.may_follow(node))
        return dispatch_to(step, task, node, way);
  if (task.writes) {
    replies_.answer(step, task, unavailable(placement_.why_not_here(step, partition)));
    return true;
  }
  // No node that can be reached takes writes, so there is no later state to be missed.
  task.needs_primary = false;
  task.may_be_stale = true;
  return dispatch(step, task, way);
}

bool CommandDispatcher::dispatch_to(Step& step, CommandTask& task, NodeIndex node, const Way& way) {
  const bool follows = way.kind == Way::Kind::kTo && way.node == node;
  if (way.kind != Way::Kind::kFree && !follows) return false;
  if (node == peer_states_.self)
    scheduler_.execute(step, std::move(task));
  else
    forwarder_.forward(step, std::move(task), node, follows ? way.request : 0);
  return true;
}

}  // namespace kv
