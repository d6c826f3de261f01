#include "node/redis/executor/executor.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/messages/message.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/traits.h"
#include "node/redis/key/leaves.h"

namespace kv {
namespace {

// A rollback names its keys if they fit into so many anti-entropy pages, and otherwise fetches all.
constexpr std::size_t kKeyPagesOfRollback = 4;

}  // namespace

std::unique_ptr<RedisLayer> RedisLayer::make(const Shard& shard) {
  return std::make_unique<CommandExecutor>(shard);
}

std::string RedisLayer::merge_strings(std::string latest, const std::vector<Version>& concurrent) {
  return redis::merged_string(std::move(latest), concurrent);
}

CommandExecutor::CommandExecutor(const Shard& shard)
    : host_(shard.host),
      peer_states_(shard.peer_states),
      keyspace_events_(shard.keyspace_events),
      router_(shard.router),
      max_pending_(shard.max_pending),
      primaries_(peer_states_, shard.replicas, router_, *this, shard.options.database_partitions,
                 kKeyPagesOfRollback * shard.page_bytes, Rng(shard.seed ^ 3)),
      pubsub_(peer_states_, router_),
      debts_(shard.options.cpu_clock),
      runner_(peer_states_, shard.replicas, shard.hlc, keyspace_events_.leaves, Rng(shard.seed),
              debts_.limited(shard.options.run_script), shard.options.orders,
              shard.options.wants_key_events),
      pacing_(shard.options.are_replies_full),
      placement_(peer_states_, shard.replicas, primaries_.election()),
      replies_(peer_states_, lanes_, peer_commands_),
      acknowledgements_(peer_states_, shard.replicas, primaries_.election(), primaries_.epochs(),
                        replies_),
      size_limiter_(peer_states_, shard.replicas, keyspace_events_.leaves, router_, pubsub_,
                    primaries_.election(), placement_, key_locks_, runner_),
      execution_(peer_states_, shard.replicas, pubsub_, debts_, runner_, key_locks_, size_limiter_,
                 lanes_, peer_commands_, replies_, acknowledgements_, pacing_),
      replica_reads_(peer_states_, shard.replicas, router_, primaries_.election(), placement_,
                     lanes_, pacing_, execution_),
      forwarder_(peer_states_, shard.replicas, router_, primaries_.election(), placement_, lanes_,
                 peer_commands_, replies_),
      scheduler_(peer_states_, shard.replicas, primaries_.election(), primaries_.epochs(),
                 primaries_.timelines(), placement_, key_locks_, size_limiter_, lanes_, pacing_,
                 peer_commands_, replies_, execution_, forwarder_,
                 [this](const CommandTask& task) { return is_overloaded(task); }),
      dispatcher_(peer_states_, router_, primaries_.election(), placement_, lanes_, peer_commands_,
                  replies_, scheduler_, forwarder_, replica_reads_),
      blocked_clients_(shard.replicas, keyspace_events_.leaves, runner_, max_pending_),
      hand_over_(shard.replicas, primaries_.election(), placement_, key_locks_, acknowledgements_),
      strict_commands_(peer_states_, debts_, Rng(shard.seed ^ 2), shard.options.run_script,
                       shard.options.wants_key_events, size_limiter_, pubsub_) {}

// ---- Requests of clients ------------------------------------------------------------------------

void CommandExecutor::start(Step& step, ClientCommand command) {
  notice_pause(step);
  if (command.is_trial) return execution_.try_in_empty(step, command);
  CommandTask task(std::move(command));
  if (is_overloaded(task)) return replies_.answer(step, task, unavailable(kTooMany));
  note_layout(task);
  start_query(step, dispatcher_.submit_from_client(step, std::move(task)));
}

void CommandExecutor::start(Step& step, ClientControl control) {
  notice_pause(step);
  if (auto* publication = std::get_if<Publication>(&control.what)) {
    const std::size_t nodes =
        pubsub_.publish_to_peers(step, control.partition, std::move(*publication));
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

void CommandExecutor::start_query(Step& step, std::optional<ClientGet> query) {
  if (query.has_value()) host_.start_query(step, *std::move(query));
}

void CommandExecutor::pass_query_replies(Step& step) {
  std::vector<ClientReply>& replies = step.effects.replies;
  while (dispatcher_.has_queries() && replies_seen_ < replies.size()) {
    auto* const read = std::get_if<ClientReadReply>(&replies[replies_seen_]);
    if (read == nullptr || !dispatcher_.is_queried(read->id)) {
      ++replies_seen_;
      continue;
    }
    ClientReadReply known = std::move(*read);
    replies.erase(replies.begin() + static_cast<std::ptrdiff_t>(replies_seen_));
    notice_pause(step);
    dispatcher_.on_query_reply(step, std::move(known));
  }
}

// A connection applies backpressure while this node is busy, so its commands need not be rejected.
bool CommandExecutor::is_overloaded(const CommandTask& task) const {
  return pending() >= max_pending_ && task.connection == 0 && !task.is_paced;
}

void CommandExecutor::note_layout(const CommandTask& task) {
  if (!task.is_single_partition() && uses_transactional_keys(task))
    primaries_.note_sharded(task.partition);
}

// ---- Messages of other nodes --------------------------------------------------------------------

bool CommandExecutor::handle(Step& step, NodeIndex from, Message& message) {
  const Partition partition = message.partition;
  if (auto* command = std::get_if<CommandRequest>(&message.body))
    on_request(step, from, partition, std::move(*command));
  else if (auto* reply = std::get_if<CommandReply>(&message.body))
    on_reply(step, from, std::move(*reply));
  else if (auto* progress = std::get_if<ProgressQuery>(&message.body))
    on_progress_query(step, from, partition, *progress);
  else if (auto* election = std::get_if<ElectionMessage>(&message.body))
    on_election(step, from, partition, *election);
  else if (auto* status = std::get_if<TimelineStatus>(&message.body))
    primaries_.on_status(from, partition, std::move(*status), message.version);
  else if (auto* published = std::get_if<Published>(&message.body); published == nullptr)
    return false;
  else if (!size_limiter_.on_use_report(step, published->publication))
    pubsub_.on_published(step, from, partition, std::move(*published));
  return true;
}

void CommandExecutor::on_request(Step& step, NodeIndex from, Partition partition,
                                 CommandRequest request) {
  const auto arrival = router_.accept(step.now, from, request);
  if (!arrival.has_value()) return;
  notice_pause(step);
  if (request.piece.has_value()) {
    if (auto reply = pieces_.add(step.now.mono, from, request); reply.has_value()) {
      send_command_reply(step, from, partition, {request.request, *std::move(reply)});
      return;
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
    return;
  }
  note_layout(task);
  start_query(step, dispatcher_.submit_from_peer(step, std::move(task)));
}

void CommandExecutor::on_reply(Step& step, NodeIndex from, CommandReply reply) {
  notice_pause(step);
  const std::uint64_t request = reply.request;
  const CommandTask* const sent = router_.on_reply<CommandForwarder>(step.now, from, request);
  if (sent != nullptr) {
    if (forwarder_.on_reply(step, from, *sent, std::move(reply))) dispatcher_.advance_lanes(step);
  } else if (replica_reads_.is_clock_request(request)) {
    if (replica_reads_.on_clock(step, from, std::move(reply))) serve_reads(step);
  } else if (primaries_.election().on_reply(step, from, request)) {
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
  const bool may_have_moved = primaries_.on_message(step, from, partition, message,
                                                    placement_.may_write_here(step, partition));
  // A claim may have deposed this primary, and a promise says which writes its sender has.
  if (std::holds_alternative<election::Claim>(message.body)) acknowledgements_.review(step);
  if (const auto* promise = std::get_if<election::Promise>(&message.body))
    acknowledgements_.on_confirmed(step, from, partition, message.has, promise->is_durable);
  if (!may_have_moved) return;
  lanes_.mark_all_ready();
  resume(step, false);
}

void CommandExecutor::on_acknowledged(Step& step, NodeIndex from, Partition partition,
                                      const Ack& ack) {
  primaries_.on_acknowledged(step.now.mono, from, partition, ack);
  acknowledgements_.on_confirmed(step, from, partition, ack.dots, ack.durable);
}

// ---- Changes of the cluster and of this node ----------------------------------------------------

void CommandExecutor::on_peer_up(Step& step, NodeIndex peer) {
  notice_pause(step);
  primaries_.on_peer_up(step, peer);
  lanes_.mark_all_ready();
  resume(step, false);
  pubsub_.on_peer_up(step, peer);
}

void CommandExecutor::on_peer_down(Step& step, NodeIndex peer) {
  notice_pause(step);
  primaries_.on_peer_down(step, peer);
  pubsub_.on_peer_down(step, peer);
  replica_reads_.on_peer_down(peer);
  scheduler_.reject_deferred(
      step, peer, absl::StrCat("the connection to ", peer_states_.ring.node_id(peer), " broke"));
  acknowledgements_.review(step);
  acknowledgements_.shorten_unreachable(step.now.mono);
  lanes_.mark_all_ready();
  resume(step, false);
}

void CommandExecutor::on_new_ring(Step& step) {
  notice_pause(step);
  primaries_.on_new_ring(step);
  placement_.forget_removed_pins();
  acknowledgements_.review(step);
  lanes_.mark_all_ready();
  resume(step, false);
}

void CommandExecutor::set_low_disk(std::string why, Instant full_until) {
  primaries_.set_disk(!why.empty(), full_until);
  runner_.set_low_disk(std::move(why));
  size_limiter_.set_disk_full_until(full_until);
}

// While some replica has space and takes writes, following it would use up the whole reserve.
bool CommandExecutor::needs_repair(Partition partition) const {
  return primaries_.epochs().is_opening(partition) ||
         (scheduler_.awaits_writes(partition) &&
          !primaries_.election().replica_with_space(partition).has_value());
}

void CommandExecutor::notice_pause(Step& step) {
  const Instant resumed_at = router_.resumed_at(step.now.mono);
  if (std::exchange(resumed_at_, resumed_at) == resumed_at) return;
  primaries_.on_resumed(step);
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

void CommandExecutor::note_unfenced(Step& step) {
  for (const Partition partition : step.outbox.unfenced)
    primaries_.timelines().note_command(partition, false);
  step.outbox.unfenced.clear();
}

void CommandExecutor::finish_step(Step& step) {
  pass_query_replies(step);
  serve_reads(step);
  note_unfenced(step);
}

void CommandExecutor::end_turn(Step& step) {
  const Instant now = step.now.mono;
  pass_query_replies(step);
  notice_pause(step);
  runner_.begin_turn();
  primaries_.elect(step);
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
  pubsub_.tick(step);
  acknowledgements_.expire(step);
  primaries_.claim_epochs(step);
  hand_over_.answer_when_done(step);
  size_limiter_.end_turn(step);
  pacing_.end_turn(now);
  primaries_.fail_over(step);
  note_unfenced(step);
}

bool CommandExecutor::flush(Step& step) {
  KV_CHECK(step.outbox.unfenced.empty(),
           "unfenced writes are noted before the timelines are stored");
  replies_seen_ = 0;
  return primaries_.flush(step);
}

Instant CommandExecutor::next_wake() const {
  return std::min({blocked_clients_.next_deadline(), primaries_.next_wake(), lanes_.next_deadline(),
                   acknowledgements_.next_deadline(), scheduler_.next_deadline(),
                   size_limiter_.next_deadline(), pubsub_.next_wake(),
                   replica_reads_.next_deadline(), hand_over_.next_deadline()});
}

RedisStatus CommandExecutor::status() const {
  return {pending(), primaries_.election().count_here(),
          primaries_.timelines().rolled_back_writes(), size_limiter_.status()};
}

std::size_t CommandExecutor::pending() const {
  return lanes_.waiting() + forwarder_.size() + replica_reads_.size() + scheduler_.size() +
         acknowledgements_.size();
}

// ---- Primaries ----------------------------------------------------------------------------------

std::optional<NodeIndex> CommandExecutor::find_primary(Step& step, Partition partition) {
  notice_pause(step);
  return placement_.primary_for(step, partition, "", true);
}

bool CommandExecutor::is_settled_primary(Step& step, Partition partition, NodeIndex asker) {
  Election& election = primaries_.election();
  if (asker == peer_states_.self)
    return find_primary(step, partition) == asker && !election.must_wait(partition);
  notice_pause(step);
  const bool can_be_here = placement_.may_write_here(step, partition);
  return election.of(step, partition, can_be_here, asker) == peer_states_.self &&
         !election.must_wait(partition, asker);
}

// ---- Keyspace events ----------------------------------------------------------------------------

void CommandExecutor::before_maintenance() {
  keyspace_events_.wants_expired =
      runner_.wants_key_events() != redis::key_events::Wanted::kNothing;
}

// The node that set the TTL publishes the expiry or, if it has gone, one primary of the whole cluster.
void CommandExecutor::after_maintenance(Step& step) {
  const Election& election = primaries_.election();
  for (const KeyspaceEvents::Expired& key : std::exchange(keyspace_events_.expired, {})) {
    if (!key.is_own && !(election.is_here(key.partition) && election.is_first(key.partition)))
      continue;
    runner_.add_expired_event(key.expiry);
    pubsub_.publish(step, key.partition, runner_.take_published());
  }
}

}  // namespace kv
