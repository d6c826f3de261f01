// Anti-entropy between regions (docs/design/anti-entropy.md).
//
// Under steady writes two clocks always differ by what is under way. So far replicas only state their
// clocks, and a dot is fetched when it is still lacking a while later, no near replica has it, and
// nobody has been asked for it. The region's gateway does that; the others wait for it.
//
// A slow link is no reason to ask twice. What is overdue is given up only when the answer to a later
// question has come: a connection keeps its order.
#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/replication/replication.h"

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

// A relay that has lost writes, as one with a full disk does, is avoided so long.
constexpr std::int64_t kShunMs = 30'000;
constexpr double kRateOverS = 30;

}  // namespace

// ---- Comparing ----------------------------------------------------------------------------------

Statement Replication::statement_of(const Replica& replica) const {
  return {replica.clock(), replica.durable(), !replica.is_in_sync(),
          !replica.is_in_sync() && !replica.is_corrupt(), replica.lost_data()};
}

// The question is the time at which it is asked.
void Replication::ask_clocks(Step& step, NodeIndex node, const Replica& replica, bool is_urgent) {
  Statement statement = statement_of(replica);
  statement.is_urgent = is_urgent;
  statement.question = static_cast<std::uint64_t>(std::max<std::int64_t>(step.now.mono.us, 1));
  step.effects.send(node, replica.partition(), std::move(statement));
}

void Replication::probe_far(Step& step, NodeIndex node, Peer& peer) {
  Far& far = *peer.far;
  const bool is_for_all = ++far.rounds % kRareRounds == 0;
  for (const Partition partition : peer.shared) {
    const Replica& replica = replicas_.at(partition);
    const Probe probe = probe_of(replica);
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

void Replication::on_statement(Step& step, NodeIndex from, Replica& replica,
                               const Statement& statement, std::uint64_t version) {
  const Partition partition = replica.partition();
  const Instant now = step.now.mono;
  Peer& peer = peers_.at(from);
  replica.note_peer(from, statement.applied, statement.durable, !statement.unfit, version,
                    statement.lost_data);
  replica.note_peer_health(from, !statement.unfit, now, statement.rebuilding);
  on_acknowledged(step, from, replica, statement.applied.intersect(replica.clock()));
  if (Far* const far = far_of(peer, partition); far != nullptr)
    note_stated(
        *far, replica,
        {statement.applied, now, !statement.unfit, statement.lost_data, statement.is_urgent});
  else if (!replica.clock().covers(statement.applied))
    peer.sessions.want(partition);
  if (peer.far != nullptr && statement.answer != 0 &&
      statement.answer <= static_cast<std::uint64_t>(now.us))
    give_up_before(peer, Instant{static_cast<std::int64_t>(statement.answer)}, now);
  if (statement.question == 0) return;
  Statement answer = statement_of(replica);
  answer.is_urgent = statement.is_urgent;
  answer.answer = statement.question;
  step.effects.send(from, partition, std::move(answer));
}

// Precondition: the replica has noted it.
void Replication::note_stated(Far& far, const Replica& replica, Fetches::Stated stated) {
  const Partition partition = replica.partition();
  abroad_.at(partition).lags[far.region].measure(held_in(replica, far.region), stated.at);
  if (replica.clock().covers(stated.applied)) return far.fetches.forget_stated(partition);
  if (stated.is_urgent) far.next_fetch = std::min(far.next_fetch, after_ms(stated.at, kUrgentMs));
  far.fetches.note(partition, std::move(stated));
}

// A page of whatever is lacking takes one round trip, but brings second copies of what is under way.
// So it is asked for seldom, and not by a replica that its own region can fill.
void Replication::ask_urgently(Step& step, NodeIndex node, Peer& peer) {
  Far& far = *peer.far;
  const Instant now = step.now.mono;
  for (const Partition partition : std::exchange(far.urgent, {})) {
    const Replica& replica = replicas_.at(partition);
    Instant& from = far.probed[partition].asks_all_from;
    if (now < from || !replica.is_in_sync() || !far.fetches.has_room()) {
      ask_clocks(step, node, replica, true);
      continue;
    }
    from = after_ms(now, options_.probe_interval_ms);
    step.effects.send(node, partition,
                      SyncRequest{replica.clock(), replica.durable(), false, "",
                                  far.fetches.ask_any(partition, now)});
  }
  far.next_urgent = after_ms(now, kBetweenUrgentMs);
}

// ---- Fetching -----------------------------------------------------------------------------------

// What near replicas have, and what has been asked for.
Clock Replication::comes_otherwise(const Replica& replica) const {
  Clock dots;
  for (const auto& [node, known] : replica.peers()) {
    const Peer& peer = peers_.at(node);
    if (peer.far != nullptr)
      dots.join(peer.far->fetches.asked(replica.partition()));
    else if (peer.outbound.is_up() && (known.is_in_sync || known.intact_at.has_value()))
      dots.join(known.applied);
  }
  return dots;
}

// Whether a full transfer from another region is under way or about to begin.
bool Replication::is_walked(const Replica& replica) const {
  return std::ranges::any_of(replica.peers(), [&](const auto& each) {
    const Peer& peer = peers_.at(each.first);
    return peer.far != nullptr && peer.sessions.has(replica.partition());
  });
}

Clock Replication::to_fetch(const Far& far, const Replica& replica, Instant now) const {
  if (KV_PLANTED(kNeverFetched)) return {};
  if (replica.is_corrupt() || is_walked(replica)) return {};
  const bool is_gateway = gateway(replica, own_region_) == self_;
  if (!is_gateway && now < abroad_.at(replica.partition()).defers_until) return {};
  std::optional<Clock> otherwise;
  for (const Fetches::Stated& stated : far.fetches.stated(replica.partition())) {
    const std::int64_t wait_ms =
        kUnderWayMs +
        (is_gateway && stated.is_in_sync ? 0 : kGatewayFirst * options_.probe_interval_ms);
    const bool is_ripe = after_ms(stated.at, wait_ms) <= now;
    const bool is_urgent =
        stated.is_urgent && replica.is_in_sync() && after_ms(stated.at, kUrgentMs) <= now;
    if (!is_ripe && !is_urgent) continue;
    if (!otherwise.has_value()) otherwise = comes_otherwise(replica);
    Clock lacking = stated.applied.minus(replica.clock()).minus(*otherwise);
    if (!lacking.empty() && (is_ripe || lacking.count() <= options_.page.dots)) return lacking;
  }
  return {};
}

void Replication::fetch(Step& step, NodeIndex node, Peer& peer) {
  Far& far = *peer.far;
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
      const Clock dots = to_fetch(far, replicas_.at(partition), step.now.mono);
      if (dots.empty()) continue;
      KV_MARK(kFetchedFromAfar);
      step.effects.send(node, partition, far.fetches.ask(partition, dots, step.now.mono));
      served.push_back(partition);
    }
    partitions = std::move(served);
  }
}

