#include "node/core/core.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/coordinator/failover/timelines.h"
#include "node/coordinator/pubsub/publish.h"
#include "node/coordinator/transferred_write.h"
#include "node/core/maintenance_tasks.h"
#include "node/core/topology/partition_moves.h"
#include "node/keyspace/index/stored_indexes.h"
#include "node/keyspace/keyspace.h"
#include "node/redis/key/leaves.h"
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

// A rollback names its keys if they fit into so many anti-entropy pages, and otherwise fetches all.
constexpr std::size_t kKeyPagesOfRollback = 4;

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
         here->second.has_transactional_keys();
}

void set_clock_uncertainty(Replicas& replicas, TimeDoubt doubt) {
  for (auto& [partition, replica] : replicas)
    keyspace_of(replica).set_clock_uncertainty_ms(std::abs(doubt.other_clock_ms));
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
             {&engine,
              [this](Partition partition) {
                return commands_.key_locks().is_writing_parts(partition);
              },
              [this](Step& step, Partition partition) {
                return commands_.find_primary(step, partition);
              },
              [this](Step& step, Partition partition, NodeIndex asker) {
                return commands_.is_settled_primary(step, partition, asker);
              }},
             redis::merged_string, ReadWindow(options.read_window_bytes, options.are_replies_full)),
      time_debts_(options.cpu_clock),
      timelines_(make_timelines()),
      commands_(peer_states_, replicas_, hlc_, local_.keyspace_events().leaves, router_,
                time_debts_, *timelines_, options.max_pending, Rng(Rng(rng_).next()),
                options.run_script, options.orders, options.wants_key_events,
                options.are_replies_full),
      strict_commands_(peer_states_, time_debts_, Rng(Rng(rng_).next() ^ 2), options_.run_script,
                       options_.wants_key_events, commands_.size_limiter()),
      strict_(peer_states_, replicas_, router_, strict_commands_, Rng(Rng(rng_).next() ^ 2),
              options.max_pending, options.requests),
      scrub_(options.scrub, peer_states_, replicas_, Rng(rng_).next()),
      maintenance_(replicas_),
      syncs_(options.sync_interval_ms),
      quarantine_(peer_states_, replicas_),
      fence_(ring_, replicas_),
      disk_filter_(ring_) {}

Core::~Core() = default;

std::unique_ptr<Timelines> Core::make_timelines() {
  TimelineHooks hooks;
  hooks.restart_replication = [this](Step& step, Partition partition) {
    receiver_->drop_waiting(partition);
    replication_->restart_repairs(step, partition);
  };
  hooks.abandon_commands = [this](Step& step, Partition partition) {
    commands_.acknowledgements().abandon(step, partition);
  };
  hooks.is_writing_parts = [this](Partition partition) {
    return commands_.key_locks().is_writing_parts(partition);
  };
  return std::make_unique<Timelines>(peer_states_, replicas_, std::move(hooks),
                                     kKeyPagesOfRollback * options_.replication.page.bytes,
                                     Rng(Rng(rng_).next() ^ 3));
}

absl::Status Core::recover(bool keep_actors, bool is_same_disk) {
  KV_CHECK(!replication_.has_value(), "recovered once");
  peer_states_.put_aside = options_.put_aside;
  // What the last process committed may still be in memory only, and is about to be called durable.
  const absl::Status synced = engine_.sync();
  if (!synced.ok()) return synced;
  storage::WriteBatch renewed;
  const absl::StatusOr<bool> has_records = local_.load(keep_actors, is_same_disk, renewed);
  if (!has_records.ok()) return has_records.status();
  const absl::Status loaded = timelines_->load(engine_, is_same_disk, renewed);
  if (!loaded.ok()) return loaded;
  timelines_->prepare(options_.database_partitions);
  const auto transfers_of = [this](Partition partition) {
    return replication_->transfers(partition);
  };
  sender_ =
      std::make_unique<PushSender>(options_.replication, peer_states_, replicas_, transfers_of);
  receiver_ = std::make_unique<PushReceiver>(options_.replication, peer_states_, replicas_, hlc_,
                                             transfers_of);
  replication_.emplace(options_.replication, peer_states_, replicas_, engine_, *sender_, *receiver_,
                       Rng(rng_.next()));
  add_maintenance_tasks(maintenance_, options_, peer_states_, hlc_, commands_.key_locks(), strict_);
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
  if (!replicas_.empty() && keyspace_of(replicas_.begin()->second).clock_uncertainty_ms() !=
                                std::abs(doubt.other_clock_ms))
    set_clock_uncertainty(replicas_, doubt);
  const bool begins = std::exchange(is_flushed_, false);
  if (begins) effects_.clear();
  if (begins) replies_seen_ = 0;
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
  start_query(step, commands_.start(step, std::move(command)));
}

