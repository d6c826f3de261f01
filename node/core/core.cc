#include "node/core/core.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/coordinator/transferred_write.h"
#include "node/core/maintenance_tasks.h"
#include "node/core/topology/partition_moves.h"
#include "node/replication/push_receiver.h"
#include "node/replication/push_sender.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// With this many events of clients in one maintenance interval, replication defers what can wait.
constexpr std::uint64_t kBusyClientEvents = 50;

// How soon a topology is tried again after it had to wait for partitions to be erased. The attempts
// repeat for as long as the disk fails.
constexpr std::int64_t kErasedUs = 5'000;

bool is_for_clients(const Event& event) {
  if (const auto* of_peer = std::get_if<FromPeer>(&event))
    return !is_anti_entropy(of_peer->message) &&
           !std::holds_alternative<Ack>(of_peer->message.body) &&
           !std::holds_alternative<Receipt>(of_peer->message.body);
  return std::holds_alternative<ClientGet>(event) || std::holds_alternative<ClientWrite>(event) ||
         std::holds_alternative<ClientScan>(event) ||
         std::holds_alternative<ClientCommand>(event) ||
         std::holds_alternative<ClientControl>(event);
}

// Precedes a write that may be a retry of one that a running full transfer has brought.
void prepare_retry(Step& step, Replicas& replicas, const Replication& replication,
                   Partition partition, const KeyWrite& write) {
  if (!write.request.has_value()) return;
  const Transfers transfers = replication.transfers(partition);
  if (transfers.empty()) return;
  if (const auto here = replicas.find(partition); here != replicas.end())
    process_transferred_write(step, here->second, write, transfers);
}

// Anti-entropy decides by itself which of these pages a low disk takes.
bool is_atomic_repair(const Message& message, const Replicas& replicas) {
  const auto here = replicas.find(message.partition);
  return std::holds_alternative<SyncPage>(message.body) && here != replicas.end() &&
         here->second.transactional().are_present();
}

bool is_about_topology(const Message& message) {
  return std::holds_alternative<VoteRequest>(message.body) ||
         std::holds_alternative<VoteReply>(message.body) ||
         std::holds_alternative<TopologyNews>(message.body) ||
         std::holds_alternative<MoveReport>(message.body) ||
         std::holds_alternative<FormatReport>(message.body);
}

}  // namespace

Core::Core(const CoreOptions& options, const Ring& ring, NodeIndex self, storage::Engine& engine,
           Rng rng)
    : options_(options),
      ring_(ring),
      engine_(engine),
      rng_(rng),
      hlc_(options.max_clock_skew_ms),
      peer_states_(ring_, self, options.max_clock_skew_ms),
      local_(options_, ring_, self, engine, rng_),
      replicas_(local_.replicas()),
      router_(peer_states_, rng_.next(), options.max_remembered, options.process_pause_ms),
      writes_(peer_states_, replicas_, hlc_, router_, options.max_pending, options.requests),
      reads_(peer_states_, replicas_, options.max_pending, options.spare_read_after_ms, rng_.next(),
             options.repair_bytes_per_s,
             {&engine, [this](Partition partition) { return redis_->is_writing_parts(partition); },
              [this](Step& step, Partition partition) {
                return redis_->find_primary(step, partition);
              },
              [this](Step& step, Partition partition, NodeIndex asker) {
                return redis_->is_settled_primary(step, partition, asker);
              }},
             RedisLayer::merge_strings,
             ReadWindow(options.read_window_bytes, options.are_replies_full)),
      redis_(RedisLayer::make({*this, options_, peer_states_, replicas_, local_.keyspace_events(),
                               hlc_, router_, options.max_pending, options.replication.page.bytes,
                               Rng(rng_).next()})),
      strict_(peer_states_, replicas_, router_, redis_->strict_commands(),
              Rng(Rng(rng_).next() ^ 2), options.max_pending, options.requests),
      scrub_(options.scrub, peer_states_, replicas_, Rng(rng_).next()),
      maintenance_(replicas_),
      journal_(options_, replicas_),
      syncs_(options.sync_interval_ms),
      quarantine_(peer_states_, replicas_),
      skew_log_(peer_states_),
      fence_(ring_, replicas_),
      disk_filter_(ring_, *redis_) {}

