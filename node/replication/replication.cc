#include "node/replication/replication.h"

#include <algorithm>

#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/replication/atomic/snapshot_receiver.h"
#include "node/replication/atomic/snapshot_sender.h"
#include "node/replication/push_receiver.h"
#include "node/replication/push_sender.h"
#include "node/replication/regions/far_repair.h"
#include "node/replication/repair_sources.h"

namespace kv {
namespace {

constexpr std::int64_t kDistantAtOnce = 32;  // probed in one interval
// After a page, times its cost here: it costs others as much, and later the disk.
constexpr std::int64_t kRest = 4;
// Pages that fill a replica while clients are served, who wait for one at most.
constexpr std::size_t kShorter = 4;
// Of a full transfer between regions, while clients are served.
constexpr std::size_t kMostPagesInOneWhenBusy = 4;
// Both sides handle the requester's whole clock for each page. So the pages of a full transfer grow by
// their usual size for every so many runs in that clock.
constexpr std::size_t kClockRunsPerPage = 1000;
// Every commit carries the whole clock too. So a full transfer stops adding gaps to it once it
// has a run for every so many bytes of a page.
constexpr std::size_t kPageBytesPerClockRun = 256;

// A sender of 0.4.0 does not say which dots are stable, so the rest could not be told from them.
bool states_stable_dots(const Replica& replica) {
  return replica.voted_format() >= kStableDotsFormat;
}

}  // namespace

Replication::Replication(const ReplicationOptions& options, const PeerStates& peer_states,
                         Replicas& replicas, const storage::Engine& engine, PushSender& sender,
                         PushReceiver& receiver, Rng rng)
    : options_(options),
      peer_states_(peer_states),
      ring_(peer_states.ring),
      self_(peer_states.self),
      replicas_(replicas),
      sender_(sender),
      receiver_(receiver),
      rng_(rng),
      distant_interval_ms_(options.probe_interval_ms),
      outgoing_(std::make_unique<SnapshotSender>(options.page, engine, Rng(rng.next() ^ 1))),
      incoming_(std::make_unique<SnapshotReceiver>(options_, peer_states, replicas, receiver,
                                                   space_, Rng(rng.next() ^ 2))),
      far_(std::make_unique<FarRepair>(options_, peer_states, replicas, peers_, sender, *incoming_,
                                       rng_)),
      sources_(std::make_unique<RepairSources>(options_, peer_states, replicas, peers_)) {}

Replication::~Replication() = default;

void Replication::follow(Step& step, const std::vector<bool>& up) {
  std::map<NodeIndex, std::vector<Partition>> before;
  for (auto& [node, peer] : peers_) before.emplace(node, std::exchange(peer.shared, {}));
  for (const auto& [partition, replica] : replicas_) {
    for (const NodeIndex node : ring_.holders(partition)) {
      if (!replica.peers().contains(node)) continue;
      const auto [it, is_new] = peers_.try_emplace(
          node,
          RepairPeer{Sessions(options_.max_sessions_per_peer, options_.overdue_ms, rng_.next())});
      it->second.shared.push_back(partition);
      if (!is_new || !up[node.value]) continue;
      it->second.is_up = true;
      schedule_probe(it->second, step.now.mono);
    }
  }
  for (const auto& [node, partitions] : before) {
    RepairPeer& peer = peers_.at(node);
    for (const Partition partition : partitions) {
      if (std::binary_search(peer.shared.begin(), peer.shared.end(), partition)) continue;
      peer.sessions.drop(partition);
      far_->forget(node, partition);
    }
  }
  sources_->expire(step.now.mono);
  catalog_ = ring_.catalog();
  far_->follow_regions();
  note_distant(step.now.mono);
}

// The catalog is everywhere: all pairs of nodes would probe it for ever. In a large cluster, each node probes as many others a second
// as it would in a small one. It still hears of what it lacks as soon, from whoever has it.
void Replication::note_distant(Instant now) {
  std::int64_t distant = 0;
  for (auto& [node, peer] : peers_) {
    peer.is_distant = peer.shared.size() == 1 && peer.shared.front() == catalog_;
    distant += peer.is_distant ? 1 : 0;
  }
  distant_interval_ms_ =
      options_.probe_interval_ms * std::max<std::int64_t>(distant / kDistantAtOnce, 1);
  for (auto& [node, peer] : peers_)
    if (!peer.is_distant && peer.next_probe != kNever)
      peer.next_probe =
          std::min(peer.next_probe, after_ms(now, options_.probe_interval_ms * 3 / 2));
}

void Replication::on_peer_up(Step& step, NodeIndex node) {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return;
  RepairPeer& peer = it->second;
  peer.is_up = true;
  peer.sessions.reset();
  far_->reset(node, step.now.mono);
  incoming_->on_peer_up(node, step.now.mono);
  send_probes(step, node, peer);
  schedule_probe(peer, step.now.mono);
}

void Replication::on_peer_down(NodeIndex node) {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return;
  RepairPeer& peer = it->second;
  peer.is_up = false;
  peer.sessions.reset();
  peer.next_probe = kNever;
  far_->reset(node);
}

void Replication::on_acknowledged(Step& step, NodeIndex node, Replica& replica, const Clock& dots,
                                  bool is_prompt) {
  RepairPeer& peer = peers_.at(node);
  if (!sender_.acknowledge(node, replica.partition(), dots, step.now.mono, is_prompt)) return;
  KV_MARK(kPushResumed);
  send_probes(step, node, peer);
}

void Replication::on_probe(Step& step, NodeIndex from, Replica& replica, const Probe& probe,
                           std::uint64_t version) {
  const std::uint64_t here = replica.clock().digest();
  const bool same = probe.applied == here;
  if (same) KV_MARK(kProbeEqual);
  const Clock& known = replica.peers().at(from).durable;
  if (same)
    replica.note_peer(from, replica.clock(), probe.durable == here ? replica.clock() : known,
                      !probe.unfit, version, probe.lost_data);
  const bool is_far = far_->is_far(from, replica.partition());
  if (!same || replica.peers().at(from).durable.digest() != probe.durable) {
    if (is_far)
      FarRepair::ask_clocks(step, from, replica);
    else
      peers_.at(from).sessions.want(replica.partition());
  }
  if (same && is_far)
    far_->note_stated(from, replica,
                      {replica.clock(), step.now.mono, !probe.unfit, probe.lost_data});
  if (!probe.lags_ms.empty())
    far_->hear_of_regions(from, replica, probe, version == ring_.version(), step.now.mono);
  // Only what is known to be up to date tells that the peer has what this replica has.
  if (same || probe.unfit) replica.note_peer_health(from, !probe.unfit, step.now.mono);
}

void Replication::announce(Step& step, Partition partition) {
  Envelope::Recipients to;
  for (const auto& [node, unused] : replicas_.at(partition).peers())
    if (peers_.at(node).is_up) to.push_back(node);
  if (!to.empty())
    step.effects.send(std::move(to), partition, probe_of(replicas_.at(partition), options_), false);
}

void Replication::drop_sessions(const Replica& replica) {
  for (const auto& [node, unused] : replica.peers())
    peers_.at(node).sessions.drop(replica.partition());
  sources_->forget(replica.partition());
}

void Replication::restart_repairs(Step& step, Partition partition) {
  const Replica& replica = replicas_.at(partition);
  drop_sessions(replica);
  outgoing_->forget(partition);
  incoming_->forget(partition);
  for (const auto& [node, unused] : replica.peers()) {
    RepairPeer& peer = peers_.at(node);
    if (far_->is_far(node, partition))
      far_->forget(node, partition);
    else if (peer.is_up)
      peer.sessions.want(partition);
  }
  if (const auto& rollback = replica.transactional().rollback(); rollback.has_value())
    incoming_->want(step, rollback->source, replica);
}

void Replication::exchange(Step& step, NodeIndex node, Partition partition) {
  const auto replica = replicas_.find(partition);
  const auto peer = peers_.find(node);
  if (replica == replicas_.end() || peer == peers_.end() || !peer->second.is_up) return;
  if (far_->is_far(node, partition)) {
    if (replica->second.peers().contains(node)) far_->hurry(node, partition);
    return;
  }
  peer->second.sessions.want(partition);
  step.effects.send(node, partition, probe_of(replica->second, options_));
}

void Replication::on_statement(Step& step, NodeIndex from, Replica& replica,
                               const Statement& statement, std::uint64_t version) {
  replica.note_peer(from, statement.applied, statement.durable, !statement.unfit, version,
                    statement.lost_data);
  replica.note_peer_health(from, !statement.unfit, step.now.mono, statement.rebuilding);
  on_acknowledged(step, from, replica, statement.applied.intersect(replica.clock()));
  if (!far_->is_far(from, replica.partition()) && !replica.clock().covers(statement.applied))
    peers_.at(from).sessions.want(replica.partition());
  far_->on_statement(step, from, replica, statement);
}

absl::Status Replication::on_sync_request(Step& step, NodeIndex from, Replica& replica,
                                          const SyncRequest& request, std::uint64_t version) {
  const bool is_far = far_->is_far(from, replica.partition());
  if (request.only.empty() && !request.snapshot.has_value()) {
    replica.note_peer(from, request.applied, request.durable, !request.unfit, version,
                      request.lost_data);
    replica.note_peer_health(from, !request.unfit, step.now.mono, request.rebuilding);
    on_acknowledged(step, from, replica, request.applied.intersect(replica.clock()));
    if (is_far)
      far_->note_stated(
          from, replica,
          {request.applied, step.now.mono, !request.unfit, request.lost_data, !request.full});
  }
  auto page = request.snapshot.has_value() ? outgoing_->answer(step, from, replica, request,
                                                               may_share(replica, from, request))
                                           : build_answer(step, from, replica, request);
  // The receiver of a snapshot asks ahead, without knowing which page is the last.
  if (request.snapshot.has_value() && absl::IsOutOfRange(page.status())) return absl::OkStatus();
  if (!page.ok()) return page.status();
  // Two replicas that cannot help each other yet must not keep asking each other.
  const bool asks_back =
      !is_far && !page->is_refused && !page->needs_snapshot &&
      !replica.transactional().rollback().has_value() &&
      (!replica.transactional().are_present() || space_.allows(replica.partition()));
  page->busy = is_busy_;
  counters_.objects_sent += page->items.size();
  ++counters_.pages_sent;
  step.effects.send(from, replica.partition(), *std::move(page));
  if (asks_back && !replica.clock().covers(request.applied))
    peers_.at(from).sessions.want(replica.partition());
  return absl::OkStatus();
}

// If no reachable replica has the skipped writes, waiting for them could block the next primary for
// ever. The page then names them, and its receiver becomes incomplete too.
bool Replication::may_share(const Replica& replica, NodeIndex to,
                            const SyncRequest& request) const {
  if (replica.transactional().is_installing()) return false;
  if (!replica.transactional().is_incomplete() || request.is_incomplete) return true;
  const Clock lacking =
      replica.transactional().skipped().minus(replica.clock()).minus(request.applied);
  return lacking.empty() || std::ranges::none_of(replica.peers(), [&](const auto& peer) {
           const bool has_reported = peer.second.intact_at.has_value();
           return peer.first != to && peer_states_.is_up(peer.first) && peer.second.is_in_sync &&
                  (peer.second.applied.covers(lacking) || !has_reported);
         });
}

absl::StatusOr<SyncPage> Replication::build_answer(Step& step, NodeIndex from, Replica& replica,
                                                   const SyncRequest& request) {
  PageLimits limits = options_.page;
  if (request.full)
    limits.bytes *= std::min(std::size_t{request.extra_pages} + 1,
                             is_busy_ ? kMostPagesInOneWhenBusy : kMostPagesInOne);
  if (is_busy_ && request.unfit) limits.bytes /= kShorter;
  // A corrupt replica has no whole state. It hands over what it can, which may be the only copy.
  bool is_atomic = replica.transactional().are_present() && !replica.is_corrupt();
  if (KV_PLANTED(kRepairedPageByPage)) is_atomic = false;
  absl::StatusOr<SyncPage> page;
  if (!is_atomic) {
    page = answer_sync(replica, step.tx.view, request, limits);
  } else if (!may_share(replica, from, request)) {
    page = empty_answer(replica, request);
    page->is_refused = true;
  } else if (outgoing_->is_sending(from, replica.partition(), request.applied)) {
    page = empty_answer(replica, request);
    page->needs_snapshot = true;
  } else {
    page = answer_whole(replica, step.tx.view, request, limits);
  }
  if (!page.ok()) return page;
  page->unfit = !replica.is_in_sync();
  page->lost_data = replica.lost_data();
  return page;
}

bool Replication::may_join(const Replica& replica, const SyncPage& page) const {
  if (page.is_refused || page.needs_snapshot || replica.transactional().is_installing() ||
      replica.transactional().rollback().has_value())
    return false;
  if (!replica.transactional().are_present() || space_.allows(replica.partition())) return true;
  return std::ranges::none_of(page.items, [](const Item& item) { return has_value(item.object); });
}

// A page with transactional keys cannot be cut, so a snapshot takes its place. That is not possible on
// a low disk, nor if the sender is corrupt.
absl::StatusOr<std::optional<SyncPage>> Replication::limit_page(const Step& step,
                                                                const Replica& replica,
                                                                const SyncPage& page) const {
  const bool is_atomic = std::ranges::any_of(
      page.items, [&](const Item& item) { return replica.transactional().contains(item.key); });
  if (!may_join(replica, page) ||
      (is_atomic && (page.unfit || !space_.allows(replica.partition()))))
    return std::nullopt;
  auto part =
      shorten_page(replica, step.tx.view, page, kLocalBytesPerPageByte * options_.page.bytes);
  if (part.ok() && part->has_value() && is_atomic) (*part)->needs_snapshot = true;
  return part;
}

void Replication::on_unusable_page(Step& step, NodeIndex from, Replica& replica,
                                   const SyncPage& page, std::uint64_t version) {
  if (!page.is_part)
    replica.note_peer(from, page.applied, page.durable, !page.unfit, version, page.lost_data);
  if (page.needs_snapshot) replica.transactional().mark_present();
  if (far_->is_far(from, replica.partition()))
    far_->on_unusable_page(step, from, replica, page);
  else if (page.needs_snapshot && !replica.clock().covers(page.applied))
    incoming_->want(step, from, replica);
}

absl::Status Replication::take_page(Step& step, NodeIndex from, Replica& replica,
                                    const SyncPage& page) {
  // The request records at the end of a full transfer can be newer than its objects. A retry that found
  // such a record would wait for its write to cross the link, so the record is left to come with it.
  std::optional<SyncPage> trimmed;
  if (const Sessions::Active* session = peers_.at(from).sessions.active_at(replica.partition());
      !page.requests.empty() && !peer_states_.is_near(from) && session != nullptr &&
      session->target.has_value()) {
    const Clock& target = *session->target;
    std::erase_if(trimmed.emplace(page).requests, [&](const storage::RequestRecord& request) {
      return !target.contains(request.dot) && !replica.clock().contains(request.dot);
    });
  }
  std::size_t max_clock_runs =
      states_stable_dots(replica) ? options_.page.bytes / kPageBytesPerClockRun : SIZE_MAX;
  if (KV_PLANTED(kClockGapsUnbounded)) max_clock_runs = SIZE_MAX;
  const absl::Status status = replica.apply_page(step.tx, trimmed.has_value() ? *trimmed : page,
                                                 transfers(replica.partition()), max_clock_runs);
  if (!status.ok()) return status;
  ++counters_.pages_received;
  counters_.objects_received += page.items.size();
  // The sender may wait for these dots, because its pushes or their acknowledgements were lost.
  for (const Item& item : page.items)
    receiver_.acknowledge_repaired(from, replica.partition(), item.dots);
  return absl::OkStatus();
}

absl::Status Replication::on_sync_page(Step& step, NodeIndex from, Replica& replica,
                                       const SyncPage& page, std::uint64_t version) {
  if (page.snapshot.has_value()) {
    if (incoming_->on_page(step, from, replica, page)) {
      ++counters_.pages_received;
      counters_.objects_received += page.items.size();
      counters_.full_transfers += page.full && page.snapshot->number == 0 ? 1U : 0U;
    }
    return absl::OkStatus();
  }
  RepairPeer& peer = peers_.at(from);
  const bool is_far = far_->is_far(from, replica.partition());
  const std::optional<Clock> fetched =
      is_far ? far_->take_request(from, replica.partition(), page, step.now.mono) : std::nullopt;
  if (!fetched.has_value() && !peer.sessions.expects(replica.partition(), page)) {
    KV_MARK(kPageUnexpected);
    return absl::OkStatus();
  }
  const auto limited = limit_page(step, replica, page);
  if (!limited.ok()) return limited.status();
  const SyncPage& taken = limited->has_value() ? **limited : page;
  if (!may_join(replica, taken)) {
    if (!fetched.has_value()) peer.sessions.drop(replica.partition());
    on_unusable_page(step, from, replica, taken, version);
    return absl::OkStatus();
  }
  const absl::Status status = take_page(step, from, replica, taken);
  if (!status.ok()) return status;
  if (fetched.has_value()) {
    far_->on_fetched(step, from, replica, taken, *fetched, version);
    return absl::OkStatus();
  }
  if (is_far) far_->on_walked(from, replica.partition(), page, step.now.mono);
  advance_session(step, from, replica, taken, version);
  return absl::OkStatus();
}

void Replication::advance_session(Step& step, NodeIndex from, Replica& replica,
                                  const SyncPage& page, std::uint64_t version) {
  RepairPeer& peer = peers_.at(from);
  const Sessions::Progress progress =
      peer.sessions.advance(replica.partition(), page, replica.clock(), step.now.mono);
  counters_.full_transfers += progress.turned_full ? 1U : 0U;
  if (KV_PLANTED(kTransferJoinedEarly) && page.full)
    replica.finish_full_transfer(page.applied, page.applied);
  if (progress.finished.has_value()) {
    const Clock& theirs = *progress.finished;
    bool knows_stable = states_stable_dots(replica);
    if (KV_PLANTED(kDeferredDotsStable)) knows_stable = false;
    replica.finish_full_transfer(theirs, knows_stable ? page.stable : theirs);
    sources_->on_transfer_finished(replica.partition());
  }
  if (progress.ask_again && sources_->on_unfinished(from, replica.partition(), step.now.mono))
    return;
  const bool is_filled = page.full || !replica.is_in_sync();
  if (progress.ask_again && is_filled && (is_busy_ || page.busy)) {
    peer.sessions.rest(replica.partition());
    resting_.emplace_back(from, replica.partition());
    if (!page_taken_at_.has_value()) page_taken_at_ = step.now.mono;
  } else if (progress.ask_again) {
    request_page(step, from, peer, replica.partition());
  } else  // only now: everything that these clocks name and that this replica lacked has been applied
    replica.note_peer(from, page.applied, page.durable, !page.unfit, version, page.lost_data);
}

Transfers Replication::transfers(Partition partition) const {
  return sources_->transfers(partition);
}

SyncRequest Replication::with_fitness(const Replica& replica, SyncRequest request) const {
  request.unfit = !replica.is_in_sync();
  request.rebuilding = request.unfit && !replica.is_corrupt();
  request.lost_data = replica.lost_data();
  request.is_incomplete = replica.transactional().is_incomplete();
  return request;
}

void Replication::request_page(Step& step, NodeIndex node, RepairPeer& peer, Partition partition) {
  const Replica& replica = replicas_.at(partition);
  sources_->skip_to_checkpoint(node, partition);
  SyncRequest request = peer.sessions.request_for(partition, replica.clock(), replica.durable());
  if (request.full && far_->is_far(node, partition))
    far_->prepare_walk(node, partition, request, step.now.mono);
  if (request.full) {
    const std::size_t most = (is_busy_ ? kMostPagesInOneWhenBusy : kMostPagesInOne) - 1;
    const std::size_t extra = std::min(replica.clock().runs().size() / kClockRunsPerPage, most);
    request.extra_pages = std::max(request.extra_pages, static_cast<std::uint32_t>(extra));
  }
  step.effects.send(node, partition, with_fitness(replica, std::move(request)));
}

void Replication::schedule_probe(RepairPeer& peer, Instant now) {
  const std::int64_t interval_ms =
      peer.is_distant ? distant_interval_ms_ : options_.probe_interval_ms;
  peer.next_probe = after_ms(now, rng_.between(interval_ms / 2, interval_ms * 3 / 2));
}

void Replication::send_probes(Step& step, NodeIndex node, RepairPeer& peer) {
  for (const Partition partition : peer.shared) {
    const Replica& replica = replicas_.at(partition);
    if (KV_PLANTED(kProbesStop) && !replica.clock().empty() && replica.debt(node).empty()) continue;
    Probe probe = probe_of(replica, options_);
    if (!far_->is_far(node)) far_->tell_of_regions(replica, step.now.mono, probe);
    step.effects.send(node, partition, std::move(probe));
  }
}

void Replication::tick(Step& step) {
  for (auto& [node, peer] : peers_) {
    if (!peer.is_up) continue;
    if (far_->is_far(node)) {  // what is overdue there is left to maintain()
      if (peer.next_probe > step.now.mono) continue;
      far_->send_probes(step, node);
      schedule_probe(peer, step.now.mono);
      continue;
    }
    const bool overdue = sender_.give_up_overdue(node, step.now.mono);
    if (overdue || peer.next_probe <= step.now.mono) {
      send_probes(step, node, peer);
      schedule_probe(peer, step.now.mono);
    }
    peer.sessions.expire(step.now.mono);
  }
}

// What a page costs shows at the end of the step that takes it.
void Replication::ask_rested(Step& step) {
  if (page_taken_at_.has_value())
    page_cost_us_ = elapsed_us(*std::exchange(page_taken_at_, {}), step.now.mono);
  while (!resting_.empty() && rest_until_ <= step.now.mono) {
    const auto [node, partition] = resting_.front();
    resting_.pop_front();
    RepairPeer& peer = peers_.at(node);
    if (!peer.sessions.resume(partition, step.now.mono)) continue;
    request_page(step, node, peer, partition);
    rest_until_ = after_us(step.now.mono, (1 + kRest) * page_cost_us_);
  }
}

void Replication::advance_snapshots(Step& step) {
  const SnapshotReceiver::Progress progress = incoming_->flush(step, is_busy_);
  // An installation does not know which versions the full transfer of a session has shown to be gone.
  for (const Partition partition : progress.begun) drop_sessions(replicas_.at(partition));
  for (const Partition partition : progress.rolled_back) outgoing_->forget(partition);
  // The new clock acknowledges the source's writes, and tells the other replicas what they can fetch.
  for (const Partition partition : progress.ended) {
    const Replica& replica = replicas_.at(partition);
    for (const auto& [node, unused] : replica.peers()) {
      if (!far_->is_far(node, partition))
        exchange(step, node, partition);
      else if (peers_.at(node).is_up)
        FarRepair::ask_clocks(step, node, replica);
    }
  }
}

void Replication::flush(Step& step) {
  advance_snapshots(step);
  ask_rested(step);
  for (const auto& [node, partition] : sources_->take_resumed(step.now.mono))
    request_page(step, node, peers_.at(node), partition);
  for (auto& [node, peer] : peers_) {
    if (!peer.is_up) continue;
    if (far_->is_far(node)) far_->flush(step, node);
    for (const Partition partition : peer.sessions.start_wanted(step.now.mono))
      request_page(step, node, peer, partition);
    // It is small, and a right that was taken away must not wait for the data.
    if (peer.sessions.start(catalog_, step.now.mono)) request_page(step, node, peer, catalog_);
  }
}

void Replication::maintain(Step& step) {
  sources_->expire(step.now.mono);
  outgoing_->expire(replicas_, step.now.mono, space_.is_low);
  for (auto& [partition, replica] : replicas_) {
    if (space_.full_until <= step.now.mono) replica.transactional().forget_lost_predecessors();
    if (const auto& rollback = replica.transactional().rollback(); rollback.has_value())
      incoming_->want(step, rollback->source, replica);
  }
  far_->maintain(step);
}

std::int64_t Replication::lag_ms(const Replica& replica, std::size_t region, Instant now) const {
  return far_->lag_ms(replica, region, now);
}

double Replication::writes_per_s(Partition partition) const {
  return far_->writes_per_s(partition);
}

std::uint64_t Replication::staged_bytes() const { return incoming_->staged_bytes(); }

std::size_t Replication::max_exchanges() const {
  std::size_t most = 0;
  for (const auto& [node, peer] : peers_) most = std::max(most, peer.sessions.active());
  return most;
}

Instant Replication::next_wake() const {
  Instant next = std::min(
      {resting_.empty() ? kNever : rest_until_, incoming_->next_wake(), sources_->next_wake()});
  for (const auto& [node, peer] : peers_) {
    next = std::min(next, peer.next_probe);
    if (!far_->is_far(node))
      next = std::min({next, sender_.next_overdue(node), peer.sessions.next_deadline()});
    else if (peer.is_up)
      next = std::min(next, far_->next_wake(node));
  }
  return next;
}

}  // namespace kv