absl::Status Replication::on_fetched(Step& step, NodeIndex from, Replica& replica,
                                     const SyncPage& page, const Clock& asked,
                                     std::uint64_t version) {
  const Partition partition = replica.partition();
  Peer& peer = peers_.at(from);
  Far& far = *peer.far;
  const absl::Status status = take_page(step, peer, replica, page);
  if (!status.ok()) return status;
  abroad_.at(partition).has_fetched |= !page.items.empty();
  far.next_fetch = step.now.mono;
  if (asked.empty()) {
    replica.note_peer(from, page.applied, page.durable, !page.unfit, version, page.lost_data);
    note_stated(far, replica, {page.applied, step.now.mono, !page.unfit, page.lost_data, true});
  } else if (!replica.clock().covers(page.unnamed)) {
    if (!is_walked(replica)) peer.sessions.want(partition);
  } else if (!page.more && page.unnamed.empty() && !replica.clock().covers(asked)) {
    far.fetches.forget_stated(partition);  // it has lost them, or cannot read them
  }
  return absl::OkStatus();
}

void Replication::ask_about_overdue(Step& step, NodeIndex node, Peer& peer) {
  Far& far = *peer.far;
  const Instant now = step.now.mono;
  const Instant oldest = std::min(far.relayed.oldest_sent(), far.fetches.oldest_asked());
  const Instant overdue = std::min({after_ms(oldest, options_.overdue_ms),
                                    peer.outbound.next_overdue(), peer.sessions.next_deadline()});
  if (now < std::max(overdue, far.next_question)) return;
  far.next_question = after_ms(now, options_.probe_interval_ms);
  ask_clocks(step, node, replicas_.at(peer.shared[rng_.below(peer.shared.size())]));
}