Core::~Core() = default;

absl::Status Core::recover(bool keep_actors, bool is_same_disk) {
  KV_CHECK(!replication_.has_value(), "recovered once");
  peer_states_.put_aside = options_.put_aside;
  // What the last process committed may still be in memory only, and is about to be called durable.
  const absl::Status synced = engine_.sync();
  if (!synced.ok()) return synced;
  storage::WriteBatch renewed;
  storage::StoredJournal journal;
  if (const absl::Status read = journal.read(engine_); !read.ok()) return read;
  const absl::StatusOr<bool> has_records = local_.load(journal, keep_actors, is_same_disk, renewed);
  if (!has_records.ok()) return has_records.status();
  journal_.recover(journal.rows(), engine_.position());
  const absl::Status loaded = redis_->recover(engine_, is_same_disk, renewed);
  if (!loaded.ok()) return loaded;
  const auto transfers_of = [this](Partition partition) {
    return replication_->transfers(partition);
  };
  sender_ =
      std::make_unique<PushSender>(options_.replication, peer_states_, replicas_, transfers_of);
  receiver_ = std::make_unique<PushReceiver>(options_.replication, peer_states_, replicas_, hlc_,
                                             transfers_of);
  replication_.emplace(options_.replication, peer_states_, replicas_, engine_, *sender_, *receiver_,
                       Rng(rng_.next()));
  reads_.compare_states_unless(
      [transfers_of](Partition partition) { return !transfers_of(partition).empty(); });
  inbox_.emplace(ReplicaInbox::Components{local_, hlc_, writes_, *redis_, *sender_, *receiver_,
                                          *replication_, scrub_, disk_filter_});
  add_maintenance_tasks(maintenance_, options_, peer_states_, hlc_, *redis_, strict_);
  Effects none;
  Step before_all{{}, {storage::View(engine_, none.batch), none.batch, {}}, none};
  follow_replicas(before_all);
  if (options_.shard == 0 && options_.votes) {
    membership_.emplace(peer_states_, options_.configured, options_.format,
                        Rng(Rng(rng_).next() ^ 1));
    const absl::Status recovered =
        membership_->recover(engine_, !*has_records || !is_same_disk, renewed);
    if (!recovered.ok()) return recovered;
  }
  if (renewed.empty()) return absl::OkStatus();
  const absl::Status committed = engine_.commit(renewed);
  return committed.ok() ? engine_.sync() : committed;
}

Step Core::step_at(Now machine) {
  const auto [time, doubt] = peer_states_.clocks.verdict().correct(machine);
  // Redis commands start TTLs at Step::now, and end them earlier by their keyspace's uncertainty.
  const Now now{time.mono, doubt.latest(time.wall), time.machine};
  local_.follow_clock(doubt);
  const bool begins = std::exchange(is_flushed_, false);
  if (begins) effects_.clear();
  Step step{now,
            {storage::View(engine_, effects_.batch), effects_.batch, time.wall, doubt, WallMs{}},
            effects_};
  if (begins && next_ring_ != nullptr) adopt_next_ring(step);
  return step;
}

void Core::step(Event&& event, Now now) {
  KV_CHECK(replication_.has_value(), "recover() comes before the first step");
  Step step = step_at(now);
  client_events_ += is_for_clients(event) ? 1U : 0U;
  if (!fence_.hold_request(event)) std::visit([&](auto& e) { handle(step, e); }, event);
  finish_step(step);
}

// ---- One handler for each kind of event ----

void Core::handle(Step& step, ClientWrite& write) {
  if (storage::is_strict(write.key)) return strict_.start(step, std::move(write));
  if (!write.is_first_attempt)
    prepare_retry(step, replicas_, *replication_, write.partition, write);
  writes_.start(step, std::move(write));
}

// One replica's version of a strict key may still lose its vote, so a session must not read it.
void Core::handle(Step& step, ClientGet& get) {
  if (storage::is_strict(get.key) && (get.level != Level::kOne || get.session.has_value()))
    return strict_.start(step, std::move(get));
  reads_.start(step, std::move(get));
}

