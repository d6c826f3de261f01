#include "node/strict/strict_keys.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/join_answers.h"
#include "node/replica/garbage_collection.h"
#include "node/strict/fence_floor.h"

namespace kv {
namespace {

using OperationKind = StrictOperation::Kind;
using absl::StatusCode;

// A round holds its key's value, and each replica that it asks reads it.
constexpr std::size_t kManyExpiring = 1000;
constexpr std::size_t kManyExpiringBytes = 4 << 20;

}  // namespace

StrictKeys::StrictKeys(const PeerStates& peer_states, Replicas& replicas, Router& router,
                       strict::Commands& commands, Rng rng, std::size_t max_pending,
                       RequestLimits request_limits)
    : peer_states_(peer_states),
      replicas_(replicas),
      router_(router),
      commands_(commands),
      max_pending_(max_pending),
      recovery_(peer_states, replicas, voter_, router),
      follow_ups_(peer_states),
      rounds_(peer_states, replicas, voter_, follow_ups_, router, commands, rng, request_limits) {}

bool StrictKeys::only_reads(const StrictOperation& operation) const {
  return operation.kind == OperationKind::kGet ||
         (operation.kind == OperationKind::kCommand && !commands_.writes(operation.args));
}

bool StrictKeys::needs_space(const StrictOperation& operation) const {
  if (operation.kind != OperationKind::kCommand) return operation.write.value.has_value();
  return commands_.writes(operation.args) && !commands_.frees_space(operation.args);
}

// ---- What is asked for --------------------------------------------------------------------------

void StrictKeys::start(Step& step, ClientWrite write) {
  Task task{.id = write.id, .partition = write.partition, .deadline = write.deadline};
  task.operation.kind = OperationKind::kWrite;
  task.operation.is_first_attempt = write.is_first_attempt;
  task.operation.write = std::move(static_cast<KeyWrite&>(write));
  admit(step, std::move(task));
}

void StrictKeys::start(Step& step, ClientGet get) {
  admit(step, {.id = get.id,
               .partition = get.partition,
               .operation = {OperationKind::kGet, {.key = std::move(get.key)}},
               .deadline = get.deadline});
}

void StrictKeys::start(Step& step, ClientCommand command) {
  Task task{command.id, command.partition, {OperationKind::kCommand, {}}, command.deadline};
  auto operation = commands_.operation_of(std::move(command));
  if (!operation.ok())
    return answer(
        step, std::move(task),
        strict::refused(operation.status().code(), std::string(operation.status().message())));
  task.operation = *std::move(operation);
  admit(step, std::move(task));
}

// Whoever reads a key that has expired deletes it.
void StrictKeys::expire(Step& step, std::vector<ReplicaEvents::ToExpire> keys) {
  for (ReplicaEvents::ToExpire& each : keys) {
    const auto time = strict::majority_time(peer_states_, each.partition, step.now);
    if (time.has_value() && time->earliest < each.expires) {
      if (!each.is_overdue)
        schedule_expiry_check(replicas_.at(each.partition), step.tx, each.key,
                              each.expires.ms - time->earliest.ms);
      continue;
    }
    Task task{.partition = each.partition,
              .operation = {OperationKind::kGet, {.key = std::move(each.key)}},
              .deadline = after_ms(step.now.mono, kDefaultDeadlineMs),
              .route = {.is_idempotent = true},
              .expiring_bytes = each.bytes};
    if (!each.is_overdue && !is_coordinator(step, task)) continue;
    ++expiring_;
    expiring_bytes_ += each.bytes;
    router_.route(step, *this, std::move(task));
  }
}

bool StrictKeys::can_expire_more() const {
  return expiring_ < kManyExpiring && expiring_bytes_ < kManyExpiringBytes;
}

void StrictKeys::admit(Step& step, Task task) {
  if (pending_for_clients() >= max_pending_)
    return answer(
        step, std::move(task),
        strict::refused(StatusCode::kResourceExhausted,
                        absl::StrCat(max_pending_, " operations on strict keys are in progress at ",
                                     peer_states_.ring.node_id(peer_states_.self),
                                     ", the limit; try again later")));
  if (task.route.from.has_value()) return execute(step, std::move(task));
  task.route.is_idempotent = only_reads(task.operation);
  task.only_looks = task.route.is_idempotent && !is_coordinator(step, task);
  if (task.only_looks) return execute(step, std::move(task));
  router_.route(step, *this, std::move(task));
}

// ---- Where --------------------------------------------------------------------------------------

// The same at every node, as long as they see the same.
Candidates StrictKeys::candidates(const Step& step, const Task& task) const {
  const auto here = replicas_.find(task.partition);
  Candidates nodes;
  Candidates doubtful;
  for (const NodeIndex node : peer_states_.ring.replicas(task.partition)) {
    if (!peer_states_.is_up(node)) continue;
    const bool is_sound = node == peer_states_.self ||
                          ((here == replicas_.end() || here->second.peers().at(node).is_in_sync) &&
                           !peer_states_.clocks.seems_off(node, step.now));
    (is_sound ? nodes : doubtful).push_back(node);
  }
  nodes.insert(nodes.end(), doubtful.begin(), doubtful.end());
  return nodes;
}

bool StrictKeys::is_coordinator(const Step& step, const Task& task) const {
  const Candidates nodes = candidates(step, task);
  return !nodes.empty() && nodes.front() == peer_states_.self;
}

void StrictKeys::retry(Step& step, Task task) {
  task.only_looks = false;
  router_.route(step, *this, std::move(task));
}

void StrictKeys::execute(Step& step, Task task) {
  std::string why;
  if (!peer_states_.ring.is_replica(task.partition, peer_states_.self))
    why = absl::StrCat("the key is not at ", peer_states_.ring.node_id(peer_states_.self));
  else if (!low_disk_.empty() && needs_space(task.operation))
    why = absl::StrCat("the node could not write: ", low_disk_);
  if (const KeyWrite& write = task.operation.write; why.empty() && strict::raises_floor(write.key))
    voter_.hear(replicas_.at(task.partition), strict::ballot_after(write.after));
  if (why.empty()) return rounds_.add(std::move(task));
  on_result(step, std::move(task), strict::refused(StatusCode::kUnavailable, std::move(why)));
}

// ---- What others say ----------------------------------------------------------------------------

bool StrictKeys::handle(Step& step, NodeIndex from, Message& message) {
  auto& body = message.body;
  if (auto* request = std::get_if<StrictRequest>(&body)) {
    on_request(step, from, message.partition, *request);
  } else if (auto* reply = std::get_if<StrictReply>(&body)) {
    if (router_.on_reply<StrictKeys>(step.now, from, reply->request) != nullptr)
      on_result(step, router_.finish<StrictKeys>(reply->request), std::move(reply->result));
  } else if (std::holds_alternative<StrictPrepare>(body) ||
             std::holds_alternative<StrictAccept>(body) ||
             std::holds_alternative<StrictAnswer>(body) ||
             std::holds_alternative<RecoveryRequest>(body) ||
             std::holds_alternative<RecoveryReply>(body)) {
    handle_for_replica(step, from, message);
  } else {
    return false;
  }
  return true;
}

void StrictKeys::on_request(Step& step, NodeIndex from, Partition partition,
                            StrictRequest& request) {
  const auto arrival = router_.accept(step.now, from, request);
  if (!arrival.has_value()) return;
  Task task{request.request, partition, std::move(request.operation), arrival->deadline, {from}};
  if (task.deadline > step.now.mono && !arrival->is_stale) return admit(step, std::move(task));
  answer(step, std::move(task),
         strict::refused(StatusCode::kUnavailable,
                         absl::StrCat("the request came too late to ",
                                      peer_states_.ring.node_id(peer_states_.self))));
}

void StrictKeys::handle_for_replica(Step& step, NodeIndex from, Message& message) {
  // A sender that is behind is being told of this version, and begins again then.
  bool is_behind = message.version < peer_states_.ring.version();
  if (KV_PLANTED(kStrictFence)) is_behind = false;
  const auto here = replicas_.find(message.partition);
  if (is_behind || here == replicas_.end() || !here->second.peers().contains(from)) return;
  Replica& replica = here->second;
  if (const auto* ask = std::get_if<StrictPrepare>(&message.body)) {
    voter_.on_prepare(step, from, replica, *ask);
  } else if (const auto* take = std::get_if<StrictAccept>(&message.body)) {
    voter_.on_accept(step, from, replica, *take);
  } else if (auto* said = std::get_if<StrictAnswer>(&message.body)) {
    voter_.hear(replica, said->latest);
    follow_ups_.note_peer(from, said->knows_follow_ups);
    rounds_.on_answer(step, from, std::move(*said));
  } else if (const auto* reply = std::get_if<RecoveryReply>(&message.body)) {
    recovery_.on_reply(step, from, replica, *reply);
  } else {
    rounds_.begin_again(message.partition);
    step.effects.send(from, message.partition,
                      RecoveryReply{std::get<RecoveryRequest>(message.body).request,
                                    voter_.latest(replica), replica.clock()});
  }
}

void StrictKeys::on_peer_up(NodeIndex peer) {
  recovery_.on_peer_up(peer);
  follow_ups_.note_peer(peer, false);
  follow_ups_.end(std::nullopt);
  is_recovery_due_ = true;
}

void StrictKeys::on_peer_down(Step& step, NodeIndex peer) {
  follow_ups_.end(std::nullopt);
  rounds_.on_peer_down(step, peer);
}

void StrictKeys::on_new_ring() {
  is_recovery_due_ = true;
  if (KV_PLANTED(kStrictFence)) return;
  rounds_.begin_again(std::nullopt);
}

void StrictKeys::set_low_disk(std::string why, Instant full_until) {
  voter_.set_low_on_disk(!why.empty(), full_until);
  low_disk_ = std::move(why);
}

// ---- Going on -----------------------------------------------------------------------------------

void StrictKeys::maintain(Instant now) {
  voter_.forget_old(now);
  is_recovery_due_ = true;
}

void StrictKeys::flush(Step& step) {
  if (std::exchange(is_recovery_due_, false) && !voter_.is_full(step.now.mono))
    recovery_.resume(step);
  for (bool has_more = true; has_more;) {
    rounds_.resume(step);
    std::vector<strict::Voter::Answer> answers = voter_.take_answers();
    for (auto& [to, partition, said] : answers) {
      said.knows_follow_ups = true;
      if (to == peer_states_.self)
        rounds_.on_answer(step, to, std::move(said));
      else
        step.effects.send(to, partition, std::move(said));
    }
    std::vector<strict::Rounds::Ended> ended = rounds_.take_ended();
    for (auto& [task, result, published] : ended) {
      commands_.publish(step, task.partition, std::move(published));
      if (result.has_value())
        on_result(step, std::move(task), *std::move(result));
      else
        retry(step, std::move(task));
    }
    has_more = !answers.empty() || !ended.empty();
  }
}

StrictCounters StrictKeys::counters() const {
  StrictCounters all = rounds_.counters();
  all.refused = refused_;
  return all;
}

// ---- Answers ------------------------------------------------------------------------------------

void StrictKeys::on_result(Step& step, Task task, StrictResult result) {
  const bool may_retry = Router::classify(result.write) == Router::Verdict::kRejected;
  if (!may_retry || task.route.from.has_value())
    return answer(step, std::move(task), std::move(result));
  if (task.only_looks) return retry(step, std::move(task));
  router_.on_rejected(step, *this, std::move(task), std::move(result.write.message));
}

void StrictKeys::fail(Step& step, Task task, Outcome outcome) {
  std::string why = rounds_.too_few(task.partition);
  if (why.empty()) why = task.route.why;
  StrictResult result = strict::refused(StatusCode::kUnavailable, why);
  if (outcome == Outcome::kUnknown && !task.route.is_idempotent)
    result = strict::unknown(absl::StrCat("the write was forwarded, and ", task.route.why,
                                          "; it may have been applied"));
  else if (why.empty())
    result = strict::refused(StatusCode::kDeadlineExceeded,
                             "the request's deadline passed before its turn came");
  answer(step, std::move(task), std::move(result));
}

void StrictKeys::answer(Step& step, Task task, StrictResult result) {
  if (task.expiring_bytes.has_value()) {
    --expiring_;
    expiring_bytes_ -= *task.expiring_bytes;
  } else if (task.route.from.has_value()) {
    step.effects.send(*task.route.from, task.partition, StrictReply{task.id, std::move(result)});
  } else {
    const StatusCode code = result.write.code;
    refused_ += code == StatusCode::kUnavailable || code == StatusCode::kDeadlineExceeded ? 1U : 0U;
    step.effects.replies.push_back(reply_to(std::move(task), std::move(result)));
  }
}

ClientReply StrictKeys::reply_to(Task task, StrictResult result) const {
  const NodeIndex coordinator = task.route.at.value_or(peer_states_.self);
  WriteResult& write = result.write;
  const bool is_done = write.outcome == Outcome::kApplied;
  if (task.operation.kind == OperationKind::kCommand)
    return ClientCommandReply{
        .id = task.id,
        .reply = is_done ? std::move(result.reply) : commands_.error_of(write),
        .at = coordinator,
        .busy_us = result.busy_us};
  if (task.operation.kind == OperationKind::kWrite) {
    if (write.outcome == Outcome::kNotApplied) write.message += "; not applied";
    return ClientWriteReply{task.id, coordinator, std::move(write)};
  }
  ClientReadReply reply;
  reply.id = task.id;
  reply.code = write.code;
  reply.message = std::move(write.message);
  if (!is_done) return reply;
  std::vector<Version> versions;
  if (result.shown.has_value()) versions.push_back(*std::move(result.shown));
  reply.items.push_back(to_strict_item(std::move(task.operation.write.key), std::move(versions)));
  for (const std::string& id : result.replicas)
    if (const auto node = peer_states_.ring.find(id); node.has_value())
      reply.replicas.push_back(*node);
  return reply;
}

}  // namespace kv
