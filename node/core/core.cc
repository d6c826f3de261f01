#include "node/core/core.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <limits>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/coordinator/publish.h"
#include "node/redis/key/leaves.h"
#include "node/redis/streams/stream.h"
#include "node/storage/database.h"
#include "node/storage/keys.h"
#include "node/strict/majority_time.h"

namespace kv {
namespace {

// Upkeep goes on for as long as something is to be forgotten, in turns between the steps. A turn
// looks at several times as many entries as the steps before it have changed, so that it keeps pace
// with them and takes about as long; at least, and at most, at so many.
constexpr std::size_t kUpkeepPerChange = 3;
constexpr std::size_t kLeastUpkeep = 2000;
constexpr std::size_t kMostUpkeep = 8000;
constexpr std::size_t kShorterForClients = 12;
constexpr std::int64_t kUpkeepPauseUs = 1000;
constexpr std::uint64_t kManyServed = 50;  // between two upkeeps: what can wait does so

// So long after damage was found here, another replica that has found some, too, has told of it.
constexpr std::int64_t kDamageToldMs = 500;

// A version of the topology that waits for partitions to be erased is tried again so soon. While
// the disk fails, that goes on.
constexpr std::int64_t kErasedUs = 5'000;

// What a damaged replica still takes notice of: what others have, and what they ask for.
bool helps_others(const Message& message) {
  return std::holds_alternative<Ack>(message.body) || std::holds_alternative<Probe>(message.body) ||
         std::holds_alternative<Statement>(message.body) ||
         std::holds_alternative<SyncRequest>(message.body);
}

// Of a replica that a removed node still has on its disk. Watchers tell by the actors whether commits may have been lost.
void renew_stored_actor(Partition partition, std::string_view record, Rng& rng,
                        storage::WriteBatch& batch) {
  auto state = storage::decode_replica(record);
  if (!state.ok()) return;
  Replica replica(partition, *std::move(state), {});
  replica.renew_actor(rng);
  replica.flush(batch);
}

bool is_for_clients(const Event& event) {
  if (const auto* of_peer = std::get_if<FromPeer>(&event))
    return !is_anti_entropy(of_peer->message) &&
           !std::holds_alternative<Ack>(of_peer->message.body);
  return std::holds_alternative<ClientGet>(event) || std::holds_alternative<ClientWrite>(event) ||
         std::holds_alternative<ClientScan>(event) ||
         std::holds_alternative<ClientCommand>(event) ||
         std::holds_alternative<ClientControl>(event);
}

}  // namespace

Core::Core(const CoreOptions& options, const Ring& ring, NodeIndex self, storage::Engine& engine,
           Rng rng)
    : options_(options),
      ring_(ring),
      engine_(engine),
      rng_(rng),
      hlc_(options.max_clock_skew_ms),
      neighbours_(ring_, self, options.max_clock_skew_ms),
      residents_(options.resident_bytes),
      router_(neighbours_, rng_.next(), options.max_remembered, options.process_pause_ms),
      writes_(neighbours_, replicas_, hlc_, router_, options.max_pending, options.requests),
      reads_(
          neighbours_, replicas_, options.max_pending, options.spare_read_after_ms, rng_.next(),
          options.repair_bytes_per_s,
          {&engine, [this](Partition partition) { return commands_.is_writing_parts(partition); },
           [this](Step& step, Partition partition) {
             return commands_.find_primary(step, partition);
           },
           [this](Step& step, Partition partition, NodeIndex asker) {
             return commands_.is_settled_primary(step, partition, asker);
           }},
          redis::merged_string, ReadWindow(options.read_window_bytes, options.are_replies_full)),
      time_debts_(options.cpu_clock),
      commands_(neighbours_, replicas_, hlc_, news_.leaves, router_, time_debts_,
                options.max_pending, Rng(Rng(rng_).next()), options.run_script, options.orders,
                options.wants_key_events, options.are_replies_full),
      strict_commands_(neighbours_, time_debts_, Rng(Rng(rng_).next() ^ 2), options_.run_script,
                       options_.wants_key_events,
                       {std::bind_front(&CommandExecutor::is_strict_full, &commands_),
                        std::bind_front(&CommandExecutor::note_rejected, &commands_)}),
      strict_(neighbours_, replicas_, router_, strict_commands_, Rng(Rng(rng_).next() ^ 2),
              options.max_pending, options.requests.window_ms),
      scrub_(options.scrub, neighbours_, replicas_, Rng(rng_).next()) {}

absl::Status Core::recover(bool keep_actors, bool is_same_disk) {
  KV_CHECK(!replication_.has_value(), "recovered once");
  neighbours_.put_aside = options_.put_aside;
  // What the last process committed may still be in memory only, and is about to be called durable.
  const absl::Status synced = engine_.sync();
  if (!synced.ok()) return synced;
  storage::WriteBatch renewed;
  bool is_empty = true;
  for (std::uint32_t p = options_.shard; p < ring_.all_partitions(); p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    // A node that was given up as lost is still named where its partitions have not arrived
    // elsewhere.
    const bool holds =
        ring_.is_member(neighbours_.self) && ring_.is_holder(partition, neighbours_.self);
    if (!holds && ring_.version() == 1) continue;
    auto bytes = engine_.get(storage::Family::kMeta, storage::replica_key(partition));
    if (!bytes.ok()) return bytes.status();
    is_empty &= !bytes->has_value();
    if (!holds) {  // it has left, and the process died before that was on the disk
      if (bytes->has_value() && ring_.is_member(neighbours_.self))
        released_.insert(partition);
      else if (bytes->has_value() && !keep_actors)
        renew_stored_actor(partition, **bytes, rng_, renewed);
      continue;
    }
    storage::ReplicaState state;
    if (bytes->has_value()) {
      auto decoded = storage::decode_replica(**bytes);
      if (!decoded.ok())
        return absl::DataLossError(
            absl::StrCat("partition ", p, ": replica record: ", decoded.status().message()));
      state = *std::move(decoded);
    }
    const bool is_new = state.actor.id == 0;
    const bool was_whole = !is_new && !state.rebuilding;
    const std::vector<NodeIndex> others = others_holding(partition);
    // The others may hold what it should have: the cluster grew, or this disk is a new one.
    bool may_lack_writes = is_new && !others.empty();
    // An earlier state of the disk may be of a time when other partitions were held here.
    may_lack_writes |= !is_same_disk && !has_first_members(ring_.topology()) && !others.empty();
    if (KV_PLANTED(kNewReplicaServes)) may_lack_writes = false;
    state.rebuilding |= may_lack_writes;
    Replica replica(partition, std::move(state), others, &news_, &residents_);
    replica.use_format(format(), ring_.format());
    if (!options_.put_aside.empty() && !was_whole) replica.note_lost_data();
    bool lost = !is_new && !keep_actors;
    if (KV_PLANTED(kActorKeptAfterLoss)) lost = false;
    if (lost) KV_MARK(kFreshActorAfterLoss);
    if (is_new || lost) replica.renew_actor(rng_);
    if (is_new || !is_same_disk) forget_votes(replica);
    replica.flush(renewed);
    replicas_.emplace(partition, std::move(replica));
  }
  replication_.emplace(options_.replication, ring_, neighbours_.self, replicas_, Rng(rng_.next()));
  Effects none;
  Step before_all{{}, {storage::View(engine_, none.batch), none.batch, {}}, none};
  replication_->follow(before_all, std::vector<bool>(ring_.nodes().size()));
  if (options_.shard == 0 && options_.votes) {
    membership_.emplace(neighbours_, options_.configured, options_.format,
                        Rng(Rng(rng_).next() ^ 1));
    const absl::Status recovered =
        membership_->recover(engine_, is_empty || !is_same_disk, renewed);
    if (!recovered.ok()) return recovered;
  }
  if (renewed.empty()) return absl::OkStatus();
  const absl::Status committed = engine_.commit(renewed);
  return committed.ok() ? engine_.sync() : committed;
}

Step Core::step_at(Now now) {
  const bool begins = std::exchange(is_flushed_, false);
  if (begins) effects_.clear();
  if (begins) replies_seen_ = 0;
  Step step{now, {storage::View(engine_, effects_.batch), effects_.batch, now.wall}, effects_};
  if (begins && next_ring_ != nullptr) show_next(step);
  return step;
}

void Core::step(Event&& event, Now now) {
  KV_CHECK(replication_.has_value(), "recover() comes before the first step");
  Step step = step_at(now);
  served_ += is_for_clients(event) ? 1U : 0U;
  if (!is_ahead(event)) std::visit([&](auto& e) { handle(step, e); }, event);
  pass_queries_on(step);
  commands_.serve_reads(step);
  push_writes(step);
  exchange_wanted(step);
  sync_wanted_ |= step.outbox.wants_sync;
  if (news_.leaves.has_woken()) commands_.wake(step);
}

void Core::handle(Step& step, ClientWrite& write) {
  if (storage::is_strict(write.key)) return strict_.start(step, std::move(write));
  writes_.start(step, std::move(write));
}

// What one replica holds of a strict key may still lose, and would break what sessions promise.
void Core::handle(Step& step, ClientGet& get) {
  if (storage::is_strict(get.key) && (get.level != Level::kOne || get.session.has_value()))
    return strict_.start(step, std::move(get));
  reads_.start(step, std::move(get));
}

void Core::handle(Step& step, ClientCommand& command) {
  command.level = neighbours_.effective(command.level);
  if (command.is_strict) return strict_.start(step, std::move(command));
  start_query(step, commands_.start(step, std::move(command)));
}

void Core::start_query(Step& step, std::optional<ClientGet> query) {
  if (query.has_value()) reads_.start(step, *std::move(query));
}

// The answers to reads that commands have asked for are not for clients.
void Core::pass_queries_on(Step& step) {
  std::vector<ClientReply>& replies = step.effects.replies;
  while (commands_.has_queries() && replies_seen_ < replies.size()) {
    auto* const read = std::get_if<ClientReadReply>(&replies[replies_seen_]);
    if (read == nullptr || !commands_.is_queried(read->id)) {
      ++replies_seen_;
      continue;
    }
    ClientReadReply known = std::move(*read);
    replies.erase(replies.begin() + static_cast<std::ptrdiff_t>(replies_seen_));
    commands_.on_query_reply(step, std::move(known));
  }
}

void Core::forget_votes(Replica& replica) const {
  if (options_.recalls && replica.partition() != ring_.catalog()) replica.set_forgot(true);
}

void Core::exchange_wanted(Step& step) {
  for (auto& [partition, repair] : std::exchange(step.outbox.repairs, {}))
    if (const Message own{partition, std::move(repair)}; has_space_for(own, step.now.mono))
      on_repair(step, partition, std::get<Repair>(own.body));
  for (const auto& [partition, node] : std::exchange(step.outbox.exchanges, {}))
    replication_->exchange(step, node, partition);
}

void Core::on_repair(Step& step, Partition partition, const Repair& repair) {
  const auto it = replicas_.find(partition);
  if (it == replicas_.end() || it->second.is_damaged()) return;
  hlc_.observe(step.now.wall, repair.version.hlc);
  guard_actor(step, it->second, Clock{repair.version.dot});
  const absl::Status status = replication_->on_repair(step, it->second, repair);
  if (!status.ok()) step.effects.warnings.push_back(absl::StrCat("repair: ", status.ToString()));
}

void Core::push_writes(Step& step) {
  replication_->push(step, std::exchange(step.outbox.pushes, {}));
  for (Envelope& envelope : std::exchange(step.outbox.messages, {}))
    step.effects.messages.push_back(std::move(envelope));
}

void Core::handle(Step& step, FromPeer& event) {
  if (is_topology_message(step, event) || is_early(event)) return;
  if (held_.hold(event.from, event.message, step.now.mono)) return;
  if (!held_.empty() && is_push(event.message))
    handle_held(step, event.from, event.message.partition);
  take(step, event.from, event.message);
}

void Core::handle_held(Step& step, NodeIndex from, std::optional<Partition> partition) {
  for (Message& message : held_.take(from, partition)) take(step, from, message);
}

// What is left out comes again by anti-entropy, or with the next round of votes.
bool Core::has_space_for(const Message& message, Instant now) {
  if (!is_low_on_disk_) return true;
  const auto* delta = std::get_if<Delta>(&message.body);
  const bool is_repair = std::holds_alternative<SyncPage>(message.body) ||
                         std::holds_alternative<Repair>(message.body);
  if (now < full_until_) {
    if (const auto* ask = std::get_if<StrictPrepare>(&message.body)) return ask->ballot == Hlc{};
    return delta == nullptr && !is_repair && !std::holds_alternative<StrictAccept>(message.body) &&
           !std::holds_alternative<RecoveryReply>(message.body) &&
           !std::holds_alternative<Retraction>(message.body);
  }
  // The catalog is small, and a right that was taken away has to count here too.
  if (message.partition == ring_.catalog()) return true;
  return delta == nullptr ? !is_repair : is_part_of_removal(*delta);
}

// Two kinds of removal write a small value: the delete of a large key writes its end, and XTRIM and
// XDEL rewrite the stream's summary. The summary that XADD writes directly follows the new entry.
bool Core::is_part_of_removal(const Delta& delta) {
  if (!is_value(delta.version) || storage::is_end(delta.key)) return true;
  if (delta.key.front() != static_cast<char>(PolicyKind::kRedis)) return false;
  const std::string_view key = storage::collection_prefix(delta.key);
  const Dot dot = delta.version.dot;
  if (delta.key.starts_with(storage::ordered_prefix(key, storage::kStreamEntries)))
    after_skipped_entry_ = {dot.actor, dot.counter + 1};
  return delta.key.starts_with(redis::summary_prefix(key)) && dot != after_skipped_entry_;
}

void Core::take(Step& step, NodeIndex from, Message& message) {
  const auto* const group = std::get_if<Group>(&message.body);
  if (group != nullptr && group->to_pass_on)
    replication_->pass_on(step, from, message.partition, *group);
  // On a disk that is nearly full, each write is taken or left out by itself.
  if (group != nullptr && is_low_on_disk_) {
    for (Delta& delta : deltas_in(*group)) {
      Message single{message.partition, std::move(delta), message.version};
      take(step, from, single);
    }
    return;
  }
  if (!has_space_for(message, step.now.mono)) return;
  if (!is_push(message) && handle_for_coordinator(step, from, message)) return;
  const auto it = replicas_.find(message.partition);
  // It talks about a partition that is not ours to share, or not any more.
  if (it == replicas_.end() || !it->second.peers().contains(from)) return;
  if (it->second.is_damaged() && !helps_others(message)) return;
  const absl::Status status = handle_for_replica(step, from, it->second, message);
  if (!status.ok())
    step.effects.warnings.push_back(absl::StrCat("message of a peer: ", status.ToString()));
  if (it->second.take_corrected())
    for (const auto& [peer, clock] : it->second.peers())
      replication_->exchange(step, peer, it->first);
}

bool Core::handle_for_coordinator(Step& step, NodeIndex from, Message& message) {
  const Partition partition = message.partition;
  if (auto* read = std::get_if<ReadRequest>(&message.body))
    reads_.on_read_request(step, from, partition, *read);
  else if (auto* answer = std::get_if<ReadReply>(&message.body))
    reads_.on_read_reply(step, from, partition, std::move(*answer), message.version);
  else if (auto* scan = std::get_if<ScanChunkRequest>(&message.body))
    reads_.on_scan_request(step, from, partition, *scan);
  else if (auto* chunk = std::get_if<ScanChunkReply>(&message.body))
    reads_.on_scan_reply(step, from, partition, std::move(*chunk));
  else if (auto* forward = std::get_if<ForwardRequest>(&message.body))
    writes_.on_forward_request(step, from, partition, std::move(*forward));
  else if (auto* forwarded = std::get_if<ForwardReply>(&message.body))
    writes_.on_forward_reply(step, from, *forwarded);
  else if (auto* query = std::get_if<WriteQuery>(&message.body))
    writes_.on_write_query(step, from, partition, *query);
  else if (auto* known = std::get_if<WriteAnswer>(&message.body))
    writes_.on_write_answer(step, from, *known);
  else if (auto* repair = std::get_if<Repair>(&message.body))
    on_repair(step, partition, *repair);
  else if (auto* command = std::get_if<CommandRequest>(&message.body))
    start_query(step, commands_.on_request(step, from, partition, std::move(*command)));
  else if (auto* answered = std::get_if<CommandReply>(&message.body))
    commands_.on_reply(step, from, std::move(*answered));
  else if (auto* progress = std::get_if<ProgressQuery>(&message.body))
    commands_.on_progress_query(step, from, partition, *progress);
  else if (auto* election = std::get_if<ElectionMessage>(&message.body))
    commands_.on_election(step, from, partition, *election);
  else if (auto* published = std::get_if<Published>(&message.body); published == nullptr)
    return strict_.handle(step, from, message);
  else if (!commands_.on_uses(step, published->publication))
    on_published(step, neighbours_, router_, from, partition, std::move(*published));
  return true;
}

absl::Status Core::handle_for_replica(Step& step, NodeIndex from, Replica& replica,
                                      Message& message) {
  if (const auto* group = std::get_if<Group>(&message.body))
    return replication_->on_group(step, from, replica, *group, hlc_);
  if (auto* delta = std::get_if<Delta>(&message.body)) {
    hlc_.observe(step.now.wall, delta->version.hlc);
    return replication_->on_delta(step, from, replica, *delta);
  }
  if (auto* ack = std::get_if<Ack>(&message.body)) {
    replica.note_acknowledged(from, ack->dots, ack->durable);
    replication_->on_acknowledged(step, from, replica, ack->dots,
                                  !ack->is_repeated && !ack->durable);
    writes_.on_acknowledged(step, from, replica.partition(), *ack);
    commands_.on_confirmed(step, from, replica.partition(), ack->dots, ack->durable);
    return absl::OkStatus();
  }
  if (const auto* retraction = std::get_if<Retraction>(&message.body))
    return replica.retract_conflicts(step.tx, *retraction);
  if (auto* probe = std::get_if<Probe>(&message.body)) {
    replica.note_knows_provisional_ends(from, probe->knows_provisional_ends);
    replication_->on_probe(step, from, replica, *probe, message.version);
    const bool is_equal = probe->applied == replica.clock().digest();
    confirm_known(step, from, replica, is_equal ? replica.clock() : Clock{});
    return absl::OkStatus();
  }
  if (auto* statement = std::get_if<Statement>(&message.body)) {
    guard_actor(step, replica, statement->applied);
    replication_->on_statement(step, from, replica, *statement, message.version);
    confirm_known(step, from, replica, statement->applied);
    return absl::OkStatus();
  }
  if (auto* request = std::get_if<SyncRequest>(&message.body)) {
    guard_actor(step, replica, request->applied);
    const absl::Status status =
        replication_->on_sync_request(step, from, replica, *request, message.version);
    confirm_known(step, from, replica, request->applied);
    return status;
  }
  if (auto* asked = std::get_if<ScrubRequest>(&message.body))
    return scrub_.on_request(step, from, replica, *asked);
  if (auto* told = std::get_if<ScrubReply>(&message.body))
    return scrub_.on_reply(step, from, replica, std::move(*told));
  auto* page = std::get_if<SyncPage>(&message.body);
  KV_CHECK(page != nullptr, "every kind of message is handled");
  guard_actor(step, replica, page->applied);
  if (page->more || page->full || page->is_part) commands_.on_page(replica.partition());
  const absl::Status status =
      replication_->on_sync_page(step, from, replica, *page, message.version);
  confirm_known(step, from, replica, page->applied);
  return status;
}

// Exchanges confirm writes, too: the delta of a write, or the acknowledgement, may have been lost.
void Core::confirm_known(Step& step, NodeIndex peer, const Replica& replica, const Clock& stated) {
  const PeerClock& known = replica.peers().at(peer);
  [[maybe_unused]] const std::size_t before = writes_.pending();
  writes_.on_exchanged(step, peer, replica, stated);
  commands_.on_confirmed(step, peer, replica.partition(), known.applied);
  commands_.on_confirmed(step, peer, replica.partition(), known.durable, true);
  if (writes_.pending() < before) KV_MARK(kWriteConfirmedByExchange);
}

void Core::guard_actor(Step& step, Replica& replica, const Clock& claims) {
  if (KV_PLANTED(kActorNotGuarded)) return;
  if (!replica.is_behind_itself(claims)) return;
  KV_MARK(kActorGuarded);
  step.effects.warnings.push_back(
      absl::StrCat("partition ", replica.partition().value,
                   ": a peer holds writes of this node that are not on its disk; "
                   "the data directory has gone back in time. Taking a new actor"));
  replica.renew_actor(rng_);
  forget_votes(replica);
}

void Core::handle(Step& step, PeerUp& event) {
  neighbours_.up[event.peer.value] = true;
  replication_->on_peer_up(step, event.peer);
  commands_.on_peer_up(step, event.peer);
  strict_.on_peer_up(event.peer);
  name_last_published(step, neighbours_, router_, event.peer);
  if (membership_.has_value()) membership_->on_peer_up(step, event.peer);
}

void Core::handle(Step& step, PeerDown& event) {
  KV_CHECK(event.peer != neighbours_.self, "a node is always connected to itself");
  handle_held(step, event.peer);
  neighbours_.up[event.peer.value] = false;
  neighbours_.clocks.lose(event.peer, step.now);
  neighbours_.acquit_if_too_few();
  std::erase_if(early_, [&](const FromPeer& early) { return early.from == event.peer; });
  replication_->on_peer_down(event.peer);
  router_.on_peer_down(step, event.peer);
  writes_.on_peer_down(step, event.peer);
  reads_.on_peer_down(step, event.peer);
  commands_.on_peer_down(step, event.peer);
  strict_.on_peer_down(step, event.peer);
}

void Core::handle(Step& step, WallHeard& event) {
  neighbours_.clocks.hear(event.peer, event.wall, step.now);
  tell_clock(step);
}

// It may be set, and go wrong, while nobody is heard.
void Core::tell_clock(Step& step) {
  const bool off = neighbours_.clocks.is_off(step.now);
  if (std::exchange(told_off_, off) == off || options_.shard != 0) return;
  step.effects.warnings.push_back(
      off ? absl::StrCat(neighbours_.clock_off(step.now),
                         ": it orders no writes until its clock is set")
          : "the wall clock agrees with the majority's again: writes are ordered here again");
}

void Core::handle(Step& step, Synced&) {
  KV_CHECK(sync_under_way_, "a sync that ends had begun");
  sync_under_way_ = false;
  const FlatMap<Partition, Clock> clocks = std::exchange(syncing_, {});
  for (const auto& [partition, clock] : clocks) replicas_.at(partition).note_durable(clock);
  replication_->on_durable(step, clocks);
  confirm_here(step, clocks);
  strict_.on_synced();
  if (membership_.has_value()) membership_->on_synced(step);
}

void Core::confirm_here(Step& step, const FlatMap<Partition, Clock>& clocks) {
  for (const auto& [partition, clock] : clocks) {
    writes_.on_confirmed(step, neighbours_.self, partition, clock, true);
    commands_.on_confirmed(step, neighbours_.self, partition, clock, true);
  }
}

Effects& Core::flush(Now now) {
  Step step = step_at(now);
  for (const NodeIndex from : held_.late(now.mono)) handle_held(step, from);
  router_.expire(step);
  writes_.expire(step);
  reads_.expire(step);
  pass_queries_on(step);
  commands_.expire(step);
  exchange_wanted(step);
  if (next_tick_ <= now.mono) replication_->tick(step);
  scrub_.tick(step);
  replication_->flush(step);
  push_writes(step);
  const bool maintained = maintain(step);
  strict_.flush(step);
  tell_damage(step);
  const bool erases = !released_.empty();
  if (maintained) discard_damaged(step);  // last, for it erases what others may have read
  erase_released(step);                   // likewise
  if (maintained) report_moves(step);
  if (membership_.has_value()) {
    if (maintained || membership_->next_wake() <= now.mono) membership_->tick(step);
    membership_->flush(step);
  }
  for (const Partition partition : news_.changed)
    if (replicas_.at(partition).flush(effects_.batch)) unsynced_.insert(partition);
  news_.changed.clear();
  news_.logged = 0;
  decide_sync(step);
  next_tick_ = replication_->next_wake();
  effects_.wake_at =
      std::min({router_.next_deadline(), writes_.next_deadline(), reads_.next_deadline(),
                commands_.next_deadline(), next_tick_, held_.next_deadline(), scrub_.next_wake(),
                strict_.next_wake(), sync_under_way_ ? kNever : next_sync_, next_maintenance_,
                to_keep_up_.empty() ? kNever : next_keep_up_});
  if (membership_.has_value())
    effects_.wake_at = std::min(effects_.wake_at, membership_->next_wake());
  if (next_ring_ != nullptr)
    effects_.wake_at = std::min(effects_.wake_at, after_us(now.mono, erases ? kErasedUs : 1));
  for (Envelope& envelope : effects_.messages) envelope.message.version = ring_.version();
  replication_->on_flushed();
  is_flushed_ = true;
  return effects_;
}

// One sync at a time: what is committed while it runs waits for the next, which all of them share.
void Core::decide_sync(Step& step) {
  sync_wanted_ |= step.outbox.wants_sync;
  const bool votes =
      strict_.awaits_sync() || (membership_.has_value() && membership_->awaits_sync());
  if (unsynced_.empty() && !votes) {
    sync_wanted_ &= sync_under_way_;  // nothing new: whoever waits, waits for the sync under way
    next_sync_ = kNever;
    return;
  }
  sync_wanted_ |= votes;
  if (KV_PLANTED(kDebtNeverSynced) && !sync_wanted_) return;
  if (sync_wanted_ && sync_under_way_) KV_MARK(kSyncShared);
  if (next_sync_ == kNever) next_sync_ = after_ms(step.now.mono, options_.sync_interval_ms);
  if (sync_under_way_ || (!sync_wanted_ && next_sync_ > step.now.mono)) return;
  for (const Partition partition : unsynced_) syncing_[partition] = replicas_.at(partition).clock();
  unsynced_.clear();
  sync_wanted_ = false;
  next_sync_ = kNever;
  sync_under_way_ = true;
  if (membership_.has_value()) membership_->on_sync_begun();
  strict_.on_sync_begun();
  step.effects.sync = true;
}

std::uint64_t Core::max_log_entries(Partition partition) const {
  const std::uint64_t shares = options_.of_databases.contains(partition) ? ring_.partitions() : 1;
  return shares * options_.max_log_entries;
}

std::size_t Core::keep_up(Step& step, Replica& replica, std::size_t limit) {
  std::size_t most = 0;
  const auto note = [&](const absl::Status& status, std::size_t entries = 0) {
    most = std::max(most, entries);
    if (!status.ok())
      step.effects.warnings.push_back(absl::StrCat("garbage collection: ", status.ToString()));
  };
  // A flushed database takes many turns in a row, and each command would wait for one.
  const auto delete_ended = [&]() -> absl::StatusOr<std::size_t> {
    const std::size_t share = served_ > 0 ? limit / kShorterForClients + 1 : limit;
    const auto done = replica.delete_ended(step.tx, hlc_, share);
    return done.ok() && *done >= share ? limit : done;
  };
  const WallMs in_use_since = commands_.oldest_time(replica.partition(), step.now.wall);
  std::optional<WallMs> agreed;
  if (const auto time = strict::majority_time(neighbours_, replica.partition(), step.now))
    agreed = time->earliest;
  std::optional<Replica::Grace> grace;
  if (options_.expiry_grace_ms > 0 && agreed.has_value())
    grace = {WallMs{agreed->ms - options_.expiry_grace_ms},
             Quorum(ring_, replica.partition(), Level::kQuorum), neighbours_.self};
  // A node that the partition is leaving, or only coming to, makes no deletes of its own. A move may
  // end or be aborted without waiting for them, and they would be erased with the partition.
  const bool may_write = ring_.is_replica(replica.partition(), neighbours_.self);
  const absl::StatusOr<std::size_t> nothing(0);
  for (const absl::StatusOr<std::size_t>& done :
       {replica.prune_log(step.tx, step.now.wall, limit),
        replica.cut_log(step.tx, neighbours_.up, max_log_entries(replica.partition()), limit),
        strict_.can_expire_more() ? replica.drop_due(step.tx, step.now.wall, limit, agreed)
                                  : nothing,
        is_skewed(step.now) || !may_write
            ? nothing
            : replica.delete_expired(step.tx, hlc_, in_use_since, limit, grace),
        may_write ? delete_ended() : nothing,
        may_write ? replica.delete_orphans(step.tx, hlc_, limit) : nothing,
        replica.drop_requests(step.tx, step.now.wall, options_.requests, limit)})
    note(done.status(), done.ok() ? *done : 0);
  std::vector<Replication::Push> deletes;
  for (Delta& delta : replica.take_deletes())
    deletes.emplace_back(replica.partition(), std::move(delta));
  replication_->push(step, deletes);
  // Once all replicas have equal clocks, stripping writes a delete for each context that is left.
  const auto differs = [&](const auto& peer) { return peer.second.applied != replica.clock(); };
  if (may_write || std::any_of(replica.peers().begin(), replica.peers().end(), differs))
    note(replica.strip_contexts(step.tx, hlc_, limit));
  note(replica.trim_conflicts(step.tx, limit));
  return most;
}

void Core::keep_up(Step& step) {
  if (to_keep_up_.empty() || next_keep_up_ > step.now.mono) return;
  news_.wants_expired = commands_.has_listeners();
  std::size_t left = std::clamp(kUpkeepPerChange * (step.tx.batch.changes().size() + news_.logged),
                                kLeastUpkeep, kMostUpkeep);
  while (left > 0 && !to_keep_up_.empty()) {
    auto next = to_keep_up_.upper_bound(kept_up_);
    if (next == to_keep_up_.end()) next = to_keep_up_.begin();
    kept_up_ = *next;
    const auto it = replicas_.find(kept_up_);
    const bool is_here = it != replicas_.end() && !it->second.is_damaged();
    const std::size_t done = is_here ? keep_up(step, it->second, left) : 0;
    if (done < left) to_keep_up_.erase(next);
    left -= std::min(left, done);
  }
  commands_.tell_expired(step, std::exchange(news_.expired, {}));
  strict_.expire(step, std::exchange(news_.to_expire, {}));
  next_keep_up_ = after_us(step.now.mono, kUpkeepPauseUs);
}

// What need not be done at every step: forgets what nobody needs any more, and notes who lacks
// something.
bool Core::maintain(Step& step) {
  if (next_maintenance_ == kNever)
    next_maintenance_ = after_ms(step.now.mono, options_.maintenance_interval_ms);
  const bool is_time = next_maintenance_ <= step.now.mono;
  if (is_time && step.now.mono >= full_until_)
    for (const auto& [partition, replica] : replicas_) to_keep_up_.insert(partition);
  keep_up(step);
  if (!is_time) return false;
  replication_->set_busy(std::exchange(served_, 0) >= kManyServed);
  replication_->maintain(step);
  note_debts(step.now.mono);
  strict_.maintain(step.now.mono);
  tell_clock(step);
  next_maintenance_ = after_ms(step.now.mono, options_.maintenance_interval_ms);
  if (KV_PLANTED(kSpins)) next_maintenance_ = step.now.mono;
  return true;
}

void Core::note_debts(Instant now) {
  std::erase_if(debts_, [&](const auto& entry) {
    const auto& [peer, debt] = entry;
    return std::all_of(debt.clocks.begin(), debt.clocks.end(), [&, peer = peer](const auto& owed) {
      const auto here = replicas_.find(owed.first);
      if (here == replicas_.end() || !here->second.peers().contains(peer)) return true;
      return here->second.peers().at(peer).applied.covers(owed.second);
    });
  });
  for (const auto& [partition, replica] : replicas_) {
    for (const auto& [peer, clock] : replica.peers()) {
      if (clock.applied.covers(replica.clock())) continue;
      Debt& debt = debts_.try_emplace(peer, Debt{now, {}}).first->second;
      if (debt.since == now) debt.clocks.emplace_back(partition, replica.clock());
    }
  }
}

void Core::tell_damage(Step& step) {
  if (!std::exchange(news_.damaged, false)) return;
  for (const auto& [partition, replica] : replicas_) {
    if (!replica.is_damaged() || !damaged_since_.try_emplace(partition, step.now.mono).second)
      continue;
    KV_MARK(kDamageFound);
    step.effects.warnings.push_back(absl::StrCat(
        "DAMAGE: partition ", partition.value, ": ", replica.damage(), ". It is not served here ",
        replica.peers().empty()
            ? "any more. There is no other replica, so what is there is kept: restore a backup"
            : "until it has been rebuilt from other replicas, which waits for one that has all "
              "that is left here"));
    replication_->announce(step, partition);
  }
}

bool Core::may_discard(Step& step, const Replica& replica) const {
  const Instant told = after_ms(damaged_since_.at(replica.partition()), kDamageToldMs);
  for (const auto& [peer, known] : replica.peers()) {
    if (KV_PLANTED(kDiscardsOnlyCopy)) return true;
    if (!neighbours_.is_up(peer) || !known.sound_at.has_value() || *known.sound_at < told) continue;
    if (replica.is_backed_by(step.tx.view, peer)) return true;
  }
  KV_MARK(kDamagedKept);
  return false;
}

// Everything that the group has changed of them was changed before the damage was found, in an
// earlier group.
void Core::discard_damaged(Step& step) {
  std::vector<Partition> backed;
  for (const auto& [partition, since] : damaged_since_)
    if (since < step.now.mono && may_discard(step, replicas_.at(partition)))
      backed.push_back(partition);
  for (const Partition partition : backed) {
    replicas_.at(partition).start_anew(step.effects.batch, rng_);
    forget_votes(replicas_.at(partition));
    syncing_.erase(partition);
    damaged_since_.erase(partition);
    ++discarded_;
    replication_->start_over(partition);
    step.effects.warnings.push_back(
        absl::StrCat("partition ", partition.value,
                     ": corrupt; discarded, and rebuilt from other replicas under a new actor"));
  }
}

std::vector<HeldClock> Core::held_clocks() const {
  std::vector<HeldClock> held;
  for (const auto& [partition, replica] : replicas_) held.push_back({partition, replica.clock()});
  return held;
}

bool Core::is_backed(const HeldClock& held, Level level) const {
  const auto here = replicas_.find(held.partition);
  if (here == replicas_.end()) return true;  // others have it by now
  const auto has_it = [&](NodeIndex node) {
    const auto peer = here->second.peers().find(node);
    return peer != here->second.peers().end() && neighbours_.is_up(node) && peer->second.is_fit &&
           peer->second.applied.covers(held.clock);
  };
  return neighbours_.quorum(held.partition, level).would_suffice(has_it);
}

std::vector<ReplicaClocks> Core::clocks() const {
  // What a damaged one has processed cannot all be read any more: it equals none, and no other
  // damaged one either.
  const std::uint64_t unlike_others = Clock{
      {Actor{std::numeric_limits<std::uint64_t>::max()},
       neighbours_.self.value + 1ULL}}.digest();
  std::vector<ReplicaClocks> all;
  for (const auto& [partition, replica] : replicas_)
    if (replica.is_damaged())
      all.push_back({partition, unlike_others, unlike_others});
    else
      all.push_back({partition, replica.clock().digest(), replica.durable().digest()});
  return all;
}

std::optional<HeldDot> Core::find(Dot dot) const {
  for (const auto& [partition, replica] : replicas_)
    if (!replica.is_damaged() && replica.clock().contains(dot))
      return HeldDot{partition, replica.durable().contains(dot)};
  return std::nullopt;
}

absl::StatusOr<Object> Core::object(Partition partition, const std::string& key) const {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end()) return absl::NotFoundError("the key has left this node");
  const storage::WriteBatch none;
  return here->second.read(storage::View(engine_, none), key);
}

