#include "node/replication/regions/far_repair.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/replication/atomic/snapshot_receiver.h"
#include "node/replication/push_sender.h"
#include "node/replication/regions/gateway.h"

namespace kv {
namespace {

// Pairs that are not both gateways compare in one of so many rounds.
constexpr std::uint64_t kRareRounds = 10;
// And once when a replica has not changed for so many, so that garbage is soon collected.
constexpr int kStillRounds = 2;

// By then a write that was pushed has come.
constexpr std::int64_t kUnderWayMs = RelayQueue::kMaxWaitMs + 500;
// In probe intervals: how much longer others than the gateway wait, and how long its word holds.
constexpr std::int64_t kGatewayFirst = 4;
constexpr std::int64_t kGatewayHeard = 3;
// The same when a client waits: for a relay to pass it on.
constexpr std::int64_t kUrgentMs = 50;
constexpr std::int64_t kBetweenUrgentMs = 25;

constexpr double kRateOverS = 30;

Statement statement_of(const Replica& replica) {
  return {replica.clock(), replica.durable(), !replica.is_in_sync(),
          !replica.is_in_sync() && !replica.is_corrupt(), replica.lost_data()};
}

}  // namespace

FarRepair::Far FarRepair::make_far(std::size_t region) {
  return {region, Fetches(options_.max_in_flight_bytes, options_.page, rng_.next()),
          rng_.below(1000)};
}

const FarRepair::Far* FarRepair::find(NodeIndex node) const {
  const auto it = far_.find(node);
  return it == far_.end() ? nullptr : &it->second;
}

void FarRepair::reset(NodeIndex node, Instant now) {
  if (!is_far(node)) return;
  Far& far = far_.at(node);
  far = make_far(far.region);
  far.connected_at = now;
}

void FarRepair::forget(NodeIndex node, Partition partition) {
  if (!is_far(node)) return;
  Far& far = far_.at(node);
  far.fetches.forget(partition);
  far.probed.erase(partition);
  far.urgent.erase(partition);
  far.unreadable.erase(partition);
  far.walks_since.erase(partition);
}

void FarRepair::follow_regions() {
  catalog_ = ring_.catalog();
  if (regions_.empty() && !ring_.has_regions()) return;
  std::vector<std::string> regions;
  if (ring_.has_regions()) regions = ring_.regions();
  const auto place_of = [&](NodeIndex node) {
    return static_cast<std::size_t>(std::ranges::find(regions, ring_.region_of(node)) -
                                    regions.begin());
  };
  if (regions != regions_ || place_of(self_) != own_region_) abroad_.clear();
  own_region_ = place_of(self_);
  for (auto& [node, peer] : peers_) {
    const std::size_t region = place_of(node);
    const bool is_abroad = region < regions.size() && region != own_region_ && !peer.shared.empty();
    if (is_abroad != is_far(node)) {
      peer.sessions.reset();
      far_.erase(node);
      if (is_abroad) far_.emplace(node, make_far(region));
    }
    if (is_abroad) far_.at(node).region = region;
  }
  regions_ = std::move(regions);
  std::erase_if(abroad_, [&](const auto& each) { return !replicas_.contains(each.first); });
  if (regions_.empty()) return;
  for (const auto& [partition, replica] : replicas_)
    abroad_.try_emplace(partition, Abroad{std::vector<Lag>(regions_.size())});
}

std::optional<NodeIndex> FarRepair::gateway(const Replica& replica, std::size_t region) const {
  if (region >= regions_.size()) return std::nullopt;
  return gateway_of(peer_states_, replica, regions_[region]);
}

// ---- Comparing ----------------------------------------------------------------------------------

// The question is the time at which it is asked.
void FarRepair::ask_clocks(Step& step, NodeIndex node, const Replica& replica, bool is_urgent) {
  Statement statement = statement_of(replica);
  statement.is_urgent = is_urgent;
  statement.question = static_cast<std::uint64_t>(std::max<std::int64_t>(step.now.mono.us, 1));
  step.effects.send(node, replica.partition(), std::move(statement));
}

void FarRepair::send_probes(Step& step, NodeIndex node) {
  const RepairPeer& peer = peers_.at(node);
  Far& far = far_.at(node);
  const bool is_for_all = ++far.rounds % kRareRounds == 0;
  for (const Partition partition : peer.shared) {
    const Replica& replica = replicas_.at(partition);
    const Probe probe = probe_of(replica, options_);
    Far::Probed& probed = far.probed[partition];
    const std::uint64_t digest = probe.applied + 3 * probe.durable + (probe.unfit ? 1 : 0);
    const bool is_new = std::exchange(probed.digest, digest) != digest;
    probed.changed = is_new ? std::min(probed.changed + 1, 2) : 0;
    probed.still = is_new ? 0 : std::min(probed.still + 1, kStillRounds);
    probed.is_told &= !is_new;
    const bool is_news = std::exchange(probed.was_unfit, probe.unfit) != probe.unfit;
    const bool is_due =
        is_for_all || is_news || partition == catalog_ ||
        (probed.still == kStillRounds && !probed.is_told) ||
        (gateway(replica, own_region_) == self_ && gateway(replica, far.region) == node);
    if (!is_due) continue;
    probed.is_told = probed.still == kStillRounds;
    // Digests of a replica that keeps changing would only differ.
    if (probed.changed > 1 && partition != catalog_)
      step.effects.send(node, partition, statement_of(replica));
    else
      step.effects.send(node, partition, probe);
  }
}

void FarRepair::on_statement(Step& step, NodeIndex node, const Replica& replica,
                             const Statement& statement) {
  const Partition partition = replica.partition();
  const Instant now = step.now.mono;
  if (is_far(node, partition))
    note_stated(
        node, replica,
        {statement.applied, now, !statement.unfit, statement.lost_data, statement.is_urgent});
  if (is_far(node) && statement.answer != 0 &&
      statement.answer <= static_cast<std::uint64_t>(now.us))
    give_up_before(node, Instant{static_cast<std::int64_t>(statement.answer)});
  if (statement.question == 0) return;
  Statement answer = statement_of(replica);
  answer.is_urgent = statement.is_urgent;
  answer.answer = statement.question;
  step.effects.send(node, partition, std::move(answer));
}

void FarRepair::note_stated(NodeIndex node, const Replica& replica, Fetches::Stated stated) {
  Far& far = far_.at(node);
  const Partition partition = replica.partition();
  abroad_.at(partition).lags[far.region].measure(held_in(replica, far.region), stated.at);
  if (replica.clock().covers(stated.applied)) return far.fetches.forget_stated(partition);
  if (stated.is_urgent) far.next_fetch = std::min(far.next_fetch, after_ms(stated.at, kUrgentMs));
  far.fetches.note(partition, std::move(stated));
}

// A page of whatever is lacking takes one round trip, but brings second copies of what is under way.
// So it is asked for seldom, and not by a replica that its own region can fill.
void FarRepair::ask_urgently(Step& step, NodeIndex node) {
  Far& far = far_.at(node);
  const Instant now = step.now.mono;
  for (const Partition partition : std::exchange(far.urgent, {})) {
    const Replica& replica = replicas_.at(partition);
    Instant& from = far.probed[partition].asks_all_from;
    if (now < from || !replica.is_in_sync() || !far.fetches.has_room()) {
      ask_clocks(step, node, replica, true);
      continue;
    }
    from = after_ms(now, options_.probe_interval_ms);
    SyncRequest request{replica.clock(), replica.durable(), false, "",
                        far.fetches.ask_any(partition, now)};
    request.is_incomplete = replica.transactional().is_incomplete();
    step.effects.send(node, partition, std::move(request));
  }
  far.next_urgent = after_ms(now, kBetweenUrgentMs);
}

// ---- Fetching -----------------------------------------------------------------------------------

// What near replicas have, and what has been asked for.
Clock FarRepair::comes_otherwise(const Replica& replica) const {
  Clock dots;
  for (const auto& [node, known] : replica.peers()) {
    const RepairPeer& peer = peers_.at(node);
    if (is_far(node))
      dots.join(far_.at(node).fetches.asked(replica.partition()));
    else if (peer.is_up && (known.is_in_sync || known.intact_at.has_value()))
      dots.join(known.applied);
  }
  return dots;
}

// Whether a snapshot, or a full transfer from another region, is under way or about to begin.
bool FarRepair::is_walked(const Replica& replica) const {
  if (snapshots_.is_repairing(replica)) return true;
  return std::ranges::any_of(replica.peers(), [&](const auto& each) {
    const RepairPeer& peer = peers_.at(each.first);
    return is_far(each.first) && peer.sessions.has(replica.partition());
  });
}

Clock FarRepair::to_fetch(const Far& far, const Replica& replica, Instant now) const {
  if (KV_PLANTED(kNeverFetched)) return {};
  if (replica.is_corrupt() || is_walked(replica)) return {};
  const bool is_gateway = gateway(replica, own_region_) == self_;
  if (!is_gateway && now < abroad_.at(replica.partition()).defers_until) return {};
  std::optional<Clock> otherwise;
  for (const Fetches::Stated& stated : far.fetches.stated(replica.partition())) {
    const std::int64_t wait_ms =
        kUnderWayMs +
        (is_gateway && stated.is_in_sync ? 0 : kGatewayFirst * options_.probe_interval_ms);
    // No push brings what was written before the connection, and a flapping link may not last.
    const bool follows_outage = replica.transactional().are_present() && is_gateway &&
                                stated.is_in_sync &&
                                stated.at < after_ms(far.connected_at, kUnderWayMs);
    const bool is_ripe = follows_outage || after_ms(stated.at, wait_ms) <= now;
    const bool is_urgent =
        stated.is_urgent && replica.is_in_sync() && after_ms(stated.at, kUrgentMs) <= now;
    if (!is_ripe && !is_urgent) continue;
    if (!otherwise.has_value()) otherwise = comes_otherwise(replica);
    Clock lacking = stated.applied.minus(replica.clock()).minus(*otherwise);
    if (const auto it = far.unreadable.find(replica.partition()); it != far.unreadable.end())
      lacking = lacking.minus(it->second);
    if (!lacking.empty() && (is_ripe || lacking.count() <= options_.page.dots)) return lacking;
  }
  return {};
}

void FarRepair::fetch(Step& step, NodeIndex node) {
  Far& far = far_.at(node);
  far.next_fetch = kNever;
  std::vector<Partition> partitions = far.fetches.partitions();
  for (const Partition partition : partitions) {
    Replica& replica = replicas_.at(partition);
    for (const Fetches::Stated& stated : far.fetches.take_covered(partition, replica.clock()))
      if (!replica.is_corrupt()) replica.note_caught_up(node, stated.is_in_sync, stated.lost_data);
  }
  // A page for each in turn.
  while (!partitions.empty()) {
    std::vector<Partition> served;
    for (const Partition partition : partitions) {
      if (!far.fetches.has_room()) return;
      const Replica& replica = replicas_.at(partition);
      const Clock dots = to_fetch(far, replica, step.now.mono);
      if (dots.empty()) {
        // Unreadable dots are tried again when a later statement has become ripe.
        if (far.fetches.asked(partition).empty() && far.unreadable.erase(partition) > 0)
          far.fetches.forget_stated(partition);
        continue;
      }
      // A peer that is not in sync may be corrupt, and then it can only send single dots.
      bool needs_snapshot =
          replica.transactional().are_present() && replica.peers().at(node).is_in_sync;
      if (KV_PLANTED(kRepairedPageByPage)) needs_snapshot = false;
      if (needs_snapshot) {
        snapshots_.want(step, node, replica);
        continue;
      }
      KV_MARK(kFetchedFromAfar);
      step.effects.send(node, partition, far.fetches.ask(partition, dots, step.now.mono));
      served.push_back(partition);
    }
    partitions = std::move(served);
  }
}

void FarRepair::on_fetched(Step& step, NodeIndex node, Replica& replica, const SyncPage& page,
                           const Clock& asked, std::uint64_t version) {
  const Partition partition = replica.partition();
  Far& far = far_.at(node);
  loses_pages_ = false;
  abroad_.at(partition).has_fetched |= !page.items.empty();
  far.next_fetch = step.now.mono;
  if (asked.empty()) {
    replica.note_peer(node, page.applied, page.durable, !page.unfit, version, page.lost_data);
    note_stated(node, replica, {page.applied, step.now.mono, !page.unfit, page.lost_data, true});
  } else if (!replica.clock().covers(page.unnamed)) {
    if (!is_walked(replica)) peers_.at(node).sessions.want(partition);
  } else if (!page.more && page.unnamed.empty() && !replica.clock().covers(asked)) {
    if (page.unfit && page.applied.covers(asked))
      far.unreadable[partition].join(asked.minus(replica.clock()));
    else
      far.fetches.forget_stated(partition);  // The peer has lost them.
  }
}

// Any replica asks for one page when a client waits, but the gateway goes first for a whole snapshot.
void FarRepair::on_unusable_page(Step& step, NodeIndex node, const Replica& replica,
                                 const SyncPage& page) {
  if (!page.needs_snapshot) return far_.at(node).fetches.forget_stated(replica.partition());
  note_stated(node, replica, {page.applied, step.now.mono, !page.unfit, page.lost_data, true});
  if (!replica.clock().covers(page.applied) &&
      (page.is_part || gateway(replica, own_region_) == self_))
    snapshots_.want(step, node, replica);
}

// Each page begins where the last one ended, so only larger pages can fill the link.
void FarRepair::prepare_walk(NodeIndex node, Partition partition, SyncRequest& request,
                             Instant now) {
  Far& far = far_.at(node);
  const std::size_t pages =
      far.fetches.window() / peers_.at(node).sessions.active() / options_.page.bytes;
  request.extra_pages =
      static_cast<std::uint32_t>(std::clamp<std::size_t>(pages, 1, kMostPagesInOne) - 1);
  far.walks_since[partition] = now;
}

void FarRepair::on_walked(NodeIndex node, Partition partition, const SyncPage& page, Instant now) {
  Far& far = far_.at(node);
  loses_pages_ = false;
  if (page.full && page.more) far.fetches.note_walked(page, far.walks_since[partition], now);
}

Instant FarRepair::next_wake(NodeIndex node) const {
  const Far& far = far_.at(node);
  return std::min(far.next_fetch, far.urgent.empty() ? kNever : far.next_urgent);
}

void FarRepair::ask_about_overdue(Step& step, NodeIndex node) {
  const RepairPeer& peer = peers_.at(node);
  Far& far = far_.at(node);
  const Instant now = step.now.mono;
  const Instant oldest = far.fetches.oldest_asked();
  const Instant overdue = std::min({after_ms(oldest, options_.overdue_ms),
                                    sender_.next_overdue(node), peer.sessions.next_deadline()});
  if (now < std::max(overdue, far.next_question)) return;
  far.next_question = after_ms(now, options_.probe_interval_ms);
  ask_clocks(step, node, replicas_.at(peer.shared[rng_.below(peer.shared.size())]));
}

// The peer has answered a question of that time: what was overdue then is lost.
void FarRepair::give_up_before(NodeIndex node, Instant asked) {
  RepairPeer& peer = peers_.at(node);
  Far& far = far_.at(node);
  const Instant sent = after_ms(asked, -options_.overdue_ms);
  sender_.give_up_overdue(node, asked);
  loses_pages_ |= far.fetches.oldest_asked() <= sent;
  far.fetches.give_up_until(sent);
  if (asked < peer.sessions.next_deadline()) return;
  // Another replica may be better able to send everything.
  for (const Partition partition : peer.shared) {
    const Sessions::Active* const session = peer.sessions.active_at(partition);
    if (session == nullptr || asked < session->deadline || partition == catalog_) continue;
    loses_pages_ = true;
    peer.sessions.drop(partition);
    far.fetches.forget_stated(partition);
  }
  peer.sessions.expire(asked);
}

void FarRepair::flush(Step& step, NodeIndex node) {
  Far& far = far_.at(node);
  const Instant now = step.now.mono;
  if (!far.urgent.empty() && far.next_urgent <= now) ask_urgently(step, node);
  if (far.next_fetch <= now) fetch(step, node);
}

// ---- What a gateway tells its region --------------------------------------------------------------

void FarRepair::tell_of_regions(const Replica& replica, Instant now, Probe& probe) const {
  if (regions_.empty() || replica.partition() == catalog_ || gateway(replica, own_region_) != self_)
    return;
  for (std::size_t region = 0; region < regions_.size(); ++region) {
    const bool is_known = region != own_region_ && gateway(replica, region).has_value();
    probe.lags_ms.push_back(is_known ? lag_ms(replica, region, now) : -1);
  }
  probe.is_fetching = snapshots_.is_repairing(replica);
  // If this replica cannot take pages, the others are to try.
  if (loses_pages_ || replica.is_corrupt() || !snapshots_.has_room(replica.partition())) return;
  probe.is_fetching =
      is_walked(replica) || std::ranges::any_of(replica.peers(), [&](const auto& each) {
        const Far* const far = find(each.first);
        if (far == nullptr) return false;
        const auto& stated = far->fetches.stated(replica.partition());
        return !stated.empty() && after_ms(stated.front().at, kUnderWayMs) <= now;
      });
}

void FarRepair::hear_of_regions(NodeIndex from, const Replica& replica, const Probe& probe,
                                bool is_same_ring, Instant now) {
  if (!is_same_ring || probe.lags_ms.size() != regions_.size() ||
      gateway(replica, own_region_) != from)
    return;
  Abroad& abroad = abroad_.at(replica.partition());
  if (probe.is_fetching)
    abroad.defers_until = after_ms(now, kGatewayHeard * options_.probe_interval_ms);
  for (std::size_t region = 0; region < regions_.size(); ++region)
    if (probe.lags_ms[region] >= 0) abroad.lags[region].hear(probe.lags_ms[region], now);
}

// ---- Lag ----------------------------------------------------------------------------------------

Clock FarRepair::held_in(const Replica& replica, std::size_t region) const {
  Clock dots;
  for (const auto& [node, known] : replica.peers()) {
    const Far* const far = find(node);
    if (far == nullptr || far->region != region) continue;
    dots.join(known.applied);
    // After a restart, the log alone knows what has reached everyone.
    if (!replica.owes_transfer(node)) dots.join(replica.pruned());
  }
  return dots;
}

void FarRepair::note_lags(Step& step, const Replica& replica, Abroad& abroad) {
  const Instant now = step.now.mono;
  for (std::size_t region = 0; region < regions_.size(); ++region) {
    const bool is_held = std::ranges::any_of(replica.peers(), [&](const auto& each) {
      const Far* const far = find(each.first);
      return far != nullptr && far->region == region;
    });
    if (is_held)
      abroad.lags[region].sample(replica.clock(), held_in(replica, region), now);
    else
      abroad.lags[region] = {};
  }
  // What fills an empty replica was not written now.
  const std::uint64_t dots = replica.clock().count();
  const auto before =
      std::exchange(abroad.dots, replica.is_in_sync() ? std::optional(dots) : std::nullopt);
  if (!before.has_value() || dots < *before || !maintained_at_.has_value()) return;
  const double seconds = static_cast<double>(elapsed_us(*maintained_at_, now)) / 1e6;
  abroad.writes_per_s = (abroad.writes_per_s * kRateOverS + static_cast<double>(dots - *before)) /
                        (kRateOverS + seconds);
}

std::int64_t FarRepair::lag_ms(const Replica& replica, std::size_t region, Instant now) const {
  const auto found = abroad_.find(replica.partition());
  if (found == abroad_.end()) return 0;
  // The longest time between two probes, and some for the way.
  const std::int64_t valid_ms = options_.probe_interval_ms * 3 / 2 + 250;
  return found->second.lags.at(region).ms(now, gateway(replica, region).has_value() ? valid_ms : 0);
}

double FarRepair::writes_per_s(Partition partition) const {
  const auto found = abroad_.find(partition);
  return found == abroad_.end() ? 0 : found->second.writes_per_s;
}

void FarRepair::maintain(Step& step) {
  if (regions_.empty()) return;
  for (auto& [partition, abroad] : abroad_) {
    const Replica& replica = replicas_.at(partition);
    note_lags(step, replica, abroad);
    if (!std::exchange(abroad.has_fetched, false)) continue;
    for (const auto& [node, known] : replica.peers())
      if (const RepairPeer& peer = peers_.at(node); !is_far(node) && peer.is_up)
        step.effects.send(node, partition, probe_of(replica, options_));
  }
  maintained_at_ = step.now.mono;
  for (auto& [node, peer] : peers_) {
    if (!is_far(node) || !peer.is_up) continue;
    fetch(step, node);
    ask_about_overdue(step, node);
  }
}

}  // namespace kv
