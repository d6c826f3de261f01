#include "node/strict/strict_keys.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/coordinator/command_traits.h"
#include "node/coordinator/join_answers.h"
#include "node/redis/names.h"
#include "node/strict/fence_floor.h"

namespace kv {
namespace {

using OperationKind = StrictOperation::Kind;
using Asker = strict::Task::Asker;
using absl::StatusCode;

// A round holds its key's value, and each replica that it asks reads it.
constexpr std::size_t kManyExpiring = 1000;
constexpr std::size_t kManyExpiringBytes = 4 << 20;

bool takes_room(const StrictOperation& operation) {
  if (operation.kind != OperationKind::kCommand) return operation.write.value.has_value();
  return !strict::only_reads(operation) && !makes_room(operation.args.front());
}

// Of a command that was not carried out, or perhaps.
RedisReply as_error(const WriteResult& result) {
  if (result.outcome == Outcome::kUnknown)
    return failed(RedisFailure::kLost, absl::StrCat("TIMEOUT ", result.message));
  if (result.code == StatusCode::kInvalidArgument)
    return RedisReply::error(absl::StrCat("ERR ", result.message));
  if (result.code != StatusCode::kUnavailable) return unavailable(result.message);
  return failed(RedisFailure::kTooFew,
                absl::StrCat("NOREPLICAS ", result.message, "; nothing was changed"));
}

}  // namespace

StrictKeys::StrictKeys(const Neighbours& neighbours, Replicas& replicas,
                       PeerRequests& peer_requests, Rng rng, Options options)
    : neighbours_(neighbours),
      replicas_(replicas),
      peer_requests_(peer_requests),
      options_(std::move(options)),
      recall_(neighbours, replicas, voter_, peer_requests),
      commands_(neighbours, rng, options_.run_script, options_.wants_key_events),
      rounds_(neighbours, replicas, voter_, peer_requests, commands_, rng, options_.window_ms) {}

// ---- What is asked for ----------------------------------------------------------------------------------------------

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
  const std::string name = redis::stored_key(command.args.at(1));
  Task task{.id = command.id, .partition = command.partition, .deadline = command.deadline};
  task.operation = {OperationKind::kCommand,
                    {.key = storage::storage_key({PolicyKind::kStrict, command.database}, name)},
                    true,
                    std::move(command.args),
                    std::move(command.grant)};
  if (name.size() <= kMaxKeyBytes && bytes_of(task.operation.args) <= kMaxSentBytes)
    return admit(step, std::move(task));
  answer(step, std::move(task),
         strict::refused(StatusCode::kInvalidArgument,
                         absl::StrCat("a key may have ", kMaxKeyBytes, " bytes, and a command ",
                                      kMaxSentBytes)));
}

// Whoever reads a key that has expired deletes it.
void StrictKeys::expire(Step& step, std::vector<ReplicaNews::ToExpire> keys) {
  for (ReplicaNews::ToExpire& each : keys) {
    const auto time = strict::majority_time(neighbours_, each.partition, step.now);
    if (time.has_value() && time->earliest < each.expires) {
      if (!each.is_overdue)
        replicas_.at(each.partition)
            .expire_after(step.tx, each.key, each.expires.ms - time->earliest.ms);
      continue;
    }
    Task task{.asker = Asker::kUpkeep,
              .partition = each.partition,
              .operation = {OperationKind::kGet, {.key = std::move(each.key)}},
              .deadline = after_ms(step.now.mono, kDefaultDeadlineMs),
              .expiring_bytes = each.bytes};
    if (!each.is_overdue && coordinator_of(task, step.now) != neighbours_.self) continue;
    ++expiring_;
    expiring_bytes_ += each.bytes;
    route(step, std::move(task));
  }
}

bool StrictKeys::can_expire_more() const {
  return expiring_ < kManyExpiring && expiring_bytes_ < kManyExpiringBytes;
}

void StrictKeys::admit(Step& step, Task task) {
  if (pending_for_clients() >= options_.max_pending)
    return answer(step, std::move(task),
                  strict::refused(StatusCode::kResourceExhausted,
                                  absl::StrCat(options_.max_pending,
                                               " operations on strict keys are in progress at ",
                                               neighbours_.ring.node_id(neighbours_.self),
                                               ", the limit; try again later")));
  if (task.asker == Asker::kPeer) return coordinate(step, std::move(task));
  task.only_looks =
      strict::only_reads(task.operation) && coordinator_of(task, step.now) != neighbours_.self;
  if (task.only_looks) return coordinate(step, std::move(task));
  route(step, std::move(task));
}

// ---- Where ----------------------------------------------------------------------------------------------------------

// The same at every node, as long as they see the same.
std::optional<NodeIndex> StrictKeys::coordinator_of(const Task& task, Now now) const {
  const auto here = replicas_.find(task.partition);
  std::optional<NodeIndex> doubtful;
  for (const NodeIndex node : neighbours_.ring.replicas(task.partition)) {
    if (!neighbours_.is_up(node) || std::count(task.tried.begin(), task.tried.end(), node) > 0)
      continue;
    if (node == neighbours_.self) return node;
    const bool is_fit = here == replicas_.end() || here->second.peers().at(node).is_fit;
    if (is_fit && !neighbours_.clocks.seems_off(node, now)) return node;
    if (!doubtful.has_value()) doubtful = node;
  }
  return doubtful;
}