Held Core::held() const {
  return {writes_.pending(),
          reads_.pending(),
          strict_.pending_for_clients(),
          router_.remembered(),
          replication_->max_window_bytes(),
          replication_->max_exchanges()};
}

absl::StatusOr<std::vector<NotedConflict>> Core::conflicts() const {
  const storage::WriteBatch none;
  std::vector<NotedConflict> all;
  for (const auto& [partition, replica] : replicas_) {
    auto found = read_conflicts(storage::View(engine_, none), partition);
    if (!found.ok()) return found.status();
    std::move(found->begin(), found->end(), std::back_inserter(all));
  }
  return all;
}

RegionStatus Core::region_status(std::size_t region, Instant now) const {
  constexpr double kLeastWritesPerS = 0.01;
  RegionStatus status;
  for (const auto& [partition, replica] : replicas_) {
    bool is_held = false;
    bool is_owed = true;  // a full transfer, to each of its replicas
    for (const auto& [peer, known] : replica.peers()) {
      if (ring_.region_of(peer) != ring_.regions()[region]) continue;
      is_held = true;
      is_owed &= replica.owes_transfer(peer);
    }
    if (!is_held) continue;
    RegionStatus here{replication_->lag_ms(replica, region, now)};
    const std::uint64_t most = max_log_entries(partition);
    const auto room = static_cast<double>(most - std::min(most, replica.logged().count()));
    if (is_owed)
      here.full_transfer_in_ms = 0;
    else if (const double rate = replication_->writes_per_s(partition); rate >= kLeastWritesPerS)
      here.full_transfer_in_ms = static_cast<std::int64_t>(std::min(room / rate * 1000, 1e15));
    status.join(here);
  }
  return status;
}

