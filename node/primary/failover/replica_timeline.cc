#include "node/primary/failover/replica_timeline.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/replica/offered_clock.h"

namespace kv {
namespace {

// The interval at which statuses and requests for missing writes are repeated.
constexpr std::int64_t kRepeatStatusMs = 100;
constexpr std::int64_t kBetweenScanStepsUs = 100;

}  // namespace

ReplicaTimeline::ReplicaTimeline(TimelineContext& context, Replica& replica,
                                 const std::array<NodeIndex, kSeats>& seats,
                                 storage::TimelineRecord record, std::uint64_t sequence)
    : context_(context),
      replica_(replica),
      seat_(static_cast<unsigned>(std::ranges::find(seats, context.peer_states.self) -
                                  seats.begin())),
      peers_(context.peer_states, seats, seat_),
      record_(std::move(record)),
      synced_(record_.state),
      sequence_(sequence),
      proposer_(replica, peers_, record_.state, seat_),
      rollback_(context, replica, peers_, record_) {
  if (record_.actor != replica.actor()) note_loss(/*even_synced=*/false);
}

ReplicaTimeline::Health ReplicaTimeline::health() const {
  if (replica_.is_corrupt() || replica_.transactional().is_incomplete()) return Health::kIncomplete;
  return context_.is_low_on_disk ? Health::kLowOnDisk : Health::kFit;
}

// ---- Commands and messages ----------------------------------------------------------------------

bool ReplicaTimeline::is_serving() const {
  return confirmed_ != 0 && confirmed_ == state().current && confirmed_ == synced_.opened &&
         peers_[0].state().current <= confirmed_ && peers_[1].state().current <= confirmed_;
}

// Without two fit replicas the timeline may never open, and reads and deletes must not wait for that.
// They do wait until it has been entered: a low disk could not fetch a delete that it had dropped.
bool ReplicaTimeline::may_serve() {
  if (is_serving()) return true;
  const bool can_open =
      health() == Health::kFit && (peers_.is_fit(peers_[0]) || peers_.is_fit(peers_[1]));
  const Timeline own = state().proposed;
  const bool is_latest =
      own != 0 && synced_.current == own && synced_.doubted == state().doubted &&
      std::max({state().current, peers_[0].state().current, peers_[1].state().current}) == own;
  const auto has_entered = [&](const TimelinePeer& peer) {
    return peer.state().current == own && peer.has_acknowledged(sequence_);
  };
  if (!can_open && is_latest && (has_entered(peers_[0]) || has_entered(peers_[1]))) return true;
  proposer_.want();
  is_active_ = true;
  return false;
}

Clock ReplicaTimeline::withheld_by_peers() const {
  Clock dots;
  for (const TimelinePeer& peer : peers_)
    if (peer.status() != nullptr) dots.join(peer.status()->withheld);
  return dots;
}

void ReplicaTimeline::note_command(bool may_be_rolled_back) {
  if (KV_PLANTED(kRollsBackAcknowledged) && !may_be_rolled_back) return;
  if (!may_be_rolled_back || !is_serving()) return keep_tail();
  if (record_.before_tail.has_value()) return;
  record_.before_tail = replica_.clock();
  is_changed_ = true;
}

// After a loss this replica may have forgotten a timeline that it opened with the third one. Until
// it has heard from that one, it takes writes only from a peer that has promised to keep them.
bool ReplicaTimeline::accepts_writes_of(const TimelinePeer& peer) const {
  if (synced_.current != state().current || rollback_.is_under_way()) return false;
  if (state().current == 0 || (state().unheard & seat_bit(peers_.other_than(peer).seat())) == 0)
    return true;
  return peer.state().current == state().current && (peer.state().doubted & seat_bit(seat_)) != 0;
}

bool ReplicaTimeline::admits(NodeIndex from, Timeline stamp, bool is_page) {
  const TimelinePeer& peer = peers_[peers_[0].node() == from ? 0 : 1];
  if (peer.node() != from) return false;
  if (stamp == state().current && accepts_writes_of(peer)) return true;
  if (is_page && rollback_.expects_page(from, stamp)) return true;
  KV_MARK(kOtherTimelineRefused);
  (is_page ? refused_ : missed_) |= seat_bit(peer.seat());
  is_active_ = true;
  return false;
}

void ReplicaTimeline::on_status(NodeIndex from, TimelineStatus status) {
  TimelinePeer& peer = peers_[peers_[0].node() == from ? 0 : 1];
  if (peer.node() != from) return;
  peer.receive(std::move(status));
  learn_from(peer);
  is_active_ = true;
}

void ReplicaTimeline::on_connection_changed(NodeIndex node) {
  for (TimelinePeer& peer : peers_) {
    if (peer.node() != node) continue;
    peer.reset();
    refused_ &= ~seat_bit(peer.seat());
    is_active_ = true;
  }
}

void ReplicaTimeline::note_loss(bool even_synced) {
  record_.actor = replica_.actor();
  // Since an owner synced its opening, it has acknowledged no command of another primary.
  const bool is_owner = state().opened != 0 && state().opened == state().current &&
                        owner_seat(state().opened) == seat_;
  change().unheard |= even_synced || !is_owner ? peers_.seats() : 0;
  for (TimelinePeer& peer : peers_) peer.reset();
  announce();
  if (!even_synced) return;
  change().merge_below = std::max(state().merge_below, state().current);
  change().doubted |= seat_bit(seat_);
  rollback_.cancel();
}

void ReplicaTimeline::announce() {
  ++sequence_;
  is_active_ = true;
}

// A loss is reported at once, because the clock already shows it.
TimelineStatus ReplicaTimeline::own_status() const {
  TimelineStatus status{.state = synced_, .clock = replica_.clock(), .sequence = sequence_};
  status.state.unheard |= state().unheard;
  status.state.merge_below = state().merge_below;
  if (replica_.transactional().is_installing())
    status.clock.join(replica_.state().installation->clock);
  status.is_offering = proposer_.is_offering() && synced_.proposed == state().proposed;
  status.health = health_;
  status.withheld = withheld_;
  return status;
}

void ReplicaTimeline::advance(Step& step) {
  if (const Health now = health(); std::exchange(health_, now) != now) announce();
  if (!is_active_) return;
  finish_rollback(step);
  if (record_.actor != replica_.actor()) note_loss(/*even_synced=*/true);
  const Instant now = step.now.mono;
  const bool repeats = repeat_at_ <= now;
  if (repeats) repeat_at_ = after_ms(now, kRepeatStatusMs);
  wake_at_ = kNever;

  for (const TimelinePeer& peer : peers_) update_doubt(peer);
  const TailRollback::Verdict verdict = rollback_.advance(step);
  if (verdict == TailRollback::Verdict::kKeep) keep_tail();
  if (verdict == TailRollback::Verdict::kScanning) wake_at_ = after_us(now, kBetweenScanStepsUs);
  for (const TimelinePeer& peer : peers_) follow(step, peer);
  if (Clock withheld = withheld_dots(replica_);
      withheld != withheld_ && (repeats || withheld_.empty())) {
    withheld_ = std::move(withheld);
    announce();
  }
  const bool was_offering = proposer_.is_offering();
  const auto proposal = proposer_.advance(now, {is_serving(), rollback_.is_under_way(), sequence_});
  if (proposal.has_value()) change().proposed = *proposal;
  if (was_offering && !proposer_.is_offering()) announce();
  bool is_waiting = proposer_.is_waiting() || rollback_.is_under_way() || !withheld_.empty();

  for (TimelinePeer& peer : peers_) {
    if (!peers_.is_up(peer)) continue;
    const bool lacks = catch_up_with(peer);
    const bool is_pending = lacks || !peer.has_acknowledged(sequence_);
    is_waiting |= is_pending;
    const bool sends = peer.is_owed(sequence_) || (is_pending && repeats);
    if (sends) {
      TimelineStatus status = own_status();
      status.wants_answer = lacks && repeats;  // The peer may have lost what is awaited.
      step.effects.send(peer.node(), replica_.partition(), peer.address(std::move(status)));
    }
    if (peer.state().current != state().current || !accepts_writes_of(peer)) continue;
    if ((refused_ & seat_bit(peer.seat())) != 0) {
      refused_ &= ~seat_bit(peer.seat());
      context_.host.restart_replication(step, replica_.partition());
    } else if ((missed_ & seat_bit(peer.seat())) != 0 ||
               (sends && !replica_.clock().covers(peer.entry_clock()))) {
      missed_ &= ~seat_bit(peer.seat());
      step.outbox.exchanges.emplace_back(replica_.partition(), peer.node());
    }
  }
  is_active_ = is_waiting;
  if (is_waiting) wake_at_ = std::min(wake_at_, repeat_at_);
}

// ---- Entering and opening -----------------------------------------------------------------------

void ReplicaTimeline::learn_from(const TimelinePeer& peer) {
  const storage::TimelineState& theirs = peer.state();
  if (theirs.merge_below > state().merge_below) change().merge_below = theirs.merge_below;
  for (const auto& [timeline, dots] : theirs.rollbacks) remember_rollback(timeline, dots);
  if (theirs.opened != 0 && owner_seat(theirs.opened) == seat_)
    confirmed_ = std::max(confirmed_, theirs.opened);
}

void ReplicaTimeline::follow(Step& step, const TimelinePeer& peer) {
  if (peer.status() == nullptr) return;
  const storage::TimelineState& theirs = peer.state();
  if (theirs.current > state().current &&
      (!record_.before_tail.has_value() || theirs.current == state().proposed))
    enter(step, theirs.current);
  const bool is_invited = peer.status()->is_offering && partner_seat(theirs.proposed) == seat_ &&
                          theirs.proposed > std::max(state().current, state().proposed);
  // Whoever has missed an opening must first decide about its tail.
  if (is_invited && state().opened <= theirs.current && theirs.opened <= state().current)
    enter(step, theirs.proposed);
  // Once the owner has opened, it holds the partner's tail.
  if (theirs.opened != 0 && theirs.opened == state().current &&
      partner_seat(theirs.opened) == seat_)
    keep_tail();
}

void ReplicaTimeline::enter(Step& step, Timeline timeline) {
  rollback_.cancel();
  change().current = timeline;
  change().doubted &= seat_bit(seat_);
  for (const TimelinePeer& peer : peers_) update_doubt(peer);
  // Background writes that precede the owner's first command belong to its tail, too.
  if (timeline == state().proposed && !record_.before_tail.has_value())
    record_.before_tail = replica_.clock();
  proposer_.on_entered();
  context_.host.restart_replication(step, replica_.partition());
}

void ReplicaTimeline::update_doubt(const TimelinePeer& peer) {
  if (peer.status() == nullptr || peer.state().current != state().current) return;
  const bool may_have_forgotten =
      (peer.state().unheard & seat_bit(peers_.other_than(peer).seat())) != 0;
  const bool is_doubted = (state().doubted & seat_bit(peer.seat())) != 0;
  if (may_have_forgotten != is_doubted) change().doubted ^= seat_bit(peer.seat());
}

bool ReplicaTimeline::catch_up_with(const TimelinePeer& peer) {
  const Timeline current = state().current;
  if (peer.status() == nullptr || peer.state().current != current) return false;
  const unsigned pair = seat_bit(owner_seat(current)) | seat_bit(partner_seat(current));
  // The partner opens last, so it has given up its right to roll back before the first command.
  const bool is_next = owner_seat(current) == seat_ || peer.state().opened == current;
  const bool opens = is_next && state().opened < current && state().proposed <= current &&
                     pair == (seat_bit(seat_) | seat_bit(peer.seat()));
  const bool is_unheard = (state().unheard & seat_bit(peer.seat())) != 0;
  if (!opens && !is_unheard) return false;
  if (replica_.transactional().is_installing() || !replica_.clock().covers(peer.entry_clock()))
    return true;

  change().unheard &= ~seat_bit(peer.seat());
  if (state().unheard == 0) change().doubted &= ~seat_bit(seat_);
  if (!opens) return false;
  KV_MARK(kTimelineOpened);
  change().opened = current;
  // One of the two may have acknowledged a command of the third replica, and lost it.
  if (((state().unheard | peer.state().unheard) & ~pair) != 0)
    change().merge_below = std::max(state().merge_below, current);
  return false;
}

// ---- The tail -----------------------------------------------------------------------------------

void ReplicaTimeline::keep_tail() {
  if (!record_.before_tail.has_value()) return;
  record_.before_tail.reset();
  is_changed_ = is_active_ = true;
  replica_.transactional().set_rollback(std::nullopt);
}

void ReplicaTimeline::finish_rollback(Step& step) {
  if (!rollback_.is_under_way()) return;
  const std::optional<TailRollback::Done> done = rollback_.take_done(step);
  if (!done.has_value()) return;
  remember_rollback(state().current, done->ranges);
  record_.before_tail.reset();
  enter(step, done->timeline);
}

void ReplicaTimeline::remember_rollback(Timeline timeline, const Clock& dots) {
  auto rollbacks = state().rollbacks;
  rollbacks[timeline].join(dots);
  if (rollbacks.size() > storage::kMaxRememberedRollbacks) rollbacks.erase(rollbacks.begin());
  if (rollbacks != state().rollbacks) change().rollbacks = std::move(rollbacks);
}

// ---- The disk -----------------------------------------------------------------------------------

storage::TimelineState& ReplicaTimeline::change() {
  is_changed_ = awaits_sync_ = true;
  return record_.state;
}

bool ReplicaTimeline::take_changed(Step& step) {
  finish_rollback(step);
  if (record_.actor != replica_.actor()) note_loss(/*even_synced=*/true);
  return std::exchange(is_changed_, false);
}

void ReplicaTimeline::on_sync_begun() {
  if (!is_changed_ && std::exchange(awaits_sync_, false)) syncing_ = state();
}

void ReplicaTimeline::on_synced() {
  if (!syncing_.has_value()) return;
  synced_ = *std::exchange(syncing_, std::nullopt);
  announce();
}

}  // namespace kv