void StrictKeys::route(Step& step, Task task) {
  task.only_looks = false;
  if (std::exchange(task.tried_at, neighbours_.ring.version()) != neighbours_.ring.version())
    task.tried.clear();
  const std::optional<NodeIndex> to = coordinator_of(task, step.now);
  if (!to.has_value() || task.deadline <= step.now.mono) {
    std::string why = rounds_.too_few(task.partition);
    if (why.empty()) why = task.refusal;
    return answer(step, std::move(task),
                  why.empty()
                      ? strict::refused(StatusCode::kDeadlineExceeded,
                                        "the request's deadline passed before its turn came")
                      : strict::refused(StatusCode::kUnavailable, why));
  }
  task.tried.push_back(*to);
  if (*to == neighbours_.self) return coordinate(step, std::move(task));
  forward(step, *to, std::move(task));
}

void StrictKeys::coordinate(Step& step, Task task) {
  std::string why;
  if (!neighbours_.ring.is_replica(task.partition, neighbours_.self))
    why = absl::StrCat("the key is not at ", neighbours_.ring.node_id(neighbours_.self));
  else if (!shortage_.empty() && takes_room(task.operation))
    why = absl::StrCat("the node could not write: ", shortage_);
  if (const KeyWrite& write = task.operation.write; why.empty() && strict::raises_floor(write.key))
    voter_.hear(replicas_.at(task.partition), strict::ballot_after(write.after));
  if (why.empty()) return rounds_.add(std::move(task));
  on_result(step, std::move(task), strict::refused(StatusCode::kUnavailable, std::move(why)));
}

void StrictKeys::forward(Step& step, NodeIndex to, Task task) {
  const std::uint64_t request = peer_requests_.next();
  const std::int64_t left_ms = elapsed_us(step.now.mono, task.deadline) / 1000;
  step.effects.send(to, task.partition,
                    StrictRequest{request, task.operation,
                                  static_cast<std::uint32_t>(
                                      std::clamp<std::int64_t>(left_ms, 1, kMaxDeadlineMs)),
                                  neighbours_.clocks.wall_at(to, task.deadline, step.now)});
  forward_deadlines_.emplace(task.deadline, request);
  forwards_.emplace(request, std::move(task));
}

StrictKeys::Task StrictKeys::take_forward(std::uint64_t request) {
  Task task = std::move(forwards_.extract(request).mapped());
  forward_deadlines_.erase({task.deadline, request});
  return task;
}

// ---- What others say ------------------------------------------------------------------------------------------------

bool StrictKeys::handle(Step& step, NodeIndex from, Message& message) {
  auto& body = message.body;
  if (auto* request = std::get_if<StrictRequest>(&body)) {
    on_request(step, from, message.partition, *request);
  } else if (auto* reply = std::get_if<StrictReply>(&body)) {
    if (forwards_.contains(reply->request))
      on_result(step, take_forward(reply->request), std::move(reply->result));
  } else if (std::holds_alternative<StrictAsk>(body) || std::holds_alternative<StrictTake>(body) ||
             std::holds_alternative<StrictAnswer>(body) ||
             std::holds_alternative<RecallRequest>(body) ||
             std::holds_alternative<RecallReply>(body)) {
    handle_for_replica(step, from, message);
  } else {
    return false;
  }
  return true;
}

void StrictKeys::on_request(Step& step, NodeIndex from, Partition partition,
                            StrictRequest& request) {
  if (!peer_requests_.add(from, request.request)) return;
  Task task{Asker::kPeer,
            request.request,
            from,
            partition,
            std::move(request.operation),
            end_of(step.now, request.timeout_ms, request.until)};
  if (task.deadline > step.now.mono &&
      !peer_requests_.is_from_before(step.now, request.timeout_ms, request.until))
    return admit(step, std::move(task));
  answer(step, std::move(task),
         strict::refused(StatusCode::kUnavailable,
                         absl::StrCat("the request came too late to ",
                                      neighbours_.ring.node_id(neighbours_.self))));
}

void StrictKeys::handle_for_replica(Step& step, NodeIndex from, Message& message) {
  // A sender that is behind is being told of this version, and begins again then.
  bool is_behind = message.version < neighbours_.ring.version();
  if (KV_PLANTED(kStrictFence)) is_behind = false;
  const auto here = replicas_.find(message.partition);
  if (is_behind || here == replicas_.end() || !here->second.peers().contains(from)) return;
  Replica& replica = here->second;
  if (const auto* ask = std::get_if<StrictAsk>(&message.body)) {
    voter_.on_ask(step, from, replica, *ask);
  } else if (const auto* take = std::get_if<StrictTake>(&message.body)) {
    voter_.on_take(step, from, replica, *take);
  } else if (auto* said = std::get_if<StrictAnswer>(&message.body)) {
    voter_.hear(replica, said->latest);
    rounds_.on_answer(step, from, std::move(*said));
  } else if (const auto* reply = std::get_if<RecallReply>(&message.body)) {
    recall_.on_reply(step, from, replica, *reply);
  } else {
    rounds_.begin_again(message.partition);
    step.effects.send(from, message.partition,
                      RecallReply{std::get<RecallRequest>(message.body).request,
                                  voter_.latest(replica), replica.clock()});
  }
}