CoreStatus Core::status(Now now) const {
  CoreStatus status;
  status.peers.resize(ring_.nodes().size());
  for (const auto& [partition, replica] : replicas_) {
    if (partition != ring_.catalog()) {
      ++status.partitions;
      status.strict_waiting += replica.may_vote() ? 0U : 1U;
      status.keys += replica.live_keys();
    }
    status.markers += replica.markers();
    status.replicas_unfit += replica.is_fit() ? 0U : 1U;
    status.replicas_filling += replica.is_fit() || replica.is_damaged() ? 0U : 1U;
    status.dot_log_entries += replica.logged().count();
    status.max_dot_log_entries += options_.max_log_entries;
    for (const auto& [peer, clock] : replica.peers()) {
      status.peers[peer.value].debt_dots += replica.debt(peer).count();
      status.peers[peer.value].transfers_owed += replica.owes_transfer(peer) ? 1U : 0U;
    }
  }
  for (std::size_t i = 0; i < status.peers.size(); ++i) status.peers[i].up = neighbours_.up[i];
  for (const auto& [peer, debt] : debts_)
    status.peers[peer.value].debt_age_ms = elapsed_us(debt.since, now.mono) / 1000;
  for (std::size_t i = 0; ring_.has_regions() && i < ring_.regions().size(); ++i)
    if (ring_.regions()[i] != ring_.region_of(neighbours_.self))
      status.regions[ring_.regions()[i]] = region_status(i, now.mono);
  status.replicas_discarded = discarded_;
  status.key_cache_bytes = residents_.bytes();
  status.max_key_cache_bytes = options_.resident_bytes;
  if (membership_.has_value() && ring_.is_member(neighbours_.self) && !remembers_votes())
    status.membership_waiting = 1;
  status.redis_homes = commands_.primaries();
  status.databases = commands_.sizes();
  status.reads = reads_.counters();
  status.scrub = scrub_.counters();
  status.strict = strict_.counters();
  status.pending_requests = pending();
  status.skewed = neighbours_.clocks.is_off(now);
  status.clock_skew_ms = neighbours_.clocks.skew_ms(now);
  status.anti_entropy = replication_->counters();
  return status;
}

}  // namespace kv