void Core::handle(Step& step, ClientControl& control) { commands_.start(step, std::move(control)); }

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
  timelines_->on_connection_changed(event.peer);
  replication_->on_peer_up(step, event.peer);
  commands_.on_peer_up(step, event.peer);
  strict_.on_peer_up(event.peer);
  name_last_published(step, peer_states_, router_, event.peer);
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
  timelines_->on_connection_changed(event.peer);
  receiver_->on_peer_down(event.peer);
  replication_->on_peer_down(event.peer);
  router_.on_peer_down(step, event.peer);
  writes_.on_peer_down(step, event.peer);
  reads_.on_peer_down(step, event.peer);
  commands_.on_peer_down(step, event.peer);
  strict_.on_peer_down(step, event.peer);
}

void Core::handle(Step& step, WallHeard& event) {
  peer_states_.clocks.hear(event.peer, event.wall, step.now, event.correction_ms);
  log_clock_skew(step);
}

void Core::handle(Step&, DiskSpaceChanged& event) {
  disk_filter_.update(!event.low_disk.empty(), event.full_until);
  receiver_->set_low_disk(disk_filter_.is_low());
  for (auto& [partition, replica] : replicas_)
    keyspace_of(replica).indexes().set_low_disk(disk_filter_.is_low());
  timelines_->set_disk(disk_filter_.is_low(), event.full_until);
  replication_->set_space({disk_filter_.is_low(), event.full_until, [this](Partition each) {
                             return commands_.needs_repair(each) ||
                                    replicas_.at(each).rollback().has_value();
                           }});
  commands_.set_low_disk(event.low_disk, event.full_until);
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

void Core::handle(Step&, NewSizeLimits& event) {
  commands_.size_limiter().set_limits(event.limits);
}

void Core::handle(Step& step, Synced&) {
  const FlatMap<Partition, Clock> clocks = syncs_.finish();
  for (const auto& [partition, clock] : clocks) replicas_.at(partition).note_durable(clock);
  receiver_->on_durable(step, clocks);
  for (const auto& [partition, clock] : clocks) {
    writes_.acknowledgements().on_confirmed(step, peer_states_.self, partition, clock, true);
    commands_.acknowledgements().on_confirmed(step, peer_states_.self, partition, clock, true);
  }
  strict_.on_synced();
  timelines_->on_synced();
  commands_.promises().on_synced(step);
  if (membership_.has_value()) membership_->on_synced(step);
}

// ---- Messages of peers ----

void Core::deliver(Step& step, NodeIndex from, Message& message) {
  const auto* const group = std::get_if<Group>(&message.body);
  if (group != nullptr && group->to_pass_on)
    sender_->pass_on(step, from, message.partition, *group);
  if (!disk_filter_.accepts(message, step.now.mono) &&
      (disk_filter_.is_full(step.now.mono) || !is_atomic_repair(message, replicas_)))
    return;
  if (const auto* forward = std::get_if<ForwardRequest>(&message.body))
    prepare_retry(step, replicas_, *replication_, message.partition, forward->write);
  if (!is_push(message) && deliver_to_coordinator(step, from, message)) return;
  const auto it = replicas_.find(message.partition);
  // The two nodes do not share this partition, or no longer do.
  if (it == replicas_.end() || !it->second.peers().contains(from)) return;
  if (it->second.is_corrupt() && !Quarantine::lets_through(message)) return;
  if (!timelines_->admits(from, message)) {
    if (group != nullptr) receiver_->send_receipt(from, message.partition, *group);
    return;
  }
  const absl::Status status = deliver_to_replica(step, from, it->second, message);
  if (!status.ok())
    step.effects.warnings.push_back(absl::StrCat("message of a peer: ", status.ToString()));
  if (it->second.take_corrected())
    for (const auto& [peer, clock] : it->second.peers())
      replication_->exchange(step, peer, it->first);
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
    on_repair(step, partition, *repair);
  else if (auto* command = std::get_if<CommandRequest>(&message.body))
    start_query(step, commands_.on_request(step, from, partition, std::move(*command)));
  else if (auto* answered = std::get_if<CommandReply>(&message.body))
    commands_.on_reply(step, from, std::move(*answered));
  else if (auto* progress = std::get_if<ProgressQuery>(&message.body))
    commands_.on_progress_query(step, from, partition, *progress);
  else if (auto* election = std::get_if<ElectionMessage>(&message.body))
    commands_.on_election(step, from, partition, *election);
  else if (auto* status = std::get_if<TimelineStatus>(&message.body))
    timelines_->on_status(from, partition, std::move(*status), message.version);
  else if (auto* published = std::get_if<Published>(&message.body); published == nullptr)
    return strict_.handle(step, from, message);
  else if (!commands_.size_limiter().on_use_report(step, published->publication))
    on_published(step, peer_states_, router_, from, partition, std::move(*published));
  return true;
}

absl::Status Core::deliver_to_replica(Step& step, NodeIndex from, Replica& replica,
                                      Message& message) {
  if (auto* group = std::get_if<Group>(&message.body))
    return receive(step, from, replica, std::move(*group));
  if (const auto* delta = std::get_if<Delta>(&message.body))
    return receiver_->on_delta(step, from, replica, *delta);
  if (auto* receipt = std::get_if<Receipt>(&message.body)) {
    sender_->pause(from, replica.partition(), std::move(receipt->paused), step.now.mono);
    replication_->on_acknowledged(step, from, replica, receipt->dots, true);
    return absl::OkStatus();
  }
  if (auto* ack = std::get_if<Ack>(&message.body)) {
    replica.note_acknowledged(from, ack->dots, ack->durable);
    replication_->on_acknowledged(step, from, replica, ack->dots,
                                  !ack->is_repeated && !ack->durable);
    writes_.acknowledgements().on_acknowledged(step, from, replica.partition(), *ack);
    commands_.on_acknowledged(step, from, replica.partition(), *ack);
    return absl::OkStatus();
  }
  if (const auto* retraction = std::get_if<Retraction>(&message.body))
    return replica.retract_conflicts(step.tx, *retraction);
  if (auto* probe = std::get_if<Probe>(&message.body)) {
    keyspace_of(replica).provisional_deletes().set_peer_supports_provisional(
        from, probe->knows_provisional_ends);
    sender_->set_takes_groups(from, probe->takes_groups);
    replication_->on_probe(step, from, replica, *probe, message.version);
    const bool is_equal = probe->applied == replica.clock().digest();
    confirm_known(step, from, replica, is_equal ? replica.clock() : Clock{});
    return absl::OkStatus();
  }
  if (auto* statement = std::get_if<Statement>(&message.body)) {
    local_.guard_actor(step, replica, statement->applied);
    replication_->on_statement(step, from, replica, *statement, message.version);
    confirm_known(step, from, replica, statement->applied);
    return absl::OkStatus();
  }
  if (auto* request = std::get_if<SyncRequest>(&message.body)) {
    local_.guard_actor(step, replica, request->applied);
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
  local_.guard_actor(step, replica, page->applied);
  if (page->more || page->full || page->is_part)
    commands_.replica_reads().on_partial_repair(replica.partition());
  const absl::Status status =
      replication_->on_sync_page(step, from, replica, *page, message.version);
  confirm_known(step, from, replica, page->applied);
  return status;
}

absl::Status Core::receive(Step& step, NodeIndex from, Replica& replica, Group&& group) {
  if (!disk_filter_.is_low()) return receiver_->on_group(step, from, replica, std::move(group));
  // Refused commands must not fill the sender's window, or it would stop sending deletes.
  if (group.predecessors.has_value()) receiver_->send_receipt(from, replica.partition(), group);
  absl::Status status;
  for (Group& command : disk_filter_.accepted_commands(replica.partition(), group, step.now.mono))
    status.Update(receiver_->on_group(step, from, replica, std::move(command)));
  return status;
}

void Core::on_repair(Step& step, Partition partition, const Repair& repair) {
  const auto it = replicas_.find(partition);
  if (it == replicas_.end() || it->second.is_corrupt()) return;
  hlc_.observe(step.tx.wall, repair.version.hlc);
  local_.guard_actor(step, it->second, Clock{repair.version.dot});
  const absl::Status status = replication_->on_repair(step, it->second, repair);
  if (!status.ok()) step.effects.warnings.push_back(absl::StrCat("repair: ", status.ToString()));
}

void Core::confirm_known(Step& step, NodeIndex peer, const Replica& replica, const Clock& stated) {
  const PeerClock& known = replica.peers().at(peer);
  [[maybe_unused]] const std::size_t before = writes_.pending();
  writes_.acknowledgements().on_exchanged(step, peer, replica, stated);
  commands_.acknowledgements().on_confirmed(step, peer, replica.partition(), known.applied);
  commands_.acknowledgements().on_confirmed(step, peer, replica.partition(), known.durable, true);
  if (writes_.pending() < before) KV_MARK(kWriteConfirmedByExchange);
}

// ---- Work that one component leaves to another ----

void Core::finish_step(Step& step) {
  pass_query_replies(step);
  commands_.serve_reads(step);
  push_writes(step);
  start_repairs(step);
  if (step.outbox.wants_sync) syncs_.hurry();
  if (local_.keyspace_events().leaves.has_woken()) commands_.blocked_clients().wake(step);
}

void Core::start_query(Step& step, std::optional<ClientGet> query) {
  if (query.has_value()) reads_.start(step, *std::move(query));
}

void Core::pass_query_replies(Step& step) {
  std::vector<ClientReply>& replies = step.effects.replies;
  while (commands_.dispatcher().has_queries() && replies_seen_ < replies.size()) {
    auto* const read = std::get_if<ClientReadReply>(&replies[replies_seen_]);
    if (read == nullptr || !commands_.dispatcher().is_queried(read->id)) {
      ++replies_seen_;
      continue;
    }
    ClientReadReply known = std::move(*read);
    replies.erase(replies.begin() + static_cast<std::ptrdiff_t>(replies_seen_));
    commands_.on_query_reply(step, std::move(known));
  }
}

void Core::push_writes(Step& step) {
  for (const Partition partition : step.outbox.unfenced) timelines_->note_command(partition, false);
  step.outbox.unfenced.clear();
  sender_->push(step, std::exchange(step.outbox.pushes, {}));
  for (Envelope& envelope : std::exchange(step.outbox.messages, {}))
    step.effects.messages.push_back(std::move(envelope));
}

void Core::start_repairs(Step& step) {
  for (auto& [partition, repair] : std::exchange(step.outbox.repairs, {}))
    if (const Message own{partition, std::move(repair)}; disk_filter_.accepts(own, step.now.mono))
      on_repair(step, partition, std::get<Repair>(own.body));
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
  set_clock_uncertainty(replicas_, step.tx.doubt);
  for (const Partition partition : changes.created) syncs_.mark_unsynced(partition);
  follow_replicas(step);
  timelines_->on_new_ring(step);
  timelines_->prepare(options_.database_partitions);
  std::set<Partition> changed = changes.released;
  for (std::uint32_t p = options_.shard; p < ring_.all_partitions(); p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (p >= before.all_partitions() || before.replicas(partition) != ring_.replicas(partition))
      changed.insert(partition);
  }
  fetch_moving_partitions(step, ring_, replicas_, *replication_);
  writes_.on_new_ring(step, changed);
  reads_.on_new_ring(step, changed);
  commands_.on_new_ring(step);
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
    timelines_->forget(partition);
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
  pass_query_replies(step);
  commands_.expire(step);
  timelines_->advance(step);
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
  persist(step);
  next_replication_tick_ = replication_->next_wake();
  effects_.wake_at = std::min(
      {router_.next_deadline(), writes_.next_deadline(), reads_.next_deadline(),
       commands_.next_deadline(), next_replication_tick_, held_writes_.next_deadline(),
       receiver_->next_wake(now.mono), scrub_.next_wake(), timelines_->next_wake(),
       strict_.next_wake(), syncs_.next_wake(), next_maintenance_, maintenance_.next_turn()});
  if (membership_.has_value())
    effects_.wake_at = std::min(effects_.wake_at, membership_->next_wake());
  if (next_ring_ != nullptr)
    effects_.wake_at = std::min(effects_.wake_at, after_us(now.mono, erases ? kErasedUs : 1));
  commands_.promises().stamp_acknowledgements(step);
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
    local_.keyspace_events().wants_expired = commands_.has_listeners();
    const std::size_t changes = step.tx.batch.changes().size() + local_.events().logged;
    step.tx.confirmed = peer_states_.clocks.confirmed(step.now);
    if (KV_PLANTED(kErasedByOwnClock)) step.tx.confirmed = step.tx.wall = step.now.machine;
    maintenance_.run_turn(step, changes, client_events_ > 0);
    push_writes(step);
    commands_.publish_expired(step, std::exchange(local_.keyspace_events().expired, {}));
    strict_.expire(step, std::exchange(local_.events().to_expire, {}));
  }
  if (!is_time) return false;
  replication_->set_busy(std::exchange(client_events_, 0) >= kBusyClientEvents);
  replication_->maintain(step);
  peer_debts_.update(replicas_, step.now.mono);
  strict_.maintain(step.now.mono);
  peer_states_.clocks.review(step.now);
  log_clock_skew(step);  // The clock may be set while no heartbeat arrives.
  next_maintenance_ = after_ms(step.now.mono, options_.maintenance_interval_ms);
  if (KV_PLANTED(kSpins)) next_maintenance_ = step.now.mono;
  return true;
}

void Core::log_clock_skew(Step& step) {
  if (options_.shard != 0) return;
  const Skew skew = skew_at(step.now);
  if (std::exchange(logged_skew_, skew) == skew) return;
  if (skew == Skew::kNone)
    step.effects.warnings.emplace_back(
        "the wall clock agrees with the majority's again: writes are ordered here again");
  else
    step.effects.warnings.push_back(absl::StrCat(
        peer_states_.clock_off(step.now),
        skew == Skew::kOff ? ": it orders no writes until its clock is set, and uses their time"
                           : ": it uses their time until its clock is set"));
}

Core::Skew Core::skew_at(Now now) const {
  if (peer_states_.clocks.is_off(now)) return Skew::kOff;
  const bool is_corrected = peer_states_.clocks.verdict().correct(now).now.wall != now.machine;
  return is_corrected ? Skew::kCorrected : Skew::kNone;
}

void Core::discard_corrupt(Step& step) {
  for (const Partition partition : quarantine_.take_discardable(step)) {
    local_.discard(partition, step.effects.batch);
    syncs_.on_discarded(partition);
    receiver_->start_over(partition);
    replication_->restart_repairs(step, partition);
  }
}

void Core::persist(Step& step) {
  ReplicaEvents& events = local_.events();
  for (const Partition partition : events.changed)
    if (replicas_.at(partition).flush(effects_.batch)) syncs_.mark_unsynced(partition);
  events.changed.clear();
  events.logged = 0;
  if (auto warning = events.full_keys.take_warning(step.now.mono); warning.has_value())
    step.effects.warnings.push_back(*std::move(warning));
  if (step.outbox.wants_sync) syncs_.hurry();
  const bool has_unsynced_timelines = timelines_->flush(step);
  const bool has_unsynced_votes = has_unsynced_timelines || strict_.awaits_sync() ||
                                  commands_.promises().awaits_sync() ||
                                  (membership_.has_value() && membership_->awaits_sync());
  if (!syncs_.start_if_due(replicas_, has_unsynced_votes, step.now.mono)) return;
  if (membership_.has_value()) membership_->on_sync_begun();
  strict_.on_sync_begun();
  timelines_->on_sync_begun();
  commands_.promises().on_sync_begun();
  step.effects.sync = true;
}

// ---- Statistics ----

CoreStatus Core::status(Now now) const {
  CoreStatus status = replica_status(options_, peer_states_, replicas_, *replication_, now.mono);
  for (std::size_t i = 0; i < status.peers.size(); ++i)
    status.peers[i].debt_age_ms =
        peer_debts_.age_ms(NodeIndex{static_cast<std::uint16_t>(i)}, now.mono);
  status.rolled_back_writes = timelines_->rolled_back_writes();
  status.replicas_discarded = quarantine_.discarded();
  status.waiting_command_bytes = receiver_->waiting_bytes();
  for (const auto& [partition, replica] : replicas_) {
    status.request_ids += replica.requests().size();
    status.stored_indexes += keyspace_of(replica).indexes().catalog().keys().size();
    status.stored_index_resets += keyspace_of(replica).indexes().resets();
  }
  for (const FullKey& key : local_.events().full_keys.listed())
    if (replicas_.contains(key.partition)) status.full_keys.push_back(key);
  status.request_filter_bytes = local_.request_filter_bytes();
  status.key_cache_bytes = local_.key_cache().bytes();
  status.max_key_cache_bytes = local_.key_cache().budget();
  if (membership_.has_value() && ring_.is_member(peer_states_.self) && !remembers_votes())
    status.membership_waiting = 1;
  status.redis_homes = commands_.election().count_here();
  status.databases = commands_.size_limiter().status();
  status.reads = reads_.counters();
  status.scrub = scrub_.counters();
  status.strict = strict_.counters();
  status.pending_requests =
      writes_.pending() + reads_.pending() + commands_.pending() + strict_.pending();
  status.skewed = skew_at(now) != Skew::kNone;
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
