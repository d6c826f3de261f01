#include "node/redis/executor/executor.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/coordinator/pubsub/publish.h"
#include "node/messages/message.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/traits.h"

namespace kv {

CommandExecutor::CommandExecutor(const PeerStates& peer_states, Replicas& replicas, HlcClock& hlc,
                                 LeafWatch& leaves, Router& router, TimeDebts& debts,
                                 Timelines& timelines, std::size_t max_pending, Rng rng,
                                 redis::RunScript run_script, const redis::Orders::Limits& orders,
                                 redis::WantsKeyEvents wants_key_events,
                                 BuffersAreFull are_replies_full)
    : peer_states_(peer_states),
      router_(router),
      max_pending_(max_pending),
      election_(peer_states, replicas, router),
      balancer_(peer_states, replicas, router, election_),
      promises_(peer_states, replicas, router),
      epochs_(peer_states, replicas, router, election_, promises_),
      runner_(peer_states, replicas, hlc, leaves, rng, debts.limited(std::move(run_script)), orders,
              std::move(wants_key_events)),
      pacing_(std::move(are_replies_full)),
      placement_(peer_states, replicas, election_),
      replies_(peer_states, lanes_, peer_commands_),
      acknowledgements_(peer_states, replicas, election_, epochs_, replies_),
      size_limiter_(peer_states, replicas, leaves, router, election_, placement_, key_locks_,
                    runner_),
      execution_(peer_states, replicas, router, debts, runner_, key_locks_, size_limiter_, lanes_,
                 peer_commands_, replies_, acknowledgements_, pacing_),
      replica_reads_(peer_states, replicas, router, election_, placement_, lanes_, pacing_,
                     execution_),
      forwarder_(peer_states, replicas, router, election_, placement_, lanes_, peer_commands_,
                 replies_),
      scheduler_(peer_states, replicas, election_, epochs_, timelines, placement_, key_locks_,
                 size_limiter_, lanes_, pacing_, peer_commands_, replies_, execution_, forwarder_,
                 [this](const CommandTask& task) { return is_overloaded(task); }),
      dispatcher_(peer_states, router, election_, placement_, lanes_, peer_commands_, replies_,
                  scheduler_, forwarder_, replica_reads_),
      blocked_clients_(replicas, leaves, runner_, max_pending),
      hand_over_(replicas, election_, placement_, key_locks_, acknowledgements_) {}

// ---- Requests of clients ------------------------------------------------------------------------

std::optional<ClientGet> CommandExecutor::start(Step& step, ClientCommand command) {
  notice_pause(step);
  if (command.is_trial) {
    execution_.try_in_empty(step, command);
    return std::nullopt;
  }
  CommandTask task(std::move(command));
  if (is_overloaded(task)) {
    replies_.answer(step, task, unavailable(kTooMany));
    return std::nullopt;
  }
  note_layout(task);
  return dispatcher_.submit_from_client(step, std::move(task));
}

void CommandExecutor::start(Step& step, ClientControl control) {
  notice_pause(step);
  if (auto* publication = std::get_if<Publication>(&control.what)) {
    const std::size_t nodes =
        publish_to_peers(step, peer_states_, router_, control.partition, std::move(*publication));
    answer_control(step, control.id, RedisReply::of(static_cast<std::int64_t>(nodes)));
  } else if (const auto* find = std::get_if<ClientControl::FindPrimary>(&control.what)) {
    const auto primary = placement_.primary_for(step, control.partition, find->database, true);
    answer_control(step, control.id,
                   RedisReply::of(primary.has_value() ? peer_states_.ring.node_id(*primary) : ""));
  } else if (std::holds_alternative<ClientControl::HandOver>(control.what)) {
    hand_over_.request(std::move(control));
  } else {
    blocked_clients_.await(step, control);
  }
}

void CommandExecutor::on_query_reply(Step& step, ClientReadReply reply) {
  notice_pause(step);
  dispatcher_.on_query_reply(step, std::move(reply));
}

// A connection applies backpressure while this node is busy, so its commands need not be rejected.
bool CommandExecutor::is_overloaded(const CommandTask& task) const {
  return pending() >= max_pending_ && task.connection == 0 && !task.is_paced;
}

void CommandExecutor::note_layout(const CommandTask& task) {
  if (!task.is_single_partition() && uses_transactional_keys(task))
    balancer_.note_sharded(task.partition);
}

// ---- Messages of other nodes --------------------------------------------------------------------

std::optional<ClientGet> CommandExecutor::on_request(Step& step, NodeIndex from,
                                                     Partition partition, CommandRequest request) {
  const auto arrival = router_.accept(step.now, from, request);
  if (!arrival.has_value()) return std::nullopt;
  notice_pause(step);
  if (request.piece.has_value()) {
    if (auto reply = pieces_.add(step.now.mono, from, request); reply.has_value()) {
      send_command_reply(step, from, partition, {request.request, *std::move(reply)});
      return std::nullopt;
    }
  }
  CommandTask task({.id = request.request,
                    .partition = partition,
                    .database = std::move(request.database),
                    .args = std::move(request.args),
                    .deadline = arrival->deadline,
                    .level = request.level,
                    .after = std::move(request.after),
                    .layout = request.layout,
                    .grant = std::move(request.grant),
                    .may_be_stale = !request.needs_primary,
                    .durability = request.durability,
                    .is_patient = request.is_patient,
                    .payer = request.payer},
                   from);
  task.follows = request.follows;
  task.is_passed_on = request.is_passed_on;
  if (task.writes && arrival->is_stale) {
    replies_.answer(step, task, unavailable("the node stalled"));
    return std::nullopt;
  }
  note_layout(task);
  return dispatcher_.submit_from_peer(step, std::move(task));
}

void CommandExecutor::on_reply(Step& step, NodeIndex from, CommandReply reply) {
  notice_pause(step);
  const std::uint64_t request = reply.request;
  const CommandTask* const sent = router_.on_reply<CommandForwarder>(step.now, from, request);
  if (sent != nullptr) {
    if (forwarder_.on_reply(step, from, *sent, std::move(reply))) dispatcher_.advance_lanes(step);
  } else if (replica_reads_.is_clock_request(request)) {
    if (replica_reads_.on_clock(step, from, std::move(reply))) serve_reads(step);
  } else if (election_.on_reply(step, from, request)) {
    resume(step, false);
  }
}

void CommandExecutor::on_progress_query(Step& step, NodeIndex from, Partition partition,
                                        const ProgressQuery& query) {
  if (router_.is_repeat(from, query.request)) return;
  notice_pause(step);
  replies_.on_progress_query(step, from, partition, query);
}

void CommandExecutor::on_election(Step& step, NodeIndex from, Partition partition,
                                  const ElectionMessage& message) {
  if (router_.is_repeat(from, message.request)) return;
  notice_pause(step);
  if (const auto* claim = std::get_if<election::Claim>(&message.body)) {
    // Two primaries whose announcements were lost meet in this way.
    if (election_.is_here(partition))
      election_.on_message(step, from, partition, {message.request, election::Check{}}, {});
    epochs_.on_claim(step, from, partition, *claim);
    return acknowledgements_.review(step);
  }
  if (const auto* promise = std::get_if<election::Promise>(&message.body)) {
    epochs_.on_promise(step, from, partition, *promise, message.has);
    return acknowledgements_.on_confirmed(step, from, partition, message.has, promise->is_durable);
  }
  const bool takes_writes = placement_.may_write_here(step, partition);
  if (const auto* offer = std::get_if<election::Offer>(&message.body)) {
    if (takes_writes) balancer_.on_offer(step, from, partition, *offer);
    return;
  }
  const bool is_finishing =
      key_locks_.is_writing_parts(partition) || epochs_.is_finishing(step.now.mono, partition);
  const auto* acceptance = std::get_if<election::Acceptance>(&message.body);
  if (acceptance == nullptr)
    election_.on_message(step, from, partition, message, {takes_writes, is_finishing});
  else if (!balancer_.on_acceptance(step, from, partition, *acceptance, message.has, is_finishing))
    return;
  lanes_.mark_all_ready();
  resume(step, false);
}

void CommandExecutor::on_acknowledged(Step& step, NodeIndex from, Partition partition,
                                      const Ack& ack) {
  epochs_.on_acknowledged(step.now.mono, from, partition, ack);
  acknowledgements_.on_confirmed(step, from, partition, ack.dots, ack.durable);
}

// ---- Changes of the cluster and of this node ----------------------------------------------------

void CommandExecutor::on_peer_up(Step& step, NodeIndex peer) {
  notice_pause(step);
  election_.on_peer_up(step, peer);
  epochs_.on_peer_up(step, peer);
  lanes_.mark_all_ready();
  resume(step, false);
}

void CommandExecutor::on_peer_down(Step& step, NodeIndex peer) {
  notice_pause(step);
  election_.on_peer_down(step, peer);
  replace_relay(step, peer_states_, router_, peer);
  replica_reads_.on_peer_down(peer);
  scheduler_.reject_deferred(
      step, peer, absl::StrCat("the connection to ", peer_states_.ring.node_id(peer), " broke"));
  epochs_.on_peer_down();
  acknowledgements_.review(step);
  acknowledgements_.shorten_unreachable(step.now.mono);
  lanes_.mark_all_ready();
  resume(step, false);
}

void CommandExecutor::on_new_ring(Step& step) {
  notice_pause(step);
  election_.on_new_ring(step);
  placement_.forget_removed_pins();
  epochs_.on_new_ring(step.now.mono);
  acknowledgements_.review(step);
  lanes_.mark_all_ready();
  resume(step, false);
}

void CommandExecutor::set_low_disk(std::string why, Instant full_until) {
  runner_.set_low_disk(std::move(why));
  promises_.set_disk_full_until(full_until);
  size_limiter_.set_disk_full_until(full_until);
}

// While some replica has space and takes writes, following it would use up the whole reserve.
bool CommandExecutor::needs_repair(Partition partition) const {
  return epochs_.is_opening(partition) || (scheduler_.awaits_writes(partition) &&
                                           !election_.replica_with_space(partition).has_value());
}

void CommandExecutor::notice_pause(Step& step) {
  const Instant resumed_at = router_.resumed_at(step.now.mono);
  if (std::exchange(resumed_at_, resumed_at) == resumed_at) return;
  election_.ask_again(step);
  scheduler_.reject_deferred(step, {}, "the node stalled");
}

// ---- Turns --------------------------------------------------------------------------------------

void CommandExecutor::resume(Step& step, bool is_new_turn) {
  scheduler_.resume(step, is_new_turn);
  dispatcher_.advance_lanes(step);
}

void CommandExecutor::serve_reads(Step& step) {
  if (replica_reads_.size() == 0) return;
  if (replica_reads_.has_clocks()) notice_pause(step);
  if (replica_reads_.serve_ready(step)) dispatcher_.advance_lanes(step);
}

void CommandExecutor::expire(Step& step) {
  const Instant now = step.now.mono;
  notice_pause(step);
  election_.note_disk_space(step, runner_.is_low_on_disk());
  runner_.begin_turn();
  election_.tick(step);
  balancer_.tick(step);
  serve_reads(step);
  if (size_limiter_.has_limits()) size_limiter_.enforce_limits(step);
  resume(step, true);
  if (hand_over_.resign_when_ready(step)) resume(step, false);
  while (replica_reads_.has_open_groups()) {
    replica_reads_.ask_for_clocks(step);
    dispatcher_.advance_lanes(step);
  }
  lanes_.sweep(now);
  pieces_.expire(now);
  blocked_clients_.expire(step);
  release_published(step, router_);
  report_missed(step, router_);
  acknowledgements_.expire(step);
  epochs_.tick(step);
  hand_over_.answer_when_done(step);
  size_limiter_.end_turn(step);
  pacing_.end_turn(now);
}

Instant CommandExecutor::next_deadline() const {
  return std::min({blocked_clients_.next_deadline(), election_.next_deadline(),
                   lanes_.next_deadline(), acknowledgements_.next_deadline(),
                   scheduler_.next_deadline(), size_limiter_.next_deadline(),
                   router_.last_published().next_report(), replica_reads_.next_deadline(),
                   hand_over_.next_deadline(), epochs_.next_deadline()});
}

std::size_t CommandExecutor::pending() const {
  return lanes_.waiting() + forwarder_.size() + replica_reads_.size() + scheduler_.size() +
         acknowledgements_.size();
}

// ---- Primaries ----------------------------------------------------------------------------------

std::optional<NodeIndex> CommandExecutor::find_primary(Step& step, Partition partition,
                                                       std::optional<NodeIndex> sender) {
  notice_pause(step);
  if (!sender.has_value()) return placement_.primary_for(step, partition, "", true);
  return election_.of(step, partition, placement_.may_write_here(step, partition), sender);
}

bool CommandExecutor::is_settled_primary(Step& step, Partition partition, NodeIndex asker) {
  const auto sender = asker == peer_states_.self ? std::nullopt : std::optional(asker);
  return find_primary(step, partition, sender) == peer_states_.self &&
         !election_.must_wait(partition, sender);
}

// ---- Keyspace events ----------------------------------------------------------------------------

void CommandExecutor::publish_expired(Step& step,
                                      const std::vector<KeyspaceEvents::Expired>& keys) {
  for (const KeyspaceEvents::Expired& key : keys) {
    if (!key.is_own && !(election_.is_here(key.partition) && election_.is_first(key.partition)))
      continue;
    runner_.add_expired_event(key.expiry);
    publish(step, peer_states_, router_, key.partition, runner_.take_published());
  }
}

}  // namespace kv