// The peer has answered a question of that time: what was overdue then is lost.
void Replication::give_up_before(Peer& peer, Instant asked, Instant now) {
  Far& far = *peer.far;
  const Instant sent = after_ms(asked, -options_.overdue_ms);
  if (far.relayed.give_up_until(sent)) far.shunned_until = after_ms(now, kShunMs);
  if (peer.outbound.give_up_overdue(asked)) KV_MARK(kPushGivenUp);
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

void Replication::flush_far(Step& step, NodeIndex node, Peer& peer) {
  Far& far = *peer.far;
  const Instant now = step.now.mono;
  while (auto next = far.relayed.release(now))
    step.effects.send(Envelope::Recipients{node}, next->first, std::move(next->second), true);
  if (!far.urgent.empty() && far.next_urgent <= now) ask_urgently(step, node, peer);
  if (far.next_fetch <= now) fetch(step, node, peer);
}

// ---- What a gateway tells its region --------------------------------------------------------------

void Replication::tell_of_regions(const Replica& replica, Instant now, Probe& probe) const {
  if (replica.partition() == catalog_ || gateway(replica, own_region_) != self_) return;
  for (std::size_t region = 0; region < regions_.size(); ++region) {
    const bool is_known = region != own_region_ && gateway(replica, region).has_value();
    probe.lags_ms.push_back(is_known ? lag_ms(replica, region, now) : -1);
  }
  if (loses_pages_ || replica.is_corrupt()) return;  // the others are to try
  probe.is_fetching =
      is_walked(replica) || std::ranges::any_of(replica.peers(), [&](const auto& each) {
        const Far* const far = peers_.at(each.first).far.get();
        if (far == nullptr) return false;
        const auto& stated = far->fetches.stated(replica.partition());
        return !stated.empty() && after_ms(stated.front().at, kUnderWayMs) <= now;
      });
}

void Replication::hear_of_regions(NodeIndex from, const Replica& replica, const Probe& probe,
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

Clock Replication::held_in(const Replica& replica, std::size_t region) const {
  Clock dots;
  for (const auto& [node, known] : replica.peers()) {
    const Far* const far = peers_.at(node).far.get();
    if (far == nullptr || far->region != region) continue;
    dots.join(known.applied);
    // After a restart, the log alone knows what has reached everyone.
    if (!replica.owes_transfer(node)) dots.join(replica.pruned());
  }
  return dots;
}

void Replication::note_lags(Step& step, const Replica& replica, Abroad& abroad) {
  const Instant now = step.now.mono;
  for (std::size_t region = 0; region < regions_.size(); ++region) {
    const bool is_held = std::ranges::any_of(replica.peers(), [&](const auto& each) {
      const Far* const far = peers_.at(each.first).far.get();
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

std::int64_t Replication::lag_ms(const Replica& replica, std::size_t region, Instant now) const {
  const auto found = abroad_.find(replica.partition());
  if (found == abroad_.end()) return 0;
  // The longest time between two probes, and some for the way.
  const std::int64_t valid_ms = options_.probe_interval_ms * 3 / 2 + 250;
  return found->second.lags.at(region).ms(now, gateway(replica, region).has_value() ? valid_ms : 0);
}

double Replication::writes_per_s(Partition partition) const {
  const auto found = abroad_.find(partition);
  return found == abroad_.end() ? 0 : found->second.writes_per_s;
}

void Replication::maintain(Step& step) {
  if (regions_.empty()) return;
  for (auto& [partition, abroad] : abroad_) {
    const Replica& replica = replicas_.at(partition);
    note_lags(step, replica, abroad);
    if (!std::exchange(abroad.has_fetched, false)) continue;
    for (const auto& [node, known] : replica.peers())
      if (const Peer& peer = peers_.at(node); peer.far == nullptr && peer.outbound.is_up())
        step.effects.send(node, partition, probe_of(replica));
  }
  maintained_at_ = step.now.mono;
  for (auto& [node, peer] : peers_) {
    if (peer.far == nullptr || !peer.outbound.is_up()) continue;
    fetch(step, node, peer);
    ask_about_overdue(step, node, peer);
  }
}

}  // namespace kv