void Core::handle(Step& step, ClientScan& scan) { reads_.start(step, std::move(scan)); }

void Core::handle(Step& step, ClientCommand& command) {
  command.level = peer_states_.effective(command.level);
  if (command.is_strict) return strict_.start(step, std::move(command));
  redis_->start(step, std::move(command));
}

void Core::handle(Step& step, ClientControl& control) { redis_->start(step, std::move(control)); }

void Core::handle(Step& step, ClientChange& change) {
  if (membership_.has_value()) membership_->start(step, std::move(change));
}

void Core::handle(Step& step, FromPeer& event) {
  if (event.message.version != ring_.version() && event.from != peer_states_.self)
    fence_.exchange_versions(step, event);
  if (is_about_topology(event.message)) {
    if (membership_.has_value()) membership_->handle(step, event.from, event.message);
    return;
  }
  if (fence_.hold_message(event)) return;
  if (held_writes_.hold(event.from, event.message, step.now.mono)) return;
  if (!held_writes_.empty() && is_push(event.message))
    deliver_held(step, event.from, event.message.partition);
  deliver(step, event.from, event.message);
}

void Core::handle(Step& step, PeerUp& event) {
  peer_states_.up[event.peer.value] = true;
  sender_->on_peer_up(event.peer);
  replication_->on_peer_up(step, event.peer);
  redis_->on_peer_up(step, event.peer);
  strict_.on_peer_up(event.peer);
  if (membership_.has_value()) membership_->on_peer_up(step, event.peer);
}

void Core::handle(Step& step, PeerDown& event) {
  KV_CHECK(event.peer != peer_states_.self, "a node is always connected to itself");
  deliver_held(step, event.peer);
  peer_states_.up[event.peer.value] = false;
  peer_states_.clocks.lose(event.peer, step.now);
  peer_states_.follow_members(step.now);
  fence_.on_peer_down(event.peer);
  sender_->on_peer_down(event.peer);
  redis_->on_connection_lost(event.peer);
  receiver_->on_peer_down(event.peer);
  replication_->on_peer_down(event.peer);
  router_.on_peer_down(step, event.peer);
  writes_.on_peer_down(step, event.peer);
  reads_.on_peer_down(step, event.peer);
  redis_->on_peer_down(step, event.peer);
  strict_.on_peer_down(step, event.peer);
}

void Core::handle(Step& step, WallHeard& event) {
  peer_states_.clocks.hear(event.peer, event.wall, step.now, event.correction_ms);
  if (options_.shard == 0) skew_log_.update(step);
}

void Core::handle(Step&, DiskSpaceChanged& event) {
  disk_filter_.update(!event.low_disk.empty(), event.full_until);
  receiver_->set_low_disk(disk_filter_.is_low());
  local_.set_low_disk(disk_filter_.is_low());
  replication_->set_space({disk_filter_.is_low(), event.full_until, [this](Partition each) {
                             return redis_->needs_repair(each) ||
                                    replicas_.at(each).transactional().rollback().has_value();
                           }});
  redis_->set_low_disk(event.low_disk, event.full_until);
  strict_.set_low_disk(event.low_disk, event.full_until);
  writes_.set_low_disk(std::move(event.low_disk));
}

void Core::handle(Step&, NewTopology& event) {
  if (next_ring_ == nullptr || next_ring_->version() < event.ring->version())
    next_ring_ = std::move(event.ring);
}

void Core::handle(Step& step, TopologyHeard& event) {
  if (membership_.has_value()) membership_->hear(step, event.document);
}

void Core::handle(Step&, NewSizeLimits& event) { redis_->set_size_limits(event.limits); }

void Core::handle(Step& step, Synced&) {
  const FlatMap<Partition, Clock> clocks = syncs_.finish();
  for (const auto& [partition, clock] : clocks) replicas_.at(partition).note_durable(clock);
  receiver_->on_durable(step, clocks);
  for (const auto& [partition, clock] : clocks) {
    writes_.acknowledgements().on_confirmed(step, peer_states_.self, partition, clock, true);
    redis_->on_confirmed(step, peer_states_.self, partition, clock, true);
  }
  strict_.on_synced();
  redis_->on_synced(step);
  if (membership_.has_value()) membership_->on_synced(step);
}

