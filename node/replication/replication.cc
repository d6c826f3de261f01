#include "node/replication/replication.h"

#include <algorithm>

#include "node/base/check.h"
#include "node/base/simulation.h"

namespace kv {
namespace {

constexpr std::int64_t kDistantAtOnce = 32;  // probed in one interval
// After a page, times its cost here: it costs others as much, and later the disk.
constexpr std::int64_t kRest = 4;
// Pages that fill a replica while clients are served, who wait for one at most.
constexpr std::size_t kShorter = 4;
// With regions, so much of one command stays in one group.
constexpr std::size_t kWholeCommandBytes = 8 << 20;
// Of a full transfer between regions, while clients are served.
constexpr std::size_t kMostPagesInOneWhenBusy = 4;

std::size_t bytes_of(const Delta& delta) {
  return delta.key.size() + (delta.version.value ? delta.version.value->size() : 0) + 64;
}

}  // namespace

Replication::Replication(const ReplicationOptions& options, const Ring& ring, NodeIndex self,
                         Replicas& replicas, Rng rng)
    : options_(options),
      ring_(ring),
      self_(self),
      replicas_(replicas),
      rng_(rng),
      distant_interval_ms_(options.probe_interval_ms) {}

Probe Replication::probe_of(const Replica& replica) const {
  return {.applied = replica.clock().digest(),
          .durable = replica.durable().digest(),
          .unfit = !replica.is_in_sync(),
          .lost_data = replica.lost_data(),
          .takes_groups = options_.has_groups};
}

void Replication::follow(Step& step, const std::vector<bool>& up) {
  std::map<NodeIndex, std::vector<Partition>> before;
  for (auto& [node, peer] : peers_) before.emplace(node, std::exchange(peer.shared, {}));
  for (const auto& [partition, replica] : replicas_) {
    for (const NodeIndex node : ring_.holders(partition)) {
      if (!replica.peers().contains(node)) continue;
      const auto [it, is_new] = peers_.try_emplace(
          node, Peer{Outbound(options_.max_in_flight_bytes, options_.overdue_ms),
                     Sessions(options_.max_sessions_per_peer, options_.overdue_ms, rng_.next())});
      it->second.shared.push_back(partition);
      if (!is_new || !up[node.value]) continue;
      it->second.outbound.connect();
      schedule_probe(it->second, step.now.mono);
    }
  }
  for (const auto& [node, partitions] : before) {
    Peer& peer = peers_.at(node);
    for (const Partition partition : partitions) {
      if (std::binary_search(peer.shared.begin(), peer.shared.end(), partition)) continue;
      peer.sessions.drop(partition);
      peer.outbound.forget(partition);
      peer.acks.erase(partition);
      peer.durable_acks.erase(partition);
      if (peer.far == nullptr) continue;
      peer.far->relayed.forget(partition);
      peer.far->fetches.forget(partition);
      peer.far->probed.erase(partition);
      peer.far->urgent.erase(partition);
      peer.far->walks_since.erase(partition);
    }
  }
  catalog_ = ring_.catalog();
  const bool had_regions = !regions_.empty();
  follow_regions();
  // A peer that was far until now may have pushes whose time has long passed.
  for (auto& [node, peer] : peers_)
    if (had_regions && peer.far == nullptr) peer.outbound.give_up_overdue(step.now.mono);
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
  Peer& peer = it->second;
  peer.outbound.connect();
  peer.sessions.reset();
  if (peer.far != nullptr) peer.far = make_far(peer.far->region);
  send_probes(step, node, peer);
  schedule_probe(peer, step.now.mono);
}

void Replication::on_peer_down(NodeIndex node) {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return;
  Peer& peer = it->second;
  peer.outbound.disconnect();
  peer.takes_groups = false;
  peer.sessions.reset();
  peer.acks.clear();
  peer.acks_awaited = false;
  peer.durable_acks.clear();
  peer.next_probe = kNever;
  if (peer.far != nullptr) peer.far = make_far(peer.far->region);
}

void Replication::push(Step& step, std::span<const Push> pushes) {
  if (regions_.empty()) {
    for (const auto& [partition, delta] : pushes) push(step, partition, delta);
    return;
  }
  while (!pushes.empty()) {
    std::size_t writes = 1;
    std::size_t bytes = bytes_of(pushes.front().second);
    while (writes < pushes.size() && pushes[writes - 1].second.has_next &&
           pushes[writes].first == pushes.front().first && bytes < kWholeCommandBytes)
      bytes += bytes_of(pushes[writes++].second);
    push_command(step, pushes.first(writes), bytes);
    pushes = pushes.subspan(writes);
  }
}

void Replication::push(Step& step, Partition partition, const Delta& delta) {
  Envelope::Recipients in_group;
  Envelope::Recipients alone;
  for (const auto& [node, clock] : replicas_.at(partition).peers()) {
    Peer& peer = peers_.at(node);
    if (peer.outbound.admit(partition, delta.version.dot, bytes_of(delta), step.now.mono))
      (peer.takes_groups ? in_group : alone).push_back(node);
    else if (peer.outbound.is_paused())
      KV_MARK(kPushPaused);
  }
  if (!alone.empty()) step.effects.send(std::move(alone), partition, delta, delta.answered);
  if (in_group.empty()) return;
  const Group form{"", delta.wants_durable, delta.answered, delta.is_bulk};
  add_to(group_for(step, partition, std::move(in_group), form, bytes_of(delta)), partition, delta);
}

void Replication::add_to(Group& group, Partition partition, const Delta& delta) const {
  if (delta.replaces == Replaces::kUnknown || transfers(partition).empty())
    return add_write(group, delta);
  Delta to_join = delta;
  to_join.replaces = Replaces::kUnknown;
  add_write(group, to_join);
}

// The partition's latest group, if it is of that form and has room, or a new one.
Group& Replication::group_for(Step& step, Partition partition, Envelope::Recipients to, Group form,
                              std::size_t bytes) {
  std::vector<Envelope>& messages = step.effects.messages;
  // A replica serves reads when its clock is the one that it was told: later writes stay behind that.
  for (; messages_seen_ < messages.size(); ++messages_seen_) {
    const Message& sent = messages[messages_seen_].message;
    const auto* reply = std::get_if<CommandReply>(&sent.body);
    if (reply == nullptr || reply->has.empty()) continue;
    open_groups_.erase(open_groups_.lower_bound({sent.partition, NodeIndex{0}}),
                       open_groups_.upper_bound({sent.partition, NodeIndex{UINT16_MAX}}));
  }
  const std::pair name{partition, form.to_pass_on ? to.front() : self_};
  if (const auto open = open_groups_.find(name); open != open_groups_.end()) {
    Envelope& envelope = messages[open->second];
    Group& group = std::get<Group>(envelope.message.body);
    if (envelope.to == to && group.writes.size() < kGroupBytes &&
        group.wants_durable == form.wants_durable && group.answered == form.answered &&
        group.is_bulk == form.is_bulk)
      return group;
  }
  open_groups_[name] = messages.size();
  form.writes.reserve(bytes + std::min(bytes, kGroupBytes));
  const bool can_wait = form.answered;
  step.effects.send(std::move(to), partition, std::move(form), can_wait);
  return std::get<Group>(messages.back().message.body);
}

void Replication::on_flushed() {
  open_groups_.clear();
  messages_seen_ = 0;
}

absl::Status Replication::on_group(Step& step, NodeIndex from, Replica& replica, const Group& group,
                                   HlcClock& hlc) {
  const Partition partition = replica.partition();
  const bool may_copy = transfers(partition).empty();
  Peer& peer = peers_.at(from);
  absl::Status status;
  for (ByteReader writes(group.writes); !writes.at_end();) {
    const GroupWrite write = next_write(writes);
    const auto copied = may_copy ? replica.copy(step.tx, group, write) : std::nullopt;
    status.Update(copied.status());
    if (!copied.ok()) break;
    if (!copied->has_value()) {
      KV_MARK(kGroupJoined);
      const Delta delta = to_delta(group, write);
      hlc.observe(step.now.wall, delta.version.hlc);
      status.Update(on_delta(step, from, replica, delta));
      if (replica.is_corrupt()) break;
      continue;
    }
    const Dot dot = (*copied)->dot;
    hlc.observe(step.now.wall, (*copied)->hlc);
    peer.acks[partition].add(dot, std::nullopt);
    peer.acks_awaited |= !group.answered;
    if (group.wants_durable) peer.durable_acks[partition].add(dot, std::nullopt);
    step.outbox.wants_sync |= group.wants_durable;
  }
  return status;
}

absl::Status Replication::on_delta(Step& step, NodeIndex from, Replica& replica,
                                   const Delta& delta) {
  const Dot dot = delta.version.dot;
  const bool is_repeated = replica.clock().contains(dot);
  const absl::Status status = replica.apply(step.tx, delta, transfers(replica.partition()));
  if (!status.ok()) return status;
  Peer& peer = peers_.at(from);
  if (peer.sessions.active() > 0) KV_MARK(kDeltaRacedSession);
  if (replica.durable().contains(dot)) {  // no further sync will tell of it
    KV_MARK(kDurableAckRepeated);
    step.effects.send(from, replica.partition(), Ack{Clock{dot}, true, {}, true});
    return absl::OkStatus();
  }
  std::optional<Ack::Lost> lost;
  if (!is_repeated) lost = replica.take_lost();
  const auto owe = [&](OwedAcks& acks) {
    is_repeated ? acks.add_repeated(Clock{dot}) : acks.add(dot, lost);
  };
  owe(peer.acks[replica.partition()]);
  if (Clock replaced = replica.conflicts().lost_to(dot); !replaced.empty() && !delta.answered)
    peer.acks[replica.partition()].add_overwrite({dot, std::move(replaced)});
  peer.acks_awaited |= !delta.answered;
  if (KV_PLANTED(kDurableAtOnce) && delta.wants_durable)
    step.effects.send(from, replica.partition(), Ack{Clock{dot}, true});
  if (delta.wants_durable) {
    owe(peer.durable_acks[replica.partition()]);
    step.outbox.wants_sync = true;
  }
  return absl::OkStatus();
}

void Replication::on_acknowledged(Step& step, NodeIndex node, Replica& replica, const Clock& dots,
                                  bool is_prompt) {
  Peer& peer = peers_.at(node);
  if (peer.far != nullptr)
    peer.far->relayed.acknowledge(replica.partition(), dots, step.now.mono, is_prompt);
  if (!peer.outbound.acknowledge(replica.partition(), dots)) return;
  KV_MARK(kPushResumed);
  send_probes(step, node, peer);
}

void Replication::on_durable(Step& step, const FlatMap<Partition, Clock>& clocks) {
  for (auto& [node, peer] : peers_) {
    for (auto it = peer.durable_acks.begin(); it != peer.durable_acks.end();) {
      const auto next = std::next(it);
      const auto durable = clocks.find(it->first);
      if (durable != clocks.end()) {
        for (Ack& ack : it->second.take_durable(durable->second))
          step.effects.send(node, it->first, std::move(ack));
        if (it->second.empty()) peer.durable_acks.erase(it);
      }
      it = next;
    }
  }
}

void Replication::on_probe(Step& step, NodeIndex from, Replica& replica, const Probe& probe,
                           std::uint64_t version) {
  peers_.at(from).takes_groups = probe.takes_groups && options_.has_groups;
  const std::uint64_t here = replica.clock().digest();
  const bool same = probe.applied == here;
  if (same) KV_MARK(kProbeEqual);
  const Clock& known = replica.peers().at(from).durable;
  if (same)
    replica.note_peer(from, replica.clock(), probe.durable == here ? replica.clock() : known,
                      !probe.unfit, version, probe.lost_data);
  Far* const far = far_of(peers_.at(from), replica.partition());
  if (!same || replica.peers().at(from).durable.digest() != probe.durable) {
    if (far != nullptr)
      ask_clocks(step, from, replica);
    else
      peers_.at(from).sessions.want(replica.partition());
  }
  if (same && far != nullptr)
    note_stated(*far, replica, {replica.clock(), step.now.mono, !probe.unfit, probe.lost_data});
  if (!probe.lags_ms.empty())
    hear_of_regions(from, replica, probe, version == ring_.version(), step.now.mono);
  // Only what is known to be up to date tells that the peer has what this replica has.
  if (same || probe.unfit) replica.note_peer_health(from, !probe.unfit, step.now.mono);
}

void Replication::announce(Step& step, Partition partition) {
  Envelope::Recipients to;
  for (const auto& [node, unused] : replicas_.at(partition).peers())
    if (peers_.at(node).outbound.is_up()) to.push_back(node);
  if (!to.empty())
    step.effects.send(std::move(to), partition, probe_of(replicas_.at(partition)), false);
}

void Replication::start_over(Partition partition) {
  for (const auto& [node, unused] : replicas_.at(partition).peers()) {
    Peer& peer = peers_.at(node);
    peer.sessions.drop(partition);
    peer.acks.erase(partition);
    peer.durable_acks.erase(partition);
    if (Far* const far = far_of(peer, partition); far != nullptr)
      far->fetches.forget(partition);
    else if (peer.outbound.is_up())
      peer.sessions.want(partition);
  }
}

void Replication::exchange(Step& step, NodeIndex node, Partition partition) {
  const auto replica = replicas_.find(partition);
  const auto peer = peers_.find(node);
  if (replica == replicas_.end() || peer == peers_.end() || !peer->second.outbound.is_up()) return;
  if (Far* const far = far_of(peer->second, partition); far != nullptr) {
    if (replica->second.peers().contains(node)) far->urgent.insert(partition);
    return;
  }
  peer->second.sessions.want(partition);
  step.effects.send(node, partition, probe_of(replica->second));
}

absl::Status Replication::on_sync_request(Step& step, NodeIndex from, Replica& replica,
                                          const SyncRequest& request, std::uint64_t version) {
  Far* const far = far_of(peers_.at(from), replica.partition());
  if (request.only.empty()) {
    replica.note_peer(from, request.applied, request.durable, !request.unfit, version,
                      request.lost_data);
    replica.note_peer_health(from, !request.unfit, step.now.mono, request.rebuilding);
    on_acknowledged(step, from, replica, request.applied.intersect(replica.clock()));
    if (far != nullptr)
      note_stated(
          *far, replica,
          {request.applied, step.now.mono, !request.unfit, request.lost_data, !request.full});
  }
  PageLimits limits = options_.page;
  if (request.full)
    limits.bytes *= std::min(std::size_t{request.extra_pages} + 1,
                             is_busy_ ? kMostPagesInOneWhenBusy : kMostPagesInOne);
  if (is_busy_ && request.unfit) limits.bytes /= kShorter;
  auto page = answer_sync(replica, step.tx.view, request, limits);
  if (!page.ok()) return page.status();
  page->unfit = !replica.is_in_sync();
  page->lost_data = replica.lost_data();
  page->busy = is_busy_;
  counters_.objects_sent += page->items.size();
  ++counters_.pages_sent;
  step.effects.send(from, replica.partition(), *std::move(page));
  if (far == nullptr && !replica.clock().covers(request.applied))
    peers_.at(from).sessions.want(replica.partition());
  return absl::OkStatus();
}

absl::Status Replication::take_page(Step& step, Peer& peer, Replica& replica,
                                    const SyncPage& page) {
  const absl::Status status = replica.apply_page(step.tx, page, transfers(replica.partition()));
  if (!status.ok()) return status;
  ++counters_.pages_received;
  counters_.objects_received += page.items.size();
  for (const Item& item :
       page.items)  // the sender may wait for these: its deltas, or our answers to them, were lost
    if (!item.dots.empty()) {
      peer.acks[replica.partition()].add_repeated(item.dots);
      peer.acks_awaited = true;
    }
  if (far_of(peer, replica.partition()) != nullptr) loses_pages_ = false;
  return absl::OkStatus();
}

absl::Status Replication::on_sync_page(Step& step, NodeIndex from, Replica& replica,
                                       const SyncPage& page, std::uint64_t version) {
  Peer& peer = peers_.at(from);
  Far* const far = far_of(peer, replica.partition());
  if (far != nullptr)
    if (const auto asked = far->fetches.take(replica.partition(), page, step.now.mono))
      return on_fetched(step, from, replica, page, *asked, version);
  if (!peer.sessions.expects(replica.partition(), page)) {
    KV_MARK(kPageUnexpected);
    return absl::OkStatus();
  }
  const absl::Status status = take_page(step, peer, replica, page);
  if (!status.ok()) return status;
  if (far != nullptr && page.full && page.more)
    far->fetches.note_walked(page, far->walks_since[replica.partition()], step.now.mono);
  const Sessions::Progress progress =
      peer.sessions.advance(replica.partition(), page, replica.clock(), step.now.mono);
  counters_.full_transfers += progress.turned_full ? 1U : 0U;
  if (KV_PLANTED(kTransferJoinedEarly) && page.full) replica.finish_full_transfer(page.applied);
  if (progress.finished.has_value()) replica.finish_full_transfer(*progress.finished);
  const bool is_filled = page.full || !replica.is_in_sync();
  if (progress.ask_again && is_filled && (is_busy_ || page.busy)) {
    peer.sessions.rest(replica.partition());
    resting_.emplace_back(from, replica.partition());
    if (!page_taken_at_.has_value()) page_taken_at_ = step.now.mono;
  } else if (progress.ask_again) {
    request_page(step, from, peer, replica.partition());
  } else  // only now: everything that these clocks name and that this replica lacked has been applied
    replica.note_peer(from, page.applied, page.durable, !page.unfit, version, page.lost_data);
  return absl::OkStatus();
}

Transfers Replication::transfers(Partition partition) const {
  Transfers all;
  for (const auto& [node, peer] : peers_)
    if (const Sessions::Active* session = peer.sessions.active_at(partition);
        session != nullptr && session->target.has_value())
      all.push_back({session->after, &*session->target});
  return all;
}

SyncRequest Replication::with_fitness(const Replica& replica, SyncRequest request) const {
  request.unfit = !replica.is_in_sync();
  request.rebuilding = request.unfit && !replica.is_corrupt();
  request.lost_data = replica.lost_data();
  return request;
}

void Replication::request_page(Step& step, NodeIndex node, Peer& peer, Partition partition) {
  const Replica& replica = replicas_.at(partition);
  SyncRequest request = peer.sessions.request_for(partition, replica.clock(), replica.durable());
  if (Far* const far = far_of(peer, partition); far != nullptr && request.full) {
    // Each page begins where the last one ended, so only larger pages can fill the link.
    const std::size_t pages = far->fetches.window() / peer.sessions.active() / options_.page.bytes;
    request.extra_pages =
        static_cast<std::uint32_t>(std::clamp<std::size_t>(pages, 1, kMostPagesInOne) - 1);
    far->walks_since[partition] = step.now.mono;
  }
  step.effects.send(node, partition, with_fitness(replica, std::move(request)));
}

void Replication::schedule_probe(Peer& peer, Instant now) {
  const std::int64_t interval_ms =
      peer.is_distant ? distant_interval_ms_ : options_.probe_interval_ms;
  peer.next_probe = after_ms(now, rng_.between(interval_ms / 2, interval_ms * 3 / 2));
}

void Replication::send_probes(Step& step, NodeIndex node, Peer& peer) {
  for (const Partition partition : peer.shared) {
    const Replica& replica = replicas_.at(partition);
    if (KV_PLANTED(kProbesStop) && !replica.clock().empty() && replica.debt(node).empty()) continue;
    Probe probe = probe_of(replica);
    if (!regions_.empty() && peer.far == nullptr) tell_of_regions(replica, step.now.mono, probe);
    step.effects.send(node, partition, std::move(probe));
  }
}

void Replication::tick(Step& step) {
  for (auto& [node, peer] : peers_) {
    if (!peer.outbound.is_up()) continue;
    if (peer.far != nullptr) {  // what is overdue there is left to maintain()
      if (peer.next_probe > step.now.mono) continue;
      probe_far(step, node, peer);
      schedule_probe(peer, step.now.mono);
      continue;
    }
    const bool overdue = peer.outbound.give_up_overdue(step.now.mono);
    if (overdue) KV_MARK(kPushGivenUp);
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
    Peer& peer = peers_.at(node);
    if (!peer.sessions.resume(partition, step.now.mono)) continue;
    request_page(step, node, peer, partition);
    rest_until_ = after_us(step.now.mono, (1 + kRest) * page_cost_us_);
  }
}

void Replication::flush(Step& step) {
  ask_rested(step);
  for (auto& [node, peer] : peers_) {
    for (auto& [partition, owed] : peer.acks)
      for (Ack& ack : owed.take_all())
        step.effects.send(Envelope::Recipients{node}, partition, std::move(ack),
                          !peer.acks_awaited);
    peer.acks.clear();
    peer.acks_awaited = false;
    if (!peer.outbound.is_up()) continue;
    if (peer.far != nullptr) flush_far(step, node, peer);
    for (const Partition partition : peer.sessions.start_wanted(step.now.mono))
      request_page(step, node, peer, partition);
    // It is small, and a right that was taken away must not wait for the data.
    if (peer.sessions.start(catalog_, step.now.mono)) request_page(step, node, peer, catalog_);
  }
}

std::size_t Replication::max_window_bytes() const {
  std::size_t most = 0;
  for (const auto& [node, peer] : peers_) most = std::max(most, peer.outbound.counted_bytes());
  return most;
}

std::size_t Replication::max_exchanges() const {
  std::size_t most = 0;
  for (const auto& [node, peer] : peers_) most = std::max(most, peer.sessions.active());
  return most;
}

Instant Replication::next_wake() const {
  Instant next = resting_.empty() ? kNever : rest_until_;
  for (const auto& [node, peer] : peers_) {
    next = std::min(next, peer.next_probe);
    if (peer.far == nullptr)
      next = std::min({next, peer.outbound.next_overdue(), peer.sessions.next_deadline()});
    else if (peer.outbound.is_up())
      next = std::min(
          {next, peer.far->next_fetch, peer.far->urgent.empty() ? kNever : peer.far->next_urgent});
  }
  return next;
}

}  // namespace kv