void StrictKeys::on_peer_up(NodeIndex peer) {
  recall_.on_peer_up(peer);
  is_recall_due_ = true;
}

void StrictKeys::on_peer_down(Step& step, NodeIndex peer) {
  rounds_.on_peer_down(step, peer);
  std::vector<std::uint64_t> broken;
  for (const auto& [request, task] : forwards_)
    if (task.tried.back() == peer) broken.push_back(request);
  for (const std::uint64_t request : broken)
    on_silence(step, take_forward(request), "cannot be reached any more");
}

void StrictKeys::on_new_ring() {
  is_recall_due_ = true;
  if (KV_PLANTED(kStrictFence)) return;
  rounds_.begin_again(std::nullopt);
}

void StrictKeys::set_shortage(std::string why, Instant full_until) {
  voter_.set_short_of_room(!why.empty(), full_until);
  shortage_ = std::move(why);
}

// ---- Going on -------------------------------------------------------------------------------------------------------

void StrictKeys::maintain(Instant now) {
  voter_.forget_old(now);
  is_recall_due_ = true;
}

void StrictKeys::flush(Step& step) {
  if (std::exchange(is_recall_due_, false) && !voter_.is_full(step.now.mono)) recall_.go_on(step);
  while (!forward_deadlines_.empty() && forward_deadlines_.begin()->first <= step.now.mono)
    on_silence(step, take_forward(forward_deadlines_.begin()->second), "did not answer in time");
  for (bool goes_on = true; goes_on;) {
    rounds_.go_on(step);
    std::vector<strict::Voter::Answer> answers = voter_.take_answers();
    for (auto& [to, partition, said] : answers)
      if (to == neighbours_.self)
        rounds_.on_answer(step, to, std::move(said));
      else
        step.effects.send(to, partition, std::move(said));
    std::vector<strict::Rounds::Ended> ended = rounds_.take_ended();
    for (auto& [task, result, published] : ended) {
      if (!published.empty()) options_.publish(step, task.partition, std::move(published));
      if (result.has_value())
        on_result(step, std::move(task), *std::move(result));
      else
        route(step, std::move(task));
    }
    goes_on = !answers.empty() || !ended.empty();
  }
}

Instant StrictKeys::next_wake() const {
  return std::min(rounds_.next_wake(),
                  forward_deadlines_.empty() ? kNever : forward_deadlines_.begin()->first);
}

StrictCounters StrictKeys::counters() const {
  StrictCounters all = rounds_.counters();
  all.refused = refused_;
  return all;
}

// ---- Answers --------------------------------------------------------------------------------------------------------

void StrictKeys::on_result(Step& step, Task task, StrictResult result) {
  if (result.write.code != StatusCode::kUnavailable || task.asker == Asker::kPeer)
    return answer(step, std::move(task), std::move(result));
  if (!task.only_looks) task.refusal = std::move(result.write.message);
  route(step, std::move(task));
}

void StrictKeys::on_silence(Step& step, Task task, const char* what) {
  std::string why = absl::StrCat(neighbours_.ring.node_id(task.tried.back()),
                                 ", which coordinates the key, ", what);
  StrictResult result =
      strict::only_reads(task.operation)
          ? strict::refused(StatusCode::kUnavailable, std::move(why))
          : strict::unknown(absl::StrCat(why, "; the write may have been applied"));
  on_result(step, std::move(task), std::move(result));
}

void StrictKeys::answer(Step& step, Task task, StrictResult result) {
  if (task.asker == Asker::kUpkeep) {
    --expiring_;
    expiring_bytes_ -= task.expiring_bytes;
  } else if (task.asker == Asker::kPeer) {
    step.effects.send(task.peer, task.partition, StrictReply{task.id, std::move(result)});
  } else {
    const StatusCode code = result.write.code;
    refused_ += code == StatusCode::kUnavailable || code == StatusCode::kDeadlineExceeded ? 1U : 0U;
    step.effects.replies.push_back(reply_to(std::move(task), std::move(result)));
  }
}

ClientReply StrictKeys::reply_to(Task task, StrictResult result) const {
  const NodeIndex coordinator = task.tried.empty() ? neighbours_.self : task.tried.back();
  WriteResult& write = result.write;
  const bool is_done = write.outcome == Outcome::kApplied;
  if (task.operation.kind == OperationKind::kCommand)
    return ClientCommandReply{
        task.id, is_done ? std::move(result.reply) : as_error(write), {}, coordinator};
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
    if (const auto node = neighbours_.ring.find(id); node.has_value())
      reply.replicas.push_back(*node);
  return reply;
}

}  // namespace kv