// ---- Messages of peers ----

void Core::deliver(Step& step, NodeIndex from, Message& message) {
  if (const auto* group = std::get_if<Group>(&message.body); group != nullptr && group->to_pass_on)
    sender_->pass_on(step, from, message.partition, *group);
  if (!disk_filter_.accepts(message, step.now.mono) &&
      (disk_filter_.is_full(step.now.mono) || !is_atomic_repair(message, replicas_)))
    return;
  if (const auto* forward = std::get_if<ForwardRequest>(&message.body))
    prepare_retry(step, replicas_, *replication_, message.partition, forward->write);
  if (!is_push(message) && deliver_to_coordinator(step, from, message)) return;
  inbox_->deliver(step, from, message);
}

void Core::deliver_held(Step& step, NodeIndex from, std::optional<Partition> partition) {
  for (Message& message : held_writes_.take(from, partition)) deliver(step, from, message);
}

bool Core::deliver_to_coordinator(Step& step, NodeIndex from, Message& message) {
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
    inbox_->on_repair(step, partition, *repair);
  else
    return redis_->handle(step, from, message) || strict_.handle(step, from, message);
  return true;
}

// ---- Work that one component leaves to another ----

void Core::finish_step(Step& step) {
  redis_->finish_step(step);
  push_writes(step);
  start_repairs(step);
  if (step.outbox.wants_sync) syncs_.hurry();
  if (local_.keyspace_events().leaves.has_woken()) redis_->wake_blocked_clients(step);
}

void Core::start_query(Step& step, ClientGet query) { reads_.start(step, std::move(query)); }

void Core::restart_replication(Step& step, Partition partition) {
  receiver_->drop_waiting(partition);
  replication_->restart_repairs(step, partition);
}

void Core::push_writes(Step& step) {
  sender_->push(step, std::exchange(step.outbox.pushes, {}));
  for (Envelope& envelope : std::exchange(step.outbox.messages, {}))
    step.effects.messages.push_back(std::move(envelope));
}

void Core::start_repairs(Step& step) {
  for (auto& [partition, repair] : std::exchange(step.outbox.repairs, {}))
    if (const Message own{partition, std::move(repair)}; disk_filter_.accepts(own, step.now.mono))
      inbox_->on_repair(step, partition, std::get<Repair>(own.body));
  for (const auto& [partition, node] : std::exchange(step.outbox.exchanges, {}))
    replication_->exchange(step, node, partition);
}

// ---- The start and the end of a group ----

void Core::adopt_next_ring(Step& step) {
  const std::shared_ptr<const Ring> next = std::exchange(next_ring_, nullptr);
  if (next->version() <= ring_.version()) return;
  if (!prepare_for(step, *next)) {
    next_ring_ = next;  // The next group tries again.
    return;
  }
  const Ring before(ring_);
  ring_.take(*next);
  peer_states_.up.resize(ring_.nodes().size());
  peer_states_.follow_members(step.now);
  const LocalReplicas::Changes changes = local_.follow_ring(before, step.effects.batch);
  forget(changes.released);
  local_.set_clock_uncertainty(step.tx.doubt);
  for (const Partition partition : changes.created) syncs_.mark_unsynced(partition);
  follow_replicas(step);
  redis_->on_new_replicas(step);
  std::set<Partition> changed = changes.released;
  for (std::uint32_t p = options_.shard; p < ring_.all_partitions(); p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (p >= before.all_partitions() || before.replicas(partition) != ring_.replicas(partition))
      changed.insert(partition);
  }
  fetch_moving_partitions(step, ring_, replicas_, *replication_);
  writes_.on_new_ring(step, changed);
  reads_.on_new_ring(step, changed);
  redis_->on_new_ring(step);
  strict_.on_new_ring();
  if (membership_.has_value()) membership_->on_taken(step);
  for (FromPeer& event : fence_.take_messages()) handle(step, event);
  for (Event& event : fence_.take_requests())
    if (!fence_.hold_request(event)) std::visit([&](auto& e) { handle(step, e); }, event);
}

bool Core::prepare_for(Step& step, const Ring& next) {
  const std::set<Partition> released = local_.prepare_for(next);
  forget(released);
  const bool is_ready = !local_.has_leftovers();
  peer_states_.up[peer_states_.self.value] = is_ready;
  if (!released.empty()) {
    follow_replicas(step);
    writes_.on_new_ring(step, released);
  }
  return is_ready;
}

void Core::follow_replicas(Step& step) {
  sender_->follow(step.now.mono);
  receiver_->follow();
  replication_->follow(step, peer_states_.up);
}

void Core::forget(const std::set<Partition>& released) {
  for (const Partition partition : released) {
    syncs_.forget(partition);
    redis_->forget(partition);
    quarantine_.forget(partition);
    scrub_.forget(partition);
  }
}

Effects& Core::flush(Now now) {
  Step step = step_at(now);
  for (const NodeIndex from : held_writes_.late(now.mono)) deliver_held(step, from);
  // Waiting commands and installations change keys without an event.
  if (receiver_->resume(step) || local_.keyspace_events().leaves.has_woken()) finish_step(step);
  router_.expire(step);
  writes_.expire(step);
  reads_.expire(step);
  redis_->end_turn(step);
  push_writes(step);
  start_repairs(step);
  if (next_replication_tick_ <= now.mono) replication_->tick(step);
  scrub_.tick(step);
  replication_->flush(step);
  receiver_->flush(step);
  push_writes(step);
  const bool maintained = maintain(step);
  strict_.flush(step);
  if (std::exchange(local_.events().corrupt, false))
    for (const Partition partition : quarantine_.admit_corrupt(step))
      replication_->announce(step, partition);
  // Partitions are erased only now, because the components above may read them.
  const bool erases = local_.has_leftovers();
  if (maintained) discard_corrupt(step);
  if (erases) local_.erase_leftovers(effects_.batch);
  if (maintained) report_moves(step, peer_states_, replicas_);
  if (membership_.has_value()) {
    if (maintained || membership_->next_wake() <= now.mono) membership_->tick(step);
    membership_->flush(step);
  }
  sender_->flush(step);
  store_replicas(step, maintained);
  schedule_sync(step);
  next_replication_tick_ = replication_->next_wake();
  effects_.wake_at =
      std::min({router_.next_deadline(), writes_.next_deadline(), reads_.next_deadline(),
                redis_->next_wake(), next_replication_tick_, held_writes_.next_deadline(),
                receiver_->next_wake(now.mono), scrub_.next_wake(), strict_.next_wake(),
                syncs_.next_wake(), next_maintenance_, maintenance_.next_turn()});
  if (membership_.has_value())
    effects_.wake_at = std::min(effects_.wake_at, membership_->next_wake());
  if (next_ring_ != nullptr)
    effects_.wake_at = std::min(effects_.wake_at, after_us(now.mono, erases ? kErasedUs : 1));
  for (Envelope& envelope : effects_.messages) envelope.message.version = ring_.version();
  is_flushed_ = true;
  return effects_;
}

bool Core::maintain(Step& step) {
  if (next_maintenance_ == kNever)
    next_maintenance_ = after_ms(step.now.mono, options_.maintenance_interval_ms);
  const bool is_time = next_maintenance_ <= step.now.mono;
  if (is_time && !disk_filter_.is_full(step.now.mono)) maintenance_.schedule_all();
  if (maintenance_.next_turn() <= step.now.mono) {
    redis_->before_maintenance();
    const std::size_t changes = step.tx.batch.changes().size() + local_.events().logged;
    step.tx.confirmed = peer_states_.clocks.confirmed(step.now);
    if (KV_PLANTED(kErasedByOwnClock)) step.tx.confirmed = step.tx.wall = step.now.machine;
    maintenance_.run_turn(step, changes, client_events_ > 0);
    push_writes(step);
    redis_->after_maintenance(step);
    strict_.expire(step, std::exchange(local_.events().to_expire, {}));
  }
  if (!is_time) return false;
  const bool is_busy = std::exchange(client_events_, 0) >= kBusyClientEvents;
  replication_->set_busy(is_busy);
  scrub_.set_busy(is_busy);
  replication_->maintain(step);
  peer_debts_.update(replicas_, step.now.mono);
  strict_.maintain(step.now.mono);
  peer_states_.clocks.review(step.now);
  // The clock may be set while no heartbeat arrives.
  if (options_.shard == 0) skew_log_.update(step);
  next_maintenance_ = after_ms(step.now.mono, options_.maintenance_interval_ms);
  if (KV_PLANTED(kSpins)) next_maintenance_ = step.now.mono;
  return true;
}

void Core::discard_corrupt(Step& step) {
  for (const Partition partition : quarantine_.take_discardable(step)) {
    local_.discard(partition, step.effects.batch);
    syncs_.on_discarded(partition);
    receiver_->start_over(partition);
    replication_->restart_repairs(step, partition);
  }
}

void Core::store_replicas(Step& step, bool is_periodic) {
  ReplicaEvents& events = local_.events();
  storage::JournalRow* const row = format() >= kJournalFormat ? &journal_.row() : nullptr;
  for (const Partition partition : events.changed)
    if (replicas_.at(partition).flush(effects_.batch, row)) syncs_.mark_unsynced(partition);
  journal_.flush(effects_.batch);
  if (is_periodic && !disk_filter_.is_full(step.now.mono))
    journal_.erase_if_obsolete(effects_.batch);
  events.changed.clear();
  events.logged = 0;
  if (auto warning = events.full_keys.take_warning(step.now.mono); warning.has_value())
    step.effects.warnings.push_back(*std::move(warning));
}

void Core::schedule_sync(Step& step) {
  if (step.outbox.wants_sync) syncs_.hurry();
  const bool has_unsynced_votes = redis_->flush(step) || strict_.awaits_sync() ||
                                  (membership_.has_value() && membership_->awaits_sync());
  if (!syncs_.start_if_due(replicas_, has_unsynced_votes, step.now.mono)) return;
  if (membership_.has_value()) membership_->on_sync_begun();
  strict_.on_sync_begun();
  redis_->on_sync_begun();
  step.effects.sync = true;
}

// ---- Statistics ----

CoreStatus Core::status(Now now) const {
  CoreStatus status = replica_status(options_, peer_states_, replicas_, *replication_, now.mono);
  for (std::size_t i = 0; i < status.peers.size(); ++i)
    status.peers[i].debt_age_ms =
        peer_debts_.age_ms(NodeIndex{static_cast<std::uint16_t>(i)}, now.mono);
  status.replicas_discarded = quarantine_.discarded();
  status.waiting_command_bytes = receiver_->waiting_bytes();
  for (const FullKey& key : local_.events().full_keys.listed())
    if (replicas_.contains(key.partition)) status.full_keys.push_back(key);
  status.request_filter_bytes = local_.request_filter_bytes();
  status.key_cache_bytes = local_.key_cache().bytes();
  status.max_key_cache_bytes = local_.key_cache().budget();
  if (membership_.has_value() && ring_.is_member(peer_states_.self) && !remembers_votes())
    status.membership_waiting = 1;
  RedisStatus redis = redis_->status();
  status.redis_homes = redis.primaries;
  status.rolled_back_writes = redis.rolled_back_writes;
  status.databases = std::move(redis.databases);
  status.reads = reads_.counters();
  status.scrub = scrub_.counters();
  status.strict = strict_.counters();
  status.pending_requests =
      writes_.pending() + reads_.pending() + redis.pending_commands + strict_.pending();
  status.skewed = skew_log_.is_skewed(now);
  status.clock_skew_ms = peer_states_.clocks.skew_ms(now);
  status.staged_repair_bytes = replication_->staged_bytes();
  status.anti_entropy = replication_->counters();
  return status;
}

MaintenanceBacklog Core::maintenance_backlog(Now now) const {
  const storage::WriteBatch none;
  return maintenance_.backlog(storage::View(engine_, none),
                              peer_states_.clocks.verdict().correct(now).earliest());
}

ResourceUse Core::resource_use() const {
  return {writes_.pending(),
          reads_.pending(),
          strict_.pending_for_clients(),
          router_.remembered(),
          sender_->max_window_bytes(),
          replication_->max_exchanges(),
          receiver_->waiting_bytes()};
}

}  // namespace kv
